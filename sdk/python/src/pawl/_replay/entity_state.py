"""Decodes the state of an entity for a method, and encodes it without losing the fields of other code versions."""

import json
from collections import deque
from collections.abc import Collection, Iterator
from functools import lru_cache
from typing import Any

from pydantic import RootModel

from pawl._declared_fields import state_problem
from pawl._envelope import _exact_json, decode_unwrapped, remove_member, split_object, unwrap
from pawl._errors import PayloadError, Terminal
from pawl._payload import MAX_PAYLOAD, decoder_of, size_of, to_json
from pawl._replay.branches import Branch
from pawl._replay.defaults import pin_defaults
from pawl._replay.entity_attributes import BOUND_PREFIX, Attributes, bounds_of, restore_bounds
from pawl._replay.entity_comparison import state_difference
from pawl._replay.entity_version import StateVersion
from pawl._threads import log
from pawl._values.shape import is_record, shape_of
from pawl._values.tags import TAGS_KEY, Number, computed_keys, pointer

# The input field that selects the entity, and the name of the record that holds its state.
ENTITY_KEY = "entityKey"
ENTITY_RECORD = "$entity"
_MAX_NAMES = 20  # of fields in one message
_MAX_WARNINGS = 256  # A process remembers this many, and does not log them again.


class EntityState:
    """The instance on which one run of a method operates."""

    def __init__(self, branch: Branch, cls: type, version: StateVersion, stored: str, origins: str = "") -> None:
        stored, migrated = version.upgrade(stored)
        self._version, self._stored = version, stored
        self.instance = decode_state(cls, stored)
        pin_defaults(branch, ENTITY_RECORD, decoder_of(cls), stored, self.instance)
        # A generated default, such as an id, counts as a change. Otherwise each call would see a different value.
        changed = migrated or ENTITY_RECORD in branch.machine.defaults
        self._initial = None if changed else (self._encode_known(), bounds_of(self.instance))
        self._attributes = set(getattr(self.instance, "__dict__", ()))
        self._unstored = Attributes(self.instance)
        self._exact = branch.machine.strict or version.number > 1 or branch.machine.matcher.exact_state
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
        if self._unknown:
            self._verify_names()
        if problem := state_problem(shape_of(cls), data, origins):  # It also finds the fields of a TypedDict.
            self._report_loss(problem)

    def encode(self) -> str:
        """Returns the new state, or the empty string if it is unchanged. Raises PayloadError if it is invalid."""
        cls = type(self.instance)
        for name in getattr(self.instance, "__dict__", ()):
            if name not in self._attributes and not name.startswith("_") and not hasattr(cls, name):
                raise PayloadError(f"self.{name} would not be stored; declare it as a field of {cls.__name__}")
        if (size := size_of(to_json(self.instance))) > MAX_PAYLOAD // 2:  # The report might not reach the server.
            raise Terminal(f"the entity's state has {size} bytes; at most 256 KiB are allowed", type="TooLarge")
        payload, bounds = self._encode_known(), bounds_of(self.instance)
        if (payload, bounds) == self._initial:
            self._verify_reload(decode_state(cls, self._stored))
            return ""
        known, own_tags = unwrap(payload)
        tags = self._unknown_tags | bounds | json.loads(own_tags or "{}")
        names = list(dict.fromkeys(name for _, fields in self._unknown.values() for name in fields))
        text = self._merge(known, tags, names)
        following = decode_state(cls, text)  # An invalid state would stall every later call.
        if names:
            self._refuse_overwrite(known, tags, names, following)
        self._verify_reload(following)
        return self._version.stamp(text)

    def _verify_reload(self, following: Any) -> None:
        """Reports a difference between the instance and the one that the next call would get."""
        if difference := state_difference(self.instance, following):
            self._report_loss(difference)
        try:
            self._unstored.verify(self.instance, following)
        except PayloadError as error:
            self._report_loss(str(error))

    def _verify_names(self) -> None:
        """Reports a field that may have been renamed without a migration."""
        unknown, missing = unknown_names(decode_state(type(self.instance), self._stored), self._stored)
        if missing:
            written = self._merge(unwrap(self._encode_known())[0], {}, unknown)
            _, omitted = unknown_names(self.instance, written)  # A serializer may omit a field in every state.
            if missing != omitted:
                self._report_loss(describe_names(unknown, missing))

    def _report_loss(self, problem: str) -> None:
        if self._exact:
            raise PayloadError(problem)
        _warn_once(type(self.instance).__name__, problem)  # A released program may work despite the problem.

    def _encode_known(self) -> str:
        return decoder_of(type(self.instance)).encode(self.instance)

    def _merge(self, known: str, tags: dict[str, Any], names: Collection[str]) -> str:
        """Adds the tags, and the unknown fields that have these names, to the JSON of the instance."""
        if not names and not tags:
            return known
        data, selected = json.loads(known, parse_float=Number), set(names)
        for record, members in list(_records(self.instance, data)):
            _, unknown = self._unknown.get(id(record), (None, {}))
            members.update({name: item for name, item in unknown.items() if name in selected} | members)
        if tags:
            data[TAGS_KEY] = tags
        return _exact_json(data)

    def _refuse_overwrite(self, known: str, tags: dict[str, Any], names: list[str], following: Any) -> None:
        """Raises PayloadError if a validator reads a preserved field, and would undo the method's change with it."""

        def reload(kept: list[str]) -> dict[str, str]:
            return split_object(to_json(decode_state(type(self.instance), self._merge(known, tags, kept))))

        if (seen := to_json(following)) == to_json(self.instance):
            return
        expected = reload([])  # It differs from the instance if a validator normalizes a value.
        if changed := [field for field, text in split_object(seen).items() if text != expected.get(field)]:
            suspects = names[:_MAX_NAMES]
            source = next((name for name in suspects if reload([name]) != expected), ", ".join(suspects))
            raise PayloadError(
                f"field {changed[0]}: the next call would overwrite it, because the class reads the old stored field "
                f"{source}; raise state_version, and move the conversion into migrate"
            )


