"""Stores the JSON text of a model response as objects, so that maskedFields applies, and restores its formatting."""

import json
from collections.abc import Callable
from typing import Any

from pawl._agents.records import format_object, parse_object, parse_output
from pawl._agents.steps import Record

# Arguments of json.dumps. Records refer to them by index, so only append. The index 0 stands for compact text.
_FORMATS: list[Record] = [
    {"ensure_ascii": escapes, **layout}
    for escapes in (False, True)
    for layout in list[Record](({"separators": (",", ":")}, {}, {"indent": 2}, {"indent": 4}))
]


def convert_json(items: list[Record], arguments: Callable[[Any], Any], text: Callable[[Any], Any] | None) -> None:
    """Converts the arguments of tool calls in place, and optionally the text of messages."""
    for item in items:
        if item.get("type") in ("function_call", "mcp_call", "mcp_approval_request"):
            item["arguments"] = arguments(item.get("arguments"))
        elif text and item.get("type") == "message" and isinstance(item.get("content"), list):
            for part in item["content"]:
                if part.get("text") is not None:
                    part["text"] = text(part["text"])


def parse_items(items: list[Record], structured: bool) -> list[int]:
    """Parses tool arguments and structured output in place. Returns the format of each resulting object."""
    formats: list[int] = []

    def note_format(text: Any, value: Any) -> Any:
        if isinstance(value, dict):
            formats.append(next((i for i, options in enumerate(_FORMATS) if json.dumps(value, **options) == text), 0))
        return value

    convert_json(
        items,
        lambda text: note_format(text, parse_object(text)),
        lambda text: note_format(text, parse_output(text)) if structured else text,
    )
    return formats


def format_items(items: list[Record], formats: list[int]) -> None:
    """Reverses parse_items. An object without a known format becomes compact text."""
    remaining = iter(formats)

    def restore(value: Any) -> Any:
        index = next(remaining, 0) if isinstance(value, dict) else 0
        return json.dumps(value, **_FORMATS[index]) if 0 < index < len(_FORMATS) else format_object(value)

    convert_json(items, restore, restore)
