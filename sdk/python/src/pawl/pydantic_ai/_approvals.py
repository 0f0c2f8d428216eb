"""Records the tool calls that wait for an approval or for an external result."""

from dataclasses import dataclass
from typing import Any

from pydantic_ai import DeferredToolRequests, RunContext
from pydantic_ai.capabilities import AbstractCapability, CapabilityOrdering

from pawl._agents.steps import in_function_code
from pawl._agents.tool_calls import tool_calls
from pawl.pydantic_ai._backend import tool_input


@dataclass
class ApprovalRecorder(AbstractCapability[Any]):
    """Receives deferred calls before the application's handlers, and leaves them unresolved."""

    def get_ordering(self) -> CapabilityOrdering:
        return CapabilityOrdering(position="outermost")

    async def handle_deferred_tool_calls(self, ctx: RunContext[Any], *, requests: DeferredToolRequests) -> None:
        if in_function_code():
            for call in (*requests.approvals, *requests.calls):
                tool_calls().require_approval(tool_input(call))
