"""The declaration, the key and the result of a transactional step."""

import contextlib
import functools
import inspect
import json
import uuid
from collections.abc import Callable, Iterator
from typing import Any

from pawl._errors import Defect, PayloadError, Terminal
from pawl._origin import Origin
from pawl._payload import explain
from pawl._targets import Step, step
from pawl._worker.attempt import _MAX_NESTING, _nesting, current_attempt, in_transaction, mask_callback_urls
from pawl._worker.job import _UnusableResult

AnyStep = Step[..., Any, Any]


def declare(body: Callable[..., Any], wrapper: Any, options: dict[str, Any]) -> AnyStep:
    """Declares wrapper as a step that has the name, the source location and the parameters of body, except tx."""
    if not inspect.isfunction(body) and not inspect.ismethod(body):
        raise TypeError(f"the decorator needs a function, but got {body!r}; to set the name, write name={body!r}")
    inner, signature = inspect.unwrap(body), inspect.signature(body)
    parameters = list(signature.parameters.values())
    if inspect.isgeneratorfunction(inner) or inspect.isasyncgenfunction(inner):
        raise TypeError(f"{Origin(body)} is a generator; return a value")
    if any(map(inspect.iscoroutinefunction, (body, inner))) != inspect.iscoroutinefunction(wrapper):
        raise TypeError(f"{Origin(body)}: use def with Database, and async def with AsyncDatabase")
    if not parameters or parameters[0].kind > inspect.Parameter.POSITIONAL_OR_KEYWORD:
        raise TypeError(f"{Origin(body)}: add a first parameter for the session, such as tx")
    if parameters[0].name in ("self", "cls"):
        raise TypeError(f"{Origin(body)} is a method; declare a function, and get the instance with pawl.resource")
    functools.update_wrapper(wrapper, body)
    wrapper.__signature__ = signature.replace(parameters=parameters[1:])
    declared: AnyStep = step(**options)(wrapper)
    declared._transactional = True
    return declared


@contextlib.contextmanager
def key_of(declared: AnyStep) -> Iterator[str]:
    """Yields the key that deduplicates the current call."""
    attempt = current_attempt.get()
    leased = attempt if attempt and attempt.lease else None
    if in_transaction.get() or (leased and leased.step not in (declared.name, *declared.was)):
        raise Defect(f"the transactional step {declared.name} cannot run inside another step; call it from a function")
    token = in_transaction.set(True)
    try:
        yield leased.idempotency_key if leased else str(uuid.uuid4())
    finally:
        in_transaction.reset(token)


def encode(declared: AnyStep, value: Any) -> str:
    """Returns the JSON of a result. It fails if the cluster or a later attempt would reject the result."""
    with _checking_output(declared):
        text = declared._result.encode(value)
        if _nesting(json.loads(text)) > _MAX_NESTING:
            raise PayloadError(f"the JSON is nested deeper than {_MAX_NESTING} levels")
        declared._result.decode(text)
    return text if (attempt := current_attempt.get()) is None else mask_callback_urls(attempt, text)


def decode(declared: AnyStep, text: str) -> Any:
    with _checking_output(declared):
        return declared._result.decode(text)


@contextlib.contextmanager
def _checking_output(declared: AnyStep) -> Iterator[None]:
    try:
        yield
    except Exception as error:  # A serializer or a validator may raise anything.
        problem = str(error) if isinstance(error, PayloadError) else explain(error)
        if current_attempt.get() is None:  # Application code has called the step directly, and receives this error.
            advice = f"{declared.name} was rolled back; return JSON of the declared type, such as a dict or a dataclass"
            raise Terminal(f"output: {problem}; {advice}", type="Error") from None
        raise _UnusableResult(f"output: {problem}", type="Error") from None
