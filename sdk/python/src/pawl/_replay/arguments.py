"""Matches a call with a record that lacks its new optional fields. See docs/internals/renamed-fields.md."""

import json
from collections import deque
from collections.abc import Callable, Mapping
from decimal import Decimal
from functools import lru_cache
from itertools import islice, repeat
from typing import Any

from pydantic import RootModel

from pawl._field_history import equal_json
from pawl._payload_type import constant_json, default_json
from pawl._replay.records import CHILDREN, KEYED, SEND, Call, Record
from pawl._values.comparison import _key_text
from pawl._values.shape import is_record, shape_of
from pawl._values.tags import TAGS_KEY

_MAX_COMPARED_RECORDS = 256  # for one call


class Parameters(dict[str, Any]):
    """Arguments by name, with the default values of their parameters."""

    def __init__(self, arguments: Mapping[str, Any], defaults: Mapping[str, Any]) -> None:
        super().__init__(arguments)
        self.defaults = defaults


def match_by_defaults(records: deque[Record], call: Call, is_separate: Callable[[Record, int], bool]) -> Record | None:
    """Returns the oldest unused record that equals the call, except for fields that hold their defaults in the call."""
    assert call.with_defaults is not None
    current, arguments = None, call.with_defaults(call.arguments)
    for record in islice(records, _MAX_COMPARED_RECORDS):
        if record.future is not None or (call.kind in KEYED and record.key and record.key != call.key):
            continue
        if record.digest == call.digest:
            return record
        if not record.input or (call.kind in CHILDREN and record.child_key != call.key):
            continue
        current = _parse(call.input) if current is None else current
        recorded = _recorded_input(record)
        if call.kind == SEND and recorded == current:  # Only the digest shows that the signal has another key.
            continue
        if _difference(recorded, current, arguments, "") is not None or is_separate(record, call.digest):
            continue
        # A Refund is not a Charge that has gained an optional field. Only the target's types show what a record held.
        classes = _classes(_decoded(call, call.input))
        if set(_classes(call.arguments)) <= set(classes) and _classes(_decoded(call, record.input)) == classes:
            return record
    return None


def _decoded(call: Call, text: str) -> Any:
    assert call.decode is not None
    try:
        return call.decode(text)
    except Exception:  # A validator may raise anything.
        return None


def _classes(value: Any) -> list[type]:
    """Returns the classes of all models and dataclasses in a value."""
    if is_record(type(value)):
        return [
            type(value),
            *_classes([getattr(value, name, None) for name, _ in _fields_of(value.__class__).values()]),
        ]
    if not isinstance(value, Mapping | list | tuple | deque | set | frozenset):
        return []
    items = [value[key] for key in sorted(value, key=repr)] if isinstance(value, Mapping) else value
    classes = [cls for item in items for cls in _classes(item)]
    return sorted(classes, key=id) if isinstance(value, set | frozenset) else classes


def changed_field(call: Call, record: Record) -> str:
    """Returns a remark that names the first field in which a call differs from a record, or the empty string."""
    if call.with_defaults is None or not record.input:
        return ""
    path = _difference(_recorded_input(record), _parse(call.input), call.with_defaults(call.arguments), "")
    return f" (the field {path[1:]} differs)" if path and path != ".result" else ""


def _parse(text: str) -> Any:
    return json.loads(text or "{}", parse_float=Decimal)


def _recorded_input(record: Record) -> Any:
    if record.parsed_input is None:
        record.parsed_input = _parse(record.input)
    return record.parsed_input


def _difference(recorded: Any, current: Any, value: Any, path: str) -> str | None:
    """Returns the path of the first difference, or None. current is the JSON of value, whose classes have defaults."""
    if isinstance(value, RootModel):
        value = value.root
    if isinstance(recorded, dict) and isinstance(current, dict):
        return _object_difference(recorded, current, value, path)
    if not isinstance(recorded, list) or not isinstance(current, list) or len(recorded) != len(current):
        return None if equal_json(recorded, current) else path
    items: Any = value if isinstance(value, list | tuple | deque) and len(value) == len(current) else repeat(None)
    if isinstance(value, set | frozenset):  # The order of a set differs between processes.
        recorded, current = sorted(recorded, key=repr), sorted(current, key=repr)
        items = repeat(next(iter(value), None))
    found = map(_difference, recorded, current, items, repeat(path))
    return next((difference for difference in found if difference is not None), None)


def _object_difference(recorded: dict[str, Any], current: dict[str, Any], value: Any, path: str) -> str | None:
    members: Mapping[str, Any] = {"result": value}  # A payload wraps a value that is not an object.
    if is_record(type(value)):
        members = {key: getattr(value, name, None) for key, (name, _) in _fields_of(value.__class__).items()}
    elif isinstance(value, Mapping):
        members = {key if type(key) is str else _key_text(key): item for key, item in value.items()}
    for name in sorted((recorded.keys() | current.keys()) - {TAGS_KEY}):
        if name in recorded and name in current:
            if (found := _difference(recorded[name], current[name], members.get(name), f"{path}.{name}")) is not None:
                return found
        elif name in recorded or not _holds_default(value, name, current[name]):
            return f"{path}.{name}"
    return None


def _holds_default(owner: Any, key: str, data: Any) -> bool:
    return bool(default := _default(owner, key)) and equal_json(data, _parse(default))


def _default(owner: Any, key: str) -> str:
    """Returns the JSON of the constant default of a member, or the empty string."""
    if isinstance(owner, Parameters):
        return constant_json(owner.defaults[key]) if key in owner.defaults else ""
    return _fields_of(owner.__class__).get(key, ("", ""))[1] if is_record(type(owner)) else ""


@lru_cache(1024)
def _fields_of(cls: Any) -> dict[str, tuple[str, str]]:
    """Returns the attribute name and the default's JSON for each JSON key of a model or a dataclass."""
    return {field.output_key: (field.name, default_json(field)) for field in shape_of(cls).members[0].fields}
