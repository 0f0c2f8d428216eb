"""Adds idempotency keys to MCP calls, including those of a plain agent that runs inside a tool step."""

import contextvars
import functools
import inspect
from typing import Any

from agents.mcp import MCPUtil

from pawl._agents.steps import Record, mcp_metadata
from pawl._context import current_tool

_invoked_server: contextvars.ContextVar[Any] = contextvars.ContextVar("pawl.mcp_server", default=None)


def accepts_metadata(server: Any) -> bool:
    parameters = inspect.signature(server.call_tool).parameters.values()
    return any(item.name == "meta" or item.kind is item.VAR_KEYWORD for item in parameters)


@functools.cache
def intercept_mcp_calls() -> None:
    """Wraps the method with which every agent calls an MCP tool. Outside a tool step, the wrapper changes nothing."""
    original = MCPUtil.invoke_mcp_tool

    async def invoke(server: Any, *args: Any, **options: Any) -> Any:
        if not current_tool.get() or not accepts_metadata(server):
            return await original(server, *args, **options)
        if not hasattr(server, "sends_pawl_keys"):
            _add_keys(server)
        token = _invoked_server.set(server)
        try:
            return await original(server, *args, **options)
        finally:
            _invoked_server.reset(token)

    MCPUtil.invoke_mcp_tool = staticmethod(invoke)  # type: ignore[method-assign]


def _add_keys(server: Any) -> None:
    """Wraps call_tool in place. With a proxy, the framework would skip its check for changed tool definitions."""
    original = server.call_tool

    async def call_tool(tool_name: str, arguments: Record | None, *args: Any, **options: Any) -> Any:
        if _invoked_server.get() is server and not args:
            options["meta"] = mcp_metadata(tool_name, arguments or {}, options.get("meta"))
        return await original(tool_name, arguments, *args, **options)

    vars(server).update(call_tool=call_tool, sends_pawl_keys=True)
