"""Runs session storage and the tool listing of MCP servers as steps."""

import copy
import inspect
from collections.abc import Awaitable, Callable
from typing import Any

import agents

from pawl._agents.records import format_object, parse_object, parse_output
from pawl._agents.steps import (
    AgentSteps,
    Record,
    Unsupported,
    call_step,
    context_lock,
    is_forward_only,
    mcp_metadata,
    refuse_in_forward_only,
    snapshot_context,
)
from pawl._payload import MASKED_KEY
from pawl._replay.invocation import current_invocation
from pawl._worker.attempt import checkpoint, flush_async, last_checkpoint
from pawl.openai_agents._invocation import observe_body
from pawl.openai_agents._json_text import convert_json
from pawl.openai_agents._mcp_keys import accepts_metadata

SessionReads = dict[tuple[str, int | None], list[Any]]  # the last result of get_items, by session id and limit


async def _call(steps: AgentSteps, work: Callable[[Any], Awaitable[Any]], wrapper: Any = None, **input: Any) -> Any:
    """Calls work in a step, and passes it the RunContextWrapper. A forward-only function records its context."""
    context = wrapper.context if wrapper is not None and is_forward_only() else None

    async def closure() -> Record:
        if context is None:
            return {"output": await work(wrapper)}
        own = copy.copy(wrapper)
        own.context = snapshot.for_attempt()
        output = await work(own)
        return {"output": output, **({"context": changes} if (changes := snapshot.changes(own.context)) else {})}

    async with context_lock(context):
        snapshot = snapshot_context(steps, context, input["operation"])
        record = await call_step(steps.io, closure, input)
        snapshot.apply(record.get("context", {}))
    return record["output"]


class DurableServer:
    """Lists the tools of an MCP server in a step. The calls of those tools have their own steps."""

    sends_pawl_keys = True  # see intercept_mcp_calls

    def __init__(self, steps: AgentSteps, server: Any) -> None:
        self._steps, self._server = steps, server
        self._listed: list[Record] | None = None

    def __getattr__(self, name: str) -> Any:
        return getattr(self._server, name)

    async def call_tool(self, tool_name: str, arguments: Record | None, meta: Record | None = None) -> Any:
        if accepts_metadata(self._server):
            meta = mcp_metadata(tool_name, arguments or {}, meta)
        with observe_body(suppress=False):
            return await self._server.call_tool(tool_name, arguments, **({} if meta is None else {"meta": meta}))

    async def list_tools(self, run_context: Any = None, agent: Any = None) -> list[Any]:
        from mcp.types import Tool  # The import is slow, and most agents do not need it.

        previous = self._listed

        async def fetch(wrapper: Any) -> list[Record] | None:
            tools = await self._server.list_tools(wrapper, agent)
            listed = [tool.model_dump(mode="json", by_alias=True, exclude_unset=True) for tool in tools]
            return None if listed == previous else listed  # The framework asks again in every turn.

        listed = await _call(self._steps, fetch, run_context, operation="list_tools")
        self._listed = previous if listed is None else listed
        return [Tool.model_validate(tool) for tool in self._listed or ()]


class MemorySession:
    """A session that belongs to one execution. It replaces an in-memory `agents.SQLiteSession`.

    Create it inside the function. It needs no storage and no steps, because a replay rebuilds its items.
    """

    def __init__(self, session_id: str, *, session_settings: agents.SessionSettings | None = None) -> None:
        self.session_id, self.session_settings = session_id, session_settings
        self._owner = current_invocation.get()
        self._items: list[Any] = []

    async def get_items(self, limit: int | None = None) -> list[Any]:
        """Returns the items, oldest first. A limit selects the newest ones."""
        if limit is None and self.session_settings is not None:
            limit = self.session_settings.limit
        items = self._own_items()
        return copy.deepcopy(items if limit is None or limit < 0 else items[max(len(items) - limit, 0) :])

    async def add_items(self, items: list[Any]) -> None:
        """Appends copies of the items."""
        self._own_items().extend(copy.deepcopy(items))

    async def pop_item(self) -> Any:
        """Removes and returns the newest item. Returns None if the session is empty."""
        return items.pop() if (items := self._own_items()) else None

    async def clear_session(self) -> None:
        """Removes all items."""
        self._own_items().clear()

    def _own_items(self) -> list[Any]:
        if current_invocation.get() is not self._owner:
            advice = "create it inside the function, and use it only in function code"
            raise Unsupported("a MemorySession that is shared with other code", advice)
        return self._items


def durable_session(steps: AgentSteps, session: agents.Session, reads: SessionReads) -> agents.Session:
    """Returns a session that function code may use."""
    return session if isinstance(session, MemorySession | DurableSession) else DurableSession(steps, session, reads)


