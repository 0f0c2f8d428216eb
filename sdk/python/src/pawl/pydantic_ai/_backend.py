"""Runs the framework's durable operations as inline steps, and defines their records."""

import asyncio
import contextvars
import copy
import functools
import itertools
import sys
from collections.abc import Awaitable, Callable, Coroutine
from dataclasses import dataclass, replace
from typing import Any, Literal

from pydantic_ai import RunContext, Tool
from pydantic_ai.durable_exec import (
    JSON_CODEC,
    DurableOperation,
    DurableOperationBackend,
    JournalOperationNamer,
    ModelRequestId,
    ModelRequestParams,
    ParameterTransports,
    ToolsetCallToolId,
    durable_unit_scope,
)
from pydantic_ai.messages import (
    ModelMessage,
    ModelRequest,
    ModelResponse,
    SystemPromptPart,
    ToolCallPart,
    ToolReturnPart,
    UserPromptPart,
)
from pydantic_ai.settings import ModelSettings
from pydantic_ai.toolsets import FunctionToolset
from pydantic_ai.usage import RunUsage

from pawl._agents.records import (
    check_skipped_tools,
    check_tool_result,
    format_object,
    has_finished_step,
    parse_object,
    parse_output,
    prompt_hash,
    replay_step,
    start_function_tool,
    tool_record,
)
from pawl._agents.runs import call_model, charge_delegated
from pawl._agents.steps import (
    AgentSteps,
    Record,
    call_step,
    context_lock,
    in_function_code,
    runs_in_function,
    snapshot_context,
    usage_record,
)
from pawl._agents.tool_calls import tool_calls
from pawl._context import current_tool
from pawl._errors import StepFailed
from pawl._in_function import raise_if_canceled
from pawl._payload import MASKED_KEY
from pawl._replay.future import enter
from pawl._worker.attempt import attempt
from pawl.pydantic_ai._delegation import intercept_mcp_calls, step_usage
from pawl.pydantic_ai._failures import from_failure, to_failure
from pawl.pydantic_ai._results import restore_types, result_types
from pawl.pydantic_ai._runs import active_run
from pawl.pydantic_ai._stream import StepStream

current_call: contextvars.ContextVar[ToolCallPart] = contextvars.ContextVar("pawl.tool_call")
step_stream: contextvars.ContextVar[StepStream] = contextvars.ContextVar("pawl.step_stream")  # set in a model step

Operation = DurableOperation[Any, Any, Any]
_RECORD_KEYS = {"result": "output", "message": "modelError"}  # Pawl's names for the members of a tool's result
_FRAMEWORK_KEYS = {ours: theirs for theirs, ours in _RECORD_KEYS.items()}


class _Transports(ParameterTransports):
    """Makes each step open its own dynamic toolset. With the default, the function would close it on the wrong loop."""

    def dynamic_get_tools(self, toolset: Any) -> Any:
        return self

    def dump(self, params: Any) -> Any:
        return params

    def load(self, payload: Any, *, runtime: object) -> Any:
        return payload


@dataclass
class _BoundOperation:
    operation: Operation
    dispatch: Callable[[Operation, Any], Coroutine[Any, Any, object]]

    async def __call__(self, params: Any, *, config: object | None = None) -> Any:
        payload = await self.dispatch(self.operation, params)
        result = self.operation.result_codec.load(_rename_error_inputs(payload, MASKED_KEY, "input"))
        is_tool = isinstance(self.operation.operation_id, ToolsetCallToolId)
        if is_tool and isinstance(payload, dict) and "types" in payload:
            result.result = restore_types(result.result, payload["types"])
        return result


