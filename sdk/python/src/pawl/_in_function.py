"""Support for agent frameworks and other libraries that run inside a function."""

import functools
import inspect
from typing import Any, TypeVar, cast

from pawl._errors import Canceled
from pawl._replay.failures import terminal_classes
from pawl._replay.future import enter
from pawl._targets import Target

T = TypeVar("T")

_MARKER = "_pawl_in_function"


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
    marked: Any = tool
    if inspect.ismethod(marked):  # A bound method cannot have attributes of its own.
        marked = functools.update_wrapper(functools.partial(marked), marked)
    setattr(marked, _MARKER, True)
    return cast(T, marked)


def is_in_function(tool: Any) -> bool:
    """Reports whether in_function has marked the tool or a callable that it wraps."""
    inner = inspect.unwrap(tool, stop=lambda item: hasattr(item, _MARKER))
    if getattr(inner, _MARKER, False) is True:
        return True
    return isinstance(inner, functools.partial) and is_in_function(inner.func)


def raise_if_canceled() -> None:
    """Raises Canceled after a cancellation, even if a library has caught the first one. A shielded block is exempt."""
    branch = enter("an agent")
    if (machine := branch.machine).canceled and not branch.shields:
        branch.receive(error := machine.observe(Canceled("$function", "", "Canceled", machine._cancel_reason)))
        raise error
