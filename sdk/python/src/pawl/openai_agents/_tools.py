"""Runs function tools as steps or as function code."""

import contextlib
import contextvars
import copy
import functools
import inspect
import json
import typing
from collections.abc import Callable
from dataclasses import replace
from typing import Any

import agents
from agents import FunctionTool, RunConfig, RunContextWrapper, Usage
from agents.tool import (
    invoke_function_tool,
    maybe_invoke_function_tool_failure_error_function,
    set_function_tool_failure_error_function,
)
from agents.tool_context import ToolContext
from pydantic import PydanticUserError

from pawl._agents.context import ContextSnapshot
from pawl._agents.steps import (
    AgentSteps,
    Record,
    Unsupported,
    call_step,
    runs_in_function,
    stop_if_cancel_requested,
    tool_scope,
    usage_record,
)
from pawl._errors import PawlError, PayloadError
from pawl._payload import Decoder, decoder_of, to_json
from pawl._targets import Target
from pawl.openai_agents._model import USAGE

# The provider runs these tools during a model call.
_HOSTED = (
    agents.WebSearchTool,
    agents.FileSearchTool,
    agents.CodeInterpreterTool,
    agents.ImageGenerationTool,
    agents.HostedMCPTool,
    agents.ToolSearchTool,
)
_CONTENT = (agents.ToolOutputText, agents.ToolOutputImage, agents.ToolOutputFileContent)
_handled_errors: contextvars.ContextVar[list[Exception]] = contextvars.ContextVar("pawl.handled_errors")


def check_tool(tool: Any) -> None:
    if not isinstance(tool, (FunctionTool, Target, *_HOSTED)):
        raise Unsupported(f"a tool of the type {type(tool).__name__}", "use function_tool or a hosted tool")
    if isinstance(tool, FunctionTool) and tool.output_json_schema is not None:
        raise Unsupported(f"the output schema of the tool {tool.name}", "remove output_type or output_json_schema")


def needs_step(tool: Any) -> bool:
    return isinstance(tool, FunctionTool) and not (runs_in_function(tool) or runs_in_function(_body(tool)))


def durable_tool(steps: AgentSteps, tool: Any) -> Any:
    """Returns the tool that replaces the application's tool in a function."""
    if isinstance(tool, Target):
        return _DurableTool(None, agents.function_tool(_as_coroutine_function(tool))).outer
    return _DurableTool(steps if needs_step(tool) else None, tool).outer if isinstance(tool, FunctionTool) else tool


