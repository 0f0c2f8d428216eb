"""Connects each run to its end record and to the execution's stream, outside the application's capabilities."""

import contextlib
import contextvars
from collections.abc import AsyncIterable, AsyncIterator
from dataclasses import dataclass
from typing import Any

from pydantic_ai import Agent, AgentRunResult, DeferredToolRequests, RunContext
from pydantic_ai.capabilities import AbstractCapability, CapabilityOrdering, WrapRunHandler
from pydantic_ai.messages import AgentStreamEvent

from pawl._agents.publication import Mode
from pawl._agents.runs import AgentRun
from pawl._agents.steps import AgentSteps, check_context, in_function_code, is_forward_only, require_async_function
from pawl._errors import Canceled
from pawl._replay.future import enter
from pawl.pydantic_ai._stream import RunStream

# Set while a UI adapter publishes the events. It collects the errors that the UI adapter turns into events.
ui_errors: contextvars.ContextVar[list[Exception] | None] = contextvars.ContextVar("pawl.ui_errors", default=None)
active_run: contextvars.ContextVar["Run"] = contextvars.ContextVar("pawl.pydantic_run")


class Run(AgentRun):
    def __init__(self, steps: AgentSteps, ctx: RunContext[Any], publish: Mode | None, raw_stream: bool) -> None:
        super().__init__(steps, ctx.deps)
        if is_forward_only():
            check_context(steps.name, ctx.metadata, "metadata")
        silent = self.parent is not None or ui_errors.get() is not None
        self.ctx, self.stream = ctx, RunStream(steps, ctx, silent, publish, raw_stream)
        self.deferred_calls: dict[str, list[str]] = {}  # the ids in the latest DeferredToolRequests, by its attribute
        self.validated_arguments: dict[str, dict[str, Any]] = {}  # by tool call id
        self.edited_calls: dict[str, bool] = {}  # whether a hook has changed the raw arguments, by tool call id
        self.reads_response = False  # The current node is a model request, as in the with block of run_stream.

    async def conclude(self, ctx: RunContext[Any], output: Any, is_final: bool) -> Any:
        """Ends the run. Unless is_final is set, hooks can still change or reject the output."""
        if isinstance(output, DeferredToolRequests):
            self.pause(call.tool_call_id for call in (*output.approvals, *output.calls))
            await self.stream.flush()
        else:
            await self.stream.finish(ctx, output := self.finish(output), is_final)
        return output


@dataclass
class RunRecorder(AbstractCapability[Any]):
    """Sees the outcome and the events of a run after all other capabilities."""

    steps: AgentSteps
    publish: Mode | None
    raw_stream: bool

    @property
    def has_wrap_run_event_stream(self) -> bool:
        """Returns false, so that this capability does not turn on streaming."""
        return False

    def get_ordering(self) -> CapabilityOrdering:
        return CapabilityOrdering(position="outermost", wraps=[AbstractCapability])

    async def wrap_run(self, ctx: RunContext[Any], *, handler: WrapRunHandler) -> AgentRunResult[Any]:
        if not in_function_code():
            return await handler()
        require_async_function()
        caller = enter("an agent").promise.owner
        active_run.set(run := Run(self.steps, ctx, self.publish, self.raw_stream))
        try:
            with run.active():
                result = await handler()
            result.output = await run.conclude(ctx, result.output, is_final=True)
            return result
        except BaseException as error:
            run.fail(error)
            if isinstance(error, Canceled) and caller is not None:
                caller.receive(error)  # The framework passes errors between tasks as values, which the loop cannot see.
            if isinstance(error, Exception) and run.parent is None and (errors := ui_errors.get()) is not None:
                errors.append(error)
            raise

    async def before_node_run(self, ctx: RunContext[Any], *, node: Any) -> Any:
        if in_function_code():
            run = active_run.get()
            streamed, run.reads_response = run.reads_response, Agent.is_model_request_node(node)
            if Agent.is_call_tools_node(node):
                if node.model_response.tool_calls or not run.stream.validates:
                    await run.stream.flush()
            elif streamed and (final := getattr(node, "final_result", None)) is not None:
                # The function may use this output before it leaves run_stream.
                await run.conclude(ctx, final.output, is_final=False)
        return node

    async def wrap_output_process(self, ctx: RunContext[Any], *, output: Any, handler: Any, **_: Any) -> Any:
        output = await handler(output)
        if in_function_code() and not ctx.partial_output and active_run.get().reads_response:
            return active_run.get().restore(output)
        return output

    async def wrap_run_event_stream(
        self, ctx: RunContext[Any], *, stream: AsyncIterable[AgentStreamEvent]
    ) -> AsyncIterator[AgentStreamEvent]:
        if not in_function_code():
            async for event in stream:
                yield event
            return
        async with contextlib.aclosing(active_run.get().stream.collect(stream)) as events:
            async for event in events:
                yield event
