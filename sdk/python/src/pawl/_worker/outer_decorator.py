"""Warns about a decorator above `@pawl.durable` or `@pawl.function`, which a worker never runs."""

import contextlib
import inspect
import weakref
from collections.abc import Iterator
from typing import Any

from pawl._origin import Origin
from pawl._targets import Function
from pawl._threads import log

_MAX_WRAPPERS = 8  # Bounds the search, because closures can refer to each other.
_reported: weakref.WeakSet[Origin] = weakref.WeakSet()


def warn_of_outer_decorator(function: Function[..., Any, Any]) -> None:
    """Logs one warning for a function whose name in its module refers to a wrapper around it."""
    origin = function._origin
    if origin in _reported or not _wraps(origin.module_attribute(), origin, _MAX_WRAPPERS):
        return
    _reported.add(origin)
    decorator = "@pawl.durable" if function._forward_only else "@pawl.function"
    log.warning(
        "%s: the worker skips the decorators above %s; move them below it, where they also run in each replay",
        origin,
        decorator,
    )


def _wraps(wrapper: object, origin: Origin, depth: int) -> bool:
    """Reports whether the declaration with this origin is inside a wrapper."""
    if depth == 0 or not callable(wrapper) or _is_declaration(wrapper, origin):
        return False
    return any(_is_declaration(inner, origin) or _wraps(inner, origin, depth - 1) for inner in _contents(wrapper))


def _is_declaration(value: Any, origin: Origin) -> bool:
    return issubclass(type(value), Function) and value._origin is origin  # isinstance would accept a proxy.


def _contents(wrapper: object) -> Iterator[object]:
    """Yields the wrapped callable, or the captured variables of a wrapper that does not use functools.wraps."""
    if (wrapped := getattr(wrapper, "__wrapped__", None)) is not None:
        yield wrapped
    elif inspect.isfunction(wrapper):
        for cell in wrapper.__closure__ or ():
            with contextlib.suppress(ValueError):  # The variable is unassigned.
                yield cell.cell_contents