class _DurableTool:
    """The framework calls the outer tool in the function. The inner tool has the body, error handler and timeout."""

    def __init__(self, steps: AgentSteps | None, tool: FunctionTool) -> None:
        self._steps, self._original = steps, tool
        inner = copy.copy(tool)
        if steps is None and (body := _body(tool)) is not None and not inspect.iscoroutinefunction(body):
            without_thread = agents.function_tool(_as_coroutine_function(body), strict_mode=tool.strict_json_schema)
            inner = replace(tool, on_invoke_tool=without_thread.on_invoke_tool)
        self._inner = set_function_tool_failure_error_function(inner, self._handle_error)
        self.outer = set_function_tool_failure_error_function(copy.copy(tool), None)
        self.outer.on_invoke_tool, self.outer.timeout_seconds = self._invoke, None
        if callable(tool.needs_approval):
            self.outer.needs_approval = self._needs_approval

    async def _needs_approval(self, context: RunContextWrapper[Any], arguments: Record, call_id: str) -> bool:
        """Keeps the framework's rule that a call needs approval if validation changes its arguments."""
        tool: Any = self._original
        if _body(tool) and not tool.on_invoke_tool.prepare_arguments(json.dumps(arguments), tool.name).unchanged:
            return True
        return bool(await _resolve(tool.needs_approval(context, arguments, call_id)))

    async def _handle_error(self, context: RunContextWrapper[Any], error: Exception) -> str | None:
        """Returns the text that the model gets. It never shows the model a cancellation or another error of Pawl."""
        if isinstance(error, PawlError) or isinstance(error.__cause__, PawlError):
            return None
        _handled_errors.get([]).append(error)
        return await maybe_invoke_function_tool_failure_error_function(
            function_tool=self._original, context=context, error=error
        )

    async def _invoke(self, context: ToolContext[Any], arguments: str) -> Any:
        with tool_scope():
            if self._steps is None:
                return await invoke_function_tool(function_tool=self._inner, context=context, arguments=arguments)
            name = self._original.name
            snapshot = ContextSnapshot(context.context, name)
            closure = functools.partial(self._attempt, context, arguments, snapshot)
            input = {"id": context.tool_call_id, "name": name, "arguments": _parse(arguments)}
            record = await call_step(self._steps.tool(name), closure, input)
            snapshot.apply(record.get("context", {}))
            if "runUsage" in record:
                context.usage.add(USAGE.validate_python(record["runUsage"]))
            if record.get("typed"):
                return self._result_decoder().exact(json.dumps(record["output"]))
            return record["modelError"] if "modelError" in record else record["output"]

    async def _attempt(self, context: ToolContext[Any], arguments: str, snapshot: ContextSnapshot) -> Record:
        own = copy.copy(context)
        own.context, own.usage = snapshot.for_attempt(), Usage()
        own.run_config = context.run_config and _nested_config(context.run_config)
        _handled_errors.set([])
        output = await invoke_function_tool(function_tool=self._inner, context=own, arguments=arguments)
        record = {"modelError": output} if _handled_errors.get() else self._encode(output)
        if changes := snapshot.changes(own.context):
            record["context"] = changes
        if own.usage != Usage():
            record["usage"] = usage_record(own.usage.input_tokens, own.usage.output_tokens)
            record["runUsage"] = USAGE.dump_python(own.usage, mode="json")
        return record

    def _encode(self, output: Any) -> Record:
        """The model gets str(output), so a value that JSON cannot restore exactly is stored as that text."""
        if isinstance(output, _CONTENT):
            return {"output": output}
        if isinstance(output, list | tuple) and any(isinstance(item, _CONTENT) for item in output):
            return {"output": output}
        with contextlib.suppress(PayloadError):
            if (plain := json.loads(text := to_json(output))) == output:
                return {"output": plain}
            if self._result_decoder().exact(text) == output and not isinstance(output, set | frozenset):
                return {"output": plain, "typed": True}
        return {"output": str(output)}

    def _result_decoder(self) -> Decoder:
        try:
            return decoder_of(typing.get_type_hints(_body(self._original))["return"])
        except (KeyError, NameError, TypeError, PydanticUserError):
            return decoder_of(Any)


def _nested_config(config: RunConfig) -> RunConfig:
    """Returns the configuration for an agent that runs inside a tool step, as with Agent.as_tool."""

    async def before_model_call(data: Any) -> Any:
        stop_if_cancel_requested()
        application_filter = config.call_model_input_filter
        return await _resolve(application_filter(data)) if application_filter else data.model_data

    settings = config.model_settings and replace(config.model_settings, retry=None)  # Pawl cannot retry its calls.
    return replace(config, call_model_input_filter=before_model_call, model_settings=settings)


def _body(tool: FunctionTool) -> Any:
    return getattr(tool, "__wrapped__", None)


def _as_coroutine_function(body: Any) -> Callable[..., Any]:
    @functools.wraps(body, updated=())
    async def call(*args: Any, **kwargs: Any) -> Any:
        return await _resolve(body(*args, **kwargs))

    return call


async def _resolve(value: Any) -> Any:
    return await value if inspect.isawaitable(value) else value


def _parse(arguments: str) -> Any:
    """Returns the arguments as JSON data, or as text if the model has written invalid JSON."""
    try:
        to_json(value := json.loads(arguments or "{}")).encode()
    except (ValueError, RecursionError):
        return arguments
    return value