class Backend(DurableOperationBackend[Record]):
    parameter_transports = _Transports()

    def __init__(self, steps: AgentSteps, record_prompts: bool) -> None:
        self.steps, self._record_prompts = steps, record_prompts
        self.toolsets: dict[str | None, FunctionToolset[Any]] = {}

    def bind(self, operation: Operation) -> _BoundOperation:
        if isinstance(operation.operation_id, ModelRequestId):
            return _BoundOperation(operation, self._call_model)
        is_tool = isinstance(operation.operation_id, ToolsetCallToolId)
        return _BoundOperation(operation, self._call_tool if is_tool else self._call_io)

    def config_for_tool(self, operation: Operation, *, tool: object | None, tool_name: str) -> Record | Literal[False]:
        """Returns False for a tool that runs as function code."""
        source = self._source(operation, tool, tool_name)
        if not _is_function_code(source):
            return {}
        call = current_call.get(None) if in_function_code() else None
        return {} if call is not None and has_finished_step(tool_input(call)) else False

    def registrations(self) -> tuple[()]:
        return ()

    def execution_attempt(self) -> int:
        return attempt().number

    def check_history(self, messages: list[ModelMessage]) -> None:
        """Stalls the function if the framework has rejected a recorded tool call of the last response."""
        check_skipped_tools(self.steps, map(tool_input, _last_calls(messages)))

    async def start_tool(self, call: ToolCallPart) -> None:
        """Checks a tool call against the records before the tool runs."""
        tool_calls().start(call.tool_call_id, call.tool_name)
        sources = [item.tools[call.tool_name] for item in self.toolsets.values() if call.tool_name in item.tools]
        if sources and all(map(_is_function_code, sources)) and not has_finished_step(tool_input(call)):
            await start_function_tool(self.steps, tool_input(call))

    def _source(self, operation: Operation, tool: object | None, name: str) -> Tool[Any] | None:
        """Returns the declaration of a tool, or None if the tool was found at run time."""
        toolset = self.toolsets.get(getattr(operation.operation_id, "toolset_id", ""))
        return None if toolset is None else toolset.tools.get(getattr(tool, "original_name", None) or name)

    async def _call_model(self, operation: Operation, params: ModelRequestParams) -> object:
        assert isinstance(operation.operation_id, ModelRequestId)
        input: Record = {"model": operation.operation_id.model_name, "turn": params.run_context.run_step}
        input[MASKED_KEY] = prompt_hash(item["text"] for item in _prompts(params.messages) if item["role"] == "user")
        self.check_history(params.messages)
        skipped = tool_calls().skipped(call.tool_call_id for call in _last_calls(params.messages))
        if self._record_prompts:
            input["prompt"] = _new_prompts(params.messages)
        settings: ModelSettings = {**(params.model_settings or {}), "max_retries": 0}
        run, streaming = active_run.get(), operation.operation_id.streaming

        async def body() -> Record:
            step_stream.set(stream := StepStream(run.stream.emits))
            result = await operation.handler(replace(params, model_settings=settings))
            payload: Any = operation.result_codec.dump(result)
            record = payload if "response" in payload else {"response": payload}  # A stream adds its output mode.
            usage = (result.response if "response" in payload else result).usage
            structured = params.model_request_parameters.output_object is not None
            _convert_json(record["response"], parse_object, parse_output if structured else None)
            if streaming and run.stream.withholds:
                record["withheld"] = stream.outline if run.stream.transforms else []
            return {**record, **skipped, "usage": usage_record(usage.input_tokens, usage.output_tokens)}

        instructions = "" if run.last_ref else _instructions(params.messages)
        record = await _restore_errors(call_model(self.steps, _closure(body), input, instructions), input["model"])
        raise_if_canceled()
        _convert_json(record["response"], format_object, format_object)
        calls = (part for part in record["response"].get("parts", ()) if part.get("part_kind") == "tool-call")
        tool_calls().receive_response(record, skipped, (call.get("tool_call_id") for call in calls))
        if (events := run.stream.receive(run.last_ref, record)) and streaming:
            return {"response": record["response"], "events": events}
        return record if streaming and "output_mode" in record else record["response"]

    async def _call_tool(self, operation: Operation, params: Any) -> object:
        assert isinstance(operation.operation_id, ToolsetCallToolId)
        source = self._source(operation, getattr(params, "tool", None), params.name)
        takes_context = source.takes_ctx if source else operation.operation_id.toolset_kind != "mcp"
        async with context_lock(params.ctx.deps if takes_context else None):
            return await self._call_tool_step(operation, params, _is_function_code(source))

    async def _call_tool_step(self, operation: Operation, params: Any, only_replays: bool) -> object:
        ctx: RunContext[Any] = params.ctx
        snapshot, usage = snapshot_context(ctx.deps, params.name), copy.copy(ctx.usage)
        strict = enter("an agent").machine.strict

        async def body() -> Record:
            current_tool.set(params.name)
            step_usage.set(RunUsage())
            intercept_mcp_calls()
            own = replace(ctx, deps=snapshot.for_attempt(), usage=copy.copy(usage), messages=list(ctx.messages))
            result = await operation.handler(replace(params, ctx=own, tool_args=copy.deepcopy(params.tool_args)))
            return tool_record(params.name, lambda: encode(result, own))

        def encode(result: Any, own: RunContext[Any]) -> Record:
            payload = _rename_error_inputs(operation.result_codec.dump(result), "input", MASKED_KEY)
            record = {_RECORD_KEYS.get(key, key): value for key, value in payload.items()}
            if changes := snapshot.changes(own.deps):
                record["context"] = changes
            if (used := own.usage - usage).has_values():
                record["runUsage"] = JSON_CODEC.dump(RunUsage, used)
            if (spent := max(used, step_usage.get(), key=lambda usage: usage.total_tokens)).total_tokens:
                record["delegatedUsage"] = usage_record(spent.input_tokens, spent.output_tokens)
            if types := result_types(getattr(result, "result", None), all_classes=strict):
                record["types"] = types
            return record

        # The validated arguments may contain generated defaults, which would differ in a replay.
        call = current_call.get(None)
        arguments = params.tool_args if call is None else _arguments(call)
        input = {"id": ctx.tool_call_id, "name": params.name, "arguments": arguments}
        step = self.steps.tool(params.name)
        record = await _restore_errors(replay_step(input) if only_replays else call_step(step, _closure(body), input))
        check_tool_result(params.name, record)
        charge_delegated(self.steps, record)
        snapshot.apply(record.pop("context", {}))
        if "runUsage" in record:
            ctx.usage.incr(JSON_CODEC.load(RunUsage, record.pop("runUsage")))
        kind = "model_retry" if "modelError" in record else "tool_return"  # A mock or a changed result may omit it.
        return {"kind": kind} | {_FRAMEWORK_KEYS.get(key, key): value for key, value in record.items()}

    async def _call_io(self, operation: Operation, params: Any) -> object:
        async def body() -> Record:
            own = params
            if (ctx := getattr(params, "run_context", None)) is not None:  # The framework records this usage itself.
                own = replace(params, run_context=replace(ctx, usage=copy.copy(ctx.usage)))
            payload = operation.result_codec.dump(await operation.handler(own))
            return {"output": _rename_error_inputs(payload, "input", MASKED_KEY)}

        name = JournalOperationNamer("").operation_name(operation.operation_id).lstrip("_")
        return (await _restore_errors(call_step(self.steps.io, _closure(body), {"operation": name})))["output"]


