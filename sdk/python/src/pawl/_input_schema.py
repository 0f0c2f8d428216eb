"""Builds the JSON Schema against which the server validates the input of a forward-only function.

The schema must accept every input that the function accepts. Pydantic's own JSON Schema does not, because it ignores
type coercion and validators. This module therefore reads the core schema, and leaves unknown types unconstrained.
"""

from collections.abc import Mapping
from enum import Enum
from typing import Any

from pawl._payload import Signature, to_json

Schema = dict[str, Any]
_Node = Mapping[str, Any]  # a part of a core schema

_MAX_DEPTH = 5  # levels of objects and arrays, which also bounds a recursive type
_MAX_CHARACTERS = 16 << 10  # The schema is stored in the definition. A larger one loses its deepest levels.
_MAX_UNION_DEPTH = 8  # A type alias may be a member of itself.

# The first type is the declared one, which the console uses for its form. Pydantic coerces the others.
# The server recognises these patterns, and reports the declared type if a string does not match.
_SCALARS: dict[str, Schema] = {
    "none": {"type": "null"},
    "str": {"type": "string"},
    "uuid": {"type": "string"},
    "int": {"type": ["integer", "string", "boolean"], "pattern": "[0-9]"},
    "float": {"type": ["number", "string", "boolean"], "pattern": "[0-9]|[Ii][Nn][Ff]|[Nn][Aa][Nn]"},
    "bool": {"type": ["boolean", "string", "number"]},
    **{kind: {"type": ["string", "number"]} for kind in ("date", "datetime", "time")},
}
_BOUNDS = {"ge": "minimum", "gt": "exclusiveMinimum", "le": "maximum", "lt": "exclusiveMaximum"}
# With one of these options, a type accepts more values than its core schema describes.
_LENIENT_OPTIONS = ("coerce_numbers_to_str", "custom_init", "on_error")


def input_schema(signature: Signature) -> str:
    """Returns the schema as JSON, or the empty string if it is too large."""
    assert signature.input._adapter is not None
    for depth in range(_MAX_DEPTH, 0, -1):
        schema = _Converter().convert(signature.input._adapter.core_schema, depth)
        if "properties" in schema and len(text := to_json(_allow_other_forms(schema, signature))) <= _MAX_CHARACTERS:
            return text
    return ""


def _allow_other_forms(schema: Schema, signature: Signature) -> Schema:
    """Accepts wrapped values, the metadata of triggers, and the whole input as the value of a sole parameter."""
    properties, sole, record_keys = schema["properties"], signature.input._sole, signature.input._record_keys
    whole = properties.get(sole, {})
    for name in properties:
        if name == "result" or name.startswith("_") or name in (record_keys or ()):
            properties[name] = {}
    required = [name for name in schema.pop("required", ()) if not name.startswith("_")]
    if required and sole:
        schema["anyOf"] = [{"required": required}, {"required": ["result"]}, *([] if record_keys is None else [whole])]
    elif required:
        schema["required"] = required
    return schema


class _Converter:
    """Converts one core schema, and inlines its references."""

    def __init__(self) -> None:
        self._definitions: dict[str, _Node] = {}
        self._union_depth = 0

    def convert(self, node: _Node, depth: int) -> Schema:
        if any(options.get(name) for options in (node, node.get("config", {})) for name in _LENIENT_OPTIONS):
            return {}
        match kind := node.get("type", "any"):
            case "definitions":
                self._definitions.update((item["ref"], item) for item in node["definitions"])
                return self.convert(node["schema"], depth)
            case "definition-ref":
                return self.convert(self._definitions.get(node["schema_ref"], {}), depth)
            case "model" | "dataclass" if node["cls"].__subclasses__() or node.get("root_model"):
                return {}  # A type tag may select a subclass with other fields.
            case "model" | "dataclass" | "default" | "function-after":
                return self.convert(node["schema"], depth)
            case "typed-dict" | "model-fields":
                return self._object(node["fields"], depth)
            case "dataclass-args":
                return self._object({f["name"]: f for f in node["fields"] if f.get("init") is not False}, depth)
            case "list" | "set" | "frozenset":
                items = self.convert(node.get("items_schema", {}), depth - 1) if depth else {}
                return {"type": "array", "items": items}
            case "dict":
                return {"type": "object"}
            case "nullable":
                return _nullable(self.convert(node["schema"], depth))
            case "union":
                return self._union(node["choices"], depth)
            case "literal":
                return _enum(node["expected"])
            case "enum" if _accepts_other_values(node["cls"]):
                return {}
            case "enum":
                return _enum([member.value for member in node["members"]])
            case "int":
                return _SCALARS[kind] | {key: node[op] for op, key in _BOUNDS.items() if type(node.get(op)) is int}
        return dict(_SCALARS.get(kind, {}))

    def _object(self, fields: Mapping[str, _Node], depth: int) -> Schema:
        if not depth:
            return {"type": "object"}
        properties: Schema = {}
        required = []
        for name, field in fields.items():
            if (alias := field.get("validation_alias", name)) != name:  # The configuration decides which key is read.
                properties.setdefault(alias if isinstance(alias, str) else name, {})
                continue
            schema = self.convert(field["schema"], depth - 1)
            if field.get("required", True) and not self._has_default(field["schema"]):
                required.append(name)
            if description := field.get("metadata", {}).get("pydantic_js_updates", {}).get("description"):
                schema["description"] = description
            properties[name] = schema
        return {"type": "object", "properties": properties} | ({"required": required} if required else {})

    def _union(self, choices: list[Any], depth: int) -> Schema:
        if self._union_depth == _MAX_UNION_DEPTH:
            return {}
        self._union_depth += 1
        members = [self.convert(choice[0] if isinstance(choice, tuple) else choice, depth) for choice in choices]
        self._union_depth -= 1
        return {"anyOf": members} if all(members) else {}

    def _has_default(self, node: _Node) -> bool:
        node = self._definitions.get(node.get("schema_ref", ""), node)
        return bool(node["type"] == "default")


def _accepts_other_values(cls: type[Enum]) -> bool:
    """Reports whether an enumeration converts unknown values, for example to ignore their case."""
    return any("_missing_" in vars(base) for base in cls.__mro__ if base is not Enum)


def _enum(values: list[Any]) -> Schema:
    return {"type": "string", "enum": list(values)} if all(type(value) is str for value in values) else {}


def _nullable(schema: Schema) -> Schema:
    if "anyOf" in schema:
        return {"anyOf": [*schema["anyOf"], {"type": "null"}]}
    if "enum" in schema:
        schema["enum"] = list(dict.fromkeys([*schema["enum"], None]))
    if types := schema.get("type"):
        schema["type"] = list(dict.fromkeys([*([types] if isinstance(types, str) else types), "null"]))
    return schema
