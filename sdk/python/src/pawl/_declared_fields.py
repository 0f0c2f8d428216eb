"""Describes the fields of an input or a state, and compares data with the code that wrote it.

docs/internals/renamed-fields.md specifies the format and the comparison.
"""

import json
from collections.abc import Iterable, Sequence
from functools import lru_cache
from typing import Any, NotRequired, get_origin

from pydantic import RootModel

from pawl._envelope import join_object, split_object
from pawl._payload import Signature, message_of, to_json
from pawl._trigger_metadata import METADATA_NAMES
from pawl._values.hooks import converts_field, converts_input
from pawl._values.shape import Field, Member, Shape

_MAX_BYTES = 4 << 10  # the server's limit; a larger declaration loses its deepest levels
_MAX_DEPTH = 8
_MAX_NODES = _MAX_BYTES // 8  # More cannot fit.
RENAME_ADVICE = "declare both fields and use the old one if it is set, or roll back"
_MAX_NAMES = 20  # of fields in one message
_ANY = "*"  # the declaration of code whose fields are unknown, and the key of an object that accepts any field
_EXTRA = "extra"  # the value of that key if the object only keeps other fields, and has no validator that converts them


@lru_cache(1024)
def declare_fields(shape: Shape, marks_conversions: bool = False) -> str:
    """Returns the declaration as JSON, or the empty string if it is too large.

    marks_conversions declares the values that a validator converts as unchecked. Origins do not use it, because their
    declarations must equal those of 0.6.0.
    """
    for depth in range(_MAX_DEPTH, 0, -1):
        describer = _Describer(marks_conversions)
        tree = describer.describe(shape, depth)
        if isinstance(tree, dict):
            tree = {key: node for key, node in tree.items() if key[1:] not in METADATA_NAMES}
        if describer.nodes <= _MAX_NODES and len((text := to_json(tree)).encode()) <= _MAX_BYTES:
            return text
    return ""


def origins_problem(signature: Signature, text: str, origins: str, forward_only: bool, finds_renames: bool) -> str:
    """Explains why an input does not fit the code that may have written it, or returns the empty string."""
    if not (earlier := _other_origins(signature.input.shape, origins, "input")):
        return ""
    members = split_object(text or "{}")
    text = join_object({name: value for name, value in members.items() if name not in METADATA_NAMES})
    data, shape = signature.input.parse(text, strict=True), signature.input.shape
    changes = _Changes(data, shape, earlier, forward_only)
    if not finds_renames:
        changes.unknown.clear()
    if not changes.unknown and not changes.incompatible:
        return ""
    current = None if forward_only else json.loads(origins).get("current")
    error = _decode_error(signature, text) if current or not changes.unknown else None
    if error is not None and current:  # Earlier deployments do not explain why a new input is invalid.
        changes = _Changes(data, shape, current)
    if changes.unknown:
        return f"the input was written for other code: {changes.names()}; {RENAME_ADVICE}"
    if error is not None and changes.incompatible:
        return f"the input was written for other code: {error}; accept the old input, or roll back"
    return ""


def _decode_error(signature: Signature, text: str) -> str | None:
    try:
        signature.arguments(text)
    except Exception as error:  # A validator may raise anything.
        return message_of(error)
    return None


def state_problem(shape: Shape, data: Any, origins: str) -> str:
    """Explains why a state was written with other fields, or returns the empty string."""
    earlier = _other_origins(shape, origins, "state")
    if not earlier or not (changes := _Changes(data, shape, earlier)).unknown:
        return ""
    advice = "if a field was renamed, raise state_version and convert the state in migrate"
    return f"{changes.names()}; {advice}, and otherwise declare both fields"


@lru_cache(1024)
def _other_origins(shape: Shape, origins: str, kind: str) -> Sequence[Any]:
    """Returns the origins of one kind, unless all of them equal the declaration of the shape."""
    if not origins or not (declared := declare_fields(shape)):
        return ()
    found: list[Any] = json.loads(origins)[kind]
    return found if any(origin != json.loads(declared) for origin in found) else ()


class _Describer:
    def __init__(self, marks_conversions: bool) -> None:
        self.nodes = 0
        self._marks_conversions = marks_conversions

    def describe(self, shape: Shape, depth: int, converted: bool = False) -> Any:
        """Returns the declaration of a shape. converted means that an enclosing validator receives the raw value."""
        self.nodes += 1
        converted = self._marks_conversions and (converted or converts_input(shape))
        members = [m for m in shape.members if not issubclass(m.cls, RootModel)]  # Its content is also a member.
        if len(members) != 1 or not depth or self.nodes > _MAX_NODES:
            return _ANY if converted else shape.name
        member = members[0]
        if member.has_fields:
            return self._object(member, depth, converted)
        if member.arguments and (not issubclass(member.cls, tuple) or ... in member.arguments):
            return [self.describe(shape.child("" if member.is_mapping else 0), depth - 1, converted)]
        return _ANY if converted else member.name

    def _object(self, member: Member, depth: int, converted: bool) -> dict[str, Any]:
        node: dict[str, Any] = {_ANY: others} if (others := _ANY if converted else _other_fields(member)) else {}
        for field in member.fields:
            keys = dict.fromkeys((*field.input_keys, field.output_key))
            child = self.describe(field.shape, depth - 1, converted or converts_field(member, field))
            prefix = "!" if len(keys) == 1 and _is_required(member, field) else "?"
            node |= {prefix + key: child for key in keys if key != field.name or _is_read_by_name(member, field)}
        return node


