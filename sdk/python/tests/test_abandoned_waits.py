"""A wait that the code has given up on leaves its message to the next wait."""

import asyncio
import contextlib

import pytest

import pawl
from pawl.testing import Sandbox, SandboxError


async def receive(name):
    return await pawl.receive(name)


async def fail():
    await asyncio.sleep(60)
    raise TimeoutError


async def task_group():
    async with asyncio.TaskGroup() as group:
        group.create_task(receive("a"))
        group.create_task(fail())


async def never_awaited():
    pawl.receive("a")
    await asyncio.sleep(600)


async def outer_future():
    future = pawl.receive("a")

    async def read():
        return await future

    await pawl.race(read, pawl.after(60))


GIVE_UP = {
    "receive": lambda: pawl.receive("a"),
    "select": lambda: pawl.select(pawl.receive("a"), pawl.receive("b")),
    "race": lambda: pawl.race(pawl.receive("a"), pawl.receive("b")),
    "task that never starts": lambda: asyncio.wait_for(pawl.receive("a"), 0),
    "task that never awaits": lambda: asyncio.create_task(never_awaited()),
    "gather": lambda: asyncio.gather(pawl.receive("a"), pawl.wait_for("b"), fail()),
    "gather timeout": lambda: asyncio.gather(pawl.receive("a"), pawl.wait_for("b"), pawl.receive("c")),
    "task group": task_group,
    "outer future": outer_future,
}


@pawl.function(strict=True)
async def give_up(form: str) -> list[int]:
    for _ in range(2):
        with contextlib.suppress(TimeoutError, ExceptionGroup):
            async with asyncio.timeout(100):
                await GIVE_UP[form]()
    await asyncio.sleep(3600)
    return [await pawl.race(pawl.receive("a"), pawl.receive("b")) for _ in range(6)]


@pawl.function(strict=True)
async def cancel_pending(form: str) -> list[int]:
    got = []
    await asyncio.sleep(3600)
    while len(got) < 6:
        tasks = [asyncio.ensure_future((receive if form == "task" else pawl.receive)(name)) for name in "ab"]
        done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        for task in tasks:
            got.append(task.result()) if task in done else task.cancel()
    return got


@pawl.function(strict=True)
def blocking(form: str) -> list[int]:
    got, kept = [], pawl.receive("a")
    pawl.race(lambda: kept.result(), pawl.after(60))
    pawl.sleep(3600)
    while len(got) < 6:
        a, b = kept if form == "awaited again" and len(got) == 3 else pawl.receive("a"), pawl.receive("b")
        if form == "awaited late":
            pawl.sleep(60)
        winner = pawl.select(a, b)
        got.append(((a if a.done() else b) if form == "polled" else winner).result())
    return got


@pytest.fixture(scope="module", params=[True, False], ids=["replayed", "loaded"])
def sandbox(request):
    with Sandbox(give_up, cancel_pending, blocking, replay=request.param) as running:
        yield running


@pytest.mark.parametrize(
    ("function", "form", "delay"),
    [
        *((give_up, form, 1000) for form in GIVE_UP),
        *((give_up, form, 1) for form in ("gather", "gather timeout")),
        *((cancel_pending, form, 1) for form in ("task", "future")),
        *((blocking, form, 1000) for form in ("select", "polled", "awaited late", "awaited again")),
    ],
)
def test_no_message_is_lost(sandbox, function, form, delay):
    run = sandbox.start(function, form)
    sandbox.advance(delay)
    for n, name in enumerate("abbaab"):
        run.signal(name, n)
    assert run.result() == [0, 1, 2, 3, 4, 5]
    pawl.replay(run.record(), function).assert_same()


@pytest.mark.parametrize("reads", [False, True])
@pytest.mark.parametrize("form", ["branch", "task"])
def test_a_strict_function_continues_only_after_reading_a_consumed_message(form, reads):
    @pawl.function(strict=True)
    async def continues(got: int | None) -> int:
        if got is not None:
            return got
        if form == "task":
            await asyncio.wait([loser := asyncio.create_task(receive("a"))], timeout=60)
        else:
            await pawl.select(loser := pawl.spawn(receive, "a"), pawl.after(60))
        await asyncio.sleep(3600)
        pawl.continue_with(loser.result() if reads else 0)

    expected = contextlib.nullcontext() if reads else pytest.raises(SandboxError, match="consumed the message a")
    with expected, Sandbox(continues) as sandbox:
        run = sandbox.start(continues, None)
        sandbox.advance(1000)
        run.signal("a", 7)
        assert run.result() == 7
