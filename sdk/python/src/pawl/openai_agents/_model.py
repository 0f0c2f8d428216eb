"""Runs model calls as steps. Streamed and plain calls have the same record."""

import contextlib
import contextvars
import functools
import itertools
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from dataclasses import replace
from typing import Any

import agents
from agents import Model, ModelProvider, ModelResponse, ModelSettings, Usage
from agents.items import TResponseStreamEvent
from openai.types import responses
from openai.types.responses import Response
from pydantic import TypeAdapter

from pawl._agents.provider_errors import raise_http_failures
from pawl._agents.records import check_skipped_tools, parse_object, prompt_hash
from pawl._agents.runs import call_model, current_run
from pawl._agents.steps import (
    AgentSteps,
    Record,
    emit_delta,
    in_function_code,
    stop_if_cancel_requested,
    usage_record,
)
from pawl._agents.tool_calls import tool_calls
from pawl._errors import Defect, Failure, StepFailed, Terminal
from pawl._in_function import raise_if_canceled
from pawl._payload import MASKED_KEY
from pawl.openai_agents._events import DELTAS, OPTIONAL, rebuild_events
from pawl.openai_agents._invocation import validated_arguments
from pawl.openai_agents._json_text import format_items, parse_items
from pawl.openai_agents._publication import Publication, current_publication
from pawl.openai_agents._settings import current_cache_key, with_cache_key, without_conflicting_defaults

USAGE = TypeAdapter(Usage)
_DEFAULT = "default"  # the recorded model name of an agent that selects no model
_STREAM_FIELDS = {"id", "created_at", "model", "status", "output", "usage"}  # The other fields echo the request.
_OPTIONAL_FIELDS = ("request_id", "raw_usage", "checkpoint_reason", "end_turn")


class ModelCalls:
    """Numbers and records the model calls of one function."""

    def __init__(self, steps: AgentSteps, record_prompts: bool) -> None:
        self._steps, self._record_prompts = steps, record_prompts
        self._turns: Counter[str] = Counter()  # by prompt hash

    def wrap(self, model: Model | str | None) -> Model | str | None:
        """Wraps an instance. A name stays unchanged, because DurableProvider resolves it."""
        if not isinstance(model, Model):
            return model
        if isinstance(model, _DurableModel) and model.calls is self:  # A sub-agent inherits its parent's RunConfig.
            return model
        name = getattr(model, "model", None)
        return _DurableModel(self, name if isinstance(name, str) else type(model).__name__, lambda: model)

    async def call(self, model: str, items: Any, options: Record, request: Callable[[], Awaitable[Record]]) -> Record:
        """Runs the request as a step, and returns its record with the member "response".

        The options are further arguments of Model.get_response.
        """

        async def closure() -> Record:
            with _convert_errors():
                record = await request()
            if any(formats := parse_items(record["response"]["output"], options["output_schema"] is not None)):
                record["jsonFormats"] = formats
            usage = record["response"].get("usage") or {}
            tokens = usage_record(usage.get("input_tokens") or 0, usage.get("output_tokens") or 0)
            return {**record, "usage": tokens, **skipped}

        items = [{"role": "user", "content": items}] if isinstance(items, str) else items
        results = itertools.takewhile(lambda item: item.get("type") != "function_call", reversed(items))
        skipped = tool_calls().skipped(item["call_id"] for item in results if "call_id" in item)
        key = prompt_hash(_text(item) for item in items if item.get("role") == "user")
        self._turns[key] += 1
        input: Record = {"model": model, "turn": self._turns[key], MASKED_KEY: key}
        if self._record_prompts:
            input["prompt"] = _new_prompts(items)
        try:
            record = await call_model(self._steps, closure, input, options["instructions"])
        except StepFailed as failure:
            for error in (agents.ModelBehaviorError, agents.ModelRefusalError):
                if failure.type == error.__name__:
                    raise error(failure.message) from failure
            raise
        raise_if_canceled()
        response: Record = record["response"]
        ids = (item["call_id"] for item in response["output"] if item.get("type") == "function_call")
        tool_calls().receive_response(record, skipped, ids)
        check_skipped_tools(self._steps, _unknown_tool_calls(response, options["tools"]))
        format_items(response["output"], record.get("jsonFormats", []))
        for item in (item for item in response["output"] if item.get("type") == "function_call"):
            name = ".".join(filter(None, (item.get("namespace"), item["name"])))
            call = {"id": item["call_id"], "name": item["name"], "arguments": parse_object(item["arguments"] or "{}")}
            validate = functools.partial(validated_arguments, options["tools"], name, item["arguments"])
            tool_calls().hold_arguments(call, validate)
        return record


