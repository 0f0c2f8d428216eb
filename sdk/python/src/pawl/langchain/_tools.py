"""Runs tools as steps or as function code."""

import contextlib
import contextvars
import copy
import functools
import inspect
import sys
from collections import Counter
from collections.abc import Callable, Coroutine, Iterator
from dataclasses import fields, replace
from typing import Any

from langchain.agents.middleware import AgentMiddleware, ToolCallRequest
from langchain_core.callbacks import AsyncCallbackManager, UsageMetadataCallbackHandler
from langchain_core.messages import BaseMessage, ToolMessage, message_to_dict, messages_from_dict
from langchain_core.messages.ai import add_usage
from langchain_core.tools import BaseTool, ToolException
from langchain_core.tools import tool as create_tool
from langgraph.errors import GraphInterrupt
from langgraph.runtime import Runtime
from langgraph.types import Command
from pydantic import BaseModel, ValidationError, create_model

from pawl._agents import records, steps
from pawl._agents.approved_arguments import copy_arguments, refuse_changed_arguments
from pawl._agents.context import context_digest
from pawl._agents.exact_types import pack_value, unpack_value
from pawl._agents.isolation import isolate
from pawl._agents.objects import is_equal
from pawl._agents.shared_data import SCALARS
from pawl._agents.steps import Record, context_lock, runs_in_function, snapshot_context, tool_scope, warn_once
from pawl._agents.sub_agent_keys import guard_step_key, withhold_key
from pawl._agents.tool_calls import tool_calls
from pawl._agents.tool_errors import (
    declared_errors,
    error_record,
    is_refused_mcp_request,
    note_function_error,
    raise_terminal_of,
    reaches_framework,
    restore_error,
)
from pawl._agents.tool_step import as_coroutine_function, call_tool_step, receive_tool_record
from pawl._context import IN_FUNCTION_CAVEAT, NEEDS_IN_FUNCTION
from pawl._errors import DefectAfterEffect, Failure, Terminal
from pawl._in_function import declared_errors_of, in_function
from pawl._replay.langgraph import inside_agent
from pawl._targets import Target
from pawl.langchain._run import Run, active_run, task_of

_PACKAGES = ("langchain", "langchain_core", "langgraph", "langsmith")
_FIELDS = ("artifact", "additional_kwargs", "response_metadata")  # of a ToolMessage, beside its content


async def run_isolated(body: Callable[[], Coroutine[Any, Any, Record]]) -> Record:
    """Runs a step's body without the function's callbacks. They get its usage from the record, in every replay."""
    for variable, value in contextvars.copy_context().items():
        if isinstance(value, UsageMetadataCallbackHandler):
            variable.set(None)
    return await isolate(body, _PACKAGES)()


def as_tool(tool: Any) -> Any:
    """Converts a callable as the framework would. A step or a function becomes a tool that is function code."""
    if isinstance(tool, dict | BaseTool):
        return tool
    return create_tool(in_function(as_coroutine_function(tool)) if isinstance(tool, Target) else tool)


def _body(tool: Any) -> Any:
    return getattr(tool, "coroutine", None) or getattr(tool, "func", None)


def is_function_code(tool: Any) -> bool:
    return runs_in_function(tool) or runs_in_function(_body(tool))


def tool_input(call: Any) -> Record:
    return {"id": call["id"], "name": call["name"], "arguments": call["args"]}


def validated_arguments(tool: Any, arguments: Record, raises: bool = False) -> Record | None:
    """Returns the values that the tool would get from the model, or None if they are invalid or unknown."""
    if tool.args_schema is None and _body(tool) is None:  # The framework passes the arguments without validation.
        parameters = inspect.signature(tool._run).parameters.values()
        defaults = {p.name: p.default for p in parameters if p.default is not p.empty and p.name in tool.args}
        return defaults | arguments if defaults else None
    if not (isinstance(schema := tool.args_schema, type) and issubclass(schema, BaseModel)):
        return None
    injected = frozenset(schema.model_fields.keys() - tool.tool_call_schema.model_fields.keys())
    try:
        values = _without(schema, injected).model_validate(copy.deepcopy(arguments))
    except ValidationError:
        if raises:
            raise
        return None
    return {name: value for name, value in values if name not in injected}


@functools.lru_cache(1024)
def _without(schema: type[BaseModel], names: frozenset[str]) -> type[BaseModel]:
    optional: Record = dict.fromkeys(names, (Any, None))
    return create_model(schema.__name__, __base__=schema, **optional) if names else schema


