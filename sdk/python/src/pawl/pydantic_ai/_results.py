"""Restores the classes in a tool's result, which the framework stores as plain JSON."""

import contextlib
import functools
import sys
from typing import Any

from pydantic_ai import ToolReturn
from pydantic_core import to_jsonable_python

from pawl._agents.steps import Record
from pawl._payload import decoder_of, to_json
from pawl._values.shape import is_record

# The UI adapters recognize these events by their classes, and would omit them as JSON.
_UI_MODULES = ("ag_ui.", "pydantic_ai.ui.")


def result_types(result: Any, all_classes: bool) -> Record:
    """Returns the class names for a result and its metadata. Each is a model, a dataclass or a list of those."""

    def name(value: Any) -> str | None:
        cls = type(value)
        is_event = any(base.__module__.startswith(_UI_MODULES) for base in cls.__mro__)
        is_own = all_classes and not cls.__module__.startswith("pydantic_ai.")  # The framework restores its content.
        return f"{cls.__module__}:{cls.__qualname__}" if is_record(cls) and (is_event or is_own) else None

    members = {"value": result}
    if isinstance(result, ToolReturn):
        members = {"value": result.return_value, "metadata": result.metadata}
    names = {
        key: list(map(name, item)) if isinstance(item, list | tuple) else name(item) for key, item in members.items()
    }
    return {key: found for key, found in names.items() if found and any(found)}


def restore_types(result: Any, types: Record) -> Any:
    if not isinstance(result, ToolReturn):
        return _restore(result, types.get("value"))
    result.return_value = _restore(result.return_value, types.get("value"))
    result.metadata = _restore(result.metadata, types.get("metadata"))
    return result


def _restore(data: Any, name: Any) -> Any:
    """Returns the data unchanged if its class is gone or would change it. It never imports a module."""
    if isinstance(name, list) and isinstance(data, list) and len(name) == len(data):
        return list(map(_restore, data, name))
    with contextlib.suppress(Exception):  # A validator may raise anything.
        module, _, path = name.partition(":")
        cls: Any = functools.reduce(getattr, path.split("."), sys.modules[module])
        if is_record(cls):
            value = decoder_of(cls).exact(to_json(data))
            if data in (to_jsonable_python(value, by_alias=by_alias) for by_alias in (False, True)):
                return value
    return data
