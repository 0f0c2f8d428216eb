"""Records the changes that a tool makes to the agent's context, because a replay does not run the tool."""

import contextlib
import copy
import dataclasses
import json
import typing
from datetime import date, time, timedelta
from decimal import Decimal
from enum import Enum
from types import SimpleNamespace
from typing import Any
from uuid import UUID

from pydantic import BaseModel, PydanticUserError

from pawl._errors import PayloadError, Terminal
from pawl._payload import Decoder, decoder_of
from pawl._values.shape import is_record

_SCALARS = (str, int, float, type(None), Decimal, UUID, date, time, timedelta, Enum)
_MAX_DEPTH = 32  # A value that is nested deeper, such as a cycle, is shared like a client.
_ABSENT = object()


class ContextSnapshot:
    """The data fields of a context at the time of a tool call. Other fields, such as clients, are shared."""

    def __init__(self, context: Any, tool: str) -> None:
        self._context, self._tool = context, tool
        fields = _fields(context)
        self._data = copy.deepcopy({name: value for name, value in fields.items() if _is_data(value)})
        self._shared = fields.keys() - self._data.keys()

    def for_attempt(self) -> Any:
        """Returns a context that one attempt may change."""
        if not self._data and not isinstance(self._context, dict | SimpleNamespace):
            return self._context
        context = copy.copy(self._context)
        for name in _fields(context).keys() - self._shared - self._data.keys():  # A parallel tool has added it.
            _assign(context, name, _ABSENT)
        for name, value in copy.deepcopy(self._data).items():
            _assign(context, name, value)
        return context

    def changes(self, context: Any) -> dict[str, Any]:
        """Returns the changes of an attempt as JSON. For a list that has grown, it contains only the new items."""
        if context is self._context:
            return {}
        fields = _fields(context)
        changes: dict[str, Any] = {name: {"delete": True} for name in self._data if name not in fields}
        for name, value in fields.items():
            if name not in self._shared and value != (old := self._data.get(name, _ABSENT)):
                operation, operand = ("append", value[len(old) :]) if _extends(value, old) else ("set", value)
                changes[name] = {operation: self._encode(name, operand)}
        return changes

    def apply(self, changes: dict[str, Any]) -> None:
        """Applies recorded changes to the function's context, and merges them with those of parallel tools."""
        for name, change in changes.items():
            ((operation, payload),) = change.items()
            old, current = self._data.get(name, _ABSENT), _fields(self._context).get(name, _ABSENT)
            value = _ABSENT if operation == "delete" else self._decoder(name).decode(json.dumps(payload))
            merged = self._merge(name, old, old + value if operation == "append" else value, current)
            if isinstance(current, list) and isinstance(merged, list):  # The function may have another reference.
                current[:] = merged
            elif isinstance(current, dict | set) and isinstance(merged, dict | set):
                current.clear()
                current.update(merged)
            else:
                _assign(self._context, name, merged)

    def _merge(self, path: str, old: Any, new: Any, current: Any) -> Any:
        if current == old:
            return new
        if new == old:
            return current
        if _extends(new, old) and _extends(current, old):
            return current + new[len(old) :]
        if all(isinstance(value, set) for value in (old, new, current)):
            return (current - (old - new)) | (new - old)
        if all(isinstance(value, dict) for value in (old, new, current)):
            merged = {
                key: self._merge(f"{path}.{key}", *(value.get(key, _ABSENT) for value in (old, new, current)))
                for key in current | new
            }
            return {key: value for key, value in merged.items() if value is not _ABSENT}
        if isinstance(new, bool | Enum | None) or (isinstance(new, str) and not new.startswith(str(old))):
            return new  # The tool has replaced the value, so the last result wins.
        raise Terminal(
            f"the tool {self._tool} and a parallel call have both changed the context field {path}; "
            "append to a list, run the tools sequentially, or mark them with pawl.in_function",
            type="ContextConflict",
        )

    def _encode(self, name: str, value: Any) -> Any:
        decoder = self._decoder(name)
        with contextlib.suppress(PayloadError):
            if decoder.decode(text := decoder.encode(value)) == value:
                return json.loads(text)
        raise Terminal(
            f"the tool {self._tool} has put a {type(value).__name__} into the context field {name}, which a replay "
            "could not restore; use JSON data, or annotate the field with its type",
            type="InvalidContext",
        )

    def _decoder(self, name: str) -> Decoder:
        with contextlib.suppress(KeyError, NameError, PydanticUserError):
            return decoder_of(typing.get_type_hints(type(self._context))[name])
        old = self._data.get(name)
        return decoder_of(Any if isinstance(old, str | int | float | list | dict | None) else type(old))


def _fields(context: Any) -> dict[str, Any]:
    if isinstance(context, list):
        return {"items": context}
    if isinstance(context, dict):
        return {name: value for name, value in list(context.items()) if isinstance(name, str)}
    if isinstance(context, BaseModel):
        return dict(context)
    if dataclasses.is_dataclass(context):
        return {field.name: getattr(context, field.name, None) for field in dataclasses.fields(context)}
    if any(hasattr(context, method) for method in ("close", "aclose", "dispose", "__enter__", "__aenter__")):
        return {}  # The context is itself a client or a connection pool.
    return {name: value for name, value in getattr(context, "__dict__", {}).items() if not name.startswith("_")}


def _assign(context: Any, name: str, value: Any) -> None:
    if isinstance(context, list):
        context[:] = value
    elif isinstance(context, dict) and value is _ABSENT:
        context.pop(name, None)
    elif isinstance(context, dict):
        context[name] = value
    elif value is _ABSENT:
        object.__delattr__(context, name)
    else:
        object.__setattr__(context, name, value)  # A frozen dataclass may contain a mutable list.


def _is_data(value: Any, depth: int = 0) -> bool:
    if isinstance(value, _SCALARS):
        return True
    if isinstance(value, dict):
        value = [*value, *value.values()]
    elif is_record(type(value)) and not isinstance(value, tuple):
        value = list(_fields(value).values())
    is_collection = isinstance(value, list | tuple | set | frozenset)
    return is_collection and depth < _MAX_DEPTH and all(_is_data(item, depth + 1) for item in value)


def _extends(new: Any, old: Any) -> bool:
    return isinstance(new, list) and isinstance(old, list) and new[: len(old)] == old
