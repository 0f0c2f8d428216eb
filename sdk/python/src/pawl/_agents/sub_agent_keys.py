"""Withholds the idempotency key of a tool step from the sub-agents that run inside it.

All tools of such a sub-agent would get the same key, so a provider would discard every payment after the first.
"""

import contextlib
import contextvars
from collections.abc import Callable, Iterator
from typing import Any, NoReturn, cast

from pawl._context import IN_FUNCTION_CAVEAT, NEEDS_IN_FUNCTION
from pawl._errors import Terminal
from pawl._worker.attempt import Attempt, attempt, current_attempt

# The attempt that sub-agents get. It is set only in a tool step of a forward-only function.
_keyless: contextvars.ContextVar["_KeylessAttempt | None"] = contextvars.ContextVar("pawl.keyless", default=None)


class _AttemptProxy:
    def __init__(self, original: Attempt | None, **members: Any) -> None:
        vars(self).update(original=original, **members)

    def __getattr__(self, name: str) -> Any:
        return getattr(self.original, name)

    def __setattr__(self, name: str, value: Any) -> None:
        setattr(self.original, name, value)


class _KeylessAttempt(_AttemptProxy):
    @property
    def idempotency_key(self) -> NoReturn:
        problem = f"the tool {self.tool} is a step, so all tools of its sub-agent would share one idempotency key"
        advice = f"make the sub-agent durable, add @pawl.in_function to {self.tool}, {IN_FUNCTION_CAVEAT}"
        vars(self)["refusal"] = Terminal(f"{problem}; {advice}", type=NEEDS_IN_FUNCTION)
        raise self.refusal


@contextlib.contextmanager
def refuse_shared_key(tool: str) -> Iterator[None]:
    """Fails a tool step if a sub-agent has asked for its key, even if an error handler has caught the refusal."""
    _keyless.set(keyless := _KeylessAttempt(attempt(), tool=tool, refusal=None))
    try:
        yield
    except Exception:
        if keyless.refusal is None:
            raise
    if keyless.refusal is not None:
        raise keyless.refusal


def withhold_key() -> contextvars.Token[Attempt | None]:
    """Withholds the key for the rest of the calling task."""
    return current_attempt.set(cast(Attempt | None, _keyless.get()) or current_attempt.get())


@contextlib.contextmanager
def without_key() -> Iterator[None]:
    """Withholds the key in a with block, and in the tasks that it creates. Raises a refusal that it has caught."""
    token = withhold_key()
    try:
        yield
    finally:
        current_attempt.reset(token)
    if (keyless := _keyless.get()) and keyless.refusal:
        raise keyless.refusal


def step_key() -> str:
    """Returns the key even in a sub-agent. The caller must derive a different key for each effect."""
    original: Attempt = keyless.original if (keyless := _keyless.get()) else attempt()
    return original.idempotency_key


class _SharingAttempt(_AttemptProxy):
    @property
    def idempotency_key(self) -> str:
        readers = self.original._key_readers
        if readers.setdefault(self.tool, self.arguments) != self.arguments or len(readers) > 1:
            problem = f"all tools of the agent in the step {self.step} share one idempotency key"
            risk = "a provider drops every call after the first, unless each call derives its own key"
            advice = "await the agent in a forward-only function, or make its graph durable with pawl.langgraph"
            self.warn(f"{problem}, so {risk}; {advice}")
        return cast(str, self.original.idempotency_key)


@contextlib.contextmanager
def guard_step_key(tool: str, arguments: Any, warn: Callable[[str], None]) -> Iterator[None]:
    """Warns if different tool calls of an agent in an ordinary step read that step's key.

    It cannot refuse them, because each call may derive a distinct key from it.
    """
    proxy: Any = _SharingAttempt(current := current_attempt.get(), tool=tool, arguments=arguments, warn=warn)
    token = current_attempt.set(proxy if type(current) is Attempt else current)
    try:
        yield
    finally:
        current_attempt.reset(token)
