"""Runs model calls as steps. A record holds the model's message, and the framework parses it in every replay."""

import contextvars
import functools
import itertools
import json
from collections import Counter
from collections.abc import AsyncIterator
from typing import Any

from langchain.agents.middleware import AgentMiddleware, ModelRequest
from langchain_core.exceptions import ModelRefusalError
from langchain_core.language_models import BaseChatModel
from langchain_core.messages import (
    AIMessage,
    AIMessageChunk,
    BaseMessage,
    convert_to_messages,
    message_chunk_to_message,
)
from langchain_core.outputs import ChatGeneration, ChatGenerationChunk, ChatResult

from pawl._agents import records
from pawl._agents.provider_errors import raise_http_failures
from pawl._agents.runs import call_model
from pawl._agents.steps import Record, Unsupported, emit_delta, stop_if_cancel_requested, usage_record
from pawl._agents.tool_calls import tool_calls
from pawl._agents.tool_errors import error_record, restore_error
from pawl._calls import invocation_of
from pawl._in_function import raise_if_canceled, terminal_errors
from pawl._payload import MASKED_KEY, to_json
from pawl.langchain._run import Run, active_run
from pawl.langchain._tools import run_isolated, tool_input, validated_arguments

terminal_errors(ModelRefusalError)

# The request of the agent's own model call. It is None for a call that a middleware makes.
_request: contextvars.ContextVar[ModelRequest[Any] | None] = contextvars.ContextVar("pawl.request", default=None)


class ModelSteps(AgentMiddleware[Any, Any, Any]):
    """The innermost middleware for model calls."""

    def wrap_model_call(self, request: ModelRequest[Any], handler: Any) -> Any:
        return handler(request)

    async def awrap_model_call(self, request: ModelRequest[Any], handler: Any) -> Any:
        if (run := active_run()) is None:
            return await handler(request)
        if not isinstance(request.model, BaseChatModel):
            raise Unsupported(f"the model class {type(request.model).__name__}", "select a chat model in a middleware")
        if request.response_format and run.mode == "checked":  # PIIMiddleware redacts only the message.
            raise Unsupported('publish="checked" with a response_format', 'use "off", and return the checked output')
        # Without a finish signal, the framework would complete the arguments of a truncated stream.
        model = request.model.model_copy(
            update={"require_finish_signal": request.model.require_finish_signal is not False}
        )
        token = _request.set(request)
        try:
            response = await handler(request.override(model=_make_recorded(model)))
        finally:
            _request.reset(token)
        for index, message in enumerate(response.result[1:]):  # Structured output adds messages with random ids.
            message.id = f"{response.result[0].id}-{index}"
        if response.structured_response is not None:
            response.structured_response = run.structured_response = run.restore(response.structured_response)
        return response


def record_models(*values: object) -> None:
    for value in values:
        if isinstance(value, BaseChatModel):
            _make_recorded(value)


def _make_recorded(model: BaseChatModel) -> BaseChatModel:
    """Changes the model's class. A proxy would not work, because the framework selects its settings by that class."""
    if not isinstance(model, _Recorded):
        model.__class__ = _recorded_class(type(model))
    return model


@functools.cache
def _recorded_class(cls: type[BaseChatModel]) -> Any:
    return type(cls.__name__, (_Recorded, cls), {"__module__": cls.__module__})


class _Recorded:
    async def ainvoke(self: Any, input: Any, config: Any = None, **options: Any) -> Any:
        if (run := active_run()) is None:
            return await super().ainvoke(input, config, **options)  # type: ignore[misc]
        messages = input.to_messages() if hasattr(input, "to_messages") else input
        messages = convert_to_messages([messages] if isinstance(messages, str) else messages)
        message = await _call_step(run, self, messages, options, _request.get())
        await _Playback(message=message).ainvoke(messages, config)
        return message


