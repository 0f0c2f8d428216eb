"""Runs function tools as steps or as function code."""

import contextlib
import copy
import functools
import json
import typing
from collections import Counter
from dataclasses import replace
from typing import Any

import agents
from agents import FunctionTool, RunConfig, RunContextWrapper, Usage
from agents.function_schema import function_schema
from agents.tool_context import ToolContext
from pydantic import BaseModel, PydanticUserError

from pawl._agents.context import ContextSnapshot
from pawl._agents.exact_types import apply_tags, find_tags
from pawl._agents.object_details import parts_of
from pawl._agents.records import (
    masked_record,
    parse_object,
    recorded_text,
    start_function_tool,
    text_record,
    tool_record,
)
from pawl._agents.shared_data import SCALARS
from pawl._agents.steps import (
    AgentSteps,
    Record,
    Unsupported,
    context_lock,
    is_forward_only,
    runs_in_function,
    snapshot_context,
    stop_if_cancel_requested,
    tool_scope,
)
from pawl._agents.tool_calls import tool_calls
from pawl._agents.tool_errors import declared_errors, error_record, reaches_framework, restore_error
from pawl._agents.tool_step import as_coroutine_function, call_tool_step
from pawl._errors import PayloadError
from pawl._in_function import declared_errors_of
from pawl._payload import Decoder, decoder_of, to_json
from pawl._replay.future import enter
from pawl._targets import Target
from pawl.openai_agents._framework import agent_of, is_built_by_framework
from pawl.openai_agents._invocation import Invoker, Outcome, body_of, resolve, validation_changes
from pawl.openai_agents._mcp_keys import intercept_mcp_calls
from pawl.openai_agents._model import USAGE
from pawl.openai_agents._nested import TokenMeter, intercept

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
_DEFAULT_STR: tuple[object, ...] = (object.__str__, BaseModel.__str__)


def check_tool(tool: Any) -> None:
    if not isinstance(tool, (FunctionTool, Target, *_HOSTED)):
        raise Unsupported(f"a tool of the type {type(tool).__name__}", "use function_tool or a hosted tool")
    if isinstance(tool, FunctionTool) and tool.output_json_schema is not None:
        raise Unsupported(f"the output schema of the tool {tool.name}", "remove output_type or output_json_schema")
    if isinstance(tool, FunctionTool) and is_built_by_framework(tool) and agent_of(tool) is None:
        advice = "use function_tool or Agent.as_tool; for MCP tools, use mcp_servers"
        raise Unsupported(f"the tool {tool.name}, whose body the framework supplies", advice)


def needs_step(tool: Any) -> bool:
    if not isinstance(tool, FunctionTool) or agent_of(tool) is not None:
        return False
    return not (runs_in_function(tool) or runs_in_function(body_of(tool)))


def durable_tool(steps: AgentSteps, tool: Any) -> Any:
    """Returns the tool that replaces the application's tool in a function."""
    if isinstance(tool, Target):
        return _DurableTool(steps, agents.function_tool(as_coroutine_function(tool)), in_function=True).outer
    return _DurableTool(steps, tool, not needs_step(tool)).outer if isinstance(tool, FunctionTool) else tool


