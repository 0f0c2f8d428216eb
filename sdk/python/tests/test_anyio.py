"""AnyIO on the event loop of a function, with a replay after every result."""

import asyncio
import inspect

import anyio
import pytest
from support import failure_of

import pawl
from pawl._replay.event_loop import DirectExecutor
from pawl.testing import SandboxError

pytestmark = pytest.mark.usefixtures("shared_sandbox")
released: list[int] = []


@pawl.Step
async def hold(seat: int) -> int:
    return seat


@pawl.Step
def release(seat: int) -> None:
    released.append(seat)


@pawl.Function
async def waiters(seconds: float) -> list[int]:
    order = []

    async def wait(number: int) -> None:
        try:
            await pawl.aio.wait_for("never")
        finally:
            order.append(number)

    await anyio.sleep(0.001)
    with anyio.move_on_after(seconds):
        async with anyio.create_task_group() as group:
            for number in range(12):
                group.start_soon(wait, number)
    return order


def test_a_deadline_cancels_tasks_in_creation_order():
    assert waiters.run(0.1 + 0.2) == list(range(12))


def test_a_cancellation_passes_through_a_task_group(shared_sandbox):
    execution = waiters.start(3600)
    shared_sandbox.advance(1)
    execution.cancel()
    assert failure_of(execution.result).status == "TERMINATED"


@pawl.Function
async def failing_group() -> None:
    async def reserve() -> None:
        with pawl.shield():
            held = pawl.spawn(hold, 1)
        pawl.compensate(release, await held)
        pawl.compensate(release, await hold(2))

    async def fail() -> None:
        raise pawl.Terminal("sold out")

    async with anyio.create_task_group() as group:
        group.start_soon(reserve)
        group.start_soon(fail)


def test_a_failing_group_lets_its_tasks_register_compensations():
    assert (failure_of(failing_group.run).message, released) == ("sold out", [1])


@pawl.Function
async def threaded(direct: bool) -> int:
    if direct:
        return await asyncio.get_running_loop().run_in_executor(DirectExecutor(), abs, -1)
    return await anyio.to_thread.run_sync(abs, -1)


def test_only_the_direct_executor_is_accepted():
    assert threaded.run(True) == 1
    with pytest.raises(SandboxError, match=r"cannot use anyio\.to_thread"):
        threaded.run(False)


def test_async_declarations_are_coroutine_functions():
    assert [inspect.iscoroutinefunction(item) for item in (hold, threaded, release)] == [True, True, False]
    assert list(inspect.signature(hold).parameters) == ["seat"]
