"""Describes the parts of a value that its JSON omits: classes, excluded fields, private attributes and secrets."""

import contextlib
import json
from collections.abc import Iterator
from enum import Enum
from typing import Any, NamedTuple

from pawl._agents.objects import is_data
from pawl._agents.shared_data import SCALARS
from pawl._payload import MASKED_KEY, digest_value, to_json
from pawl._values.comparison import SECRETS
from pawl._values.shape import class_name, is_record, shape_of

# The members of a description. The keys in PARTS are those of the JSON, so maskedFields also applies to them.
CLASS, PARTS = "$class", "$parts"
_MAX_DEPTH = 64  # Private attributes can link any number of objects.


class Part(NamedTuple):
    """An item of a collection, or a field or private attribute of an object."""

    key: str  # the key in the JSON
    name: Any  # the attribute name, dictionary key or index
    value: Any
    annotation: Any = Any
    is_default: bool = False


def parts_of(value: Any) -> Iterator[Part]:
    if isinstance(value, dict):
        yield from (Part(str(key), key, item) for key, item in value.items())
    elif isinstance(value, set | frozenset):
        yield from parts_of(sorted(value, key=repr))
    elif isinstance(value, list | tuple):
        yield from (Part(str(index), index, item) for index, item in enumerate(value))
    elif is_record(type(value)):
        fields, given = shape_of(type(value)).members[0].fields, getattr(value, "model_fields_set", None)
        for field in fields:
            is_default = field.info.default_factory is not None if given is None else field.name not in given
            item = getattr(value, field.name, None)
            yield Part(field.output_key, field.name, item, field.info.annotation, is_default)
        for name, item in (getattr(value, "__pydantic_private__", None) or {}).items():
            factory = getattr(value.__private_attributes__.get(name), "default_factory", None)
            yield Part(name, name, item, is_default=factory is not None)
        for name in sorted(getattr(value, "__dict__", {}).keys() - {field.name for field in fields}):
            if not name.startswith("__"):  # __post_init__ can assign attributes that are not fields.
                yield Part(name, name, getattr(value, name))


def describe(value: Any, data: Any, salt: str, ancestors: tuple[int, ...] = ()) -> dict[str, Any]:
    """Returns the description of a value whose JSON is data. With an empty salt, it contains no hashes.

    Omitted data is stored under MASKED_KEY. A secret, or a scalar that a serializer rewrites, is stored only as a hash.
    A default has no hash, because a generated or rotated value would stall unchanged code.
    """
    if isinstance(value, SECRETS):
        return {MASKED_KEY: {"hash": salted_hash(value, salt)}} if salt else {}
    cls, ancestors, parts = type(value), (*ancestors, id(value)), {}
    items = {str(index): item for index, item in enumerate(data)} if isinstance(data, list) else data
    items = {"root": data} if getattr(cls, "__pydantic_root_model__", False) else items
    for part in parts_of(value) if len(ancestors) < _MAX_DEPTH else ():
        in_json = isinstance(items, dict) and part.key in items
        if id(part.value) in ancestors or (data is None and is_record(cls) and part.key[:1] == "_"):
            continue  # It is a back reference, or the private state of an omitted object.
        part_salt = "" if part.is_default else salt
        found = describe(part.value, items[part.key] if in_json else None, part_salt, ancestors)
        with contextlib.suppress(Exception):  # A serializer may raise anything.
            if is_record(cls) and not in_json and is_data(part.value):
                found[MASKED_KEY] = {"value": json.loads(to_json(part.value))}
            elif is_record(cls) and in_json and part_salt and _is_rewritten(part.value, items[part.key]):
                found[MASKED_KEY] = {"hash": salted_hash(part.value, salt)}
        if found:
            parts[part.key] = found
    own = {CLASS: qualified_name(cls)} if is_record(cls) or isinstance(value, Enum) else {}
    return {**own, PARTS: parts} if parts else own


def _is_rewritten(value: Any, data: Any) -> bool:
    return isinstance(value, SCALARS) and json.loads(to_json(value)) != data


def qualified_name(cls: type) -> str:
    scope, dot, _ = cls.__qualname__.partition("[")[0].rpartition(".")
    return f"{cls.__module__}:{scope}{dot}{class_name(cls)}"


def salted_hash(value: Any, salt: str) -> str:
    value = value.get_secret_value() if isinstance(value, SECRETS) else value
    salted = [salt, value.hex() if isinstance(value, bytes) else value]
    return f"{digest_value(salted, to_json(salted)):x}"