def _is_function_code(tool: Tool[Any] | None) -> bool:
    return tool is not None and (runs_in_function(tool) or runs_in_function(tool.function))


def _closure(body: Callable[[], Coroutine[Any, Any, Record]]) -> Callable[[], Awaitable[Record]]:
    async def unit() -> Record:
        try:
            with durable_unit_scope():
                return await body()
        except Exception as error:
            if (failure := to_failure(error)) is None:
                raise
            raise failure from error.__cause__

    async def closure() -> Record:
        return await asyncio.create_task(unit(), context=_step_context())

    return closure


async def _restore_errors(call: Awaitable[Record], model: str | None = None) -> Record:
    try:
        return await call
    except StepFailed as failure:
        if (error := from_failure(failure, model)) is None:
            raise
        raise error from failure


def _step_context() -> contextvars.Context:
    """Returns the current context without the framework's variables, as a step in another process would have it.

    Those variables would let the step send events directly to the function's loop, and run def tools without a thread.
    """
    context, excluded = contextvars.Context(), _framework_variables(len(sys.modules))
    for variable, value in contextvars.copy_context().items():
        if variable not in excluded:
            context.run(variable.set, value)
    return context


@functools.lru_cache(1)
def _framework_variables(module_count: int) -> set[contextvars.ContextVar[Any]]:
    """The argument invalidates the cache, because the framework imports some modules lazily."""
    modules = [module for name, module in sys.modules.copy().items() if name.startswith("pydantic_ai.")]
    return {item for module in modules for item in list(vars(module).values()) if type(item) is contextvars.ContextVar}