class ToolSteps(AgentMiddleware[Any, Any, Any]):
    """The innermost middleware for tool calls."""

    def wrap_tool_call(self, request: ToolCallRequest, handler: Any) -> Any:
        with guard_step_key(request.tool_call["name"], request.tool_call["args"], warn_once):
            return handler(request)

    async def awrap_tool_call(self, request: ToolCallRequest, handler: Any) -> Any:
        if (run := active_run()) is None:
            with guard_step_key(request.tool_call["name"], request.tool_call["args"], warn_once):
                return await handler(request)
        if proxy := request.tool and request.tool.model_copy():
            vars(proxy)["ainvoke"] = functools.partial(_invoke_with_callbacks, run, request)
        with tool_calls().single_run(tool_input(request.tool_call)), tool_scope():
            result = await handler(request.override(tool=proxy) if proxy else request)
        run.pending.pop(request.tool_call["id"] or "", None)
        response_id = next((m.id for m in reversed(request.state["messages"]) if m.type == "ai"), "")
        for message in _answers(result, request.tool_call["id"]):  # The framework has drawn random ids.
            message.id = f"{response_id}-{request.tool_call['id']}"
        return result


def _answers(result: Any, call_id: str | None) -> list[ToolMessage]:
    if isinstance(result, Command) and isinstance(result.update, dict):
        result = result.update.get("messages")
    items = [m for item in result for m in _answers(item, call_id)] if isinstance(result, list) else [result]
    return [item for item in items if isinstance(item, ToolMessage) and item.tool_call_id == call_id]


async def _invoke_with_callbacks(run: Run, request: Any, call: Record, config: Any) -> Any:
    """Replaces the tool's ainvoke. It reports a step to the run's callbacks, which are function code."""
    tool, input = request.tool, tool_input(request.tool_call)
    if is_function_code(tool) and not records.has_finished_step(input):  # The framework reports this call itself.
        return await _invoke(run, request, call, config)
    callbacks = AsyncCallbackManager.configure(
        config.get("callbacks"), None, False, config.get("tags"), tool.tags, config.get("metadata"), tool.metadata
    )
    about, arguments = {"name": tool.name, "description": tool.description}, dict(input["arguments"])
    started = await callbacks.on_tool_start(about, str(arguments), inputs=arguments, tool_call_id=input["id"])
    try:
        output = await _invoke(run, request, call, config)
    except Exception as error:
        await started.on_tool_error(error, tool_call_id=input["id"])
        raise
    await started.on_tool_end(output, name=tool.name)
    return output


async def _invoke(run: Run, request: Any, call: Record, config: Any) -> Any:
    """Runs the tool. The framework has added the injected arguments to the call."""
    tool, input = request.tool, tool_input(request.tool_call)
    current = validated_arguments(tool, input["arguments"], raises=not tool.handle_validation_error)
    tool_calls().start(input["id"], tool.name)
    recorded = tool_calls().arguments
    approved = recorded.restore(input, lambda: current) or (current and recorded.restore_unedited(input, current)) or {}
    if current and (not is_function_code(tool) or records.has_finished_step(input)):
        approved = tool_calls().pin_edited_arguments(input, current | approved)
    changed = {name: value for name, value in approved.items() if not is_equal(value, (current or {})[name])}
    if _body(tool) is None and is_function_code(tool):
        refuse_changed_arguments(f"call {input['id']}", input, "Pawl can restore them only for a tool from @tool")
    if is_function_code(tool) and not records.has_finished_step(input):
        return await _run_in_function(run, tool, input, changed, call, config)
    runtime = request.runtime
    async with context_lock(runtime.context):
        snapshot = snapshot_context(run.steps, runtime.context, tool.name)

        async def attempt(tokens: Counter[str]) -> Record:
            context, body, meter = snapshot.for_attempt(), _ObservedBody(tool, changed), _Meter(tokens, config)
            outcome, updates = await _run_in_step(body.tool, call, config, runtime, context, meter)
            record = records.tool_record(tool.name, lambda: _encode(outcome, updates, body))
            record |= {"modelUsage": meter.usage_metadata} if meter.usage_metadata else {}
            return record | {"context": changes} if (changes := snapshot.changes(context)) else record

        if is_function_code(tool):
            record = await receive_tool_record(run.steps, input, await records.replay_step(input))
        else:
            declared = _declared_errors(tool)
            record = await call_tool_step(run.steps, input, declared, lambda t: run_isolated(lambda: attempt(t)))
        snapshot.apply(record.get("context", {}))
    for model, usage in record.get("modelUsage", {}).items():
        for handler in AsyncCallbackManager.configure(config.get("callbacks")).handlers:
            if isinstance(handler, UsageMetadataCallbackHandler):
                handler.usage_metadata[model] = add_usage(handler.usage_metadata.get(model), usage)
    for update in _unpack(record.get("updates", []), tool.name):
        runtime.stream_writer(update)
    return _decode(record, input)


