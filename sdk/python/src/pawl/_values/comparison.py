"""Compares a value with the result of decoding its JSON."""

import json
from collections import deque
from collections.abc import Mapping
from datetime import date, datetime, time
from decimal import Decimal
from enum import Enum
from itertools import repeat
from typing import Any
from uuid import UUID

from pydantic import RootModel, Secret, SecretBytes, SecretStr
from pydantic_core import to_jsonable_python

from pawl._values.shape import SCALARS, Member, Path, Shape, class_name, is_record, is_validated
from pawl._values.tags import DECLARED, KEY_INDEX, ZONE_PREFIX, computed_keys, locate, pointer

# Replaces a decoded value that is not available.
MISSING: Any = object()
SECRETS = (Secret, SecretStr, SecretBytes)
SECRET_PROBLEM = "is stored as asterisks; read the secret inside the step, or use pawl.Sealed"
EXCLUDED_PROBLEM = "has exclude=True, so its value is not stored"
_COLLECTIONS = (list, tuple, set, frozenset, deque)
# Other values in private attributes are usually caches or connections, which the receiver creates again.
_DATA: tuple[Any, ...] = (*SCALARS, Decimal, UUID, date, Enum)


class Comparison:
    """The differences between a sent and a received value, and the tags that may remove them.

    A conversion to the declared type, such as from a dict to a model, is not a difference. Messages never contain
    the value of a field.
    """

    def __init__(self, sent: Any, received: Any, shape: Shape) -> None:
        self.problem = ""  # the first difference
        self.conversion = ""  # the first change by a validator that had not seen the value before
        self.tags: dict[str, str] = {}
        self.subclassed: dict[Path, Any] = {}  # instances whose JSON may have only the fields of their base class
        self._owner: type | None = None  # the innermost model or dataclass
        self._converting = False
        self._compare(sent, received, shape, ())

    def _compare(self, sent: Any, received: Any, shape: Shape, path: Path) -> None:
        cls = type(sent)
        if cls is type(received) and (cls in SCALARS or shape.is_plain) and _equal(sent, received):
            return
        outer = self._owner, self._converting
        self._converting |= shape.annotated and not (self._owner and is_validated(self._owner))
        if is_record(cls):
            self._compare_record(sent, received, shape, path)
        elif received is not MISSING and _changes_member(sent, received, shape):
            self._tag(path, class_name(cls))
            self._report(path, f"{class_name(cls)} would arrive as {class_name(type(received))}")
        elif isinstance(sent, Mapping):
            self._compare_mapping(sent, received, shape, path)
        elif not path and is_record(type(received)) and _ignores_value(received):
            self._report(path, f"{class_name(cls)} would arrive as {shape.name} with its default values")
        elif isinstance(sent, _COLLECTIONS):
            self._compare_items(sent, received, shape, path)
        elif received is not MISSING:
            self._compare_scalar(sent, received, path)
        self._owner, self._converting = outer

    def _compare_record(self, sent: Any, received: Any, shape: Shape, path: Path) -> None:
        cls, name = type(sent), class_name(type(sent))
        member = shape.find(name)
        if member is None:
            if is_record(type(received)):
                self._report(path, f"{name} would arrive as {class_name(type(received))}; add it to the annotation")
            return
        tag = DECLARED if shape.members == [member] else name
        if cls is not type(received) and not _same_class(cls, type(received), shape):
            if received is not MISSING:
                self._report(path, f"{name} would arrive as {class_name(type(received))}")
            if member not in shape.members:
                self.subclassed[path] = sent
            if received is not MISSING or tag != DECLARED or _is_asymmetric(member):
                self._tag(path, tag)
            received = MISSING
        self._owner, self._converting = cls, self._converting and not is_validated(cls)
        earlier, self.problem = self.problem, ""
        self._compare_fields(sent, received, member, path)
        if self.problem and _is_asymmetric(member):
            self._tag(path, tag)
        self.problem = earlier or self.problem

    def _compare_fields(self, sent: Any, received: Any, member: Member, path: Path) -> None:
        for field in member.fields:
            before = getattr(sent, field.name, MISSING)
            after = MISSING if received is MISSING else getattr(received, field.name, MISSING)
            if before is after or (type(before) is type(after) and type(before) in SCALARS and before == after):
                continue
            nested = path if field.name == "root" and isinstance(sent, RootModel) else (*path, field.output_key)
            if field.info.exclude and is_validated(member.cls):
                if _has_equality(before) and not _equal(before, after):
                    self._report(nested, f"the field {EXCLUDED_PROBLEM}")
            else:
                self._compare(before, after, field.shape, nested)
        for name, attribute in getattr(member.cls, "__private_attributes__", {}).items():
            before, after = getattr(sent, name, None), getattr(received, name, None)
            if attribute.default_factory is None and isinstance(before, _DATA) and not _equal(before, after):
                self._report((*path, name), "a private attribute is not stored; make it a field")

    def _compare_mapping(self, sent: Mapping[Any, Any], received: Any, shape: Shape, path: Path) -> None:
        if received is None and shape.members:
            self._report(path, "dict would arrive as None")
        if is_record(type(received)):  # The annotation converts the dict, but its items must not change.
            member = shape.find(class_name(type(received)))
            for field in member.fields if member else ():
                for key in field.input_keys[:1]:
                    if is_record(type(item := sent.get(key))) or isinstance(item, datetime):
                        self._compare(item, getattr(received, field.name, MISSING), field.shape, (*path, key))
            return
        known, by_name = isinstance(received, Mapping), any(member.has_fields for member in shape.members)
        if known and not by_name and len(sent) != len(received):
            self._report(path, f"a dict with {len(sent)} keys would arrive with {len(received)}")
            return
        for (key, item), other in zip(
            sent.items(), received if known and not by_name else repeat(MISSING), strict=False
        ):
            text = key if type(key) is str else _key_text(key)
            if known and type(key) is str and key in received:
                other = key
            elif not known and isinstance(key, tuple) and _declares(shape.keys, type(key)):
                self._tag((*path, text, KEY_INDEX), class_name(type(key)))
            self._compare(key, other, shape.keys, (*path, text, KEY_INDEX))
            self._compare(item, MISSING if other is MISSING else received[other], shape.child(text), (*path, text))

    def _compare_items(self, sent: Any, received: Any, shape: Shape, path: Path) -> None:
        others: Any = received if isinstance(received, _COLLECTIONS) else repeat(MISSING)
        if type(sent) is type(received) and len(sent) != len(received):
            self._report(path, f"a {class_name(type(sent))} of {len(sent)} items would arrive with {len(received)}")
        if isinstance(received, set | frozenset):
            if not isinstance(sent, set | frozenset):
                return
            equal, changed = {item: item for item in received}, iter(received - sent)
            others = [equal[item] if item in equal else next(changed, None) for item in sent]
        for index, (item, other) in enumerate(zip(sent, others, strict=False)):
            self._compare(item, other, shape.child(index), (*path, index))

    def _compare_scalar(self, sent: Any, received: Any, path: Path) -> None:
        name = class_name(type(sent))
        if isinstance(sent, datetime | time) and isinstance(received, datetime | time):
            if (zone := _zone_of(sent)) and zone != _zone_of(received):
                self._tag(path, ZONE_PREFIX + zone)
                self._report(path, f"the {name} would lose its time zone {zone}")
            same = sent == received or sent.isoformat() == received.isoformat()
        elif type(sent) is not type(received):  # A default must not replace None, or the reverse.
            same = (self._owner is None and KEY_INDEX not in path) or (sent is not None and received is not None)
        else:
            same = _equal(sent, received) or (not isinstance(sent, SECRETS) and _indistinguishable(sent, received))
        if not same and isinstance(sent, SECRETS):
            self._converting = False
            self._report(path, f"a {name} {SECRET_PROBLEM}")
        elif not same:
            advice = "validators must accept their own output unchanged, and serializers must not lose data"
            self._report(path, f"the {name} would arrive with another value; {advice}")

    def _tag(self, path: Path, tag: str) -> None:
        self.tags[pointer(path)] = tag

    def _report(self, path: Path, problem: str) -> None:
        text = (f"type {class_name(self._owner)}, " if self._owner else "") + locate(path) + problem
        if self._converting:
            self.conversion = self.conversion or text
        else:
            self.problem = self.problem or text