def _rename_error_inputs(payload: Any, old: str, new: str) -> Any:
    """Renames the member that holds the rejected value in a validation error, because maskedFields would miss it."""
    if isinstance(payload, dict) and payload.get("kind") == "validation_error":
        for error in payload.get("errors", ()):
            if old in error:
                error[new] = error.pop(old)
    return payload


def parse_finished_calls(messages: list[ModelMessage]) -> None:
    """Converts tool arguments to objects, so that maskedFields applies if the function stores the history.

    A pending call keeps its text, because strict validation treats JSON text and objects differently.
    """
    parts = [part for message in messages for part in message.parts]
    finished = {part.tool_call_id for part in parts if isinstance(part, ToolReturnPart)}
    for call in (part for part in parts if isinstance(part, ToolCallPart) and part.tool_call_id in finished):
        if isinstance(arguments := parse_object(call.args), dict) and MASKED_KEY not in arguments:
            call.args = arguments


def _last_calls(messages: list[ModelMessage]) -> list[ToolCallPart]:
    return next((item.tool_calls for item in reversed(messages) if isinstance(item, ModelResponse)), [])


def tool_input(call: ToolCallPart) -> Record:
    return {"id": call.tool_call_id, "name": call.tool_name, "arguments": _arguments(call)}


def _arguments(call: ToolCallPart) -> Any:
    return parse_object(call.args or {})


def _convert_json(response: Record, arguments: Callable[[Any], Any], text: Callable[[Any], Any] | None) -> None:
    """Converts the arguments of the response's tool calls, and optionally its text."""
    for part in response.get("parts", ()):
        if part.get("part_kind") == "tool-call":
            part["args"] = arguments(part.get("args"))
        elif text and part.get("part_kind") == "text":
            part["content"] = text(part.get("content"))


def _instructions(messages: list[ModelMessage]) -> str:
    system = [item["text"] for item in _prompts(messages) if item["role"] == "system"]
    return "\n".join([*system, *(getattr(message, "instructions", None) or "" for message in messages[-1:])])


def _new_prompts(messages: list[ModelMessage]) -> list[Record]:
    """Returns the text since the last response. It omits tool results, which have their own records."""
    requests = list(itertools.takewhile(lambda message: isinstance(message, ModelRequest), reversed(messages)))
    return _prompts(requests[::-1])


def _prompts(messages: list[ModelMessage]) -> list[Record]:
    prompts = []
    for part in (part for message in messages for part in message.parts):
        if isinstance(part, UserPromptPart | SystemPromptPart):
            items = [part.content] if isinstance(part.content, str) else part.content
            text = "\n".join(item if isinstance(item, str) else f"[{type(item).__name__}]" for item in items)
            prompts.append({"role": "user" if isinstance(part, UserPromptPart) else "system", "text": text})
    return prompts
