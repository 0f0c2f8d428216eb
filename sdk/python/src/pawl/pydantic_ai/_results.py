"""Restores the classes in a tool's result, which the framework stores as plain JSON."""

import contextlib
import functools
import sys
from collections.abc import Iterable
from typing import Any

from pydantic import TypeAdapter
from pydantic_ai import ToolReturn
from pydantic_core import to_jsonable_python

from pawl._agents.objects import assign, fields_of
from pawl._agents.steps import Record
from pawl._payload import to_json
from pawl._values.shape import is_record

# The UI adapters recognize these events by their classes, and would omit them as JSON.
_UI_MODULES = ("ag_ui.", "pydantic_ai.ui.")
_CLASS = "$class"


def result_types(result: Any, all_classes: bool) -> Record:
    """Describes the models and dataclasses in a result and its metadata. Without all_classes, only UI events count."""
    members = {"value": result}
    if isinstance(result, ToolReturn):
        members = {"value": result.return_value, "metadata": result.metadata}
    return _describe_items(members.items(), all_classes)


def restore_types(result: Any, types: Record) -> Any:
    if not isinstance(result, ToolReturn):
        return _restore(result, types.get("value"))
    result.return_value = _restore(result.return_value, types.get("value"))
    result.metadata = _restore(result.metadata, types.get("metadata"))
    return result


def _describe_items(items: Iterable[tuple[Any, Any]], all_classes: bool) -> Record:
    return {str(key): found for key, item in items if (found := _describe(item, all_classes))}


def _describe(value: Any, all_classes: bool) -> Record:
    """Returns the class of a value under _CLASS, and the descriptions of its items under their keys."""
    if isinstance(value, dict | list | tuple):
        return _describe_items(value.items() if isinstance(value, dict) else enumerate(value), all_classes)
    if not is_record(cls := type(value)):
        return {}
    own = {_CLASS: f"{cls.__module__}:{cls.__qualname__}"}
    if any(base.__module__.startswith(_UI_MODULES) for base in cls.__mro__):
        return own | _describe_items(fields_of(value).items(), True)  # The payload of an event has no annotation.
    return own if all_classes and not cls.__module__.startswith("pydantic_ai.") else {}  # The framework restores those.


def _restore(data: Any, types: Any) -> Any:
    if not isinstance(types, dict):  # It is absent or masked.
        return data
    if _CLASS in types and not is_record(type(data)):
        data = _construct(data, types[_CLASS])
    if isinstance(data, list):
        return [_restore(item, types.get(str(index))) for index, item in enumerate(data)]
    for name, item in fields_of(data).items():
        if name in types:
            assign(data, name, _restore(item, types[name]))
    return data


def _construct(data: Any, name: str) -> Any:
    """Returns the data unchanged if its class is gone or would change it. It never imports a module."""
    with contextlib.suppress(Exception):  # A validator may raise anything.
        module, _, path = name.partition(":")
        cls: Any = functools.reduce(getattr, path.split("."), sys.modules[module])
        if is_record(cls):
            value = _adapter(cls).validate_json(to_json(data), by_name=True)
            if data in (to_jsonable_python(value, by_alias=by_alias) for by_alias in (False, True)):
                return value
    return data


@functools.lru_cache(1024)
def _adapter(cls: type) -> TypeAdapter[Any]:
    return TypeAdapter(cls)