@lru_cache(maxsize=_MAX_WARNINGS)
def _warn_once(entity: str, problem: str) -> None:
    log.warning("entity %s: %s", entity, problem)


def decode_state(cls: type, stored: str) -> Any:
    """Returns a new instance with the stored fields, and with defaults for the others."""
    text, tags = remove_member(stored, TAGS_KEY) if TAGS_KEY in stored else (stored, "")
    bounds = {}
    if BOUND_PREFIX in tags and isinstance(parsed := json.loads(tags), dict):
        bounds = {path: tag for path, tag in parsed.items() if str(tag).startswith(BOUND_PREFIX)}
        tags = to_json({path: tag for path, tag in parsed.items() if path not in bounds})
    instance = decode_unwrapped(decoder_of(cls), text or "{}", tags)
    restore_bounds(instance, bounds)
    return instance


def unknown_names(instance: Any, stored: str) -> tuple[list[str], list[str]]:
    """Returns the stored fields that the classes lack, and the fields of the same objects that got their defaults."""
    data = json.loads(stored)
    data.pop(TAGS_KEY, None)
    unknown: set[str] = set()
    missing: set[str] = set()
    for record, members in _records(instance, data):
        member = shape_of(type(record)).members[0]
        if names := _unknown_fields(record, members).keys() - computed_keys(member):
            unknown |= names
            assigned = getattr(record, "model_fields_set", ())  # A validator may have converted the old field.
            absent = (f for f in member.fields if members.keys().isdisjoint((*f.input_keys, f.output_key)))
            missing.update(f.name for f in absent if f.name not in assigned and not f.info.exclude)
    return sorted(unknown)[:_MAX_NAMES], sorted(missing)[:_MAX_NAMES]


def describe_names(unknown: list[str], missing: list[str]) -> str:
    """Explains a result of unknown_names."""
    text = f"the code does not know the stored field {', '.join(unknown)}"
    if not missing:
        return f"{text}; workers preserve it until migrate deletes it"
    return (
        f"{text}, and {', '.join(missing)} would get the default; if a field was renamed, raise state_version and "
        "convert the state in migrate, and otherwise declare both fields"
    )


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
