"""Rebuilds the stream events of a recorded model response."""

import re
from collections.abc import Collection, Iterator
from typing import Any

from agents.items import TResponseStreamEvent
from openai.types import responses
from openai.types.responses import Response

from pawl._agents.steps import Record

# The chunk type for each event that clients receive.
DELTAS = {
    "response.output_text.delta": "text",
    "response.refusal.delta": "text",
    "response.reasoning_text.delta": "reasoning",
    "response.reasoning_summary_text.delta": "reasoning",
}
_REQUIRED: dict[str, Any] = {
    "created": responses.ResponseCreatedEvent,
    "output_item.added": responses.ResponseOutputItemAddedEvent,
    "output_text.delta": responses.ResponseTextDeltaEvent,
    "output_item.done": responses.ResponseOutputItemDoneEvent,
    "completed": responses.ResponseCompletedEvent,
}
# A model step records which of these events its provider has sent.
OPTIONAL: dict[str, Any] = {
    "in_progress": responses.ResponseInProgressEvent,
    "content_part.added": responses.ResponseContentPartAddedEvent,
    "content_part.done": responses.ResponseContentPartDoneEvent,
    "output_text.done": responses.ResponseTextDoneEvent,
    "refusal.delta": responses.ResponseRefusalDeltaEvent,
    "refusal.done": responses.ResponseRefusalDoneEvent,
    "function_call_arguments.delta": responses.ResponseFunctionCallArgumentsDeltaEvent,
    "function_call_arguments.done": responses.ResponseFunctionCallArgumentsDoneEvent,
    "reasoning_text.delta": responses.ResponseReasoningTextDeltaEvent,
    "reasoning_text.done": responses.ResponseReasoningTextDoneEvent,
    "reasoning_summary_part.added": responses.ResponseReasoningSummaryPartAddedEvent,
    "reasoning_summary_part.done": responses.ResponseReasoningSummaryPartDoneEvent,
    "reasoning_summary_text.delta": responses.ResponseReasoningSummaryTextDeltaEvent,
    "reasoning_summary_text.done": responses.ResponseReasoningSummaryTextDoneEvent,
}
_WORD = re.compile(r"\s*\S{1,20}|\s+")  # The limit splits text in languages without spaces.

_Events = Iterator[tuple[str, Record]]  # the type and the fields of each event


def rebuild_events(response: Response, optional: Collection[str], by_word: bool) -> Iterator[TResponseStreamEvent]:
    """Yields the required events and the listed optional ones. A text has one delta, or one for each word."""
    classes = _REQUIRED | {kind: cls for kind, cls in OPTIONAL.items() if kind in optional}
    events = (event for event in _response_events(response, by_word) if event[0] in classes)
    for number, (kind, fields) in enumerate(events):
        yield classes[kind].model_construct(type=f"response.{kind}", sequence_number=number, **fields)


def _response_events(response: Response, by_word: bool) -> _Events:
    for kind in ("created", "in_progress"):
        yield kind, {"response": response.model_copy(update={"output": []})}
    for index, item in enumerate(response.output):
        yield "output_item.added", {"item": item, "output_index": index}
        for kind, fields in _item_events(item, by_word):
            yield kind, {"item_id": item.id, "output_index": index, **fields}
        yield "output_item.done", {"item": item, "output_index": index}
    yield "completed", {"response": response}


def _item_events(item: Any, by_word: bool) -> _Events:
    if item.type == "function_call":
        yield "function_call_arguments.delta", {"delta": item.arguments}
        yield "function_call_arguments.done", {"arguments": item.arguments, "name": item.name}
    if item.type == "reasoning":
        for index, part in enumerate(item.summary or ()):
            yield from _part_events("reasoning_summary_part", part, {"summary_index": index}, by_word)
    if item.type in ("message", "reasoning"):
        for index, part in enumerate(item.content or ()):
            yield from _part_events("content_part", part, {"content_index": index}, by_word)


def _part_events(container: str, part: Any, position: Record, by_word: bool) -> _Events:
    kind = "reasoning_summary_text" if part.type == "summary_text" else part.type
    field = "refusal" if kind == "refusal" else "text"
    text, fields = getattr(part, field, None) or "", {**position, "logprobs": []} if kind == "output_text" else position
    yield f"{container}.added", {"part": part.model_copy(update={field: ""}), **position}
    for delta in _WORD.findall(text) if by_word else [text]:
        yield f"{kind}.delta", {"delta": delta, **fields}
    yield f"{kind}.done", {field: text, **fields}
    yield f"{container}.done", {"part": part, **position}