class DurableProvider(ModelProvider):
    """Resolves a model name inside the step, so that a replay needs no API key."""

    def __init__(self, calls: ModelCalls, provider: ModelProvider) -> None:
        self._calls = calls
        self._provider: ModelProvider = provider._provider if isinstance(provider, DurableProvider) else provider

    def get_model(self, model_name: str | None) -> Model:
        return _DurableModel(
            self._calls, model_name or _DEFAULT, lambda: self._provider.get_model(model_name), by_name=True
        )


class _DurableModel(Model):
    def __init__(self, calls: ModelCalls, name: str, resolve: Callable[[], Model], by_name: bool = False) -> None:
        self.calls, self._name, self._resolve = calls, name, resolve
        self._by_name = by_name  # The framework adds no default settings for a model instance.

    def get_default_model_settings(self) -> ModelSettings | None:
        if self._name == _DEFAULT:
            with contextlib.suppress(Exception):  # A replay needs no API key, and the step reports the error.
                return contextvars.Context().run(self._resolve).get_default_model_settings()
        return self._resolve().get_default_model_settings() if "/" in self._name else None

    async def _prepare(self, settings: ModelSettings, options: Record) -> tuple[Model, ModelSettings]:
        """Returns the real model, and the settings that the framework would send to it."""
        model = self._resolve()
        if self._by_name:
            settings = await without_conflicting_defaults(settings, model, options)
        return model, with_cache_key(settings, model, options["cache_key"])

    async def get_response(
        self, system_instructions: str | None, input: Any, model_settings: ModelSettings, *args: Any, **kw: Any
    ) -> ModelResponse:
        options = _options(system_instructions, *args, **kw)

        async def respond() -> ModelResponse:
            model, settings = await self._prepare(model_settings, options)
            if args:
                return await model.get_response(system_instructions, input, settings, *args, **kw)
            return await model.get_response(system_instructions, input, model_settings=settings, **kw)

        if not in_function_code():
            return await respond()

        async def request() -> Record:
            response = await respond()
            fields = {
                "id": response.response_id,
                "output": [_dump(item) for item in response.output],
                "usage": USAGE.dump_python(response.usage, mode="json", exclude_none=True, exclude_defaults=True),
                **{name: value for name in _OPTIONAL_FIELDS if (value := getattr(response, name)) is not None},
            }
            return {"response": fields}

        record = (await self.calls.call(self._name, input, options, request))["response"]
        usage = _load_usage(record)
        response = ModelResponse([], usage, record.get("id"), **{name: record.get(name) for name in _OPTIONAL_FIELDS})
        response.output = list(Response.model_construct(output=record["output"]).output)
        return response

    async def stream_response(
        self, system_instructions: str | None, input: Any, model_settings: ModelSettings, *args: Any, **kw: Any
    ) -> AsyncIterator[TResponseStreamEvent]:
        if model_settings.include_usage is None:  # Otherwise a compatible endpoint reports no tokens for a stream.
            model_settings = replace(model_settings, include_usage=True)

        options = _options(system_instructions, *args, **kw)

        async def stream() -> AsyncIterator[TResponseStreamEvent]:
            model, settings = await self._prepare(model_settings, options)
            return model.stream_response(system_instructions, input, settings, *args, **kw)

        if not in_function_code():
            async for event in await stream():
                yield event
            return

        publication = current_publication.get() or Publication("live")

        async def request() -> Record:
            record = await _consume(await stream(), live=publication.mode == "live")
            # The framework does not report a missing finish reason, but the usage is also at the end of the stream.
            tokens = (record["response"].get("usage") or {}).get("total_tokens")
            lacks_usage = model_settings.include_usage and not tokens
            if lacks_usage and isinstance(self._resolve(), agents.OpenAIChatCompletionsModel):
                advice = "if the endpoint never reports usage, set ModelSettings(include_usage=False)"
                raise Failure(f"the model's stream ended before its token usage; {advice}", type="ModelBehaviorError")
            return {**record, "withheld": True} if publication.mode == "checked" else record

        await publication.wait_for_guardrails()
        for event in _recorded_events(await self.calls.call(self._name, input, options, request), publication):
            yield event