def _changes_member(sent: Any, received: Any, shape: Shape) -> bool:
    """Reports whether a value of a declared class has become another class without a declared conversion."""
    if type(sent) is type(received) or not _declares(shape, type(sent)):
        return False
    if isinstance(sent, Enum) and not _declares(shape, type(received)):  # use_enum_values skips defaults.
        return not _equal(sent.value, received)
    return not (isinstance(sent, dict) and is_record(type(received)))


def _declares(shape: Shape, cls: type) -> bool:
    return any(member.cls is cls for member in shape.members)


def _same_class(sent: type, received: type, shape: Shape) -> bool:
    """Reports whether the classes differ only in their type arguments, or come from two imports of one module."""
    if sent.__name__ == received.__name__ and issubclass(sent, received):
        return False
    return class_name(sent) == class_name(received) and not _declares(shape, sent)


def _is_asymmetric(member: Member) -> bool:
    """Reports whether the class writes keys that its validator does not read."""
    return (
        any(field.output_key != field.input_keys[0] for field in member.fields)
        or any(not field.init for field in getattr(member.cls, "__dataclass_fields__", {}).values())
        or bool(computed_keys(member))
    )


def _ignores_value(record: Any) -> bool:
    """Reports whether a record that was decoded from {"result": VALUE} has taken nothing from it."""
    return not hasattr(record, "result") and not getattr(record, "model_fields_set", None)


def _zone_of(value: datetime | time) -> str:
    """Returns the IANA name of a zoneinfo or dateutil time zone whose offset varies."""
    zone = value.tzinfo
    if zone is None:
        return ""
    name = getattr(zone, "key", "") or getattr(zone, "_filename", "").partition("zoneinfo/")[2]
    return name if name and zone.utcoffset(None) is None else ""


def _key_text(key: Any) -> str:
    return str(next(iter(json.loads(json.dumps({key: 0})) if type(key) in SCALARS else to_jsonable_python({key: 0}))))


def _has_equality(value: Any) -> bool:
    cls: Any = type(value)
    return value is None or cls.__eq__ is not object.__eq__ or isinstance(value, Enum)


def _equal(a: Any, b: Any) -> bool:
    try:
        return bool(a == b)
    except (TypeError, ValueError, ArithmeticError):  # Arrays and signaling NaNs refuse the comparison.
        return False


def _indistinguishable(a: Any, b: Any) -> bool:
    """Compares values for which == is not meaningful, such as NaN. Objects without __eq__ count as equal."""
    if not _has_equality(a):
        return True
    return not _equal(a, a) and repr(a) == repr(b)
