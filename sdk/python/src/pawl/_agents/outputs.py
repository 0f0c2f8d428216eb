"""Stores the output of an agent run, and restores it in a replay."""

import contextlib
import copy
import json
import sys
from collections.abc import Iterator
from typing import Any, TypeVar, cast

from pawl._payload import MASKED_KEY, MASKED_VALUE, MAX_PAYLOAD, decoder_of, size_of, to_json
from pawl._values.shape import class_name, is_record, shape_of

T = TypeVar("T")

_MASKED = json.loads(MASKED_VALUE)
_MAX_BYTES = MAX_PAYLOAD - 4096  # The rest is for the other members of the record.


class ChangedOutput(Exception):
    """The recorded output does not fit the output of this code. The message contains no values."""


def output_record(output: Any, response: str) -> dict[str, Any]:
    """Returns the members that store an output, or none if it has no JSON form. response is the model's last record."""
    try:
        if isinstance(output, Iterator) or size_of(text := to_json(output)) > _MAX_BYTES:
            return {}
    except Exception:  # A serializer may raise anything.
        return {}
    data = json.loads(text)
    record = {"output": data, **({"type": class_name(type(output))} if is_record(type(output)) else {})}
    has_fields = all(isinstance(item, dict) for item in (data if isinstance(data, list) else [data]))
    is_model_text = f'"content":{text}' in response or f'"text":{text}' in response
    # Any other output may be the value of a masked field without that field's name.
    return record if has_fields or is_model_text else {MASKED_KEY: record}


def restore_output(output: T, record: dict[str, Any]) -> T:
    """Returns the output with the recorded values. A field that a deployment has added keeps its value."""
    stored = record.get(MASKED_KEY, record)
    if not isinstance(stored, dict) or "output" not in stored:
        return output
    cls, name = type(output), stored.get("type", "")
    if name != class_name(cls) and getattr(sys.modules.get(cls.__module__), name, cls) not in cls.__mro__:
        raise ChangedOutput(f"{class_name(cls)} instead of {name}")  # The old class exists, so this is not a rename.
    try:
        current = json.loads(to_json(output))
    except Exception:
        raise ChangedOutput("it is not JSON") from None
    return cast(T, _restore(output, Any, current, stored["output"], "output", True))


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
        if (key := field.output_key) in current and key in recorded:
            item, may_differ = getattr(value, field.name), replace or field.info.default_factory is not None
            item = _restore(item, field.info.annotation, current[key], recorded[key], f"{path}.{key}", may_differ)
            object.__setattr__(restored, field.name, item)
    return restored
