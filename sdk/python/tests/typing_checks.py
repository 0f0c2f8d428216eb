"""Checks the types that users see. mypy reads this file, and nothing runs it."""

from dataclasses import dataclass
from typing import assert_type

import pawl


@pawl.step
def tax(total: int) -> int:
    return total // 5


@pawl.step(was="mail")
async def send(text: str) -> bool:
    return bool(text)


@pawl.function
def blocking(total: int) -> str:
    assert_type(tax(total), int)
    assert_type(pawl.each(tax, [1]), list[int])
    assert_type(pawl.spawn(send, "hi").result(), bool)
    assert_type(pawl.race(lambda: tax(1), pawl.spawn(tax, 2)), int)
    assert_type(pawl.remote_step("go", float)(total=1), float)
    tax("100")  # type: ignore[arg-type]
    pawl.compensate(send, 1)  # type: ignore[arg-type]
    return pawl.wait_for("name", str)


@pawl.function(version=2)
async def awaiting() -> bool:
    assert_type(await pawl.spawn(tax, 1), int)
    assert_type(await pawl.aio.each(send, ["a"]), list[bool])
    assert_type(await pawl.aio.wait_for("name", str), str)
    return await pawl.aio.race(send("a"), send("b"))


async def clients(client: pawl.Client, async_client: pawl.AsyncClient) -> None:
    assert_type(blocking.options(key="k").start(1).result(), str)
    assert_type(client.run(awaiting), bool)
    assert_type(client.start(tax, 1).tasks(), list[pawl.TaskInfo])
    assert_type(next(client.search("status = FAILED", limit=1)), pawl.ExecutionInfo)
    assert_type(await (await async_client.start(blocking, 1)).result(), str)
    assert_type(await awaiting.run_async(), bool)
    blocking.start("1")  # type: ignore[arg-type]
    client.execution("id").cancel(1)  # type: ignore[arg-type]


class Billing:
    @pawl.step(retries=pawl.Retries(3, backoff="fixed"), timeout=30)
    def charge(self, cents: int) -> str:
        assert_type(pawl.resource(Billing), Billing)
        assert_type(pawl.last_checkpoint(int), int | None)
        return str(cents)


approved = pawl.Signal("approved", bool)


@pawl.function
async def typed_calls() -> None:
    assert_type(await tax.call_async(1), int)
    tax.call_async(1)  # type: ignore[unused-coroutine]
    assert_type(await Billing.charge.call_async(1), str)
    assert_type(await approved.wait_async(timeout=1), bool)


def typed_senders(run: pawl.Execution[None]) -> None:
    assert_type(Billing().charge(1), str)
    Billing.charge("1")  # type: ignore[arg-type]
    run.signal(approved, True)
    run.signal(approved, "yes")  # type: ignore[misc]


@pawl.entity
@dataclass
class Counter:
    count: int = 0

    async def add(self, amount: int) -> int:
        return self.count + amount


rename = pawl.request("interacting", "rename", str, returns=int)


@pawl.function
async def interacting() -> None:
    request = await rename.wait_async()
    assert_type(request.value, str)
    request.reply("1")  # type: ignore[arg-type]
    assert_type(await pawl.callback(float), float)
    assert_type(await pawl.spawn(rename.to(key="k"), "new"), int)
    await approved.to(blocking, key="k").call_async("yes")  # type: ignore[arg-type]
    pawl.compensate(pawl.ref(Counter, "k").method(Counter.add), "1")  # type: ignore[arg-type]


def typed_endpoints() -> None:
    counter = pawl.ref(Counter, "k")
    assert_type(counter.state(), Counter)
    assert_type(counter.method(Counter.add).options(delay=1).run(amount=1), int)
    assert_type(rename.to(id="id").find("k").result(), int)
    rename.to(key="k").run(1)  # type: ignore[arg-type]


check = pawl.inline_step("check", bool, retries=3)


@pawl.function(tool=True)
async def inline() -> None:
    assert_type(check(lambda: True, input={"n": 1}), bool)
    assert_type(await check(lambda: send("hi")), bool)
    assert_type(await check.call_async(lambda: True), bool)
    check(True)  # type: ignore[call-overload]
