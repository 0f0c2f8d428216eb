"""Converts the errors of providers and frameworks to the failures of a step."""

import contextlib
import sys
import time
from collections.abc import Iterator, Mapping
from email.utils import parsedate_to_datetime
from typing import Any

from pawl._errors import Defect, Exhausted, Failure, RetryAfter, StepFailed, Terminal
from pawl._payload import message_of

# These errors affect every execution until someone fixes the API key, the quota or the configuration.
_CONFIGURATION_ERRORS = ("ModelAuthenticationError", "ModelNotFoundError", "ModelQuotaExceededError", "UserError")
_CONFIGURATION_STATUSES = (401, 402, 403, 404)
_DECISIONS = ("ContentFilterError", "UsageLimitExceeded")  # They end a run, even in a forward-only function.
_DEFAULT_RETRY_AFTER_SECONDS = 1
# A provider always refuses the same request again after these errors. docs/internals/agents.md has their sources.
_PERMANENT_CLASSES = {"ContextOverflowError", "ModelContextWindowExceededError"}
_PERMANENT_CODES = (
    *("context_length_exceeded", "exceed_context_size_error", "request_too_large", "content_filter", "invalid_prompt"),
    *("invalid_image", "invalid_image_format", "invalid_base64_image", "image_parse_error", "image_too_large"),
    "image_content_policy_violation",
)


class Rejected(Terminal):
    """An error of a provider or a framework that a retry cannot fix. It waits in a forward-only function."""


def step_failure(
    error: Exception, kind: str, data: dict[str, Any], retry_after: float | None, terminal: bool
) -> Failure:
    """Converts the error of a framework or a provider. data["status"] is its HTTP status, if it has one."""
    status, message = data.get("status") or 0, message_of(error)
    if status in _CONFIGURATION_STATUSES or (terminal and kind in _CONFIGURATION_ERRORS):
        return Defect(message, type=kind, data=data)
    if terminal or (400 <= status < 500 and status not in (408, 409, 429)):
        return (Terminal if kind in _DECISIONS else Rejected)(message, type=kind, data=data)
    if status == 429 or retry_after:
        return RetryAfter(retry_after or _DEFAULT_RETRY_AFTER_SECONDS, message, type=kind, data=data)
    return Failure(message, type=kind, data=data)


@contextlib.contextmanager
def raise_http_failures() -> Iterator[None]:
    """Converts an error that has an HTTP status, as those of the providers' clients do."""
    try:
        yield
    except Exception as error:
        if not isinstance(status := getattr(error, "status_code", None), int):
            raise
        delay = _retry_after(getattr(getattr(error, "response", None), "headers", {}))
        raise step_failure(error, type(error).__name__, {"status": status}, delay, terminal=False) from None


@contextlib.contextmanager
def end_retries_of_permanent_errors(raises: bool) -> Iterator[None]:
    """Parks a model call that no wait can repair. With raises, the call fails instead."""
    try:
        yield
    except Exception as error:
        failure = error if isinstance(error, Failure) else Failure(message_of(error), type=type(error).__name__)
        original = error.__context__ if failure is error else error
        if not isinstance(failure.data, dict | None) or not _is_permanent(original):
            raise
        data = {**(failure.data or {}), "errorClass": f"{type(original).__module__}:{type(original).__qualname__}"}
        raise (Terminal if raises else Exhausted)(str(failure), type=failure.type, data=data) from None


def add_error_class(failure: StepFailed) -> None:
    """Makes the failure of a permanent error also an instance of the provider's class, so either handler works."""
    module, _, name = str(isinstance(failure.data, dict) and failure.data.get("errorClass")).partition(":")
    if isinstance(cls := getattr(sys.modules.get(module), name, None), type) and issubclass(cls, Exception):
        failure.__class__ = type("StepFailed", (StepFailed, cls), {"status_code": failure.data.get("status")})


def _is_permanent(error: BaseException | None) -> bool:
    if getattr(error, "status_code", None) not in (None, 400, 413, 422):  # An error inside a stream has no status.
        return False
    body = body.get("error", body) if isinstance(body := getattr(error, "body", None), dict) else None
    details = body if isinstance(body, dict) else {}
    return (
        any(cls.__name__ in _PERMANENT_CLASSES for cls in type(error).__mro__)
        or any(details.get(member) in _PERMANENT_CODES for member in ("code", "type"))
        or str(details.get("message")).startswith("prompt is too long")  # Anthropic has no code for this error.
    )


def _retry_after(headers: Mapping[str, str]) -> float | None:
    with contextlib.suppress(KeyError, ValueError):
        return float(headers["retry-after-ms"]) / 1000
    with contextlib.suppress(KeyError, ValueError):
        return float(headers["retry-after"])
    with contextlib.suppress(KeyError, ValueError):
        return max(parsedate_to_datetime(headers["retry-after"]).timestamp() - time.time(), 0)
    return None
