"""Records the defaults that decoding generates, such as ids and times, so that every replay sees the same ones."""

import functools
import json
from collections import deque
from collections.abc import Iterator
from datetime import date
from typing import Any
from uuid import UUID

from pydantic import PydanticUserError, RootModel

from pawl._errors import PayloadError
from pawl._payload import Decoder, Signature, decoder_of, digest, to_json
from pawl._replay.branches import Branch
from pawl._replay.event_loop import calling_line
from pawl._replay.records import MESSAGE_WAITS, RULES_0_3, VALUE, Call, Record
from pawl._replay.validation import decode_message
from pawl._trigger_metadata import select_input
from pawl._values.clock_types import clock_type_warning, clock_types
from pawl._values.defects import has_custom_code
from pawl._values.shape import Field, Path, Shape, class_name, is_record
from pawl._values.tags import TAGS_KEY, pointer

_CONSTANT_FACTORIES = (None, list, dict, set, frozenset, tuple, str, int, float, bool, deque)


def decode_input(branch: Branch, signature: Signature, text: str) -> dict[str, Any]:
    """Returns the arguments of a function."""
    text = select_input(signature, text, prefer_whole=branch.machine.rules == RULES_0_3)
    arguments = signature.arguments(text)
    pin_defaults(branch, "$input", signature.input, text, arguments)
    return arguments


def decode_result(branch: Branch, record: Record, decoder: Decoder) -> Any:
    """Returns the result of a completed call."""
    if (machine := branch.machine).sampler is not None and machine.forward_only and machine.warn is not None:
        for name, declared in clock_types(decoder.shape):
            machine.warn(location := declared or calling_line(), clock_type_warning(name, location))
    if record.kind in MESSAGE_WAITS:
        value, text = decode_message(record, decoder)
    else:
        value, text = decoder.decode(record.output), record.output
    pin_defaults(branch, record.ref, decoder, text, value)
    return value


def pin_defaults(branch: Branch, source: str, decoder: Decoder, text: str, value: Any) -> None:
    """Records the generated defaults in a value that was decoded from text, or replaces them with the recorded ones."""
    if not _may_generate(decoder.shape) and (decoder.shape.is_plain or TAGS_KEY not in text):
        return
    places, generated = {}, {}
    for path, owner, field in _generated_fields(value, decoder.parse(text), decoder.shape, ()):
        item = _read(owner, field)
        try:
            codec = decoder_of(type(item) if field.info.annotation is Any else field.info.annotation)
            payload = codec.encode(item, must_fit=True)
        except (PayloadError, PydanticUserError):  # A lock, a client or a secret belongs to its process.
            continue
        # The field's name is a key, so that the server masks the value like the field itself.
        generated[pointer(path)] = {field.output_key: json.loads(payload)}
        places[pointer(path)] = owner, field, codec
    if not generated:
        return
    recorded = _record(branch, source, generated)
    for place, (owner, field, codec) in places.items():
        if recorded[place] == generated[place]:
            continue
        try:
            item = codec.decode(to_json(*recorded[place].values()))
        except PayloadError as error:
            branch.machine.abort(branch, f"the recorded default {place} of {source} does not fit its type: {error}")
        if isinstance(owner, dict):
            owner[field.name] = item
        else:
            object.__setattr__(owner, field.name, item)


def _record(branch: Branch, source: str, generated: dict[str, Any]) -> dict[str, Any]:
    """Returns the recorded defaults. Those of fields that a deployment has added go into a further record."""
    machine = branch.machine
    records = machine.defaults.setdefault(source, [])  # The code may read a future more than once.
    while True:
        recorded = {place: item for text in records for place, item in json.loads(text).items()}
        added = {place: item for place, item in generated.items() if place not in recorded}
        if not added:
            return recorded
        record = machine.call(branch, Call(VALUE, "defaults", to_json(added), digest(source))).record
        assert record is not None
        records.append(record.output)


@functools.lru_cache(1024)
def _may_generate(shape: Shape) -> bool:
    members = (member for nested in shape.reachable for member in nested.members)
    return any(has_custom_code(m) or any(_varies(f) or f.info.validate_default for f in m.fields) for m in members)


def _varies(field: Field) -> bool:
    """Reports whether the default may differ between runs. A default such as uuid4() differs between processes."""
    return field.info.default_factory not in _CONSTANT_FACTORIES or isinstance(field.info.default, UUID | date)


def _read(owner: Any, field: Field) -> Any:
    return owner.get(field.name) if isinstance(owner, dict) else getattr(owner, field.name, None)


def _generated_fields(value: Any, data: Any, shape: Shape, path: Path) -> Iterator[tuple[Path, Any, Field]]:
    """Yields the fields whose values come neither from the JSON data nor from a constant default."""
    if isinstance(value, RootModel):
        value = value.root
    if isinstance(data, list) and isinstance(value, list | tuple | deque):
        for index, (item, nested) in enumerate(zip(value, data, strict=False)):
            yield from _generated_fields(item, nested, shape.child(index), (*path, index))
    if not isinstance(data, dict):
        return
    if is_record(type(value)):
        member = shape.find(class_name(type(value)))
    else:
        member = next((m for m in shape.members if m.has_fields and not m.is_record), None)
    if member is None and isinstance(value, dict):
        for item, (key, nested) in zip(value.values(), data.items(), strict=False):
            yield from _generated_fields(item, nested, shape.child(key), (*path, key))
    for field in member.fields if member else ():
        item = _read(value, field)
        nested = next((data[key] for key in (*field.input_keys, field.output_key) if key in data), None)
        if nested is not None and (nested != "" or not item):
            yield from _generated_fields(item, nested, field.shape, (*path, field.name))
        elif item is not None and not field.info.exclude and (_varies(field) or not _is_default(field, item)):
            yield (*path, field.name), value, field


def _is_default(field: Field, item: Any) -> bool:
    return (item == field.info.get_default(call_default_factory=True)) is True
