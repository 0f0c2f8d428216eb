"""Finds pydantic's past and future types, whose validation reads the system clock in native code."""

import functools
import inspect
import re
from typing import Any

from pydantic import FutureDate, FutureDatetime, PastDate, PastDatetime

from pawl._values.shape import Shape, shape_of

_TYPES = (FutureDate, FutureDatetime, PastDate, PastDatetime)
_MAX_ITEMS = 100  # A recursive generic type can expand without an end.


@functools.lru_cache(1024)
def clock_types(shape: Shape) -> tuple[tuple[str, str], ...]:
    """Returns the name and the source line of each such type. The line is empty unless a class declares it."""
    found = dict.fromkeys((name, "") for name in _outside_fields(shape, set()))
    for member in (member for nested in shape.reachable for member in nested.members):
        for field in member.fields:
            for name in _outside_fields(field.shape, set()):
                found[name, field_location(member.cls, field.name)] = None
    return tuple(found)


def _outside_fields(shape: Shape, seen: set[int]) -> list[str]:
    if id(shape.annotation) in seen or len(seen) >= _MAX_ITEMS:
        return []
    seen.add(id(shape.annotation))
    metadata = (type(item) for item in getattr(shape.annotation, "__metadata__", ()))
    names = [cls.__name__ for cls in (*metadata, *(member.cls for member in shape.members)) if cls in _TYPES]
    items = (shape_of(argument) for member in shape.members for argument in member.arguments)
    return names + [name for item in items for name in _outside_fields(item, seen)]


def field_location(cls: Any, name: str) -> str:
    """Returns the line that declares a field as FILE:LINE, or the empty string if the source is unavailable."""
    for owner in (owner for owner in cls.__mro__ if not owner.__module__.startswith("pydantic.")):
        try:
            lines, first = inspect.getsourcelines(owner)
        except (OSError, TypeError, SyntaxError):
            continue
        for number, line in enumerate(lines, first):
            if re.match(rf"\s+{re.escape(name)}\s*:", line):
                return f"{inspect.getsourcefile(owner)}:{number}"
    return ""


def clock_type_warning(name: str, location: str) -> str:
    return (
        f"the type {name} at {location} compares a value with the system clock in every replay, so the execution "
        "stalls if the outcome changes; declare a plain date or datetime, and compare it with pawl.now()"
    )
