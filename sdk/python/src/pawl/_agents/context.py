"""Records the changes that a tool makes to the agent's context, because a replay does not run the tool."""

import contextlib
import copy
import dataclasses
import json
import typing
from types import SimpleNamespace
from typing import Any

from pydantic import BaseModel, PydanticUserError

from pawl._agents.shared_data import CLOSE_METHODS, SCALARS, attributes, is_client, members, shared_data
from pawl._errors import PayloadError, Terminal
from pawl._payload import Decoder, decoder_of
from pawl._values.shape import is_record

_MAX_DEPTH = 32  # A value that is nested deeper, such as a cycle, is shared like a client.
_ABSENT = object()

Path = tuple[str, ...]


class ContextSnapshot:
    """The data fields of a context at the time of a tool call. Other fields, such as clients, are shared."""

    def __init__(self, context: Any, tool: str, package: str = "") -> None:
        self._context, self._tool, self._package = context, tool, package
        fields = _fields(context)
        self._data = copy.deepcopy({name: value for name, value in fields.items() if _is_data(value)})
        self._shared = fields.keys() - self._data.keys()
        self._shared_before: set[tuple[Any, ...]] | None = None  # A replay does not need it.

    def for_attempt(self) -> Any:
        """Returns a context that one attempt may change."""
        if self._shared_before is None:
            self._shared_before = self._shared_data(self._context)
        if not self._data and not isinstance(self._context, dict | SimpleNamespace):
            return self._context
        context = copy.copy(self._context)
        for name in _fields(context).keys() - self._shared - self._data.keys():  # Function code has added it.
            _assign(context, name, _ABSENT)
        for name, value in copy.deepcopy(self._data).items():
            _assign(context, name, value)
        return context

    def changes(self, context: Any) -> dict[str, Any]:
        """Returns the changes of an attempt as JSON. For a list that has grown, it contains only the new items."""
        fields = _fields(context)
        if lost := self._shared_data(context).symmetric_difference(self._shared_before or ()):
            names = sorted(path[0] for path in lost if path[0] in fields or path[0] in attributes(context))
            place = f"the context field {names[0]}" if names else "the context"
            raise Terminal(
                f"the tool {self._tool} has run, but a replay could not restore its change to {place}; keep data in "
                "public fields of the context, in dataclasses or collections that hold no client; if the data is a "
                "client's cache, use a private attribute and give the client a close method",
                type="InvalidContext",
            )
        if context is self._context:
            return {}
        for name in self._share_new_clients(context):
            fields.pop(name, None)
        deleted = {name: None for name in self._data if name not in fields}
        changes: dict[str, Any] = {"delete": deleted} if deleted else {}
        for name, value in fields.items():
            if name not in self._shared and value != (old := self._data.get(name, _ABSENT)):
                operation, operand = ("append", value[len(old) :]) if _extends(value, old) else ("set", value)
                changes.setdefault(operation, {})[name] = self._encode(name, operand)
        before, after = _aliases(self._data), _aliases({n: v for n, v in fields.items() if n not in self._shared})
        if before != after:
            changes["aliases"] = {"added": sorted(after - before), "removed": sorted(before - after)}
        return changes

    def _shared_data(self, context: Any) -> set[tuple[Any, ...]]:
        recorded = _fields(context).keys() - self._shared
        if recorded and isinstance(context, list):
            return set()
        others = {name: value for name, value in members(context, self._package).items() if name not in recorded}
        return shared_data(others, (context, self._context), self._package)

    def _share_new_clients(self, context: Any) -> list[str]:
        """Passes lazily created clients to later tools, and returns their fields. A replay creates them again."""
        current, own = (attributes(item) | _fields(item) for item in (self._context, context))
        names = [name for name, value in own.items() if is_client(value) and current.get(name) is None]
        names = [name for name in names if not shared_data({name: own[name]}, (), self._package)]
        for name in names:
            _assign(self._context, name, own[name])
            self._data.pop(name, None)
            self._shared.add(name)
        return names

    def apply(self, changes: dict[str, Any]) -> None:
        """Applies recorded changes to the function's context, and merges them with concurrent changes."""
        if not changes:
            return
        for operation in ("delete", "set", "append"):
            if operation in changes:
                self._apply_values(operation, changes[operation])
        added, removed = (
            {(tuple(alias), tuple(target)) for alias, target in changes.get("aliases", {}).get(key, ())}
            for key in ("added", "removed")
        )
        for alias, _ in sorted(removed):
            if (value := _follow(self._context, alias)) is not _ABSENT:
                _replace(self._context, alias, copy.deepcopy(value))
        for alias, target in sorted(_aliases(self._data) - removed | added):
            if (value := _follow(self._context, target)) is _ABSENT or value != _follow(self._context, alias):
                raise self._conflict(alias[0])
            _replace(self._context, alias, value)

    def _apply_values(self, operation: str, payloads: dict[str, Any]) -> None:
        aliased = {path[0] for pair in _aliases(self._data) for path in pair if len(path) == 1}
        for name, payload in payloads.items():
            old, current = self._data.get(name, _ABSENT), _fields(self._context).get(name, _ABSENT)
            value = _ABSENT if operation == "delete" else self._decoder(name).decode(json.dumps(payload))
            merged = self._merge(name, old, old + value if operation == "append" else value, current)
            if name in aliased:  # An update in place would also change the other field.
                _assign(self._context, name, merged)
            elif isinstance(current, list) and isinstance(merged, list):  # The function may have another reference.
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
        raise self._conflict(path)

    def _conflict(self, path: str) -> Terminal:
        return Terminal(
            f"the tool {self._tool} and concurrent function code have both changed the context field {path}; "
            "append to a list, run the tools sequentially, or mark them with pawl.in_function",
            type="ContextConflict",
        )

    def _encode(self, name: str, value: Any) -> Any:
        decoder = self._decoder(name)
        with contextlib.suppress(PayloadError):
            if decoder.decode(text := decoder.encode(value)) == value:
                return json.loads(text)
        raise Terminal(
            f"the tool {self._tool} has run, but a replay could not restore the {type(value).__name__} "
            f"in the context field {name}; use JSON data, or "
            "annotate the field with its full type, such as list[Receipt]",
            type="InvalidContext",
        )

    def _decoder(self, name: str) -> Decoder:
        with contextlib.suppress(KeyError, NameError, PydanticUserError):
            return decoder_of(typing.get_type_hints(type(self._context))[name])
        old = self._data.get(name)
        return decoder_of(Any if isinstance(old, str | int | float | list | dict | None) else type(old))


