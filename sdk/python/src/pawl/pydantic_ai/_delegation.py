"""Extends Pawl's guarantees to the sub-agents and MCP calls of a durable agent.

The framework has no hook for an agent or a toolset that Pawl has not seen, so this module wraps two public methods.
Outside a durable agent, the wrappers change nothing.
"""

import contextvars
import functools
import sys
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from pydantic_ai import Agent, ModelRetry, RunContext
from pydantic_ai.capabilities import AbstractCapability, CapabilityOrdering
from pydantic_ai.durable_exec import BaseDurabilityCapability
from pydantic_ai.messages import ModelResponse
from pydantic_ai.usage import RunUsage

from pawl._agents.runs import current_run
from pawl._agents.steps import AgentSteps, mcp_metadata, warn_once
from pawl._agents.sub_agent_keys import without_key
from pawl._agents.tool_errors import declared_errors, is_mcp_error, is_refused_mcp_request, reaches_framework
from pawl._context import current_tool
from pawl._errors import Failure
from pawl._payload import causes_of, message_of
from pawl.pydantic_ai._settings import is_framework_code

# The tokens that sub-agents have used in the current attempt of a tool step.
step_usage: contextvars.ContextVar[RunUsage] = contextvars.ContextVar("pawl.step_usage")


@dataclass
class _Meter(AbstractCapability[Any]):
    usage: RunUsage

    def get_ordering(self) -> CapabilityOrdering:
        return CapabilityOrdering(position="innermost")

    async def after_model_request(self, ctx: RunContext[Any], *, response: ModelResponse, **_: Any) -> ModelResponse:
        self.usage.incr(response.usage)
        return response

    async def wrap_tool_execute(self, ctx: RunContext[Any], *, args: Any, handler: Any, **_: Any) -> Any:
        with without_key():
            return await handler(args)


def intercept_sub_agents(durability: Callable[[AgentSteps], AbstractCapability[Any]]) -> None:
    """Gives a plain agent its parent's steps in function code, and counts its tokens in a tool step."""
    original: Callable[..., Any] = Agent.iter

    @functools.wraps(original)
    def iterate(agent: Agent[Any, Any], *args: Any, **options: Any) -> Any:
        parent, usage = current_run(), step_usage.get(None)
        if (parent is None and usage is None) or BaseDurabilityCapability.from_agent(agent) is not None:
            return original(agent, *args, **options)
        capabilities = list(options.pop("capabilities", None) or ())
        if usage is not None:
            problem = f"the tool {current_tool.get()} runs a sub-agent in its step, so a retry repeats that whole run"
            warn_once(f"{problem}; add @pawl.in_function to the tool to record each call of the sub-agent")
            capabilities.append(_Meter(usage))
        # A custom model class may call steps itself, which it could not do inside a model step.
        elif parent is not None and (isinstance(agent.model, str | None) or is_framework_code(agent.model)):
            capabilities.append(durability(parent.steps))
        return original(agent, *args, capabilities=capabilities, **options)

    Agent.iter = iterate  # type: ignore[method-assign,assignment]


def intercept_mcp_calls() -> None:
    """Adds an idempotency key to the MCP calls of a step, if the application has imported the MCP client."""
    if toolset := getattr(sys.modules.get("pydantic_ai.mcp"), "MCPToolset", None):
        _add_keys(toolset)


@functools.cache
def _add_keys(toolset: Any) -> None:
    original = toolset.direct_call_tool

    @functools.wraps(original)
    async def direct_call_tool(self: Any, name: str, args: Any, *, metadata: Any = None, **options: Any) -> Any:
        try:
            return await original(self, name, args, metadata=mcp_metadata(name, args, metadata) or metadata, **options)
        except ModelRetry as retry:
            # The framework also asks the model to retry after a timeout or a broken connection.
            errors = filter(is_mcp_error, causes_of(retry))
            unknown = [error for error in errors if not (is_refused_mcp_request(error) or reaches_framework(error))]
            if declared_errors.get() is None or not unknown:
                raise
            raise Failure(message_of(unknown[0]), type="McpError") from retry

    toolset.direct_call_tool = direct_call_tool
