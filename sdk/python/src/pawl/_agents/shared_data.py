"""Finds the data in the parts of a context that Pawl cannot record, so that a change fails instead of being lost."""

import contextlib
import functools
import sys
import sysconfig
from collections import deque
from collections.abc import Collection
from datetime import date, time, timedelta
from decimal import Decimal
from enum import Enum
from pathlib import Path
from types import MemberDescriptorType, ModuleType, SimpleNamespace
from typing import Any
from uuid import UUID

from pawl._untracked import is_untracked
from pawl._values.shape import is_record

SCALARS = (str, int, float, type(None), Decimal, UUID, date, time, timedelta, Enum)
CLOSE_METHODS = ("close", "aclose", "dispose", "__enter__", "__aenter__")
_COLLECTIONS = (dict, list, tuple, deque, set, frozenset)
_PYDANTIC_METADATA = ("__pydantic_fields_set__", "__pydantic_extra__")


def shared_data(fields: dict[Any, Any], roots: Collection[Any], package: str) -> set[tuple[Any, ...]]:
    """Returns the path and the text of each value that is reachable from the fields, without entering the roots.

    package is the application's top-level package, which may be installed like a library.
    """
    values, seen = set(), set(map(id, roots))
    queue: list[tuple[tuple[Any, ...], Any]] = [((name,), value) for name, value in fields.items()]
    for path, value in queue:
        if is_untracked(value):
            continue
        if _is_value(value, package):
            values.add((*path, repr(value)))
        elif id(value) not in seen:
            seen.add(id(value))
            queue += [((*path, key), child) for key, child in members(value, package).items()]
    return values


def members(value: Any, package: str) -> dict[Any, Any]:
    """Returns the items of a collection, or the attributes of an object without the internal state of a client."""
    cls = type(value)  # A proxy may intercept isinstance and attribute access.
    if is_untracked(value):
        return {}
    if issubclass(cls, dict):
        return dict(value)
    if issubclass(cls, set | frozenset):
        return {item: item for item in list(value)}
    if issubclass(cls, _COLLECTIONS):
        return dict(enumerate(list(value)))
    if issubclass(cls, type | ModuleType):
        return {}
    found = attributes(value)
    public = {name: item for name, item in found.items() if not name.startswith("_")}
    if cls is SimpleNamespace or not _is_library(cls.__module__, package):
        return public if is_client(value) else found
    is_plain = len(public) == len(found) and all(issubclass(type(v), SCALARS + _COLLECTIONS) for v in found.values())
    return public if not is_client(value) and (is_record(cls) or is_plain) else {}


def attributes(value: Any) -> dict[str, Any]:
    """Returns the instance attributes and slots. It omits None and cached scalars, to allow lazy initialization."""
    found: dict[str, Any] = {}
    with contextlib.suppress(AttributeError):
        found.update(object.__getattribute__(value, "__dict__"))
    for base in type(value).__mro__:
        for name, member in list(vars(base).items()):
            if type(member) is functools.cached_property and issubclass(type(found.get(name)), SCALARS):
                found.pop(name, None)
            elif type(member) is MemberDescriptorType and "__slots__" in vars(base):
                with contextlib.suppress(AttributeError):
                    found[name] = member.__get__(value)
    return {name: item for name, item in found.items() if item is not None and name not in _PYDANTIC_METADATA}


def is_client(value: Any) -> bool:
    """Reports whether the object can be closed, like a connection pool or an HTTP client."""
    return any(hasattr(type(value), method) for method in CLOSE_METHODS)


def _is_value(value: Any, package: str) -> bool:
    """Reports whether the object is a scalar, or has a library type that compares by value, such as bytes."""
    if issubclass(cls := type(value), SCALARS):
        return True
    if issubclass(cls, (*_COLLECTIONS, SimpleNamespace)) or is_record(cls) or is_client(value) or callable(value):
        return False
    return _is_library(cls.__module__, package) and any("__eq__" in vars(base) for base in cls.__mro__[:-1])


@functools.cache
def _is_library(module: str, package: str) -> bool:
    if (name := module.partition(".")[0]) == package:
        return False
    if (file := getattr(sys.modules.get(module), "__file__", None)) is None:
        return name != "__main__"
    is_installed = not {"site-packages", "dist-packages"}.isdisjoint(Path(file).parts)
    return is_installed or name == "pawl" or Path(file).is_relative_to(sysconfig.get_path("stdlib"))
