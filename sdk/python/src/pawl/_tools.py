"""Describes functions, methods and requests as MCP tools, with JSON schemas from their annotations."""

import contextlib
import inspect
import re
from collections.abc import Callable
from typing import Any

from pydantic import PydanticUserError
from pydantic.json_schema import GenerateJsonSchema, JsonSchemaMode, JsonSchemaValue
from pydantic_core import core_schema

from pawl._errors import PayloadError
from pawl._payload import Decoder, Signature, to_json
from pawl.api.v1.function_pb2 import ToolDeclaration

_LOOKAROUND = re.compile(r"\(\?<?[=!]")


def check_tool_option(tool: object) -> None:
    if not isinstance(tool, bool | str) or tool == "":
        raise TypeError(f"tool is {tool!r}; use True, False or a description")


def function_tool(tool: bool | str, body: Callable[..., Any], signature: Signature) -> ToolDeclaration:
    """Returns the declaration for a function or a method. Raises TypeError if a type has no JSON schema."""
    if not tool:
        return ToolDeclaration()
    arguments = _schema(signature.input, "validation")
    arguments["additionalProperties"] = signature._variadic  # A misspelled argument must not select the default.
    for name, parameter in signature._signature.parameters.items():
        # Other defaults, such as a UUID, may differ between workers.
        if isinstance(parameter.default, str | int | float | None) and name in arguments["properties"]:
            with contextlib.suppress(PayloadError):
                to_json(parameter.default)
                arguments["properties"][name]["default"] = parameter.default
    return _declaration(tool if isinstance(tool, str) else inspect.getdoc(body) or "", arguments, signature.result)


def request_tool(tool: bool | str, function: str, name: str, payload: Decoder, reply: Decoder) -> ToolDeclaration:
    """Returns the declaration for a request. Raises TypeError if a type has no JSON schema."""
    if not tool:
        return ToolDeclaration()
    description = tool if isinstance(tool, str) else f"Sends the request {name} to an execution of {function}."
    return _declaration(description, _schema(payload, "validation"), reply)


def _declaration(description: str, arguments: JsonSchemaValue, result: Decoder) -> ToolDeclaration:
    input, output = (to_json(schema) if schema else "" for schema in (arguments, _schema(result, "serialization")))
    return ToolDeclaration(enabled=True, description=description, input_schema=input, output_schema=output)


def _schema(decoder: Decoder, mode: JsonSchemaMode) -> JsonSchemaValue:
    if decoder._adapter is None:
        return {}
    try:
        return decoder._adapter.json_schema(mode=mode, schema_generator=_SchemaGenerator)
    except PydanticUserError as error:
        raise TypeError(f"the types of a tool need JSON schemas: {error.message}") from None


class _SchemaGenerator(GenerateJsonSchema):
    def field_title_should_be_set(self, schema: Any) -> bool:
        return False  # A generated title only repeats the name, and costs tokens.

    def decimal_schema(self, schema: core_schema.DecimalSchema) -> JsonSchemaValue:
        """Replaces pydantic's pattern, because the server's regular expressions have no lookahead."""
        generated = super().decimal_schema(schema)
        for alternative in generated.get("anyOf", [generated]):
            if _LOOKAROUND.search(alternative.get("pattern", "")):
                alternative["pattern"] = r"^[-+]?(\d+\.?\d*|\.\d+)([eE][-+]?\d+)?$"
        return generated
