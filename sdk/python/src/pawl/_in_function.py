"""Support for agent frameworks and other libraries that run inside a function."""

import functools
import inspect
from collections.abc import Callable
from typing import Any, TypeVar, cast

from pawl._errors import Canceled
from pawl._replay.failures import terminal_classes
from pawl._replay.future import enter
from pawl._targets import Target

T = TypeVar("T")

_MARKER, _ERRORS = "_pawl_in_function", "_pawl_raises"


def terminal_errors(*classes: type[Exception]) -> None:
    """Makes a function fail and run its compensations if it does not catch one of these errors or their subclasses.

    Without this, such an error counts as a bug and stalls the function. The setting applies to all functions of the
    process, so call it at module level. A step that raises one of these errors is still retried.

    Raises:
        TypeError: An argument is not a subclass of Exception.
    """
    for item in classes:
        if not (isinstance(item, type) and issubclass(item, Exception)):
            raise TypeError(f"pawl.terminal_errors takes subclasses of Exception, but got {item!r}")
    terminal_classes.update(classes)


def in_function(tool: T) -> T:
    """Makes an agent adapter run a tool as function code instead of as a step.

    Such a tool can call steps, sleep, wait for a signal, register compensations or run another agent. It runs again in
    every replay, so its own I/O belongs in steps.

    Args:
        tool: A callable, or a tool object of the framework.

    Raises:
        TypeError: The tool is a step or a durable function.
    """
    if isinstance(tool, Target):
        raise TypeError(f"{tool.name} is already durable; remove pawl.in_function")
    return _mark(tool, _MARKER, True)


def raises(*classes: type[Exception]) -> Callable[[T], T]:
    """Declares the errors of an agent's tool that the framework may handle, as in `@pawl.raises(OrderNotFound)`.

    In a forward-only function, the framework gets these errors and `Terminal` with their classes, and may show them to
    the model. Any other error is retried and then waits. The model may call the tool again with a new idempotency key,
    so declare only errors after which the tool has had no effect, or is safe to repeat. `TimeoutError` also covers the
    framework's timeout for the tool. A classic function ignores the declaration.

    Raises:
        TypeError: An argument is not a subclass of Exception, or the tool is a step or a durable function.
    """
    if not classes or not all(isinstance(item, type) and issubclass(item, Exception) for item in classes):
        raise TypeError("pawl.raises takes subclasses of Exception, as in @pawl.raises(OrderNotFound)")

    def declare(tool: T) -> T:
        if isinstance(tool, Target):
            raise TypeError(f"{tool.name} has its own retries; remove pawl.raises, and raise pawl.Terminal in it")
        return _mark(tool, _ERRORS, (*declared_errors_of(tool), *classes))

    return declare


def is_in_function(tool: Any) -> bool:
    """Reports whether in_function has marked the tool or a callable that it wraps."""
    return _marker(tool, _MARKER) is True


def declared_errors_of(*tools: Any) -> tuple[type[Exception], ...]:
    """Returns the classes that raises has declared for a tool object or its body."""
    return tuple(cls for tool in tools if isinstance(classes := _marker(tool, _ERRORS), tuple) for cls in classes)


def _mark(tool: T, name: str, value: Any) -> T:
    marked: Any = tool
    if inspect.ismethod(marked):  # A bound method cannot have attributes of its own.
        marked = functools.update_wrapper(functools.partial(marked), marked)
    setattr(marked, name, value)
    return cast(T, marked)


def _marker(tool: Any, name: str) -> Any:
    inner = inspect.unwrap(tool, stop=lambda item: hasattr(item, name))
    if isinstance(inner, functools.partial) and not hasattr(inner, name):
        return _marker(inner.func, name)
    return getattr(inner, name, None)


def raise_if_canceled() -> None:
    """Raises Canceled after a cancellation, even if a library has caught the first one. A shielded block is exempt."""
    branch = enter("an agent")
    if (machine := branch.machine).canceled and not branch.shields:
        branch.receive(error := machine.observe(Canceled("$function", "", "Canceled", machine._cancel_reason)))
        raise error
