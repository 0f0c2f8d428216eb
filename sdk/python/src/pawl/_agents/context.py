"""Records the changes that a tool makes to the agent's context, because a replay does not run the tool."""

import contextlib
import copy
import functools
import json
import operator
import typing
from collections import defaultdict
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

from pydantic import PydanticUserError

from pawl._agents.credentials import mask_credentials, unmask_credentials
from pawl._agents.exact_types import Tags, apply_tags, factory_name, find_tags
from pawl._agents.identities import Originals, decode_path, encode_path, find_origins
from pawl._agents.objects import ABSENT, Path, assign, children_of, fields_of, is_data, is_equal, is_unchanged, walk
from pawl._agents.objects import is_mutable as is_mutable
from pawl._agents.shared_data import attributes, is_client, members, shared_data
from pawl._errors import DefectAfterEffect, Terminal
from pawl._payload import Decoder, decoder_of, digest_value, encode, to_json
from pawl._untracked import is_untracked

_UNTYPED = "$untyped"  # marks the tags of a value that must be decoded without its annotation


class ContextSnapshot:
    """The data fields of a context at the time of a tool call. Other fields, such as clients, are shared."""

    def __init__(self, context: Any, tool: str, package: str = "", strict: bool = False) -> None:
        self._context, self._tool, self._package = context, tool, package
        self._strict, self._keys = strict, list(fields_of(context))
        fields = _data_fields(context)
        self._data, self._originals = copy.deepcopy(fields), Originals(context, fields)
        self._copies: dict[int, dict[Path, Any]] = {}  # the initial objects of each attempt, by its context's id
        self._shared = fields_of(context).keys() - self._data.keys()
        self._shared_before: set[tuple[Any, ...]] | None = None  # A replay does not need it.

    def for_attempt(self) -> Any:
        """Returns a context that one attempt may change."""
        if self._shared_before is None:
            self._shared_before = self._shared_data(self._context)
        if is_untracked(self._context) or not (self._data or isinstance(self._context, dict | SimpleNamespace)):
            return self._context
        context = copy.copy(self._context)
        for name in fields_of(context).keys() - self._shared - self._data.keys():  # Function code has added it.
            assign(context, name, ABSENT)
        for name, value in copy.deepcopy(self._data).items():
            assign(context, name, value)
        fields = {name: value for name, value in fields_of(context).items() if name in self._data}
        self._copies[id(context)] = {path: value for path, value, first in walk(fields) if path == first}
        return context

    def changes(self, context: Any) -> dict[str, Any]:
        """Returns the changes of an attempt as JSON. For a list that has grown, it contains only the new items."""
        fields = fields_of(context)
        self._check_shared_data(context, self._shared_before or set(), self._tool)
        if context is self._context:
            return {}
        for name in self._share_new_clients(context):
            fields.pop(name, None)
        deleted = {name: None for name in self._data if name not in fields}
        changes: dict[str, Any] = {"delete": deleted} if deleted else {}
        fields = {name: value for name, value in fields.items() if name not in self._shared}
        for name, value in fields.items():
            self._add_field(changes, name, value)
        if isinstance(context, dict) and (moved := _moved_keys(self._keys, list(fields_of(context)))):
            changes["movedKeys"] = moved
        if self._strict:  # Other functions get a plain dict, as in Pawl 0.4.
            self._check_factories(fields, self._copies[id(context)])
        before, after = _aliases(self._data), _aliases(fields)
        if before != after:
            changes["aliases"] = {"added": sorted(after - before), "removed": sorted(before - after)}
        self._add_identities(changes, fields, self._copies.pop(id(context)))
        return mask_credentials(changes)

    def _check_shared_data(self, context: Any, before: set[tuple[Any, ...]], tool: str) -> None:
        if lost := self._shared_data(context).symmetric_difference(before):
            names = sorted(path[0] for path in lost if path[0] in fields_of(context) | attributes(context))
            place = f"the context field {names[0]}" if names else "the context"
            raise DefectAfterEffect(
                f"the tool {tool} has run, but a replay could not restore its change to {place}; keep data in "
                "public fields of the context, in dataclasses or collections that hold no client; if the data is a "
                "client's cache, use a private attribute and give the client a close method",
                type="InvalidContext",
            )

    def _add_field(self, changes: dict[str, Any], name: str, value: Any) -> None:
        if is_unchanged(value, old := self._data.get(name, ABSENT)):
            return
        appends = _extends(value, old)
        if not (appends and is_unchanged(value[: len(old)], old)):
            try:
                return self._add_value(changes, "set", name, value)
            except Terminal:
                # Pawl 0.4 ignored the key order, so a new order alone must not fail an existing program.
                if self._strict or not (appends or is_equal(value, old)):
                    raise
        if appends:
            self._add_value(changes, "append", name, value[len(old) :])

    def _check_factories(self, fields: dict[str, Any], copies: dict[Path, Any]) -> None:
        """Rejects a new defaultdict whose factory cannot be recorded. An existing one is updated in place."""
        existing = set(map(id, copies.values()))
        for path, value, _ in walk(fields):
            if isinstance(value, defaultdict) and id(value) not in existing and not factory_name(value):
                raise DefectAfterEffect(
                    f"the tool {self._tool} has run, but a replay could not restore the defaultdict in the context "
                    f"field {path[0]}; use a class such as list or int as its default_factory",
                    type="InvalidContext",
                )

    def _shared_data(self, context: Any) -> set[tuple[Any, ...]]:
        recorded = fields_of(context).keys() - self._shared
        if recorded and isinstance(context, list):
            return set()
        others = {name: value for name, value in members(context, self._package).items() if name not in recorded}
        return shared_data(others, (context, self._context), self._package)

    def _share_new_clients(self, context: Any) -> list[str]:
        """Passes lazily created clients to later tools, and returns their fields. A replay creates them again."""
        current, own = (attributes(item) | fields_of(item) for item in (self._context, context))
        names = [name for name, value in own.items() if current.get(name) is None and self._is_shareable(name, value)]
        for name in names:
            assign(self._context, name, own[name])
            self._data.pop(name, None)
            self._originals.exclude(name)
            self._shared.add(name)
        return names

    def _is_shareable(self, name: str, value: Any) -> bool:
        return is_untracked(value) or (is_client(value) and not shared_data({name: value}, (), self._package))

    def apply(self, changes: dict[str, Any]) -> None:
        """Applies recorded changes to the function's own objects, and merges them with concurrent changes."""
        if "origins" not in (changes := unmask_credentials(changes)):
            if changes:  # Pawl 0.4 replaced nested objects, and the recorded calls of its executions depend on that.
                self._replace_fields(self._context, changes)
            return
        fields = copy.deepcopy(self._data)
        self._replace_fields(fields, changes)
        removed, tags = {}, dict(map(decode_path, changes.get("removedTypes", ())))
        for entry in changes.get("removed", ()):
            path, payload = decode_path(entry)
            if path and (old := _follow(self._data, path)) is not ABSENT:
                removed[path] = self._decode(payload, tags.get(path), functools.partial(decoder_of, _type_of(old)))
        self._originals.update(fields, changes["origins"], removed, self._conflict)
        for key in changes.get("movedKeys", ()):
            if isinstance(self._context, dict) and key in self._context:
                self._context[key] = self._context.pop(key)

    def _replace_fields(self, context: Any, changes: dict[str, Any]) -> None:
        for operation in ("delete", "set", "append"):
            if operation in changes:
                self._apply_values(context, operation, changes)
        added, removed = (
            {(tuple(alias), tuple(target)) for alias, target in changes.get("aliases", {}).get(key, ())}
            for key in ("added", "removed")
        )
        for alias, _ in sorted(removed):
            if (value := _follow(context, alias)) is not ABSENT:
                _replace(context, alias, copy.deepcopy(value))
        for alias, target in sorted(_aliases(self._data) - removed | added):
            if (value := _follow(context, target)) is ABSENT or not is_equal(value, _follow(context, alias)):
                raise self._conflict(alias[0])
            _replace(context, alias, value)

    def _apply_values(self, context: Any, operation: str, changes: dict[str, Any]) -> None:
        aliased = {path[0] for pair in _aliases(self._data) for path in pair if len(path) == 1}
        for name, payload in changes[operation].items():
            decoder = functools.partial(self._decoder, name, name in changes.get("inferred", ()))
            tags = types.get(name) if isinstance(types := changes.get("exactTypes"), dict) else None
            old, current = self._data.get(name, ABSENT), fields_of(context).get(name, ABSENT)
            value = ABSENT if operation == "delete" else self._decode(payload, tags, decoder)
            merged = self._merge(name, old, old + value if operation == "append" else value, current)
            has_class = tags and isinstance(merged, dict) and type(merged) is not dict
            if name in aliased or has_class:  # An update in place would change the other field, or lose the class.
                assign(context, name, merged)
            elif isinstance(current, list) and isinstance(merged, list):  # The function may have another reference.
                current[:] = merged
            elif isinstance(current, dict | set) and isinstance(merged, dict | set):
                current.clear()
                current.update(merged)
            else:
                assign(context, name, merged)

    def _decode(self, payload: Any, tags: Any, get_decoder: Callable[[], Decoder]) -> Any:
        decoder = decoder_of(Any) if isinstance(tags, dict) and _UNTYPED in tags else get_decoder()
        return apply_tags(decoder.decode(json.dumps(payload)), tags, self._tool)

    def _merge(self, path: str, old: Any, new: Any, current: Any) -> Any:
        if is_equal(current, old):
            return new
        if new == old:
            return current
        if _extends(new, old) and _extends(current, old):
            return current + new[len(old) :]
        if all(isinstance(value, set) for value in (old, new, current)):
            return (current - (old - new)) | (new - old)
        if all(isinstance(value, dict) for value in (old, new, current)):
            merged = {
                key: self._merge(f"{path}.{key}", *(value.get(key, ABSENT) for value in (old, new, current)))
                for key in current | new
            }
            return {key: value for key, value in merged.items() if value is not ABSENT}
        raise self._conflict(path)

    def _conflict(self, path: str) -> Terminal:
        return DefectAfterEffect(
            f"the tool {self._tool} and concurrent function code have both changed the context field {path}; "
            "append to a list, run the tools sequentially, or mark them with pawl.in_function",
            type="ContextConflict",
        )

    def _add_value(self, changes: dict[str, Any], operation: str, name: str, value: Any) -> None:
        declared, inferred = (functools.partial(self._decoder, name, flag) for flag in (False, True))
        encoded = _encode(value, declared)
        if encoded is None and (encoded := _encode(value, inferred)):
            changes.setdefault("inferred", []).append(name)
        payload, tags = encoded or self._encode_with_tags(name, value, declared)
        changes.setdefault(operation, {})[name] = payload
        if tags:
            changes.setdefault("exactTypes", {})[name] = tags

    def _encode_with_tags(self, name: str, value: Any, get_decoder: Callable[[], Decoder]) -> tuple[Any, Tags]:
        """Returns the payload and the tags of a value that its annotation alone cannot restore."""
        with contextlib.suppress(Exception):  # A serializer may raise anything.
            if is_data(value) and (tags := _tags_of(value, text := encode(value), get_decoder)) is not None:
                return json.loads(text), tags
        raise self._invalid(name, value)

    def _add_identities(self, changes: dict[str, Any], fields: dict[str, Any], copies: dict[Path, Any]) -> None:
        """Records which objects the tool has moved or created, and the changes of those that it has removed."""
        kept = {id(value) for _, value, _ in walk(fields)}
        removed = {
            path: value
            for path, value in copies.items()
            if id(value) not in kept and not is_equal(value, _follow(self._data, path))
        }
        for path, value in removed.items():
            decoder = functools.partial(decoder_of, _type_of(_follow(self._data, path)))
            payload, tags = _encode(value, decoder) or self._encode_with_tags(path[0], value, decoder)
            if tags:
                changes.setdefault("removedTypes", []).append(encode_path(path, tags))
            changes.setdefault("removed", []).append(encode_path(path, payload))
        if (origins := find_origins(fields, removed, copies)) or changes:
            changes["origins"] = origins

    def _invalid(self, name: str, value: Any) -> Terminal:
        advice = "use JSON data, or annotate the field with its full type, such as list[Receipt]"
        if not is_data(value):
            advice = "it contains an object without a JSON form, so store that object elsewhere and keep its key"
        problem = f"a replay could not restore the {type(value).__name__} in the context field {name}"
        return DefectAfterEffect(f"the tool {self._tool} has run, but {problem}; {advice}", type="InvalidContext")

    def _decoder(self, name: str, inferred: bool) -> Decoder:
        """Returns the decoder for the field's annotation, or for the type of its previous value."""
        old = self._data.get(name)
        if inferred:
            return decoder_of(_type_of(old))
        with contextlib.suppress(KeyError, NameError, PydanticUserError):
            return decoder_of(typing.get_type_hints(type(self._context))[name])
        return decoder_of(Any if isinstance(old, str | int | float | list | dict | None) else type(old))


