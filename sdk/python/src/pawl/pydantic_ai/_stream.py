"""Decides which text of a run reaches the execution's stream.

The option publish selects it. Without that option, a model step in a classic function emits its deltas directly, unless
the agent has transforms or validators. Those are function code, so the step then withholds its text and records an
outline of its events. The function replays those events and publishes the result.
"""

from collections.abc import AsyncGenerator, AsyncIterable, AsyncIterator
from dataclasses import replace
from typing import Any

from pydantic_ai import RunContext
from pydantic_ai.capabilities import AbstractCapability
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

from pawl._agents.publication import Deltas, Mode, publish, refuse_undeclared_stream, skip_publication, text_of
from pawl._agents.steps import AgentSteps, Record, emit_delta, is_forward_only, stop_if_cancel_requested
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

    def __init__(self, steps: AgentSteps, ctx: RunContext[Any], silent: bool, mode: Mode | None, raw: bool) -> None:
        self._steps, self._silent, self._is_declared = steps, silent, mode is not None or is_forward_only()
        self._mode = "off" if silent and self._is_declared else mode
        self._transforms = [] if raw or self._is_declared else stream_transforms(ctx)
        self.validates = self._mode == "checked" if self._is_declared else not (raw or silent) and checks_output(ctx)
        self._withholds = bool(self._transforms) or self.validates
        self.emits = self._mode == "live" if self._is_declared else not (silent or self._withholds)
        self._ref = ""  # the model call whose text is withheld
        self._latest = ""  # the latest model call
        self._has_emitted = False  # The latest response was recorded under other options, and was not withheld.
        self._text = ""
        self._deltas: list[tuple[str, str]] = []

    def check(self, streaming: bool) -> None:
        """Stalls a forward-only function before a streamed model call if it has not set the option publish."""
        if streaming and self._is_declared and self._mode is None:
            refuse_undeclared_stream(self._steps.name, "PawlDurability")

    def withheld(self, step: StepStream, streaming: bool) -> Record:
        """Returns the member of a model step's record that marks its text as withheld."""
        withholds = self._withholds and (streaming or self._is_declared)
        return {"withheld": step.outline if self._transforms else []} if withholds else {}

    def receive(self, ref: str, record: Record) -> list[Record]:
        """Starts a response, and discards a rejected one. Returns the events to replay, if the record has them."""
        parts = record["response"].get("parts", ())
        self._ref, self._deltas = ref if "withheld" in record else "", []
        self._latest, self._has_emitted = ref, "withheld" not in record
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
        if ref and self._is_declared:
            await skip_publication(ref)
        elif ref and not self._silent and (self._text or self._deltas):
            await publish(self._steps, ref, self._deltas)

    async def finish(self, ctx: RunContext[Any], output: Any, is_final: bool) -> None:
        """Publishes the final response. If a validator has changed its text, the output replaces that text."""
        if self._mode == "checked":
            if is_final and not self._has_emitted and (text := text_of(output)):
                await publish(self._steps, self._latest, await _transform(ctx, stream_transforms(ctx), text))
            return
        if self._ref and self._text and self.validates and (text := text_of(output)) != self._text:
            self._deltas = [delta for delta in self._deltas if delta[0] != "text"]
            self._deltas += await _transform(ctx, self._transforms, text)
        await self.flush()


async def _transform(ctx: RunContext[Any], transforms: list[AbstractCapability[Any]], text: str) -> Deltas:
    events: AsyncIterable[AgentStreamEvent] = _text_events(text)
    for transform in reversed(transforms):
        events = transform.wrap_run_event_stream(ctx, stream=events)
    return [_delta(event) async for event in events]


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