def _config_of(member: Member) -> Any:
    return getattr(member.cls, "model_config", None) or getattr(member.cls, "__pydantic_config__", None) or {}


def _is_read_by_name(member: Member, field: Field) -> bool:
    """Reports whether a member with the field's own name sets it. An alias usually hides that name."""
    config = _config_of(member)
    by_name = config.get("populate_by_name") or config.get("validate_by_name")
    return bool(by_name) or field.name in (field.output_key, *field.input_keys[:-1])


def _other_fields(member: Member) -> str:
    """Returns _ANY if a validator may convert undeclared fields, _EXTRA if the code can only read them, or ""."""
    decorators = getattr(member.cls, "__pydantic_decorators__", None)
    validators = (v for kind in ("model_validators", "root_validators") for v in getattr(decorators, kind, {}).values())
    if any(validator.info.mode != "after" for validator in validators):
        return _ANY
    return _EXTRA if _config_of(member).get("extra") == "allow" else ""


def _is_required(member: Member, field: Field) -> bool:
    if member.is_record:
        return field.info.is_required()
    annotation = member.cls.__annotations__.get(field.name)
    return field.name in member.cls.__required_keys__ and get_origin(annotation) is not NotRequired


class _Changes:
    """The result of comparing data with the current declaration and with its origins."""

    def __init__(self, data: Any, shape: Shape, origins: Sequence[Any], forward_only: bool = False) -> None:
        # A released program may read the old field from **kwargs. A forward-only function must declare that field.
        self._exempt = (_ANY,) if forward_only else (_ANY, _EXTRA)
        self._forward_only = forward_only
        self.unknown: set[str] = set()  # the paths of the fields that may have been renamed
        self.missing: set[str] = set()
        self.incompatible = False  # A changed declaration may explain why the data cannot be decoded.
        self._visit(data, json.loads(declare_fields(shape)), origins, "")

    def names(self) -> str:
        return describe_rename(self.unknown, self.missing)

    def _visit(self, data: Any, declared: Any, origins: Sequence[Any], path: str) -> None:
        if isinstance(declared, dict) and isinstance(data, dict):
            self._visit_object(data, declared, origins, path)
        elif isinstance(declared, list) and isinstance(data, dict | list):
            nested = [o if o == _ANY else o[0] if isinstance(o, list) and o else None for o in origins]
            for item in data.values() if isinstance(data, dict) else data:
                self._visit(item, declared[0], nested, path)
        elif origins[0] not in (None, _ANY, declared):
            self.incompatible = True

    def _visit_object(self, data: dict[str, Any], declared: dict[str, Any], origins: Sequence[Any], path: str) -> None:
        absent = [key for key in declared if key != _ANY and key[1:] not in data]
        for key in absent:
            if key[0] == "!" and any(o == _ANY or (isinstance(o, dict) and key not in o) for o in origins):
                self.incompatible = True
        for name, item in data.items():
            nested = [origin if origin == _ANY else field_of(origin, name) for origin in origins]
            if (child := field_of(declared, name)) is not None:
                self._visit(item, child, nested, f"{path}{name}.")
                continue
            index = next((i for i, origin in enumerate(nested) if origin is not None), None)
            if index is None or declared.get(_ANY) in self._exempt:
                continue
            self.incompatible |= index == 0 and nested[0] != _ANY
            writers = [origin for origin, field in zip(origins, nested, strict=True) if field is not None]
            for other in (key[1:] for key in absent):
                if self._forward_only:
                    renamed = any(field_of(origin, other) is None for origin in writers)
                else:  # The deployment that has removed the field must also have added the other one.
                    added = index == 0 or field_of(origins[index - 1], other) is not None
                    renamed = added and field_of(origins[index], other) is None
                if renamed:
                    self.unknown.add(path + name)
                    self.missing.add(path + other)


def list_names(names: Iterable[str]) -> str:
    return ", ".join(sorted(names)[:_MAX_NAMES])


def describe_rename(unknown: Iterable[str], missing: Iterable[str]) -> str:
    return f"this code does not know the field {list_names(unknown)}, and {list_names(missing)} is missing"


def field_of(declaration: Any, name: str) -> Any:
    return declaration.get(f"?{name}", declaration.get(f"!{name}")) if isinstance(declaration, dict) else None
