"""Stores the output of an agent run or an approved argument, and restores it in a replay."""

import contextlib
import copy
import json
import operator
import secrets
import sys
from collections.abc import Iterator
from typing import Any, TypeVar, cast

from pawl._agents.object_details import CLASS, PARTS, describe, parts_of, qualified_name, salted_hash
from pawl._payload import MASKED_KEY, MASKED_VALUE, MAX_PAYLOAD, decoder_of, size_of, to_json
from pawl._values.shape import class_name, is_record, shape_of

T = TypeVar("T")

_MASKED = json.loads(MASKED_VALUE)
_DETAILS, _SALT = "$details", "$salt"
_MAX_BYTES = MAX_PAYLOAD - 4096  # The rest is for the other members of the record.


class ChangedOutput(Exception):
    """The recorded output does not fit the output of this code. The message contains no values."""


def output_record(output: Any, response: str) -> dict[str, Any]:
    """Returns the members that store an output, or none if it has no JSON form. response is the model's last record."""
    if not (record := value_record(output)):
        return {}
    data = record["output"]
    has_fields = all(isinstance(item, dict) for item in (data if isinstance(data, list) else [data]))
    is_model_text = not has_fields and any(f'"{key}":{to_json(data)}' in response for key in ("content", "text"))
    # Any other output may be the value of a masked field without that field's name.
    return record if has_fields or is_model_text else {MASKED_KEY: record}


