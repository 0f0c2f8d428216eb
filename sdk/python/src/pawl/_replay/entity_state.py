"""Decodes the state of an entity for a method, and encodes it without losing the fields of other code versions."""

import json
from collections import deque
from collections.abc import Iterator
from typing import Any

from pydantic import RootModel

from pawl._envelope import decode_unwrapped, join_object, remove_member, unwrap
from pawl._errors import PayloadError, Terminal
from pawl._payload import MAX_PAYLOAD, decoder_of, size_of, to_json
from pawl._replay.branches import Branch
from pawl._replay.defaults import pin_defaults
from pawl._values.shape import is_record, shape_of
from pawl._values.tags import TAGS_KEY, Number, pointer

# The input field that selects the entity, and the name of the record that holds its state.
ENTITY_KEY = "entityKey"
ENTITY_RECORD = "$entity"


class EntityState:
    """The instance on which one run of a method operates."""

    def __init__(self, branch: Branch, cls: type, stored: str) -> None:
        self.instance = decode_state(cls, stored)
        pin_defaults(branch, ENTITY_RECORD, decoder_of(cls), stored, self.instance)
        # A generated default, such as an id, counts as a change. Otherwise each call would see a different value.
        self._initial = "" if ENTITY_RECORD in branch.machine.defaults else self._encode_known()
        self._attributes = set(getattr(self.instance, "__dict__", ()))
        data = json.loads(stored, parse_float=Number)
        tags = data.pop(TAGS_KEY, {})
        # The dict holds each instance, so that its id is not reused.
        self._unknown = {
            id(record): (record, fields)
            for record, members in _records(self.instance, data)
            if (fields := _unknown_fields(record, members))
        }
        prefixes = tuple(pointer((key, "")) for key in _unknown_fields(self.instance, data))
        self._unknown_tags = {path: tag for path, tag in tags.items() if f"{path}/".startswith(prefixes)}

    def encode(self) -> str:
        """Returns the new state, or the empty string if it is unchanged. Raises PayloadError if it is invalid."""
        cls = type(self.instance)
        for name in getattr(self.instance, "__dict__", ()):
            if name not in self._attributes and not name.startswith("_") and not hasattr(cls, name):
                raise PayloadError(f"self.{name} would not be stored; declare it as a field of {cls.__name__}")
        if (size := size_of(to_json(self.instance))) > MAX_PAYLOAD // 2:  # The report might not reach the server.
            raise Terminal(f"the entity's state has {size} bytes; at most 256 KiB are allowed", type="TooLarge")
        if (payload := self._encode_known()) == self._initial:
            return ""
        text, tags = unwrap(payload)
        if self._unknown or tags:
            data = json.loads(text, parse_float=Number)
            for record, members in list(_records(self.instance, data)):
                if id(record) in self._unknown:
                    members.update(self._unknown[id(record)][1] | members)
            if all_tags := self._unknown_tags | json.loads(tags or "{}"):
                data[TAGS_KEY] = all_tags
            text = _exact_json(data)
        decode_state(cls, text)  # An invalid state would stall every later call.
        return text

    def _encode_known(self) -> str:
        return decoder_of(type(self.instance)).encode(self.instance)


def decode_state(cls: type, stored: str) -> Any:
    """Returns a new instance with the stored fields, and with defaults for the others."""
    text, tags = remove_member(stored, TAGS_KEY) if TAGS_KEY in stored else (stored, "")
    return decode_unwrapped(decoder_of(cls), text or "{}", tags)


def split_key(input: str) -> tuple[str, str]:
    """Returns the arguments and the entity key in the input of a method. An integer key becomes its decimal text."""
    arguments, key = remove_member(input, ENTITY_KEY)
    return arguments, json.loads(key) if key.startswith('"') else key


def _records(value: Any, data: Any) -> Iterator[tuple[Any, dict[str, Any]]]:
    """Yields each model and dataclass in a value together with its JSON object."""
    if isinstance(value, RootModel):
        value = value.root
    pairs: Any = ()
    if isinstance(data, list) and isinstance(value, list | tuple | deque):
        pairs = zip(value, data, strict=False)
    elif isinstance(data, dict) and isinstance(value, dict):
        by_position = zip(value.items(), data.values(), strict=False)  # Decoding may have converted the keys.
        pairs = ((item, data.get(key, nested)) for (key, item), nested in by_position)
    elif isinstance(data, dict) and is_record(type(value)):
        yield value, data
        pairs = (
            (getattr(value, f.name, None), next((data[k] for k in (*f.input_keys, f.output_key) if k in data), None))
            for f in shape_of(type(value)).members[0].fields
        )
    for item, nested in pairs:
        if isinstance(nested, list | dict):
            yield from _records(item, nested)


def _unknown_fields(record: Any, members: dict[str, Any]) -> dict[str, Any]:
    known = {key for f in shape_of(type(record)).members[0].fields for key in (*f.input_keys, f.output_key)}
    known.update(getattr(record, "__pydantic_extra__", None) or ())
    return {key: item for key, item in members.items() if key not in known}


def _exact_json(data: Any) -> str:
    if isinstance(data, dict):
        return join_object({key: _exact_json(item) for key, item in data.items()})
    if isinstance(data, list):
        return f"[{','.join(map(_exact_json, data))}]"
    return data.digits if isinstance(data, Number) else to_json(data)
