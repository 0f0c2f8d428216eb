"""A wait on several names receives the oldest message."""

import asyncio
import functools

import pytest

import pawl
from pawl.testing import Sandbox, SandboxError

NAMES = "abc"
BACKLOG = "baaxcbbaca"  # No function reads x.
failing: set[int] = set()
add = pawl.request("collect", "add", int, returns=int)


@pawl.Step
def handle(n: int) -> None:
    if n in failing:
        failing.remove(n)
        raise pawl.Terminal("unavailable")


@pawl.function(strict=True)
def read_backlog(form: str, kept: str, handler: str, backlog: str) -> list[int]:
    """The waits for the names in kept stay open across rounds."""
    got = []
    receive = (lambda name: pawl.spawn(pawl.wait_for, name)) if form == "branches" else pawl.receive
    waits = {name: receive(name) for name in kept}

    def consume(name):
        for _ in range(backlog.count(name)):
            got.append(waits.pop(name).result() if name in waits else pawl.wait_for(name))

    pawl.sleep(3600)
    if form == "consumers":
        pawl.each(consume, NAMES)
    while len(got) < len(backlog.replace("x", "")):
        if form == "lambdas":
            n = pawl.race(*(waits.get(name) or functools.partial(pawl.wait_for, name) for name in NAMES))
        else:
            futures = [waits.get(name) or pawl.receive(name, timeout=86400) for name in NAMES]
            n = pawl.race(*futures) if form == "race" else pawl.select(*futures).result()
        got.append(n)
        if backlog[n] in kept:
            waits[backlog[n]] = receive(backlog[n])
        if handler:
            handle(n) if handler == "step" else pawl.sleep(1)
    return got


@pawl.Function
async def read_backlog_async(form: str, kept: str, handler: str, backlog: str) -> list[int]:
    got = []
    receive = (lambda name: asyncio.create_task(pawl.wait_for(name))) if form == "async wait" else pawl.receive
    waits = {name: receive(name) for name in kept}
    await asyncio.sleep(3600)
    while len(got) < len(backlog.replace("x", "")):
        futures = [waits.get(name) or receive(name) for name in NAMES]
        if form == "async wait":
            (done,), pending = await asyncio.wait(futures, return_when=asyncio.FIRST_COMPLETED)
            for task in futures:
                if task in pending and task not in waits.values():
                    task.cancel()
            n = done.result()
        else:
            n = await pawl.race(*futures) if form == "async race" else (await pawl.select(*futures)).result()
        got.append(n)
        if backlog[n] in kept:
            waits[backlog[n]] = receive(backlog[n])
        if handler:
            await (handle(n) if handler == "step" else asyncio.sleep(1))
    return got


@pawl.Function
def poll_messages() -> list[object]:
    a, b, d, timer = pawl.receive("a"), pawl.receive("b"), pawl.receive("d"), pawl.after(60)
    pawl.sleep(3600)
    polled = [a.done(), pawl.race(b, lambda: None)]
    return [*polled, pawl.select(timer, d, pawl.receive("c")).result(), pawl.race(d, timer)]


@pawl.Function
def collect(items: list[int]) -> list[int]:
    closing = pawl.receive("close")
    pawl.sleep(3600)
    for _ in range(3):
        if pawl.select(closing, adding := add.receive()) is closing:
            return items
        request = adding.result()
        request.reply(len(items))
        handle(request.value)
        items.append(request.value)
    pawl.continue_with(items)


@pawl.Function
def race_once(got: list[int]) -> list[int]:
    a, b = pawl.receive("a"), pawl.receive("b")
    pawl.sleep(3600)
    got.append(pawl.race(a, b, pawl.after(60)))
    return got if len(got) == 3 else pawl.continue_with(got)


@pytest.fixture(scope="module", params=[True, False], ids=["replayed", "loaded"])
def sandbox(request):
    functions = read_backlog, read_backlog_async, poll_messages, collect, race_once
    with Sandbox(handle, *functions, replay=request.param) as running:
        yield running


def send(sandbox, run, names):
    sandbox.advance(1)
    for n, name in enumerate(names):
        run.signal(name, n)
    return run


FORMS = ["select", "race", "lambdas", "branches", "consumers", "async select", "async race", "async wait"]


@pytest.mark.parametrize(("kept", "handler"), [("", ""), ("c", "step"), ("abc", "sleep")])
@pytest.mark.parametrize("form", FORMS)
def test_a_backlog_is_read_in_arrival_order(sandbox, form, kept, handler):
    function = read_backlog_async if form.startswith("async") else read_backlog
    run = send(sandbox, sandbox.start(function, form, kept, handler, BACKLOG), BACKLOG)
    assert run.result() == [0, 1, 2, 4, 5, 6, 7, 8, 9]
    pawl.replay(run.record(), function, handle).assert_same()


def test_an_unread_message_delays_no_poll_and_lets_no_timer_win(sandbox):
    assert send(sandbox, sandbox.start(poll_messages), "xabcd").result() == [True, 2, 3, 4]


def test_the_loser_of_a_race_leaves_its_message_unread(sandbox):
    assert send(sandbox, sandbox.start(race_once, []), "aba").result() == [0, 1, 2]


def test_requests_and_signals_keep_their_order_across_rejections_and_continue_with(sandbox):
    run = sandbox.start(collect, [])
    for payload in (1, "bad", "bad", 2, 3, "bad", 4, "bad"):
        sandbox.start("collect.add", id=run.id, payload=payload)
    run.signal("close", None)
    sandbox.start("collect.add", id=run.id, payload=5)
    assert run.result() == [1, 2, 3, 4]


@pytest.mark.parametrize("kept", ["", "c", "abc"])
def test_a_retry_continues_in_arrival_order(sandbox, kept):
    failing.add(2)
    run = send(sandbox, sandbox.start(read_backlog, "select", kept, "step", BACKLOG), BACKLOG)
    with pytest.raises(pawl.ExecutionFailed):
        run.result()
    run.retry()
    assert run.result() == [0, 1, 2, 4, 5, 6, 7, 8, 9]


@pytest.mark.parametrize("form", ["cancel", "abandon", "spawn"])
def test_a_strict_function_stalls_if_a_loser_consumes_its_message_during_the_handler(form):
    @pawl.function(strict=True)
    async def cancels_late() -> None:
        await asyncio.sleep(3600)
        while True:
            if form == "spawn":
                await pawl.aio.select(*(pawl.spawn(pawl.aio.wait_for, name) for name in "ab"))
            else:
                tasks = [asyncio.create_task(pawl.aio.wait_for(name)) for name in "ab"]
                _, (pending,) = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            await asyncio.sleep(60)
            if form == "cancel":
                pending.cancel()

    with pytest.raises(SandboxError, match="waits for b again"), Sandbox(cancels_late) as sandbox:
        send(sandbox, sandbox.start(cancels_late), "ab").result()