class _DurableTool:
    """The framework calls the outer tool in the function, and the outer tool runs the application's tool."""

    def __init__(self, steps: AgentSteps, tool: FunctionTool, in_function: bool) -> None:
        self._steps, self._original, self._in_function = steps, tool, in_function
        self._invoker, self.outer = Invoker(tool, in_function), copy.copy(tool)
        self.outer.on_invoke_tool, self.outer.timeout_seconds = self._invoke, None
        if callable(tool.needs_approval):
            self.outer.needs_approval = self._needs_approval

    def validate(self, arguments: str) -> Record | None:
        return self._invoker.validate(arguments)

    @functools.cached_property
    def _takes_context(self) -> bool:
        if (body := body_of(self._original)) is None:
            return not is_built_by_framework(self._original)
        return function_schema(body, use_docstring_info=False, strict_json_schema=False).takes_context

    async def _needs_approval(self, context: RunContextWrapper[Any], arguments: Record, call_id: str) -> bool:
        """Keeps the framework's rule that a call needs approval if validation changes its arguments."""
        tool: Any = self._original
        if validation_changes(tool, arguments):
            return True
        return bool(await resolve(tool.needs_approval(context, arguments, call_id)))

    async def _invoke(self, context: ToolContext[Any], arguments: str) -> Any:
        name = self._original.name
        input = {"id": context.tool_call_id, "name": name, "arguments": parse_object(arguments or "{}")}
        with tool_calls().single_run(input), tool_scope():
            if not self._in_function or body_of(self._original) is None:  # Otherwise validation comes first.
                tool_calls().start(context.tool_call_id, name)
            approved = tool_calls().arguments.restore(input, lambda: self.validate(arguments))
            declared = declared_errors_of(self._original, body_of(self._original))
            if self._in_function:
                await start_function_tool(self._steps, input)
                declared_errors.set(declared if is_forward_only() else None)  # Each call has its own task.
                return (await self._invoker.invoke(context, arguments, approved, input)).output
            async with context_lock(context.context if self._takes_context else None):
                snapshot = snapshot_context(self._steps, context.context, name)
                strict, context = enter("an agent").machine.strict, copy.copy(context)
                shared_usage, context.usage = context.usage, copy.deepcopy(context.usage)
                attempt = functools.partial(self._attempt, context, arguments, approved, snapshot, strict)
                record = await call_tool_step(self._steps, input, declared, attempt)
                snapshot.apply(record.get("context", {}))
            if "runUsage" in record:
                shared_usage.add(USAGE.validate_python(record["runUsage"]))
            if "error" in record:
                raise restore_error(record, name)
            return apply_tags(self._decode(record), record.get("exactTypes"), name)

    def _decode(self, record: Record) -> Any:
        if record.get("typed"):
            return self._result_decoder().exact(json.dumps(record["output"]))
        return record["modelError"] if "modelError" in record else recorded_text(record)

    async def _attempt(
        self,
        context: ToolContext[Any],
        arguments: str,
        approved: Record | None,
        snapshot: ContextSnapshot,
        strict: bool,
        tokens: Counter[str],
    ) -> Record:
        own = copy.copy(context)
        own.context, own.usage = snapshot.for_attempt(), copy.deepcopy(context.usage)
        own.run_config = context.run_config and _nested_config(context.run_config)
        intercept_mcp_calls()
        failure, meter = None, TokenMeter()
        try:
            with intercept(meter):
                outcome = await self._invoker.invoke(own, arguments, approved)
        except Exception as error:
            if not reaches_framework(error):
                raise
            failure = error_record(error)
        finally:
            # A tool that reports its usage includes the metered runs, so the sum would count them twice.
            added = _added_usage(context.usage, own.usage)
            used = max(added, meter.usage(), key=lambda usage: usage.input_tokens + usage.output_tokens)
            tokens.update(input=used.input_tokens, output=used.output_tokens)
        name = self._original.name
        return tool_record(name, lambda: (failure or self._record(outcome, strict)) | _changes(own, snapshot, added))

    def _record(self, outcome: Outcome, strict: bool) -> Record:
        record = {"modelError": outcome.output} if outcome.failed else self._encode(outcome.output)
        if strict:  # Other functions may rely on the plain JSON data that Pawl 0.4 returned.
            with contextlib.suppress(RecursionError):  # A private attribute may refer to its parent.
                if (tags := find_tags(outcome.output, self._decode(record))) and not _has_set(outcome.output):
                    record["exactTypes"] = tags
        return record

    def _encode(self, output: Any) -> Record:
        """Stores structured data as JSON, so that maskedFields applies to it. Other values are stored as text."""
        if isinstance(output, _CONTENT):
            return {"output": output}
        if isinstance(output, list | tuple) and any(isinstance(item, _CONTENT) for item in output):
            return {"output": output}
        with contextlib.suppress(Exception):  # A serializer, a validator or a comparison may raise anything.
            if (plain := json.loads(text := to_json(output))) == output:
                return text_record(plain, arrays=declared_errors.get() is not None)  # in a forward-only function
            if self._result_decoder().exact(text) == output and not isinstance(output, set | frozenset):
                return {"output": plain, "typed": True}
            if isinstance(plain, dict | list) and type(output).__str__ in _DEFAULT_STR:
                return {"output": plain}
        with contextlib.suppress(Exception):
            if _has_rows(output):
                return {"output": _plain_rows(output)}
        if isinstance(output, SCALARS) or type(output).__str__ not in _DEFAULT_STR:
            return {"output": str(output)}
        return masked_record(str(output))  # A repr may contain masked fields.

    def _result_decoder(self) -> Decoder:
        try:
            return decoder_of(typing.get_type_hints(body_of(self._original))["return"])
        except (KeyError, NameError, TypeError, PydanticUserError):
            return decoder_of(Any)


def _changes(own: ToolContext[Any], snapshot: ContextSnapshot, usage: Usage) -> Record:
    record = {"context": changes} if (changes := snapshot.changes(own.context)) else {}
    return record if usage == Usage() else record | {"runUsage": USAGE.dump_python(usage, mode="json")}


def _added_usage(before: Usage, after: Usage) -> Usage:
    def subtract(new: Any, old: Any) -> Any:
        if isinstance(new, dict):
            return {name: subtract(value, (old or {}).get(name)) for name, value in new.items()}
        return new[len(old) :] if isinstance(new, list) else new and new - (old or 0)

    return Usage() if after == before else USAGE.validate_python(subtract(*map(USAGE.dump_python, (after, before))))


def _has_set(value: Any) -> bool:
    """Reports whether a value contains a set. Its text would have a different order in each process."""
    return isinstance(value, set | frozenset) or any(_has_set(part.value) for part in parts_of(value))


def _has_rows(value: Any) -> bool:
    """Reports whether a value contains objects with named columns, such as the rows of a database driver."""
    if isinstance(value, dict | list | tuple):
        return any(map(_has_rows, value.values() if isinstance(value, dict) else value))
    return hasattr(value, "keys") or hasattr(value, "_asdict")


def _plain_rows(value: Any) -> Any:
    """Converts rows to JSON objects. A column value that is not JSON becomes text."""
    if hasattr(value, "_asdict"):
        value = value._asdict()
    if hasattr(value, "keys"):
        return {str(key): _plain_rows(item) for key, item in dict(value).items()}
    if isinstance(value, list | tuple):
        return [_plain_rows(item) for item in value]
    try:
        return json.loads(to_json(value))
    except PayloadError:
        return str(value)


def _nested_config(config: RunConfig) -> RunConfig:
    """Returns the configuration that a tool step can pass to agents.Runner."""

    async def before_model_call(data: Any) -> Any:
        stop_if_cancel_requested()
        application_filter = config.call_model_input_filter
        return await resolve(application_filter(data)) if application_filter else data.model_data

    settings = config.model_settings and replace(config.model_settings, retry=None)  # Pawl cannot retry its calls.
    return replace(config, call_model_input_filter=before_model_call, model_settings=settings)