async def _call_step(run: Run, model: Any, messages: list[BaseMessage], options: Record, request: Any) -> AIMessage:
    key = records.prompt_hash(message.text for message in messages if message.type == "human")
    (turns := invocation_of("an agent")[1].adapters.setdefault(run.steps, Counter()))[key] += 1
    name = getattr(model, "model_name", None) or getattr(model, "model", None) or type(model).__name__
    input: Record = {"model": str(name), "turn": turns[key], MASKED_KEY: key}
    if run.settings.record_prompts:
        new = list(itertools.takewhile(lambda message: message.type in ("human", "system"), reversed(messages)))
        input["prompt"] = [{"role": m.type.replace("human", "user"), "text": m.text} for m in reversed(new)]
    answered = next((m.tool_calls for m in reversed(messages) if request and isinstance(m, AIMessage)), [])
    records.check_skipped_tools(run.steps, map(tool_input, answered))
    skipped = tool_calls().skipped(call["id"] or "" for call in answered)

    async def send() -> Record:
        sender = _without_retries(model) if run.steps.model_is_unlimited else model
        try:
            with raise_http_failures():
                if request and run.streams:
                    message = await _stream(sender, messages, options, live=run.mode == "live")
                else:
                    message = await sender.ainvoke(messages, **options)
        except ModelRefusalError as error:
            return {**error_record(error), "usage": {}}
        response = json.loads(to_json({name: value for name, value in message if value or name == "content"}))
        if request and request.response_format and isinstance(message.content, str):
            response["content"] = records.parse_output(message.content)
        usage = message.usage_metadata or {"input_tokens": 0, "output_tokens": 0}
        return {"response": response, "usage": usage_record(usage["input_tokens"], usage["output_tokens"]), **skipped}

    instructions = "\n".join(message.text for message in messages if message.type == "system")
    record = await call_model(run.steps, lambda: run_isolated(send), input, instructions)
    raise_if_canceled()
    if "error" in record:
        raise restore_error(record, run.steps.model.name)
    response = {"id": f"pawl-{run.last_ref}", **record["response"]}  # A mock may omit the id.
    message = AIMessage(**response | {"content": records.format_object(response.get("content", ""))})
    if request:
        tool_calls().receive_response(record, skipped, (call["id"] or "" for call in message.tool_calls))
        tools = {getattr(tool, "name", None): tool for tool in request.tools}
        calls = [(tool_input(call), tools[call["name"]]) for call in message.tool_calls if call["name"] in tools]
        run.pending = {i["id"]: (i, functools.partial(validated_arguments, tool, i["arguments"])) for i, tool in calls}
        for pending in run.pending.values():
            tool_calls().hold_arguments(*pending)
    return message


def _without_retries(model: Any) -> Any:
    """Disables the default retries of OpenAI's client, which would multiply the billed attempts of the step."""
    root = getattr(model, "root_async_client", None)
    if root is None or model.max_retries is not None or model.async_client is not root.chat.completions:
        return model
    root = root.with_options(max_retries=0)
    return model.model_copy(update={"root_async_client": root, "async_client": root.chat.completions})


async def _stream(model: Any, messages: list[BaseMessage], options: Record, live: bool) -> Any:
    total, usage = None, {"stream_usage": True} if hasattr(model, "stream_usage") else {}
    async for chunk in model.astream(messages, **usage | options):
        total = chunk if total is None else total + chunk
        stop_if_cancel_requested()
        for block in chunk.content_blocks if live else ():
            if block["type"] in ("text", "reasoning") and (delta := block.get(block["type"])):
                await emit_delta(block["type"], delta)
    for call in getattr(total, "tool_call_chunks", ()):  # The framework would complete them, even at the token limit.
        json.loads(call["args"] or "{}", strict=False)
    return message_chunk_to_message(total or AIMessageChunk(content=""))


class _Playback(BaseChatModel):
    """Reports a recorded message to the run's callbacks and stream modes, as one chunk."""

    message: AIMessage
    cache: bool = False

    @property
    def _llm_type(self) -> str:
        return "pawl-playback"

    def _generate(self, *_: Any, **__: Any) -> ChatResult:
        return ChatResult(generations=[ChatGeneration(message=self.message.model_copy(deep=True))])

    async def _astream(self, *_: Any, **__: Any) -> AsyncIterator[ChatGenerationChunk]:
        fields = {name: value for name, value in self.message if name != "type"}
        yield ChatGenerationChunk(message=AIMessageChunk(**fields, chunk_position="last"))