def context_digest(context: Any) -> str:
    """Returns a hash of the data in a context, or the empty string if the data has no JSON form."""
    data = context if is_data(context) else _data_fields(context)
    try:
        return str(digest_value(data, to_json(data)))
    except Exception:  # A serializer may raise anything.
        return ""


def mutable_objects(context: Any) -> dict[int, Any]:
    """Returns the context and the data objects in it that a tool could change, by their ids."""
    return {id(context): context} | {id(value): value for _, value, _ in walk(_data_fields(context))}


def _data_fields(context: Any) -> dict[str, Any]:
    return {name: value for name, value in fields_of(context).items() if is_data(value)}


def _encode(value: Any, get_decoder: Callable[[], Decoder]) -> tuple[Any, Tags] | None:
    """Returns the payload and the tags of a value, or None if the decoder would not return an equal value."""
    with contextlib.suppress(Exception):  # A validator or a comparison may raise anything.
        decoder = get_decoder()
        if is_equal(decoded := decoder.decode(text := decoder.encode(value)), value) or decoded == value:
            return json.loads(text), _tags_of(value, text, get_decoder) or {}
    return None


def _tags_of(value: Any, text: str, get_decoder: Callable[[], Decoder]) -> Tags | None:
    """Returns the tags that restore a value from its payload. It prefers the annotation, which survives a rename."""
    with contextlib.suppress(Exception):  # A validator may raise anything.
        if (tags := find_tags(value, get_decoder().decode(text))) is not None:
            return tags
    tags = find_tags(value, decoder_of(Any).decode(text))
    return None if tags is None else {**tags, _UNTYPED: True}


