"""Runs session storage and the tool listing of MCP servers as steps."""

import inspect
from collections.abc import Awaitable, Callable
from typing import Any

import agents

from pawl._agents.steps import AgentSteps, Record, Unsupported, call_step
from pawl._worker.attempt import checkpoint, flush_async, last_checkpoint


async def _call(steps: AgentSteps, work: Callable[[], Awaitable[Any]], **input: Any) -> Any:
    async def closure() -> Record:
        return {"output": await work()}

    return (await call_step(steps.io, closure, input))["output"]


class DurableServer:
    """Lists the tools of an MCP server in a step. The calls of those tools have their own steps."""

    def __init__(self, steps: AgentSteps, server: Any) -> None:
        self._steps, self._server = steps, server
        self._listed: list[Record] | None = None

    def __getattr__(self, name: str) -> Any:
        return getattr(self._server, name)

    async def list_tools(self, run_context: Any = None, agent: Any = None) -> list[Any]:
        from mcp.types import Tool  # The import is slow, and most agents do not need it.

        previous = self._listed

        async def fetch() -> list[Record] | None:
            tools = await self._server.list_tools(run_context, agent)
            listed = [tool.model_dump(mode="json", by_alias=True, exclude_unset=True) for tool in tools]
            return None if listed == previous else listed  # The framework asks again in every turn.

        listed = await _call(self._steps, fetch, operation="list_tools")
        self._listed = previous if listed is None else listed
        return [Tool.model_validate(tool) for tool in self._listed or ()]


class DurableSession:
    """Implements agents.Session with one step for each read and write."""

    def __init__(self, steps: AgentSteps, session: agents.Session) -> None:
        if isinstance(session, agents.OpenAIConversationsSession) or hasattr(session, "run_compaction"):
            advice = "use conversation_id, result.to_input_list(), or a session in your own database"
            raise Unsupported(f"the session class {type(session).__name__}", advice)
        self._steps, self._session, self.session_id = steps, session, session.session_id
        self.session_settings = getattr(session, "session_settings", None)

    async def get_items(self, limit: int | None = None, *, wrapper: Any = None) -> Any:
        return await self._step("get_items", lambda: self._invoke("get_items", wrapper, limit))

    async def add_items(self, items: list[Any], *, wrapper: Any = None) -> None:
        async def add() -> None:
            if last_checkpoint() and await self._invoke("get_items", wrapper, len(items)) == items:
                return  # An earlier attempt has stored the items, but has not reported that.
            checkpoint(True)
            await flush_async()
            await self._invoke("add_items", wrapper, items)

        if items:
            await self._step("add_items", add)

    async def pop_item(self, *, wrapper: Any = None) -> Any:
        return await self._step("pop_item", lambda: self._invoke("pop_item", wrapper))

    async def clear_session(self, *, wrapper: Any = None) -> None:
        await self._step("clear_session", lambda: self._invoke("clear_session", wrapper))

    async def _step(self, operation: str, work: Callable[[], Awaitable[Any]]) -> Any:
        return await _call(self._steps, work, operation=operation, session=self.session_id)

    async def _invoke(self, operation: str, wrapper: Any, *args: Any) -> Any:
        method = getattr(self._session, operation)
        return await method(
            *args, **({"wrapper": wrapper} if "wrapper" in inspect.signature(method).parameters else {})
        )
