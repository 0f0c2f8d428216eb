"""Distinguishes declarations that have the same name and source location, such as the products of a factory."""

from __future__ import annotations

import contextlib
import inspect
import os
from collections.abc import Callable, Iterator
from typing import Any

# For each queue and source location, the declaration that was created or served last.
_current: dict[tuple[str, ...], Origin] = {}


class Origin:
    """The source of a step or a function.

    Declaring it again is allowed, because tests and repeated imports do that. Calling the replaced declaration is
    an error, because the worker would run the other body.
    """

    def __init__(self, body: Callable[..., Any]) -> None:
        self._body, self._inner = body, inspect.unwrap(body)
        self._code = code = getattr(self._inner, "__code__", None)
        self._served = False
        self.place = (os.path.abspath(code.co_filename), code.co_qualname) if code else (repr(body), "")

    def __str__(self) -> str:
        if self._code is None:
            return self.place[0]
        return f"{self._inner.__module__}.{self.place[1]} ({self.place[0]}:{self._code.co_firstlineno})"

    @contextlib.contextmanager
    def locate_errors(self, subject: str = "") -> Iterator[None]:
        """Adds the file and the line of the declaration to a validation error."""
        try:
            yield
        except (TypeError, ValueError) as error:
            kind = TypeError if isinstance(error, TypeError) else ValueError
            raise kind(f"{self}: {subject}{error}") from None

    def module_attribute(self) -> object:
        """Returns the current value of the body's name in its module, or None if it is not a top-level function."""
        return getattr(self._inner, "__globals__", {}).get(self.place[1])

    def activate(self, queue: str, served: bool) -> None:
        """Makes this the declaration that runs the tasks of the queue."""
        self._served |= served
        _current[queue, *self.place] = self

    def conflict(self, queue: str) -> str:
        """Returns an error message if a call would run a different body, and otherwise the empty string."""
        if self._served or (other := _current.get((queue, *self.place), self)) is self or self._matches(other):
            return ""
        return f"{queue} is declared twice, by {self} and by {other}; give each declaration its own name with name="

    def _matches(self, other: Origin) -> bool:
        if self._code is not None and other._code is not None and self._code is not other._code:
            same_module = self._inner.__globals__ is other._inner.__globals__
            return not same_module or self._code.co_firstlineno == other._code.co_firstlineno
        try:
            return _captured(self._body) == _captured(other._body)
        except (TypeError, ValueError):  # A variable is unassigned, or its value cannot be compared.
            return False


def _captured(body: Callable[..., Any]) -> list[Any]:
    bound = [getattr(body, name, None) for name in ("__self__", "__defaults__", "__kwdefaults__")]
    return bound + [cell.cell_contents for cell in getattr(body, "__closure__", None) or ()]


def mark_coroutine_function(declaration: object) -> None:
    """Makes inspect.iscoroutinefunction true for a callable object, so that frameworks await it without a thread."""

    async def template(*args: Any, **kwargs: Any) -> None:
        """Python 3.11 has no inspect.markcoroutinefunction, but accepts an object with a function's attributes."""

    vars(declaration).update(__code__=template.__code__, __defaults__=None, __kwdefaults__=None)


def is_defined_in_class(body: Callable[..., Any]) -> bool:
    """Reports whether the body is an unbound function from a class definition."""
    return inspect.isfunction(body) and body.__qualname__.split(".")[-2:-1] not in ([], ["<locals>"])


def receiver_of(body: Callable[..., Any]) -> str:
    """Returns "self" or "cls" for an unbound method, and otherwise the empty string."""
    if not is_defined_in_class(body):
        return ""
    first = next(iter(inspect.signature(body).parameters.values()), None)
    return first.name if first and first.name in ("self", "cls") and first.annotation is first.empty else ""
