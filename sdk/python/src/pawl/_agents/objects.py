"""Reads, compares and changes the data objects in an agent's context."""

import dataclasses
from collections.abc import Iterator
from types import SimpleNamespace
from typing import Any

from pydantic import BaseModel

from pawl._agents.shared_data import CLOSE_METHODS, SCALARS
from pawl._untracked import is_untracked
from pawl._values.shape import is_record

MAX_DEPTH = 32  # A value that is nested deeper, such as a cycle, is shared like a client.
ABSENT = object()

Path = tuple[str, ...]


def is_mutable(context: Any) -> bool:
    """Reports whether a tool could change the data of a context."""
    if isinstance(context, SCALARS) or is_untracked(context):
        return False
    if isinstance(context, dict | list | set | SimpleNamespace):
        return True
    values = context if isinstance(context, tuple | frozenset) else fields_of(context).values()
    data = list(filter(is_data, values))
    return any(map(is_mutable, data)) if _is_frozen(context) else bool(data)


def _is_frozen(value: Any) -> bool:
    if isinstance(value, BaseModel):
        return bool(value.model_config.get("frozen"))
    parameters = getattr(value, "__dataclass_params__", None)
    return isinstance(value, tuple | frozenset) or bool(parameters and parameters.frozen)


def children_of(value: Any) -> dict[str, Any]:
    if isinstance(value, dict | list | tuple):
        return {str(key): child for key, child in (value.items() if isinstance(value, dict) else enumerate(value))}
    return fields_of(value)


def fields_of(context: Any) -> dict[str, Any]:
    if is_untracked(context):
        return {}
    if isinstance(context, list):
        return {"items": context}
    if isinstance(context, dict):
        return {name: value for name, value in list(context.items()) if isinstance(name, str)}
    if isinstance(context, BaseModel):
        return dict(context)
    if dataclasses.is_dataclass(context):
        return {field.name: getattr(context, field.name, None) for field in dataclasses.fields(context)}
    if any(hasattr(context, method) for method in CLOSE_METHODS):
        return {}  # The context is itself a client or a connection pool.
    return {name: value for name, value in getattr(context, "__dict__", {}).items() if not name.startswith("_")}


def assign(context: Any, name: str, value: Any) -> None:
    if isinstance(context, list):
        context[:] = value
    elif isinstance(context, dict) and value is ABSENT:
        context.pop(name, None)
    elif isinstance(context, dict):
        context[name] = value
    elif isinstance(context, BaseModel) and context.model_extra is not None and name not in type(context).model_fields:
        assign(context.model_extra, name, value)
    elif value is ABSENT:
        object.__delattr__(context, name)
    else:
        object.__setattr__(context, name, value)  # A frozen dataclass may contain a mutable list.


def is_data(value: Any, depth: int = 0) -> bool:
    if isinstance(value, SCALARS):
        return True
    if is_untracked(value):
        return False
    if isinstance(value, dict):
        value = [*value, *value.values()]
    elif is_record(type(value)) and not isinstance(value, tuple):
        value = list(fields_of(value).values())
    is_collection = isinstance(value, list | tuple | set | frozenset)
    return is_collection and depth < MAX_DEPTH and all(is_data(item, depth + 1) for item in value)


def walk(fields: dict[str, Any]) -> Iterator[tuple[Path, Any, Path]]:
    """Yields each path to a mutable object, the object, and its first path. Parents precede their children."""
    first: dict[int, Path] = {}
    queue: list[tuple[Path, Any]] = [((name,), fields[name]) for name in sorted(fields)]
    for path, value in queue:
        if is_mutable(value):
            yield path, value, first.setdefault(id(value), path)
            if first[id(value)] == path:
                queue += [((*path, key), child) for key, child in sorted(children_of(value).items())]


def is_equal(a: Any, b: Any) -> bool:
    """Compares data by its contents. The == operator of a class may ignore fields, or compare identities."""
    if isinstance(a, dict) and isinstance(b, dict):
        return a.keys() == b.keys() and all(is_equal(item, b[key]) for key, item in a.items())
    if isinstance(a, list | tuple) and isinstance(b, list if isinstance(a, list) else tuple):
        return len(a) == len(b) and all(map(is_equal, a, b))
    if is_record(type(a)) and type(a) is type(b):
        private = [getattr(item, "__pydantic_private__", None) for item in (a, b)]
        return is_equal(fields_of(a), fields_of(b)) and is_equal(*private)
    return a is b or (a == b) is True  # An array compares its elements.


def is_unchanged(new: Any, old: Any) -> bool:
    """Compares like is_equal, but also compares the class and the key order of each dictionary."""
    return is_equal(new, old) and _has_same_dicts(new, old)


def _has_same_dicts(a: Any, b: Any) -> bool:
    if isinstance(a, dict):
        return type(a) is type(b) and list(a) == list(b) and all(map(_has_same_dicts, a.values(), b.values()))
    if isinstance(a, list | tuple) or is_record(type(a)):
        others = children_of(b)
        return all(_has_same_dicts(item, others.get(key)) for key, item in children_of(a).items())
    return True
