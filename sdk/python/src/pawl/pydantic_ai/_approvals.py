"""Records the tool calls that wait for an approval or for an external result."""

import functools
from dataclasses import dataclass, replace
from typing import Any

from pydantic_ai import DeferredToolRequests, RunContext
from pydantic_ai.capabilities import AbstractCapability, CapabilityOrdering
from pydantic_ai.messages import ToolCallPart

from pawl._agents.approved_arguments import copy_arguments
from pawl._agents.steps import Record, in_function_code, is_forward_only
from pawl._agents.tool_calls import tool_calls
from pawl.pydantic_ai._backend import tool_input
from pawl.pydantic_ai._runs import active_run


@dataclass
class ApprovalRecorder(AbstractCapability[Any]):
    """Receives deferred calls before the application's handlers, and leaves them unresolved."""

    def get_ordering(self) -> CapabilityOrdering:
        return CapabilityOrdering(position="outermost")

    async def handle_deferred_tool_calls(self, ctx: RunContext[Any], *, requests: DeferredToolRequests) -> None:
        if in_function_code():
            pending = {"approvals": requests.approvals, "calls": requests.calls}
            active_run.get().deferred_calls = {name: [c.tool_call_id for c in calls] for name, calls in pending.items()}
            for call in requests.approvals:
                validated = functools.partial(active_run.get().validated_arguments.get, call.tool_call_id)
                tool_calls().require_approval(tool_input(call), validated)
            for call in requests.calls:
                tool_calls().require_approval(tool_input(call), lambda: None)


def note_raw_arguments(call: ToolCallPart, args: Any) -> None:
    """Notes whether a hook has changed the model's arguments before their validation."""
    active_run.get().edited_calls[call.tool_call_id] = tool_input(replace(call, args=args)) != tool_input(call)


def approved_arguments(ctx: RunContext[Any], call: ToolCallPart, args: Record) -> Record:
    """Returns the recorded arguments for an approved call, or for any call in a forward-only function.

    The record does not apply if override_args or a hook has changed the arguments, because an approver may do that.
    """
    run = active_run.get()
    if run.edited_calls.pop(call.tool_call_id, False):
        run.validated_arguments.pop(call.tool_call_id, None)
        return args
    tool_calls().hold_arguments(tool_input(call), lambda: args)
    if ctx.tool_call_approved or is_forward_only():
        args = tool_calls().arguments.restore(tool_input(call), lambda: args) or args
    run.validated_arguments[call.tool_call_id] = copy_arguments(args)  # A later hook may change them in place.
    return args