class DurableSession:
    """Implements agents.Session with one step for each read and write."""

    def __init__(self, steps: AgentSteps, session: agents.Session, reads: SessionReads) -> None:
        if isinstance(session, agents.OpenAIConversationsSession) or hasattr(session, "run_compaction"):
            advice = "use conversation_id, result.to_input_list(), or a session in your own database"
            raise Unsupported(f"the session class {type(session).__name__}", advice)
        if str(getattr(session, "db_path", None)) in (":memory:", ""):
            advice = "a restart would lose it, so use pawl.openai_agents.MemorySession or a shared database"
            raise Unsupported(f"an in-memory {type(session).__name__}", advice)
        if _is_in_memory(getattr(getattr(session, "engine", None), "url", None)):
            refuse_in_forward_only(
                f"a restart would lose the {type(session).__name__} on an in-memory SQLite database; "
                "use pawl.openai_agents.MemorySession or a shared database"
            )
        self._steps, self._session, self.session_id = steps, session, session.session_id
        self._reads = reads
        self.session_settings = getattr(session, "session_settings", None)

    async def get_items(self, limit: int | None = None, *, wrapper: Any = None) -> Any:
        """Records only the items that the function's previous read did not return."""
        previous = self._reads.get((self.session_id, limit), [])

        async def read(wrapper: Any) -> Record:
            items = await self._invoke("get_items", wrapper, limit)
            kept = _overlap(previous, items)
            return {"kept": kept, "items": _encode_items(items[kept:])}

        change = await self._step("get_items", read, wrapper, limit=limit)
        items = previous[len(previous) - change["kept"] :] + _decode_items(change["items"])
        self._reads[self.session_id, limit] = items
        return copy.deepcopy(items)  # An input filter may change them.

    async def add_items(self, items: list[Any], *, wrapper: Any = None) -> None:
        async def add(wrapper: Any) -> None:
            if last_checkpoint() and await self._invoke("get_items", wrapper, len(items)) == items:
                return  # An earlier attempt has stored the items, but has not reported that.
            checkpoint(True)
            await flush_async()
            await self._invoke("add_items", wrapper, items)

        if items:
            await self._step("add_items", add, wrapper)

    async def pop_item(self, *, wrapper: Any = None) -> Any:
        async def pop(wrapper: Any) -> list[Record]:
            item = await self._invoke("pop_item", wrapper)
            return _encode_items([] if item is None else [item])

        return next(iter(_decode_items(await self._step("pop_item", pop, wrapper))), None)

    async def clear_session(self, *, wrapper: Any = None) -> None:
        await self._step("clear_session", lambda own: self._invoke("clear_session", own), wrapper)

    async def _step(self, operation: str, work: Callable[[Any], Awaitable[Any]], wrapper: Any, **input: Any) -> Any:
        takes_context = "wrapper" in inspect.signature(getattr(self._session, operation)).parameters
        input = {"operation": operation, "session": self.session_id, **input}
        return await _call(self._steps, work, wrapper if takes_context else None, **input)

    async def _invoke(self, operation: str, wrapper: Any, *args: Any) -> Any:
        method = getattr(self._session, operation)
        return await method(
            *args, **({"wrapper": wrapper} if "wrapper" in inspect.signature(method).parameters else {})
        )


def _is_in_memory(url: Any) -> bool:
    """Reports whether a value is SQLAlchemy's URL of an in-memory SQLite database."""
    if not str(getattr(url, "drivername", "")).startswith("sqlite"):
        return False
    return not url.database or ":memory:" in url.database or url.query.get("mode") == "memory"


def _encode_items(items: list[Record]) -> list[Record]:
    """Returns session items in a form that the server can mask. _decode_items restores them exactly."""

    def lossless(parse: Callable[[Any], Any]) -> Callable[[Any], Any]:
        return lambda text: value if format_object(value := parse(text)) == text else {MASKED_KEY: text}

    items = [copy.deepcopy(item) for item in items]
    convert_json(items, lossless(parse_object), lossless(parse_output))
    for item in items:
        if item.get("type") == "function_call_output":  # The framework has converted the result to text.
            item["output"] = {MASKED_KEY: item["output"]}
    return items


def _decode_items(items: list[Record]) -> list[Record]:
    convert_json(items, format_object, format_object)
    for item in items:
        if item.get("type") == "function_call_output":
            item["output"] = format_object(item["output"])
    return items


def _overlap(old: list[Any], new: list[Any]) -> int:
    """Returns the length of the longest suffix of old that is a prefix of new."""
    sizes = range(min(len(old), len(new)), 0, -1)
    return next((size for size in sizes if old[-size] == new[0] and old[-size:] == new[:size]), 0)
