"""The checkpointer and the store of a durable agent."""

from collections.abc import Iterable
from typing import Any

from langgraph.checkpoint.memory import InMemorySaver
from langgraph.store.base import BaseStore, Item, SearchItem
from langgraph.store.memory import InMemoryStore

from pawl._agents.steps import AgentSteps, Record, Unsupported, call_step, in_function_code, warn_once
from pawl._calls import invocation_of
from pawl._replay.future import enter

_TABLES = {name for name, value in vars(InMemorySaver()).items() if isinstance(value, dict)}
_ADVICE = "use pawl.langgraph if a thread spans several executions, and pawl.langchain.ExecutionSaver() otherwise"


class ExecutionSaver(InMemorySaver):
    """A checkpointer whose threads belong to one execution, for interrupts and for conversations with several turns.

    It needs no storage, because a replay rebuilds its checkpoints. Another execution or round starts with empty
    threads, even with the same `thread_id`, and resuming an interrupt there stalls the function. Use `pawl.langgraph`
    for threads that span executions. Outside a function, it is an `InMemorySaver`.
    """

    def __getattribute__(self, name: str) -> Any:
        if name not in _TABLES or not in_function_code():
            return super().__getattribute__(name)
        savers = invocation_of("ExecutionSaver")[1].adapters.setdefault(ExecutionSaver, {})
        key = id(super().__getattribute__("storage"))  # The framework's copies of a saver share its tables.
        return getattr(savers.get(key) or savers.setdefault(key, InMemorySaver()), name)


def check_memory(options: Record) -> None:
    if not isinstance(saver := options.get("checkpointer"), ExecutionSaver | bool | None):
        advice = f"each replay would append to its threads again; {_ADVICE}"
        raise Unsupported(f"the checkpointer {type(saver).__name__}", advice)
    if options.get("cache") is not None:
        raise Unsupported("a cache", "a replay would take another path, so cache inside a tool")
    if isinstance(options.get("store"), InMemoryStore):
        warn_once("a durable agent uses an InMemoryStore, which a restart empties; use a store with a database")


def check_resume(saver: Any, config: Any) -> None:
    """Stalls before the resumption of an empty thread. The framework would finish without the approved work."""
    thread: Any = {"configurable": {"thread_id": str(config.get("configurable", {}).get("thread_id"))}}
    if isinstance(saver, ExecutionSaver) and next(saver.list(thread, limit=1), None) is None:
        branch, problem = enter("an agent"), "Command(resume=...) finds no interrupt in this execution's thread"
        branch.machine.abort(branch, f"{problem}; {_ADVICE}")


def recorded_store(steps: AgentSteps, store: BaseStore | None) -> BaseStore | None:
    return None if store is None else _RecordedStore(steps, store)


class _RecordedStore(BaseStore):
    """Makes each call from function code a step."""

    def __init__(self, steps: AgentSteps, original: BaseStore) -> None:
        self._steps, self.original = steps, original
        self.supports_ttl, self.ttl_config = original.supports_ttl, original.ttl_config

    def batch(self, ops: Iterable[Any]) -> list[Any]:
        if in_function_code():
            raise Unsupported("a synchronous call of a store in function code", "await its aget, aput or asearch")
        return self.original.batch(ops)

    async def abatch(self, ops: Iterable[Any]) -> list[Any]:
        if not in_function_code():
            return await self.original.abatch(ops)
        operations = list(ops)

        async def call() -> Record:
            return {"output": _encode(await self.original.abatch(operations))}

        input = {"operation": "store", "calls": [type(item).__name__ for item in operations]}
        return list(map(_decode, (await call_step(self._steps.io, call, input))["output"]))


def _encode(result: Any) -> Any:
    if isinstance(result, list):
        return [_encode(item) for item in result]
    return result.dict() if isinstance(result, Item) else result and {"labels": result}


def _decode(data: Any) -> Any:
    if not isinstance(data, dict):
        return data and [_decode(item) for item in data]
    return tuple(data["labels"]) if "labels" in data else (SearchItem if "score" in data else Item)(**data)