async def _run_in_function(run: Run, tool: Any, input: Record, changed: Record, call: Record, config: Any) -> Any:
    @functools.wraps(body := _body(tool), updated=())
    async def start(*args: Any, **arguments: Any) -> Any:
        with raise_terminal_of(body), tool_scope():
            inside_agent.set(False)  # The body has its own task.
            own = {name: value for name, value in arguments.items() if name in tool.args}
            result = body(*args, **arguments | tool_calls().pin_arguments(input, own | copy_arguments(changed)))
            return await result if inspect.isawaitable(result) else result

    await records.start_function_tool(run.steps, input)
    try:
        return await tool.model_copy(update={"coroutine": start}).ainvoke(call, config)
    except Exception as error:
        if isinstance(error, GraphInterrupt):
            run.interrupted.append(input)
        note_function_error(error, _declared_errors(tool))
        raise


def _declared_errors(tool: Any) -> tuple[type[Exception], ...]:
    return (*declared_errors_of(tool, _body(tool)), ToolException)


async def _run_in_step(
    tool: Any, call: Record, config: Any, runtime: Any, context: Any, meter: "_Meter"
) -> tuple[Any, list[Any]]:
    """Returns the tool's result or its declared error, and its stream updates. The tool cannot reach the function."""
    updates: list[Any] = []
    members = {"context": context, "stream_writer": updates.append, "store": getattr(runtime.store, "original", None)}
    settings = {k: replace(v, **members) if isinstance(v, Runtime) else v for k, v in config["configurable"].items()}
    public = {k: v for k, v in settings.items() if isinstance(v, Runtime) or not k.startswith(("__", "checkpoint_"))}
    own_config = {"configurable": public, "metadata": config["metadata"], "callbacks": [meter]}
    before = context_digest(state := copy.deepcopy(runtime.state)), context_digest(public)
    replacements = {id(runtime.state[name]): state[name] for name in state} | {id(runtime.state): state}
    replacements |= {id(runtime.store): members["store"], id(None): None}
    replacements[id(runtime)] = replace(runtime, state=state, config=own_config, **members)
    arguments = {name: replacements.get(id(value), value) for name, value in call["args"].items()}
    try:
        outcome = await tool.ainvoke(call | {"args": arguments}, own_config)
    except Exception as error:
        if isinstance(error, KeyError) and str(error).startswith("'__pregel"):
            message = f"the tool {tool.name} is a step, so it cannot call interrupt; add @pawl.in_function to it"
            raise Terminal(f"{message}, {IN_FUNCTION_CAVEAT}", type=NEEDS_IN_FUNCTION) from None
        if not reaches_framework(error):
            raise
        outcome = error_record(error)
    if (context_digest(state), context_digest(public)) != before:
        problem = f"the tool {tool.name} has run, but a replay could not restore its change to the state or config"
        raise DefectAfterEffect(f"{problem}; return Command(update=...), or use the context", type="InvalidContext")
    return outcome, updates


class _ObservedBody:
    """One attempt of a tool. Its attribute tool is a copy whose body gets the approved arguments."""

    def __init__(self, tool: Any, approved: Record) -> None:
        self.tool, self._result = tool.model_copy(), ""

        @functools.wraps(tool._run)
        def run(*args: Any, **arguments: Any) -> Any:
            with self._bypass_handlers():
                return self._keep(tool._run(*args, **arguments | copy_arguments(approved)))

        @functools.wraps(tool._arun)
        async def run_async(*args: Any, **arguments: Any) -> Any:
            with self._bypass_handlers():
                return self._keep(await tool._arun(*args, **arguments | copy_arguments(approved)))

        vars(self.tool).update(_run=run, _arun=run_async)
        if session := getattr(sys.modules.get("mcp"), "ClientSession", None):
            _send_mcp_keys(session)

    def _keep(self, result: Any) -> Any:
        has_artifact = self.tool.response_format == "content_and_artifact" and isinstance(result, tuple)
        self._result = result[0] if has_artifact and result else result
        return result

    @contextlib.contextmanager
    def _bypass_handlers(self) -> Iterator[None]:
        """Keeps the tool's error handlers from showing the model an error that may follow an effect."""
        try:
            yield
        except Exception as error:
            cause = error.__cause__ if type(error).__name__ == "_MCPToolError" else None
            if cause and not (is_refused_mcp_request(cause) or reaches_framework(cause)):
                raise Failure(str(error), type="McpError") from None  # The cause may quote credentials.
            if not (isinstance(error, ToolException) or reaches_framework(error)):
                self.tool.handle_validation_error = False
            raise

    def record(self, content: Any) -> Record:
        """Masks a result that the framework has converted to its repr, because maskedFields cannot apply to it."""
        record, result = records.text_record(content, arrays=True), self._result
        is_repr = type(result).__str__ in (object.__str__, BaseModel.__str__) and not isinstance(result, SCALARS)
        if "jsonText" in record or not (is_repr and content == str(result)):
            return record
        return records.masked_record(content)


