"""Programs of 0.5.0 that rely on signals.md: "A wait on several names receives the oldest message"."""

import asyncio

import pytest

import pawl
from pawl.testing import Sandbox


def send_backlog(function: pawl.Function, names: str, *args: object) -> object:
    with Sandbox(function) as sandbox:
        run = sandbox.start(function, *args)
        sandbox.advance(1)
        for n, name in enumerate(names):
            run.signal(name, n)
        return run.result()


@pytest.mark.parametrize("rules", [None, "0.3", "0.4"])
def test_a_checkout_does_not_overtake_older_items(rules: str | None) -> None:
    @pawl.function(rules=rules)
    def cart() -> list[int]:
        items: list[int] = []
        pawl.sleep(3600)
        while pawl.select(checkout := pawl.receive("c"), item := pawl.receive("i")) is not checkout:
            items.append(item.result())
        return items

    assert send_backlog(cart, "iici") == [0, 1]


def test_asyncio_wait_returns_only_the_task_with_the_oldest_message() -> None:
    @pawl.function
    async def pops_one() -> list[int]:
        pending, got = {asyncio.create_task(pawl.wait_for(name)) for name in "abc"}, []
        await asyncio.sleep(3600)
        while pending:
            done, pending = await asyncio.wait(pending, return_when=asyncio.FIRST_COMPLETED)
            got.append(done.pop().result())
        return got

    assert send_backlog(pops_one, "cab") == [0, 1, 2]


@pytest.mark.parametrize("form", ["result", "gather", "done"])
def test_the_message_of_a_canceled_task_is_not_repeated_once_the_code_has_seen_it(form: str) -> None:
    @pawl.function
    async def reads_the_loser(seen: list[object]) -> list[object]:
        if seen:
            return [*seen, await pawl.wait_for("a")]
        a, b = (asyncio.create_task(pawl.wait_for(name)) for name in "ab")
        await asyncio.sleep(3600)
        await asyncio.wait([a, b], return_when=asyncio.FIRST_COMPLETED)
        a.cancel()
        if form == "gather":
            pawl.continue_with(await asyncio.gather(a, return_exceptions=True))
        pawl.continue_with([a.result() if form == "result" else int(a.done())])

    assert send_backlog(reads_the_loser, "baa", []) == [1, 2]
