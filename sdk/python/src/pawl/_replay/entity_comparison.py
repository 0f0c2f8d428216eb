"""Compares the state that a method has left with the state that the next call would get, including all types."""

from collections import defaultdict, deque
from collections.abc import Iterator, Mapping
from datetime import datetime, time
from decimal import Decimal
from enum import Enum
from typing import Any

from pawl._values.comparison import MISSING, _equal, _indistinguishable
from pawl._values.shape import SCALARS, Path, class_name, is_record, shape_of
from pawl._values.tags import locate

_TYPE_ADVICE = "declare the exact type in the field's annotation, or convert the value"
# These conversions are harmless if the result is equal.
_NUMERIC_CONVERSIONS = {(int, float), (int, Decimal), (float, int), (bool, int)}


def state_difference(left: Any, loaded: Any) -> str:
    """Describes the first difference, or returns the empty string. The text never contains the value of a field."""
    for path, difference in _differences(left, loaded, (), False):
        return f"{locate(path)}the next call would get {difference}"
    return ""


def _differences(left: Any, loaded: Any, path: Path, enum_values: bool) -> Iterator[tuple[Path, str]]:
    if left is loaded or (type(left) is type(loaded) and type(left) in SCALARS and left == loaded):
        return
    if enum_values and isinstance(left, Enum) and not isinstance(loaded, Enum):
        left = left.value
    if difference := _shallow_difference(left, loaded):
        yield path, difference
        return
    if is_record(type(left)):
        config = getattr(left, "model_config", None) or getattr(left, "__pydantic_config__", {})
        enum_values = config.get("use_enum_values", enum_values)
    for suffix, item, other in _children(left, loaded):
        yield from _differences(item, other, path + suffix, enum_values)


def _shallow_difference(left: Any, loaded: Any) -> str:
    if not _keeps_type(left, loaded):
        return f"{class_name(type(loaded))} instead of {class_name(type(left))}; {_TYPE_ADVICE}"
    if isinstance(left, defaultdict) and left.default_factory is not loaded.default_factory:
        return "a defaultdict with another default_factory; use a dict with get or setdefault"
    if isinstance(left, Mapping | set | frozenset):
        for key in left:
            if key not in loaded:
                return f"a {class_name(type(loaded))} without a key of type {class_name(type(key))}; {_TYPE_ADVICE}"
    if isinstance(left, Mapping | set | frozenset | list | tuple | deque):
        same = len(left) == len(loaded)
    elif isinstance(left, datetime | time):
        same = left == loaded or left.isoformat() == loaded.isoformat()
    else:
        same = is_record(type(left)) or _equal(left, loaded) or _indistinguishable(left, loaded)
    return "" if same else "another value; assign a value that the field's type and validators do not change"


def _keeps_type(left: Any, loaded: Any) -> bool:
    if is_record(type(left)):  # Decoding may add type arguments to a generic model.
        return class_name(type(left)) == class_name(type(loaded))
    return isinstance(loaded, type(left)) or (type(left), type(loaded)) in _NUMERIC_CONVERSIONS


def _children(left: Any, loaded: Any) -> Iterator[tuple[Path, Any, Any]]:
    """Yields the corresponding parts of two values that have no shallow difference, with their relative paths."""
    if is_record(type(left)):
        for field in shape_of(type(left)).members[0].fields:
            if not field.info.exclude:  # The encoder checks excluded fields.
                yield (field.name,), getattr(left, field.name, MISSING), getattr(loaded, field.name, MISSING)
        yield (), getattr(left, "__pydantic_extra__", None) or {}, getattr(loaded, "__pydantic_extra__", None) or {}
    elif isinstance(left, Mapping | set | frozenset):
        keys = {key: key for key in loaded}
        for key in left:
            yield (), key, keys.get(key, key)
            if isinstance(left, Mapping):
                yield (str(key),), left[key], loaded[key]
    elif isinstance(left, list | tuple | deque):
        for index, (item, other) in enumerate(zip(left, loaded, strict=True)):
            yield (index,), item, other
