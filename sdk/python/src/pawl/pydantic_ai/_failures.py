"""Carries the framework's errors from a step to the function, where fallbacks and handlers expect them."""

from collections.abc import Awaitable, Callable, Coroutine
from typing import Any

from pydantic_ai import exceptions
from pydantic_ai.durable_exec import durable_unit_scope, is_non_retryable
from pydantic_ai.exceptions import ModelAPIError, ModelHTTPError
from pydantic_core import to_jsonable_python

from pawl._agents.isolation import isolate
from pawl._agents.provider_errors import step_failure
from pawl._agents.steps import Record
from pawl._errors import Failure, StepFailed
from pawl._payload import error_text

# In both lists, a subclass precedes its base class.
_MODEL_ERRORS: tuple[Any, ...] = (
    exceptions.ModelRateLimitError,
    exceptions.ModelQuotaExceededError,
    exceptions.ModelOverloadedError,
    exceptions.ModelUnavailableError,
    exceptions.ModelServerError,
    exceptions.ModelTimeoutError,
    exceptions.ModelConnectionError,
    exceptions.ModelContextWindowExceededError,
    exceptions.ModelAuthenticationError,
    exceptions.ModelNotFoundError,
    exceptions.ModelRequestRejectedError,
)
_RUN_ERRORS = (
    exceptions.UsageLimitExceeded,
    exceptions.ContentFilterError,
    exceptions.UnexpectedModelBehavior,
    exceptions.UserError,
)


@error_text.register
def _without_response_body(error: exceptions.UnexpectedModelBehavior) -> str:
    return error.message


def step_closure(body: Callable[[], Coroutine[Any, Any, Record]]) -> Callable[[], Awaitable[Record]]:
    """Returns the closure of a step. It converts the framework's errors, and isolates the body from the function."""

    async def unit() -> Record:
        try:
            with durable_unit_scope():
                return await body()
        except Exception as error:
            if (failure := _to_failure(error)) is None:
                raise
            raise failure from error.__cause__

    return isolate(unit, ("pydantic_ai",))


async def restore_errors(call: Awaitable[Record], model: str | None = None) -> Record:
    try:
        return await call
    except StepFailed as failure:
        if (error := _from_failure(failure, model)) is None:
            raise
        raise error from failure


def _to_failure(error: Exception) -> Failure | None:
    """Returns the failure that a step reports, or None for an error that needs no conversion."""
    if not isinstance(error, ModelAPIError) and not is_non_retryable(error):
        return None
    kind = next((cls for cls in (*_MODEL_ERRORS, *_RUN_ERRORS) if isinstance(error, cls)), type(error)).__name__
    if not isinstance(error, ModelAPIError):
        return step_failure(error, kind, {}, None, terminal=True)
    data = {"status": getattr(error, "status_code", None), "body": to_jsonable_python(error.body, fallback=str)}
    data |= {"inStream": True} if error.in_stream else {}
    return step_failure(error, kind, data, error.retry_after, is_non_retryable(error))


def _from_failure(failure: StepFailed, model: str | None) -> Exception | None:
    """Returns the framework's error for a failed step, or None. Every failure of a model call has one."""
    if run_error := next((cls for cls in _RUN_ERRORS if cls.__name__ == failure.type), None):
        return run_error(failure.message)
    if model is None:
        return None
    category = next((cls for cls in _MODEL_ERRORS if cls.__name__ == failure.type), None)
    data = failure.data if isinstance(failure.data, dict) else {}
    if status := data.get("status"):
        return ModelHTTPError.for_category(category, status_code=status, model_name=model, body=data.get("body"))
    return (category or ModelAPIError)(model, failure.message)
