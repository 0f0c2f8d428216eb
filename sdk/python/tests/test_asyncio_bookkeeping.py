"""asyncio reads the outcomes of tasks for its own purposes. Such a read must not count as a read by the function."""

import ast
import asyncio
import contextlib
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

import pytest
from recorded import Execution, a, b

import pawl
from pawl._replay.event_loop import _ASYNCIO_READERS
from pawl.api.v1.function_pb2 import RecordedCall

Wait = Callable[[asyncio.Task[Any]], Awaitable[Any]]


async def wait_for_shield(task: asyncio.Task[Any]) -> None:
    await asyncio.wait_for(asyncio.shield(task), 1)


async def timeout_around_shield(task: asyncio.Task[Any]) -> None:
    async with asyncio.timeout(1):
        await asyncio.shield(task)


async def gather_of_shields(task: asyncio.Task[Any]) -> None:
    await asyncio.wait_for(asyncio.gather(asyncio.shield(task), asyncio.shield(task)), 1)


async def shield_in_task_group(task: asyncio.Task[Any]) -> None:
    async def member() -> None:
        await asyncio.shield(task)

    async with asyncio.timeout(1), asyncio.TaskGroup() as group:
        group.create_task(member())


async def wait(task: asyncio.Task[Any]) -> None:
    await asyncio.wait([task], timeout=1)


async def as_completed(task: asyncio.Task[Any]) -> None:
    for result in asyncio.as_completed([task], timeout=1):
        await result


async def give_up(wait: Wait, call: Any) -> asyncio.Task[Any]:
    """Starts a call, and stops waiting for it after a second."""
    task = asyncio.ensure_future(call)
    with contextlib.suppress(TimeoutError):
        await wait(task)
    return task


each_wait = pytest.mark.parametrize(
    "wait", [wait_for_shield, timeout_around_shield, gather_of_shields, shield_in_task_group, wait, as_completed]
)


@each_wait
@pytest.mark.parametrize("outcome", [RecordedCall.COMPLETED, RecordedCall.FAILED], ids=["completed", "failed"])
def test_a_strict_function_does_not_repeat_a_call_that_ended_after_its_timeout(wait: Wait, outcome: Any) -> None:
    async def body() -> None:
        await give_up(wait, a(1))
        await pawl.wait_for("go")
        await a(1)

    run = Execution(body, strict=True).end("sleep").run().end("a", outcome=outcome).end("go").run()
    assert "repeats a, whose outcome is unknown" in run.fault


@each_wait
@pytest.mark.parametrize("read", [asyncio.shield, asyncio.gather, wait_for_shield, lambda t: asyncio.wait_for(t, 0)])
def test_a_strict_function_may_repeat_a_call_after_it_has_read_the_late_result(wait: Wait, read: Wait) -> None:
    async def body() -> None:
        task = await give_up(wait, a(1))
        await pawl.wait_for("go")
        await read(task)
        await a(1)

    run = Execution(body, strict=True).end("sleep").run().end("a").end("go").run()
    assert (run.fault, run.refs()) == ("", ["a__2"])


@each_wait
def test_a_strict_function_does_not_continue_past_a_message_that_an_abandoned_task_consumed(wait: Wait) -> None:
    async def receive() -> Any:
        return await pawl.wait_for("order")

    async def body() -> None:
        await give_up(wait, receive())
        await b()
        await pawl.continue_with()

    run = Execution(body, strict=True).end("sleep").run().end("order", "o1").end("b").run()
    assert "has not read the result of a branch or task that consumed the message order" in run.fault


def test_every_reader_in_this_version_of_asyncio_is_classified() -> None:
    """A new reader counts as bookkeeping. If it passes the outcome to the code, it belongs in _ASYNCIO_READERS."""
    readers = set()
    for module in "futures", "locks", "queues", "staggered", "taskgroups", "tasks", "timeouts":
        tree = ast.parse(Path(asyncio.__path__[0], f"{module}.py").read_text())
        readers |= set(outcome_readers(tree, module))
    assert readers - _ASYNCIO_READERS <= {"_log_on_exception"}


def outcome_readers(node: ast.AST, function: str) -> list[str]:
    """Returns the innermost function around each use of a method named result or exception."""
    if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
        function = node.name
    found = [function] if isinstance(node, ast.Attribute) and node.attr in ("result", "exception") else []
    return found + [name for child in ast.iter_child_nodes(node) for name in outcome_readers(child, function)]
