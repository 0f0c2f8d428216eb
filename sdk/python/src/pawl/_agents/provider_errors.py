"""Converts the errors of providers and frameworks to the failures of a step."""

import contextlib
import time
from collections.abc import Iterator, Mapping
from email.utils import parsedate_to_datetime
from typing import Any

from pawl._errors import Defect, Failure, RetryAfter, Terminal
from pawl._payload import message_of

# These errors affect every execution until someone fixes the API key, the quota or the configuration.
_CONFIGURATION_ERRORS = ("ModelAuthenticationError", "ModelNotFoundError", "ModelQuotaExceededError", "UserError")
_CONFIGURATION_STATUSES = (401, 402, 403, 404)
_DECISIONS = ("ContentFilterError", "UsageLimitExceeded")  # They end a run, even in a forward-only function.
_DEFAULT_RETRY_AFTER_SECONDS = 1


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


def _retry_after(headers: Mapping[str, str]) -> float | None:
    with contextlib.suppress(KeyError, ValueError):
        return float(headers["retry-after-ms"]) / 1000
    with contextlib.suppress(KeyError, ValueError):
        return float(headers["retry-after"])
    with contextlib.suppress(KeyError, ValueError):
        return max(parsedate_to_datetime(headers["retry-after"]).timestamp() - time.time(), 0)
    return None
