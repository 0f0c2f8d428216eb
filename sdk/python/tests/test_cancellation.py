"""Cancellation, and the other ways in which a function ends."""

import asyncio
import contextlib
import threading

import pytest
from recorded import Execution, a, b, undo
from support import DEADLINE

import pawl
from pawl.testing import Sandbox


def test_a_leftover_timer_does_not_absorb_the_cancellation():
    run = Execution(lambda: [pawl.after(600), pawl.compensate(undo, a()), b()]).cancel("sleep").end("a").run()
    assert not run.refs() and "compensate.undo" in run.records
    assert run.run().ending.kind == "canceled"


def test_a_main_path_that_reads_a_queue_is_canceled():
    async def feed(queue):
        queue.put_nowait(await pawl.wait_for("item"))

    async def body():
        queue = asyncio.Queue()
        pawl.spawn(feed, queue)
        with contextlib.suppress(pawl.Canceled):
            await queue.get()
        return await a()

    assert Execution(body).cancel("item").run().run().end("a", 1).run().returned(1)


def test_a_consumer_of_a_queue_does_not_absorb_the_cancellation():
    async def consume(done):
        try:
            await a()
        finally:
            done.set()

    async def body():
        done = asyncio.Event()
        consumer = asyncio.create_task(consume(done))
        await done.wait()
        await asyncio.gather(consumer, return_exceptions=True)

    assert Execution(body).cancel("a").run().ending.kind == "canceled"


def test_a_shielded_task_finishes_after_its_timeout():
    async def transfer():
        await a()
        await b()

    async def body():
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(asyncio.shield(transfer()), 1)

    assert Execution(body).end("sleep").run().end("a").run().refs() == ["b"]


def test_an_interrupted_wait_does_not_count_as_the_winner_of_a_select():
    async def body():
        await asyncio.wait([asyncio.create_task(pawl.wait_for("go"))])

    for waits in body, lambda: pawl.select(pawl.receive("go")) and "approved":
        assert Execution(waits).cancel("go").run().ending.kind == "canceled"


async def in_group(wait):
    async with asyncio.TaskGroup() as group:
        group.create_task(wait)


@pytest.mark.parametrize("form", [asyncio.gather, asyncio.create_task, in_group, pawl.race, lambda wait: wait])
def test_code_that_catches_the_cancellation_continues_until_the_next_one(form):
    async def body():
        try:
            await form(pawl.wait_for("go"))
        except* pawl.Canceled:
            assert pawl.canceled()
        await a()
        await b()

    run = Execution(body).cancel("go").run()
    assert run.refs() == ["a"]
    assert run.cancel().end("a").run().run().ending.kind == "canceled"


@pytest.mark.parametrize("form", [asyncio.gather, in_group, pawl.race, lambda work: pawl.each(lambda _: work, [0])])
def test_a_nested_payment_in_a_canceled_task_group_registers_its_compensation(form):
    async def pay():
        pawl.compensate(undo, await a())

    async def nested():
        await form(pay())
        await b()

    async def body():
        async with asyncio.TaskGroup() as group:
            group.create_task(nested())
            group.create_task(pawl.wait_for("go"))

    run = Execution(body).cancel("go").run().end("a").run()
    assert run.ending.kind == "canceled" and "compensate.undo" in run.records and "b" not in run.records


def test_a_shield_protects_clean_up_from_a_cancellation_but_not_from_a_stop():
    def body():
        try:
            pawl.compensate(undo, a())
        finally:
            with pawl.shield():
                b()
        a("ship")

    run = Execution(body).cancel().end("a").run()
    assert run.refs() == ["b"] and run.end("b").run().run().ending.kind == "canceled"
    run = Execution(body).cancel(name="stop").end("a").run()
    assert run.ending.kind == "canceled" and "compensate.undo" in run.records and "b" not in run.records


def test_a_cancellation_does_not_interrupt_a_shielded_call_that_is_still_queued() -> None:
    def body() -> None:
        a()
        pawl.spawn(undo)
        with pawl.shield():
            b()

    run = Execution(body).end("a").cancel().run()
    assert (run.calls["undo"].interrupted, run.calls["b"].interrupted) == (True, False)


def test_asyncio_shield_protects_its_call():
    async def body():
        await a()
        await asyncio.shield(b())

    assert Execution(body).cancel().end("a").run().refs() == ["b"]


def test_a_race_that_a_cancellation_decides_waits_for_its_payment():
    run = Execution(lambda: pawl.race(lambda: [pawl.compensate(undo, a()), b()], lambda: pawl.sleep(600)))
    assert run.cancel("sleep").run().refs() == ["a"]
    assert run.end("a").run().ending.kind == "canceled" and "compensate.undo" in run.records and "b" not in run.records


def test_a_return_waits_for_effects_unless_they_have_lost_a_select():
    run = Execution(lambda: pawl.spawn(lambda: [a(), b()]) and "done")
    assert run.end("a").run().refs() == ["b"] and run.end("b").run().returned("done")
    assert Execution(lambda: pawl.select(pawl.spawn(a), pawl.after(1)).result()).end("sleep").run().returned(None)


def test_a_polling_loop_gets_its_signal():
    @pawl.Function
    def poll():
        while (paid := pawl.select(pawl.receive("paid"), pawl.after(10)).result()) is None:
            pass
        return paid

    with Sandbox(poll) as sandbox:
        run = sandbox.start(poll)
        sandbox.advance(35)
        run.signal("paid", 5)
        assert run.result() == 5


def test_a_malformed_signal_is_rejected_and_the_next_one_is_used():
    weigh = pawl.Function(lambda: pawl.wait_for("weight", int), "weigh")
    with Sandbox(weigh) as sandbox:
        run = sandbox.start(weigh)
        run.signal("weight", "heavy")
        run.signal("weight", 5)
        assert run.result() == 5


def test_a_running_step_sees_the_cancellation_and_is_compensated():
    started, keys = threading.Event(), []
    refund = pawl.Step(lambda: keys.append(pawl.attempt().compensated_key), "refund")

    def charge():
        keys.append(pawl.attempt().idempotency_key)
        started.set()
        while not (pawl.attempt().cancel_requested or pawl.attempt().stopping):
            run.info()
        raise ConnectionError("stopped early")

    step = pawl.Step(charge, compensation=refund)
    order = pawl.Function(lambda: [pawl.wait_for("go"), step()], "order")
    with Sandbox(order, step, refund) as sandbox:
        run = sandbox.start(order)
        run.signal("go", 1)
        assert started.wait(DEADLINE)
        run.cancel()
        with pytest.raises(pawl.ExecutionFailed, match="TERMINATED"):
            run.result()
    assert keys == [keys[0]] * 2


def test_a_compensation_must_take_the_arguments_of_its_step():
    with pytest.raises(TypeError, match="must take the same arguments"):
        pawl.Step(lambda order: None, "charge", compensation=undo)
