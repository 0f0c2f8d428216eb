"""Type tags, which state the class or the time zone of a value whose JSON is ambiguous.

Tags contain no data, so masking and edits of the JSON still work. They can only select a class that the
reader's annotation allows, and that class validates the data.
"""

import dataclasses
import functools
from datetime import datetime
from decimal import Decimal
from typing import Any, Self
from zoneinfo import ZoneInfo

from pydantic import TypeAdapter

from pawl._errors import PayloadError
from pawl._values.shape import Member, Path, Shape, shape_of

# The top-level key of a payload's tags. Its value maps JSON pointers to tags.
TAGS_KEY = "pawl.types"
# The tag for the only class of an annotation. It stays valid if that class is renamed.
DECLARED = "declared"
ZONE_PREFIX = "zone:"
# This index after a key selects the key itself instead of its value.
KEY_INDEX = -1


class Number(float):
    """A JSON number that keeps its digits, because a Decimal may need more than a float has."""

    digits: str

    def __new__(cls, digits: str) -> Self:
        number = super().__new__(cls, digits)
        number.digits = digits
        return number


def pointer(path: Path) -> str:
    return "".join("/" + str(key).replace("~", "~0").replace("/", "~1") if key != KEY_INDEX else "~key" for key in path)


def locate(path: Path) -> str:
    """Returns the prefix of an error message for a part of a value."""
    return f"field {'.'.join(str(key) for key in path if key != KEY_INDEX)}: " if path else ""


def restore(data: Any, shape: Shape, tags: dict[str, Any], path: Path = ()) -> Any:
    """Returns parsed JSON in which the tagged parts are Python objects, and the numbers for Decimals are strings."""
    tag = str(tags.get(pointer(path), "")) if tags else ""
    if tag.startswith(ZONE_PREFIX):
        return _in_zone(data, tag.removeprefix(ZONE_PREFIX), path) if shape.allows_datetime else data
    member = _tagged_member(shape, tag, path) if tag and data is not None else None
    if member is not None:
        shape = shape_of(member.annotation)
    if isinstance(data, Number):
        classes = [m.cls for m in shape.members]
        exact = float in classes or Decimal not in classes or Decimal(data.digits) == Decimal(repr(data))
        data = float(data) if exact else data.digits
    elif isinstance(data, list):
        data = [restore(item, shape.child(index), tags, (*path, index)) for index, item in enumerate(data)]
    elif isinstance(data, dict):
        data = {
            restore(key, shape.keys, tags, (*path, key, KEY_INDEX)): restore(item, shape.child(key), tags, (*path, key))
            for key, item in data.items()
        }
    return data if member is None else _construct(member, data)


def _tagged_member(shape: Shape, tag: str, path: Path) -> Member | None:
    if tag == DECLARED:
        return shape.members[0] if len(shape.members) == 1 else None
    member = shape.find(tag)
    if member is None and any(m.is_record for m in shape.members):
        raise PayloadError(f"{locate(path)}the class {tag} is not {shape.name} or an imported subclass")
    return member


def _in_zone(data: Any, key: str, path: Path) -> Any:
    if data is None:
        return None
    value = _adapter(shape_of(datetime).members[0]).validate_python(data)
    try:
        zone = ZoneInfo(key)
    except (KeyError, ValueError, OSError):
        raise PayloadError(f"{locate(path)}the datetime has the unknown time zone {key}; install tzdata") from None
    local = value.replace(tzinfo=zone)  # Unlike astimezone, this keeps a time that a clock change skips.
    return local if value.utcoffset() in (None, local.utcoffset()) else value.astimezone(zone)


def _construct(member: Member, data: Any) -> Any:
    if issubclass(member.cls, tuple) and isinstance(data, str):  # pydantic joins the items of a key with commas.
        data = data.split(",")
    assigned = {}
    if member.is_record and isinstance(data, dict):
        computed, keys = computed_keys(member), {field.output_key: field.input_keys[0] for field in member.fields}
        if dataclasses.is_dataclass(member.cls):
            assigned = {
                f.name: data.pop(f.name) for f in dataclasses.fields(member.cls) if not f.init and f.name in data
            }
        data = {keys.get(key, key): item for key, item in data.items() if key not in computed}
    value = _adapter(member).validate_python(data, strict=False)
    for field in member.fields:
        if field.name in assigned:
            object.__setattr__(value, field.name, _adapter(field.shape).validate_python(assigned[field.name]))
    return value


def computed_keys(member: Member) -> set[str]:
    """Returns the keys that a class writes to its JSON, but does not read."""
    decorators = getattr(member.cls, "__pydantic_decorators__", None)
    return {field.info.alias or name for name, field in decorators.computed_fields.items()} if decorators else set()


@functools.lru_cache(1024)
def _adapter(described: Member | Shape) -> TypeAdapter[Any]:
    return TypeAdapter(described.annotation)
