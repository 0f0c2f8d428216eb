"""Runs the framework's durable operations as inline steps, and defines their records."""

import contextlib
import contextvars
import copy
import functools
import itertools
import re
from collections import Counter
from collections.abc import Callable, Coroutine
from dataclasses import dataclass, replace
from typing import Any, Literal

from pydantic import ValidationError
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
)
from pydantic_ai.exceptions import ContentFilterError, UsageLimitExceeded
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
    format_object,
    has_finished_step,
    parse_object,
    parse_output,
    prompt_hash,
    replay_step,
    start_function_tool,
    tool_record,
)
from pawl._agents.runs import call_model
from pawl._agents.steps import (
    AgentSteps,
    Record,
    call_step,
    in_function_code,
    runs_in_function,
    usage_record,
)
from pawl._agents.tool_calls import tool_calls
from pawl._agents.tool_errors import declared_errors, error_record, reaches_framework, restore_error
from pawl._agents.tool_step import call_tool_step, receive_tool_record
from pawl._errors import Failure
from pawl._in_function import declared_errors_of, raise_if_canceled
from pawl._payload import MASKED_KEY
from pawl._replay.future import enter
from pawl._worker.attempt import attempt
from pawl.pydantic_ai._delegation import intercept_mcp_calls, step_usage
from pawl.pydantic_ai._failures import restore_errors, step_closure
from pawl.pydantic_ai._results import restore_types, result_types
from pawl.pydantic_ai._runs import active_run
from pawl.pydantic_ai._step_context import StepContext, lock_of, shared_with_step
from pawl.pydantic_ai._stream import StepStream

current_call: contextvars.ContextVar[ToolCallPart] = contextvars.ContextVar("pawl.tool_call")
step_stream: contextvars.ContextVar[StepStream] = contextvars.ContextVar("pawl.step_stream")  # set in a model step