def is_mutable(context: Any) -> bool:
    """Reports whether a tool could change the data of a context."""
    if isinstance(context, SCALARS):
        return False
    if isinstance(context, dict | list | set | SimpleNamespace):
        return True
    values = context if isinstance(context, tuple | frozenset) else _fields(context).values()
    data = list(filter(_is_data, values))
    return any(map(is_mutable, data)) if _is_frozen(context) else bool(data)


def _is_frozen(value: Any) -> bool:
    if isinstance(value, BaseModel):
        return bool(value.model_config.get("frozen"))
    parameters = getattr(value, "__dataclass_params__", None)
    return isinstance(value, tuple | frozenset) or bool(parameters and parameters.frozen)


def _aliases(fields: dict[str, Any]) -> set[tuple[Path, Path]]:
    """Pairs each further path to a mutable object with its first path. JSON would store two separate objects."""
    first: dict[int, Path] = {}
    aliases: set[tuple[Path, Path]] = set()
    queue: list[tuple[Path, Any]] = [((name,), fields[name]) for name in sorted(fields)]
    for path, value in queue:
        if not is_mutable(value):
            continue
        if (target := first.setdefault(id(value), path)) != path:
            aliases.add((path, target))
        else:
            queue += [((*path, key), child) for key, child in sorted(_children(value).items())]
    return aliases


def _children(value: Any) -> dict[str, Any]:
    if isinstance(value, dict | list | tuple):
        return {str(key): child for key, child in (value.items() if isinstance(value, dict) else enumerate(value))}
    return _fields(value)


def _follow(context: Any, path: Path) -> Any:
    value = _fields(context).get(path[0], _ABSENT)
    for key in path[1:]:
        value = _children(value).get(key, _ABSENT)
    return value


def _replace(context: Any, path: Path, value: Any) -> None:
    parent, key = _follow(context, path[:-1]) if path[1:] else context, path[-1]
    if isinstance(parent, tuple):
        items = [value if str(index) == key else item for index, item in enumerate(parent)]
        _replace(context, path[:-1], tuple.__new__(type(parent), items))
    elif isinstance(parent, list):
        parent[int(key)] = value
    elif isinstance(parent, dict):
        parent[next(original for original in parent if str(original) == key)] = value
    else:
        _assign(parent, key, value)


def _fields(context: Any) -> dict[str, Any]:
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
    if isinstance(value, SCALARS):
        return True
    if isinstance(value, dict):
        value = [*value, *value.values()]
    elif is_record(type(value)) and not isinstance(value, tuple):
        value = list(_fields(value).values())
    is_collection = isinstance(value, list | tuple | set | frozenset)
    return is_collection and depth < _MAX_DEPTH and all(_is_data(item, depth + 1) for item in value)


def _extends(new: Any, old: Any) -> bool:
    return isinstance(new, list) and isinstance(old, list) and new[: len(old)] == old