@functools.cache
def _send_mcp_keys(session: Any) -> None:
    """Wraps the method through which every LangChain adapter for MCP calls a tool. It changes only tool steps."""
    original = session.call_tool

    @functools.wraps(original)
    async def call_tool(self: Any, name: str, arguments: Any = None, *args: Any, **options: Any) -> Any:
        is_new = steps.MCP_KEY not in (options.get("meta") or ()) and not options.get("request_state")
        if is_new and declared_errors.get() is not None:
            options["meta"] = steps.mcp_metadata(name, arguments or {}, options.get("meta"))
        return await original(self, name, arguments, *args, **options)

    if "meta" in inspect.signature(original).parameters:
        session.call_tool = call_tool


class _Meter(UsageMetadataCallbackHandler):
    """Counts the tokens of the models and sub-agents that run inside a tool step, and withholds its key from them."""

    run_inline = True

    def __init__(self, tokens: Counter[str], config: Any) -> None:
        super().__init__()
        self._tokens, self._task = tokens, task_of(config["metadata"])

    def on_tool_start(self, *_: Any, metadata: Any = None, **__: Any) -> None:
        if task_of(metadata) not in (self._task, task_of(None)):  # The tool belongs to another graph.
            withhold_key()

    def on_llm_end(self, response: Any, **_: Any) -> None:
        super().on_llm_end(response)
        for generations in response.generations:
            if usage := getattr(getattr(generations[0], "message", None), "usage_metadata", None):
                self._tokens.update(input=usage["input_tokens"], output=usage["output_tokens"])


def _encode(outcome: Any, updates: list[Any], body: _ObservedBody) -> Record:
    record = {"updates": _pack(updates)} if updates else {}
    if not isinstance(outcome, ToolMessage):
        return record | (outcome if isinstance(outcome, dict) else {"output": None, "commands": _pack(outcome)})
    record |= {"modelError": outcome.content} if outcome.status == "error" else body.record(outcome.content)
    extras = {name: value for name in _FIELDS if (value := getattr(outcome, name)) not in (None, {})}
    return record | {"message": _pack(extras)} if extras else record


def _decode(record: Record, input: Record) -> Any:
    if "error" in record:
        raise restore_error(record, input["name"])
    if "commands" in record:
        return _unpack(record["commands"], input["name"])
    content = record["modelError"] if "modelError" in record else records.recorded_text(record)
    extras = {"status": "error" if "modelError" in record else "success", "name": input["name"]}
    extras |= _unpack(record["message"], input["name"]) if "message" in record else {}
    return ToolMessage(records.format_object(content), tool_call_id=input["id"], **extras)


def _pack(value: Any) -> Any:
    """Converts commands, messages and other data to JSON. Raises TypeError if a value would change."""
    if isinstance(value, BaseMessage):
        return {"message": _pack(message_to_dict(value))}
    if isinstance(value, Command):
        return {"command": _pack({field.name: getattr(value, field.name) for field in fields(value)})}
    if type(value) is dict and all(isinstance(key, str) for key in value):
        return {"members": {key: _pack(item) for key, item in value.items()}}
    return [_pack(item) for item in value] if type(value) is list else pack_value(value)


def _unpack(data: Any, tool: str) -> Any:
    if not isinstance(data, dict):  # A recording has a placeholder for a masked value.
        return [_unpack(item, tool) for item in data] if isinstance(data, list) else data
    if "message" in data:
        return messages_from_dict([_unpack(data["message"], tool)])[0]
    if "command" in data:
        return Command(**_unpack(data["command"], tool))
    return {k: _unpack(v, tool) for k, v in data["members"].items()} if "members" in data else unpack_value(data, tool)
