"""Declares the fields and the constant defaults of a payload's type. See docs/internals/renamed-fields.md."""

import contextlib
import json
from collections import deque
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from datetime import time, timedelta
from decimal import Decimal
from enum import Enum
from functools import lru_cache
from pathlib import PurePath
from typing import Any

from pydantic import AnyUrl, RootModel

from pawl._declared_fields import declare_fields
from pawl._payload import Decoder, to_json
from pawl._values.defects import has_custom_code
from pawl._values.hooks import has_own_schema, is_custom
from pawl._values.shape import Field, Member, Shape, is_record, shape_of
from pawl.api.v1.function_pb2 import PayloadFields

_MAX_BYTES = 8 << 10  # the server's limit; a larger declaration loses its defaults
_MAX_DEFAULT_BYTES = 256
_MAX_DEFAULT_DEPTH = 8
_EMPTY_FACTORIES = (list, dict, set, tuple)
# A UUID and a date are missing, because they may differ between processes.
_CONSTANT_TYPES = (type(None), str, bytes, int, float, Decimal, time, timedelta, PurePath, AnyUrl)


class ObjectType(dict[str, Any]):
    """The declaration of an object. aliases has the JSON keys of each field."""

    aliases: list[tuple[str, ...]]


@dataclass(frozen=True)
class PayloadType:
    """The declaration of a type. The default instance describes a type that is unknown or too large."""

    tree: Any = None
    input: str = ""  # the JSON with the defaults
    result: str = ""  # the JSON without them
    paths: frozenset[str] = frozenset()


@lru_cache(4096)
def payload_type(decoder: Decoder) -> PayloadType:
    """Returns the declaration of the decoder's type. It never raises an exception."""
    try:
        text = declare_fields(decoder.shape, marks_conversions=True)
        tree = _with_defaults(json.loads(text), decoder.shape, decoder.defaults)
        full = to_json(tree)
        return PayloadType(tree, full if len(full.encode()) <= _MAX_BYTES else text, text, frozenset(_paths(tree, "")))
    except Exception:  # Resolving an annotation runs application code, and an oversized type has no JSON.
        return PayloadType()


def payload_fields(input: Decoder, result: Decoder) -> PayloadFields:
    """Returns the declarations that a worker registers."""
    return PayloadFields(input=payload_type(input).input, result=payload_type(result).result)


def constant_json(default: Any) -> str:
    """Returns the JSON of a default value, or the empty string unless the value is constant data."""
    with contextlib.suppress(Exception):  # The value may have no JSON, or an annotation that cannot be resolved.
        if _is_constant(default, _MAX_DEFAULT_DEPTH):
            return to_json(default)
    return ""


def default_json(field: Field) -> str:
    """Returns the JSON of a field's constant default, or the empty string. It runs no code of the application."""
    with contextlib.suppress(Exception):  # A default may violate the constraints of its own field.
        if _has_constant_default(field, _MAX_DEFAULT_DEPTH):
            factory: Any = field.info.default_factory
            return constant_json(factory() if factory else field.info.default)
    return ""


def _is_constant(value: Any, depth: int) -> bool:
    """Reports whether a value is plain data. Encoding another value could consume an iterator, or run a serializer."""
    parts: Iterable[Any]
    if isinstance(value, _CONSTANT_TYPES):
        return True
    if isinstance(value, Enum):
        parts = [value.value]
    elif isinstance(value, dict):
        parts = value.items()
    elif isinstance(value, list | tuple | set | frozenset | deque):
        parts = value
    elif _is_plain_record(type(value)):
        parts = [getattr(value, field.name) for field in shape_of(type(value)).members[0].fields]
        parts.append(getattr(value, "__pydantic_extra__", None))
    else:
        return False
    return depth > 0 and all(_is_constant(part, depth - 1) for part in parts)


def _has_constant_default(field: Field, depth: int) -> bool:
    factory: Any = field.info.default_factory
    if factory is None:
        return not field.info.is_required() and _is_constant(field.info.default, depth)
    if factory in _EMPTY_FACTORIES:
        return True
    if not depth or not isinstance(factory, type) or not _is_plain_record(factory):
        return False
    return all(_has_constant_default(nested, depth - 1) for nested in shape_of(factory).members[0].fields)


def _is_plain_record(cls: type) -> bool:
    """Reports whether the class is a model or a dataclass that is constructed and encoded without application code."""
    if not is_record(cls):
        return False
    return not any(
        any(hasattr(item, "func") or has_own_schema(type(item)) for item in shape.metadata)
        or any(map(_runs_code, shape.members))
        for shape in shape_of(cls).reachable
    )


def _runs_code(member: Member) -> bool:
    if has_own_schema(member.cls):
        return True
    if not member.is_record:
        return False
    decorators = getattr(member.cls, "__pydantic_decorators__", None)
    methods = (getattr(member.cls, name) for name in ("__new__", "__init__", "__setattr__"))
    return has_custom_code(member) or bool(decorators and decorators.computed_fields) or any(map(is_custom, methods))


def _with_defaults(node: Any, shape: Shape, parameters: Mapping[str, Any]) -> Any:
    """Adds the keys =NAME to a declaration. parameters has the defaults that the shape lacks."""
    if isinstance(node, str):
        return node
    member: Member = next(m for m in shape.members if not issubclass(m.cls, RootModel))
    if isinstance(node, list):
        return [_with_defaults(node[0], shape.child("" if member.is_mapping else 0), {})]
    detailed = ObjectType(node)
    detailed.aliases = []
    for field in member.fields:
        default = constant_json(parameters[field.name]) if field.name in parameters else default_json(field)
        names = (*field.input_keys, field.output_key)
        keys = [key for name in dict.fromkeys(names) for key in (f"!{name}", f"?{name}") if key in node]
        detailed.aliases.append(tuple(key[1:] for key in keys))
        for key in keys:
            detailed[key] = _with_defaults(node[key], field.shape, {})
            if default and len(default.encode(errors="replace")) <= _MAX_DEFAULT_BYTES:
                detailed[f"={key[1:]}"] = json.loads(default)
    return detailed


def _paths(node: Any, prefix: str) -> Iterator[str]:
    if isinstance(node, list):
        yield from _paths(node[0], prefix)
    for key, child in node.items() if isinstance(node, dict) else ():
        if key[0] in "!?":
            yield prefix + key[1:]
            yield from _paths(child, f"{prefix}{key[1:]}.")
