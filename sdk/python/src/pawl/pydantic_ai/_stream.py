"""Decides which text of a run reaches the execution's stream.

A model step normally emits its deltas directly. Transforms and validators are function code, so with them the step
withholds its text and records an outline of its events. The function replays those events and publishes the result.
"""

from collections.abc import AsyncGenerator, AsyncIterable, AsyncIterator
from dataclasses import replace
from typing import Any

from pydantic_ai import RunContext
from pydantic_ai.messages import (
    AgentStreamEvent,
    FinalResultEvent,
    PartDeltaEvent,
    PartEndEvent,
    PartStartEvent,
    TextPart,
    TextPartDelta,
    ThinkingPart,
    ThinkingPartDelta,
)

from pawl._agents.steps import AgentSteps, Record, emit_delta, publish, stop_if_cancel_requested
from pawl._payload import to_json
from pawl.pydantic_ai._settings import checks_output, stream_transforms


class StepStream:
    """Receives the events of one attempt of a model step."""

    def __init__(self, emits: bool) -> None:
        self._emits = emits
        self.outline: list[Any] = []  # A text delta is an index and a length. Other events have no content.

    async def add(self, event: AgentStreamEvent) -> None:
        kind, text = _delta(event)
        if self._emits:
            if kind:
                await emit_delta(kind, text)
            return
        stop_if_cancel_requested()
        if isinstance(event, PartStartEvent):
            self.outline.append({**_fields(event, "index", "previous_part_kind"), "length": len(text)})
        elif isinstance(event, PartDeltaEvent) and text:
            self.outline.append([event.index, len(text)])
        elif isinstance(event, PartEndEvent):
            self.outline.append(_fields(event, "index", "next_part_kind"))
        elif isinstance(event, FinalResultEvent):
            self.outline.append(_fields(event, "tool_name", "tool_call_id"))


class RunStream:
    """The text of one run. A silent run publishes nothing, and a raw one bypasses transforms and validators."""

    def __init__(self, steps: AgentSteps, ctx: RunContext[Any], silent: bool, raw: bool) -> None:
        self._steps, self._silent = steps, silent
        self.transforms = [] if raw else stream_transforms(ctx)
        self.validates = not (raw or silent) and checks_output(ctx)
        self.withholds = bool(self.transforms) or self.validates
        self.emits = not (silent or self.withholds)
        self._ref = ""  # the model call whose text is withheld
        self._text = ""
        self._deltas: list[tuple[str, str]] = []

    def receive(self, ref: str, record: Record) -> list[Record]:
        """Starts a response, and discards a rejected one. Returns the events to replay, if the record has them."""
        parts = record["response"].get("parts", ())
        self._ref, self._deltas = ref if "withheld" in record else "", []
        self._text = "".join(part["content"] for part in parts if part.get("part_kind") == "text")
        return _events(record.get("withheld", []), parts)

    async def collect(self, events: AsyncIterable[AgentStreamEvent]) -> AsyncGenerator[AgentStreamEvent]:
        """Reads the transformed events. It merges text deltas, because a debounced reader starts a timer for each."""
        held: PartDeltaEvent | None = None
        async for event in events:
            kind, text = _delta(event)
            if self._ref and text:
                self._deltas.append((kind, text))
            mergeable = event if self._ref and kind == "text" and isinstance(event, PartDeltaEvent) else None
            if held and mergeable and held.index == mergeable.index:
                held = replace(held, delta=TextPartDelta(_delta(held)[1] + text))
                continue
            if held:
                yield held
            if (held := mergeable) is None:
                yield event
        if held:
            yield held

    async def flush(self) -> None:
        """Publishes the transformed text of the latest response."""
        ref, self._ref = self._ref, ""
        if ref and not self._silent and (self._text or self._deltas):
            await publish(self._steps, ref, self._deltas)

    async def finish(self, ctx: RunContext[Any], output: Any) -> None:
        """Publishes the final response. If a validator has changed its text, the output replaces that text."""
        if self._ref and self._text and self.validates and (text := _text_of(output)) != self._text:
            events: AsyncIterable[AgentStreamEvent] = _text_events(text)
            for transform in reversed(self.transforms):
                events = transform.wrap_run_event_stream(ctx, stream=events)
            self._deltas = [delta for delta in self._deltas if delta[0] != "text"]
            self._deltas += [_delta(event) async for event in events]
        await self.flush()


def _text_of(output: Any) -> str:
    try:
        return output if isinstance(output, str) else to_json(output)
    except Exception:  # A serializer may raise anything.
        return ""


async def _text_events(text: str) -> AsyncIterator[AgentStreamEvent]:
    yield PartStartEvent(index=0, part=TextPart(""))
    yield PartDeltaEvent(index=0, delta=TextPartDelta(text))
    yield PartEndEvent(index=0, part=TextPart(text))


def _delta(event: AgentStreamEvent) -> tuple[str, str]:
    """Returns the chunk type and the text of an event. Both are empty for an event without text."""
    if isinstance(event, PartStartEvent) and isinstance(event.part, TextPart | ThinkingPart):
        return "text" if isinstance(event.part, TextPart) else "reasoning", event.part.content
    if isinstance(event, PartDeltaEvent) and isinstance(event.delta, TextPartDelta | ThinkingPartDelta):
        return "text" if isinstance(event.delta, TextPartDelta) else "reasoning", event.delta.content_delta or ""
    return "", ""


def _fields(event: AgentStreamEvent, *names: str) -> Record:
    return {name: getattr(event, name) for name in ("event_kind", *names)}


def _events(outline: list[Any], parts: list[Record]) -> list[Record]:
    """Rebuilds the events of a response. It returns none if the outline does not describe exactly these parts."""
    entries = [{"index": item[0], "length": item[1]} if isinstance(item, list) else dict(item) for item in outline]
    if [entry["index"] for entry in entries if entry.get("event_kind") == "part_start"] != list(range(len(parts))):
        return []
    last = {entry["index"]: entry for entry in entries if "length" in entry}
    offsets = [0] * len(parts)
    for entry in (entry for entry in entries if "index" in entry):
        part, length = parts[index := entry["index"]], entry.pop("length", None)
        if length is not None and part["part_kind"] in ("text", "thinking"):
            start, offsets[index] = offsets[index], offsets[index] + length
            # The last delta takes the rest, because the record normalizes the formatting of JSON text.
            part = {**part, "content": part["content"][start : None if entry is last[index] else offsets[index]]}
        if entry.setdefault("event_kind", "part_delta") == "part_delta":
            entry["delta"] = {"part_delta_kind": part["part_kind"], "content_delta": part.get("content")}
        else:
            entry["part"] = part
    return entries
