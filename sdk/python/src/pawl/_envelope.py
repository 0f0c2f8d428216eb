"""Edits the top-level members of JSON objects as text, so that numbers keep all their digits."""

import json
import re
from collections.abc import Mapping
from typing import Any

from pawl._errors import PayloadError
from pawl._payload import Decoder, _sole_result, to_json
from pawl._values.comparison import _key_text
from pawl._values.tags import TAGS_KEY, Number

_NEXT_KEY = re.compile(r'\s*[{,]\s*("(?:[^"\\]|\\.)*")\s*:\s*')
_parser = json.JSONDecoder(parse_int=str)  # Python refuses to convert very long integers.


def split_object(text: str) -> dict[str, str]:
    """Returns the JSON of each member of a valid object."""
    members, end = {}, 0
    while match := _NEXT_KEY.match(text, end):
        end = _parser.raw_decode(text, match.end())[1]
        members[json.loads(match[1])] = text[match.end() : end]
    return members


def join_object(members: Mapping[str, str]) -> str:
    """Reverses split_object. It omits members whose JSON is the empty string."""
    return "{" + ",".join(f"{to_json(key)}:{text}" for key, text in members.items() if text) + "}"


def remove_member(text: str, key: str) -> tuple[str, str]:
    """Returns the object without a member, and the member's JSON or the empty string."""
    members = split_object(text)
    removed = members.pop(key, "")
    return join_object(members) if removed else text, removed


def unwrap(payload: str) -> tuple[str, str]:
    """Returns the JSON of the value and of the type tags in a result of Decoder.encode."""
    text, tags = remove_member(payload, TAGS_KEY) if TAGS_KEY in payload else (payload, "")
    return _sole_result(text) or text, tags


def decode_unwrapped(decoder: Decoder, text: str, tags: str) -> Any:
    """Decodes the two results of unwrap."""
    if not isinstance(parsed := json.loads(tags or "{}"), dict):
        raise PayloadError(f"field {TAGS_KEY}: the value must be an object")
    return decoder._convert(text, parsed)


def _exact_json(data: Any) -> str:
    """Like to_json, but a Number keeps its digits."""
    if isinstance(data, dict):
        return join_object({key if type(key) is str else _key_text(key): _exact_json(v) for key, v in data.items()})
    if isinstance(data, list):
        return f"[{','.join(map(_exact_json, data))}]"
    return data.digits if isinstance(data, Number) else to_json(data)