def _type_of(value: Any) -> Any:
    """Returns an annotation for a value whose field has no usable one."""
    cls: Any = type(value)
    if cls not in (list, set, dict) or not value:
        return cls
    groups = (value, value.values()) if cls is dict else (value,)
    return cls[tuple(functools.reduce(operator.or_, sorted(set(map(_type_of, group)), key=repr)) for group in groups)]


def _aliases(fields: dict[str, Any]) -> set[tuple[Path, Path]]:
    """Pairs each further path to a mutable object with its first path. JSON would store two separate objects."""
    return {(path, first) for path, _, first in walk(fields) if path != first}


def _follow(context: Any, path: Path) -> Any:
    value = fields_of(context).get(path[0], ABSENT)
    for key in path[1:]:
        value = children_of(value).get(key, ABSENT)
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
        assign(parent, key, value)


def _moved_keys(before: list[str], after: list[str]) -> list[str]:
    """Returns the keys to move to the end of a dictionary, in order, after its new keys have been appended."""
    position = {key: index for index, key in enumerate(dict.fromkeys(before + after))}
    return next((after[i:] for i in range(1, len(after)) if position[after[i]] < position[after[i - 1]]), [])


def _extends(new: Any, old: Any) -> bool:
    return isinstance(new, list) and isinstance(old, list) and is_equal(new[: len(old)], old)