def _recorded_events(record: Record, publication: Publication) -> Iterator[TResponseStreamEvent]:
    """Returns the events of a streamed call, and passes its withheld text to the publication."""
    usage = USAGE.dump_python(_load_usage(record["response"]))
    response = Response.model_construct(**{**record["response"], "usage": usage})
    kinds, withheld = record.get("events", ()), bool(record.get("withheld"))
    if withheld and (run := current_run()) is not None:
        events: Iterator[Any] = rebuild_events(response, kinds, by_word=False)
        if chunks := [(DELTAS[event.type], event.delta) for event in events if event.type in DELTAS]:
            publication.withheld.append((run.last_ref, chunks))
    return rebuild_events(response, kinds, by_word=withheld)


def _options(
    instructions: str | None, tools: Any, output_schema: Any, handoffs: Any, *_: Any, prompt: Any = None, **__: Any
) -> Record:
    return {
        "instructions": instructions or "",
        "tools": tools,
        "output_schema": output_schema,
        "handoffs": handoffs,
        "prompt": prompt,
        "cache_key": current_cache_key.get(),
    }


def _unknown_tool_calls(response: Record, tools: list[agents.Tool]) -> Iterator[Record]:
    """Yields the step input for each call of a tool that the agent does not have."""
    for item in response["output"]:
        if item.get("type") == "function_call" and all(tool.name != item["name"] for tool in tools):
            yield {"id": item["call_id"], "name": item["name"], "arguments": item["arguments"] or {}}


def _load_usage(record: Record) -> Usage:
    """Skips the validation of token details, because compatible providers omit required fields."""
    usage = responses.ResponseUsage.model_construct(**(record.get("usage") or {}))
    return USAGE.validate_python({"requests": 1, **{name: value for name, value in usage if value is not None}})


def _dump(value: Any, include: set[str] | None = None) -> Record:
    record: Record = value.model_dump(mode="json", by_alias=True, exclude_unset=True, include=include, warnings=False)
    return record


async def _consume(stream: Any, live: bool) -> Record:
    """Returns the final response of a stream and the types of its optional events. If live, it emits the deltas."""
    response, items, kinds, last = None, [], set(), "its start"
    try:
        async for event in stream:
            last = event.type
            kinds.add(event.type.removeprefix("response."))
            if event.type in DELTAS and live:
                await emit_delta(DELTAS[event.type], event.delta)
            elif event.type in DELTAS:
                stop_if_cancel_requested()
            elif event.type == "response.output_item.done":
                items.append(_dump(event.item))
            elif event.type == "response.completed":
                response = _dump(event.response, _STREAM_FIELDS)
    finally:
        if hasattr(stream, "aclose"):
            await stream.aclose()
    if response is None:
        raise Failure(f"the model's stream ended after {last}, without a response", type="ModelBehaviorError")
    response["output"] = response.get("output") or items
    return {"response": response, "events": sorted(kinds & OPTIONAL.keys())}


@contextlib.contextmanager
def _convert_errors() -> Iterator[None]:
    try:
        with raise_http_failures():
            yield
    except agents.ModelRefusalError as error:
        raise Terminal(error.refusal, type="ModelRefusalError") from None
    except agents.UserError as error:
        raise Defect(error.message, type="UserError") from None


def _new_prompts(items: Any) -> list[Record]:
    """Returns the messages after the last response or tool result."""
    prompts: list[Record] = []
    for item in reversed(items):
        if item.get("role") not in ("user", "system", "developer"):
            break
        prompts.insert(0, {"role": item["role"], "text": _text(item)})
    return prompts


def _text(message: Record) -> str:
    parts = [{"text": message["content"]}] if isinstance(message["content"], str) else message["content"]
    return "\n".join(part.get("text", f"[{part.get('type')}]") for part in parts)