def value_record(value: Any, count: int = 1) -> dict[str, Any]:
    """Returns the members that store a value. count is the number of values that share the size limit of a record."""
    record: dict[str, Any] = {}
    with contextlib.suppress(Exception):  # A serializer may raise anything.
        if isinstance(value, Iterator) or (free := _MAX_BYTES // count - size_of(text := to_json(value))) < 0:
            return {}
        record["output"], salt = json.loads(text), secrets.token_hex(8)
        if (details := describe(value, record["output"], salt)) and size_of(text := to_json(details)) <= free:
            record |= {_DETAILS: details, **({_SALT: salt} if '"hash":' in text else {})}
    return record


def restore_output(output: T, record: dict[str, Any]) -> T:
    """Returns the output with the recorded values. A field that a deployment has added keeps its value."""
    return restore_value(output, record.get(MASKED_KEY, record), "output", allows_subclass=True)


def restore_value(value: T, stored: Any, path: str, allows_subclass: bool = False) -> T:
    """Applies a value_record to a value, or raises ChangedOutput. The path names the value in that error."""
    if not isinstance(stored, dict) or "output" not in stored:
        return value
    details = stored.get(_DETAILS, {})
    _check_class(type(value), details, Any, path, allows_subclass)
    try:
        current = json.loads(to_json(value))
    except Exception:
        raise ChangedOutput(f"{path} is not JSON") from None
    value = _restore(value, Any, current, stored["output"], path, True)
    return cast(T, _restore_details(value, Any, details, stored.get(_SALT, ""), path))


def _check_class(cls: type, details: dict[str, Any], annotation: Any, path: str, allows_subclass: bool = False) -> None:
    """Rejects another class if the recorded one still exists. Otherwise the class has been renamed or moved."""
    if (recorded := details.get(CLASS)) in (None, qualified_name(cls)):
        return
    module, _, name = recorded.partition(":")
    known = [m.cls for shape in shape_of(annotation).reachable for m in shape.members if m.name == name.split(".")[-1]]
    for owner in (module, cls.__module__):
        with contextlib.suppress(KeyError, AttributeError):
            known.insert(0, operator.attrgetter(name)(sys.modules[owner]))
            break
    accepted = cls.__mro__ if allows_subclass else (cls,)
    if known and isinstance(known[0], type) and qualified_name(known[0]) not in map(qualified_name, accepted):
        raise ChangedOutput(f"{path} has the class {class_name(cls)} instead of {name}")


def _restore_details(value: Any, annotation: Any, details: dict[str, Any], salt: str, path: str) -> Any:
    """Restores the data that the value's JSON omits, and checks its secrets and the classes of its parts."""
    if isinstance(hidden := details.get(MASKED_KEY), dict):  # A recording has a placeholder instead.
        try:
            current = salted_hash(value, salt) if "hash" in hidden else json.loads(to_json(value))
        except Exception:
            raise ChangedOutput(f"{path} is not JSON") from None
        if "value" in hidden:
            value = _restore(value, annotation, current, hidden["value"], path, True)
        elif current != hidden["hash"]:
            raise ChangedOutput(f"{path} has changed, and only its hash is recorded")
    changes, has_fields = {}, is_record(type(value))
    for part in parts_of(value) if PARTS in details else ():
        if isinstance(nested := details[PARTS].get(part.key), dict):
            place, expected = (f"{path}.{part.key}", part.annotation) if has_fields else (path, annotation)
            item = _restore_details(part.value, expected, nested, salt, place)
            _check_class(type(item), nested, expected, place)
            if item is not part.value:
                changes[part.name] = item
    return _replace_parts(value, changes, path) if changes else value


def _replace_parts(value: Any, changes: dict[Any, Any], path: str) -> Any:
    if type(value) in (list, tuple):
        return type(value)(changes.get(index, item) for index, item in enumerate(value))
    if isinstance(value, dict):
        return value | changes
    if not is_record(type(value)):
        raise ChangedOutput(f"the recorded {path} does not fit")
    value = copy.copy(value)
    for name, item in changes.items():
        if name in (private := getattr(value, "__pydantic_private__", None) or {}):
            private[name] = item
        else:
            object.__setattr__(value, name, item)
    return value


def _restore(value: Any, annotation: Any, current: Any, recorded: Any, path: str, replace: bool) -> Any:
    """current is the JSON of the value. Without replace, only generated defaults may differ."""
    if recorded in (current, _MASKED):
        return value
    if isinstance(current, dict) and isinstance(recorded, dict):
        if is_record(type(value)) and not hasattr(value, "root"):
            return _restore_fields(value, current, recorded, path, replace)
        if type(value) is dict and current.keys() == recorded.keys():
            pairs = zip(value.items(), current, strict=True)
            return {k: _restore(item, Any, current[key], recorded[key], path, replace) for (k, item), key in pairs}
    if isinstance(current, list) and isinstance(recorded, list) and len(current) == len(recorded):
        if isinstance(value, set | frozenset) and sorted(map(to_json, current)) == sorted(map(to_json, recorded)):
            return value
        if type(value) in (list, tuple):
            replace &= len(set(map(type, value))) == 1  # Reordered items must not get the values of another class.
            items = zip(value, current, recorded, strict=True)
            return type(value)(_restore(item, Any, new, old, path, replace) for item, new, old in items)
    if annotation is not Any or not isinstance(value, dict | list | tuple | set | frozenset):
        with contextlib.suppress(Exception):  # A validator may raise anything.
            decoded = decoder_of(type(value) if annotation is Any else annotation).exact(to_json(recorded))
            if replace and json.loads(to_json(decoded)) == recorded:
                return decoded
            if decoded == value and (to_json(value) != to_json(value) or _is_reordered(current, recorded)):
                return value  # The JSON of this type varies, as for an encrypted value or a set.
    raise ChangedOutput(f"the recorded {path} does not fit")


def _is_reordered(current: Any, recorded: Any) -> bool:
    return isinstance(current, list | dict) and sorted(to_json(current)) == sorted(to_json(recorded))


def _restore_fields(value: Any, current: dict[str, Any], recorded: dict[str, Any], path: str, replace: bool) -> Any:
    if (removed := recorded.keys() - current.keys()) and current.keys() - recorded.keys():
        raise ChangedOutput(f"{path}.{min(removed)} seems to be renamed")
    restored = copy.copy(value)
    for field in shape_of(type(value)).members[0].fields:
        if (key := field.output_key) in removed:  # The new code excludes this field from the JSON.
            with contextlib.suppress(Exception):  # A serializer may raise anything.
                current[key] = json.loads(to_json(getattr(value, field.name)))
        if key in current and key in recorded:
            item, may_differ = getattr(value, field.name), replace or field.info.default_factory is not None
            item = _restore(item, field.info.annotation, current[key], recorded[key], f"{path}.{key}", may_differ)
            object.__setattr__(restored, field.name, item)
    return restored