Operation = DurableOperation[Any, Any, Any]
_RECORD_KEYS = {"result": "output", "message": "modelError"}  # Pawl's names for the members of a tool's result
_RUN_DECISIONS = (UsageLimitExceeded, ContentFilterError)  # The framework gets them from a sub-agent in any tool.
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

    def __init__(self, steps: AgentSteps, record_prompts: bool, has_event_handler: bool = False) -> None:
        self.steps, self._record_prompts, self._has_event_handler = steps, record_prompts, has_event_handler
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

    async def start_tool(self, call: ToolCallPart, arguments: Record) -> Record:
        """Checks a tool call against the records before the tool runs, and returns the arguments for the tool."""
        tool_calls().start(call.tool_call_id, call.tool_name)
        sources = self.sources_of(call)
        if sources and all(map(_is_function_code, sources)) and not has_finished_step(tool_input(call)):
            await start_function_tool(self.steps, tool_input(call))
            return tool_calls().pin_arguments(tool_input(call), arguments)
        return tool_calls().pin_edited_arguments(tool_input(call), arguments)

    def sources_of(self, call: ToolCallPart) -> list[Tool[Any]]:
        """Returns the declared tools with the name that the model has called."""
        return [item.tools[call.tool_name] for item in self.toolsets.values() if call.tool_name in item.tools]

    def _source(self, operation: Operation, tool: object | None, name: str) -> Tool[Any] | None:
        """Returns the declaration of a tool, or None if the tool was found at run time."""
        toolset = self.toolsets.get(getattr(operation.operation_id, "toolset_id", ""))
        return None if toolset is None else toolset.tools.get(getattr(tool, "original_name", None) or name)

    async def _call_model(self, operation: Operation, params: ModelRequestParams) -> object:
        assert isinstance(operation.operation_id, ModelRequestId)
        active_run.get().stream.check(operation.operation_id.streaming)
        if not self._has_event_handler:
            return await self._call_model_step(operation, params, None)
        async with shared_with_step(self.steps, params.run_context, "event_stream_handler") as context:
            return await self._call_model_step(operation, params, context)

    async def _call_model_step(
        self, operation: Operation, params: ModelRequestParams, context: StepContext | None
    ) -> object:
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
            own = context.for_attempt() if context else params.run_context
            with context.warn_of_lost_changes() if context else contextlib.nullcontext():
                result = await operation.handler(replace(params, model_settings=settings, run_context=own))
            payload: Any = operation.result_codec.dump(result)
            record = payload if "response" in payload else {"response": payload}  # A stream adds its output mode.
            usage = (result.response if "response" in payload else result).usage
            structured = params.model_request_parameters.output_object is not None
            _convert_json(record["response"], parse_object, parse_output if structured else None)
            record |= run.stream.withheld(stream, streaming) | (context.changes(own) if context else {})
            return {**record, **skipped, "usage": usage_record(usage.input_tokens, usage.output_tokens)}

        instructions = "" if run.last_ref else _instructions(params.messages)
        record = await restore_errors(call_model(self.steps, step_closure(body), input, instructions), input["model"])
        if context:
            context.apply(record)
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
        async with lock_of(params.ctx, is_tool=True) if takes_context else contextlib.nullcontext():
            return await self._call_tool_step(operation, params, source)

    async def _call_tool_step(self, operation: Operation, params: Any, source: Tool[Any] | None) -> object:
        ctx: RunContext[Any] = params.ctx
        context, usage = StepContext(self.steps, ctx, params.name, is_tool=True), copy.copy(ctx.usage)
        strict = enter("an agent").machine.strict

        async def body(tokens: Counter[str]) -> Record:
            step_usage.set(metered := RunUsage())
            intercept_mcp_calls()
            own = context.for_attempt(usage=copy.copy(usage), messages=list(ctx.messages))
            try:
                with context.warn_of_lost_changes():
                    arguments = copy.deepcopy(params.tool_args)
                    outcome = await operation.handler(replace(params, ctx=own, tool_args=arguments))
            except Exception as error:
                if not reaches_framework(error):
                    raise
                outcome = error
            finally:
                spent = max(own.usage - usage, metered, key=lambda usage: usage.total_tokens)
                tokens.update(input=spent.input_tokens, output=spent.output_tokens)
            failure = error_record(outcome) if isinstance(outcome, Exception) else None
            record = tool_record(params.name, lambda: (failure or _encode(operation, outcome, strict)) | changes(own))
            _refuse_implicit_retry(record, validates=source is None)
            return record

        def changes(own: RunContext[Any]) -> Record:
            used = own.usage - usage
            return context.changes(own) | ({"runUsage": JSON_CODEC.dump(RunUsage, used)} if used.has_values() else {})

        # The validated arguments may contain generated defaults, which would differ in a replay.
        call = current_call.get(None)
        arguments = params.tool_args if call is None else _arguments(call)
        input = {"id": ctx.tool_call_id, "name": params.name, "arguments": arguments}
        if _is_function_code(source):
            record = await receive_tool_record(self.steps, input, await restore_errors(replay_step(input)))
        else:
            declared = (*declared_errors_of(source, source and source.function), *_RUN_DECISIONS)
            step = call_tool_step(self.steps, input, declared, lambda tokens: step_closure(lambda: body(tokens))())
            record = await restore_errors(step)
        context.apply(record)
        if "runUsage" in record:
            ctx.usage.incr(JSON_CODEC.load(RunUsage, record.pop("runUsage")))
        if "error" in record:
            raise restore_error(record, params.name)
        kind = "model_retry" if "modelError" in record else "tool_return"  # A mock or a changed result may omit it.
        return {"kind": kind} | {_FRAMEWORK_KEYS.get(key, key): value for key, value in record.items()}

    async def _call_io(self, operation: Operation, params: Any) -> object:
        name = JournalOperationNamer("").operation_name(operation.operation_id).lstrip("_")
        member = next((member for member in ("run_context", "ctx") if getattr(params, member, None) is not None), "")

        async def call(own: Any) -> Record:
            payload = operation.result_codec.dump(await operation.handler(own))
            return {"output": _rename_error_inputs(payload, "input", MASKED_KEY)}

        async def call_with_context() -> Record:
            # The framework itself records the usage of the operations that have a run_context.
            own = context.for_attempt(**({"usage": copy.copy(ctx.usage)} if member == "run_context" else {}))
            with context.warn_of_lost_changes():
                return await call(replace(params, **{member: own})) | context.changes(own)

        if not member:
            return (await self._call_io_step(name, functools.partial(call, params)))["output"]
        async with shared_with_step(self.steps, ctx := getattr(params, member), name) as context:
            context.apply(record := await self._call_io_step(name, call_with_context))
        return record["output"]

    async def _call_io_step(self, name: str, body: Callable[[], Coroutine[Any, Any, Record]]) -> Record:
        return await restore_errors(call_step(self.steps.io, step_closure(body), {"operation": name}))


def _encode(operation: Operation, result: Any, strict: bool) -> Record:
    payload = _rename_error_inputs(operation.result_codec.dump(result), "input", MASKED_KEY)
    record = {_RECORD_KEYS.get(key, key): value for key, value in payload.items()}
    types = result_types(getattr(result, "result", None), all_classes=strict)
    return record | {"types": types} if types else record


def is_timeout(message: str) -> bool:
    """Reports whether a request to retry is the one with which the framework ends a slow tool."""
    return re.match(r"Timed out after \S+ seconds\.", message) is not None


def _refuse_implicit_retry(record: Record, validates: bool) -> None:
    """Fails an attempt in a forward-only function if the framework would ask the model to repeat it after an error.

    The framework does that after a timeout and a ValidationError, although the tool may have had its effect. With
    validates, the step also validates the tool's arguments, so that error can precede the tool.
    """
    if (declared := declared_errors.get()) is None:
        return
    if is_timeout(message := str(record.get("modelError"))) and not issubclass(TimeoutError, declared):
        raise Failure(message, type="TimeoutError")
    if record.get("kind") == "validation_error" and not (validates or issubclass(ValidationError, declared)):
        problems = "; ".join(f"{'.'.join(map(str, item['loc']))}: {item['msg']}" for item in record["errors"])
        raise Failure(f"the tool has failed to validate {record['title']}: {problems}", type="ValidationError")


def _is_function_code(tool: Tool[Any] | None) -> bool:
    return tool is not None and (runs_in_function(tool) or runs_in_function(tool.function))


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
