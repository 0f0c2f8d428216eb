"""A worker that runs the examples, and kills itself when each execution has reached its own crash point."""

import asyncio
import collections
import contextlib
import itertools
import os
import signal
import threading
from collections.abc import AsyncIterator, Iterator
from multiprocessing.connection import Connection
from typing import Any

from langgraph.checkpoint.postgres import PostgresSaver
from langgraph.checkpoint.postgres.aio import AsyncPostgresSaver
from langgraph.checkpoint.sqlite import SqliteSaver
from langgraph.checkpoint.sqlite.aio import AsyncSqliteSaver

import pawl
from examples import EXAMPLES, answer, summary
from pawl.langgraph import DurableGraph

settings: dict[str, Any] = {"points": {}}  # points has the number of the crash point for each thread.
counters: dict[str, Iterator[int]] = collections.defaultdict(itertools.count)
frozen: set[str] = set()
forever = asyncio.Event()


def is_frozen(config: Any) -> bool:
    """Counts a crash point. A thread writes nothing after its own point, and the last such thread kills the worker."""
    thread = config["configurable"]["thread_id"]
    if next(counters[thread]) == settings["points"].get(thread):
        frozen.add(thread)
        if len(frozen) == len(settings["points"]):
            os.kill(os.getpid(), signal.SIGKILL)
    return thread in frozen


@contextlib.contextmanager
def crash_points(config: Any) -> Iterator[None]:
    if is_frozen(config):
        threading.Event().wait()
    yield
    if is_frozen(config):
        threading.Event().wait()


@contextlib.asynccontextmanager
async def async_crash_points(config: Any) -> AsyncIterator[None]:
    if is_frozen(config):
        await forever.wait()
    yield
    if is_frozen(config):
        await forever.wait()


class Mortal:
    """A mixin for checkpointers, with a crash point before and after each write."""

    def put(self, config: Any, *args: Any) -> Any:
        with crash_points(config):
            return super().put(config, *args)

    def put_writes(self, config: Any, *args: Any) -> None:
        with crash_points(config):
            super().put_writes(config, *args)

    async def aput(self, config: Any, *args: Any) -> Any:
        async with async_crash_points(config):
            return await super().aput(config, *args)

    async def aput_writes(self, config: Any, *args: Any) -> None:
        async with async_crash_points(config):
            await super().aput_writes(config, *args)


def mortal(base: type) -> Any:
    return type(base.__name__, (Mortal, base), {})


def open_saver(sqlite: type = SqliteSaver, postgres: type = PostgresSaver) -> Any:
    if (database := settings["database"]).startswith("postgresql:"):
        return mortal(postgres).from_conn_string(database)
    return mortal(sqlite).from_conn_string(f"{database}/{pawl.attempt().execution_id}.db")  # SQLite has one writer.


def open_async_saver() -> Any:
    return open_saver(AsyncSqliteSaver, AsyncPostgresSaver)


GRAPHS = {
    (name, is_async): DurableGraph(
        build(is_async), name=f"{name}_{is_async}", checkpointer=open_async_saver if is_async else open_saver
    )
    for name, (build, _) in EXAMPLES.items()
    for is_async in (False, True)
}


def converse(graph: Any, name: str, thread: str) -> list[Any]:
    outputs = []
    for input in EXAMPLES[name][1]:
        outputs.append(graph.invoke(input, config := {"configurable": {"thread_id": thread}}))
        while command := answer(outputs[-1]):
            outputs.append(graph.invoke(command, config))
    return list(map(summary, outputs))


@pawl.durable
def run_example(name: str, thread: str) -> list[Any]:
    return converse(GRAPHS[name, False], name, thread)


@pawl.durable
async def run_example_async(name: str, thread: str) -> list[Any]:
    graph, outputs = GRAPHS[name, True], []
    for input in EXAMPLES[name][1]:
        outputs.append(await graph.ainvoke(input, config := {"configurable": {"thread_id": thread}}))
        while command := answer(outputs[-1]):
            outputs.append(await graph.ainvoke(command, config))
    return list(map(summary, outputs))


def serve(address: str, name: str, is_async: bool, given: dict[str, Any], parent: Connection) -> None:
    settings.update(given)
    os.environ["LEDGER"] = given["ledger"]
    declarations = run_example_async if is_async else run_example, GRAPHS[name, is_async].step
    with pawl.Worker(*declarations, client=pawl.Client(address), name=given["worker"], concurrency=256):
        parent.send("ready")
        with contextlib.suppress(EOFError):
            parent.recv()
