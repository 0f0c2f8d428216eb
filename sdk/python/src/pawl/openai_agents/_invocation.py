"""Invokes a function tool so that its error handler never shows a Pawl error to the model."""

import asyncio
import contextlib
import contextvars
import functools
import inspect
import json
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from types import SimpleNamespace
from typing import Any, cast

import agents
from agents import FunctionTool
from agents.function_schema import function_schema
from agents.tool_context import ToolContext

from pawl._agents.approved_arguments import copy_arguments
from pawl._agents.steps import Record, in_function_code
from pawl._agents.tool_calls import tool_calls
from pawl._agents.tool_errors import (
    declared_errors,
    is_refused_mcp_request,
    note_function_error,
    raise_terminal_of,
    reaches_framework,
)
from pawl._errors import Failure, PawlError
from pawl._replay.branches import current_branch


@dataclass
class Outcome:
    """The result of one tool call."""

    failed: bool  # The output is an error message for the model.
    call_id: str = ""
    output: Any = None
    error: Exception | None = None  # an error that the model must not receive
    approved: Record | None = None  # the recorded arguments, which replace the validated ones
    input: Record | None = None  # identifies the call of a tool that runs as function code


_outcome: contextvars.ContextVar[Outcome] = contextvars.ContextVar("pawl.tool_outcome")


class Invoker:
    """Runs a tool with the framework's argument validation, and with the tool's error handler and timeout."""

    def __init__(self, tool: FunctionTool, in_function: bool) -> None:
        self._tool, self._in_function = tool, in_function

    async def invoke(
        self, context: ToolContext[Any], arguments: str, approved: Record | None, input: Record | None = None
    ) -> Outcome:
        tool = self._tool
        outcome = Outcome(body_of(tool) is not None, context.tool_call_id)  # Invalid arguments never reach the body.
        outcome.approved, outcome.input = approved, input
        _outcome.set(outcome)  # Each call has its own task.
        try:
            async with asyncio.timeout(tool.timeout_seconds) as timeout:
                outcome.output = await self._observed_tool.on_invoke_tool(context, arguments)
        except TimeoutError:
            if not timeout.expired():
                raise
            if not self._in_function and declared_errors.get() is not None and not reaches_framework(TimeoutError()):
                raise Failure(f"the tool has timed out after {tool.timeout_seconds:g} s", type="TimeoutError") from None
            if self._in_function:
                note_function_error(TimeoutError(), declared_errors.get() or ())
            return Outcome(failed=True, output=await self._timeout_message(context))
        except Exception:
            if outcome.error is None:
                raise
        if outcome.error is not None:
            raise outcome.error
        return outcome

    def validate(self, arguments: str) -> Record | None:
        """Returns the arguments that the tool's body would get, or None if it has no body or they are invalid."""
        if body_of(self._tool) is None:
            return None
        context = contextvars.copy_context()
        context.run(current_branch.set, None)  # The result is recorded, so a validator need not be deterministic.
        try:
            return dict(vars(context.run(self._schema.params_pydantic_model, **json.loads(arguments or "{}"))))
        except Exception:  # The tool call reports the error.
            return None

    @functools.cached_property
    def _schema(self) -> Any:
        return function_schema(body_of(self._tool), use_docstring_info=False, strict_json_schema=False)

    def _call_body(self, args: tuple[Any, ...], kwargs: Record) -> Any:
        if (approved := _outcome.get().approved) is not None:
            positional, kwargs = self._schema.to_call_args(SimpleNamespace(**copy_arguments(approved)))
            args = (*args[: int(self._schema.takes_context)], *positional)
        if (input := _outcome.get().input) is not None:
            bound = inspect.signature(body_of(self._tool)).bind(*args, **kwargs)
            values = dict(list(bound.arguments.items())[int(self._schema.takes_context) :])
            bound.arguments.update(tool_calls().pin_arguments(input, values))
            args, kwargs = bound.args, bound.kwargs
        return body_of(self._tool)(*args, **kwargs)

    @functools.cached_property
    def _observed_tool(self) -> FunctionTool:
        if (body := body_of(self._tool)) is None:
            return self._tool

        async def call_async(*args: Any, **kwargs: Any) -> Any:
            if self._in_function:
                tool_calls().start(_outcome.get().call_id, self._tool.name)
            with observe_body(suppress=True), raise_terminal_of(body):
                return await resolve(self._call_body(args, kwargs))

        def call_on_thread(*args: Any, **kwargs: Any) -> Any:
            with observe_body(suppress=True):
                return self._call_body(args, kwargs)

        call = call_async if self._in_function or inspect.iscoroutinefunction(body) else call_on_thread
        wrapper: Callable[..., Any] = functools.wraps(body, updated=())(call)
        strict = self._tool.strict_json_schema
        observed = agents.function_tool(wrapper, strict_mode=strict, use_docstring_info=False)
        return replace(self._tool, on_invoke_tool=observed.on_invoke_tool)  # The copy keeps the error handler.

    async def _timeout_message(self, context: ToolContext[Any]) -> Any:
        error = agents.ToolTimeoutError(self._tool.name, self._tool.timeout_seconds or 0)
        if self._tool.timeout_behavior == "raise_exception":
            raise error
        formatter = self._tool.timeout_error_function
        return str(error) if formatter is None else await resolve(formatter(context, error))


@contextlib.contextmanager
def observe_body(suppress: bool) -> Iterator[None]:
    """Notes whether a tool's body fails. With suppress, an error that the model must not get bypasses the handler.

    In a forward-only function, that is any error that the tool has not declared. In a classic one, it is an error of
    Pawl or of function code.
    """
    outcome = _outcome.get(Outcome(failed=False))
    outcome.failed = False
    try:
        yield
    except Exception as error:
        outcome.failed = True
        if declared_errors.get() is not None:
            is_refused = not suppress and is_refused_mcp_request(error)
            outcome.error = None if is_refused or reaches_framework(error) else error
        elif in_function_code() or isinstance(error, PawlError) or isinstance(error.__cause__, PawlError):
            outcome.error = error
        if not suppress or outcome.error is None:
            raise


def body_of(tool: FunctionTool) -> Any:
    """Returns the function that was passed to function_tool, or None for any other tool."""
    body: Any = getattr(tool, "__wrapped__", None)
    return body if body is None or hasattr(body, "__name__") else body.__call__


def validated_arguments(tools: list[agents.Tool], name: str | None, arguments: str | None) -> Record | None:
    """Returns the arguments that a call would pass to the tool with a qualified name, or None if they are unknown."""
    for tool in reversed(tools):
        if isinstance(tool, FunctionTool) and tool.qualified_name == name:
            validate = getattr(getattr(tool.on_invoke_tool, "__self__", tool.on_invoke_tool), "validate", None)
            return None if validate is None else cast(Record | None, validate(arguments or ""))
    return None


def validation_changes(tool: FunctionTool, arguments: dict[str, Any]) -> bool:
    """Reports whether the tool's body would get values that differ from the model's JSON arguments."""
    if (body := body_of(tool)) is None:
        return False
    schema = function_schema(body, use_docstring_info=False, strict_json_schema=False)
    text = json.dumps(arguments, sort_keys=True)
    try:
        return json.dumps(dict(schema.params_pydantic_model(**json.loads(text))), sort_keys=True) != text
    except (TypeError, ValueError):
        return True


async def resolve(value: Any) -> Any:
    return await value if inspect.isawaitable(value) else value
