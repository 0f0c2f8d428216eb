"""The replay core, without a server."""

import _thread
import asyncio
import collections
import contextvars
import logging
import sys
import threading

import pytest
from recorded import Execution, a, b, undo

import pawl
from pawl._replay.invocation import silence_replays
from pawl._replay.journal import Journal
from pawl._replay.records import SLEEP, STEP, Record
from pawl.api.v1.function_pb2 import RecordedCall


def test_calls_are_matched_by_name_and_arguments():
    run = Execution(lambda: pawl.each(a, [1, 2])).end("a", "one").end("a__2", "two")
    assert run.run(lambda: [a(2), a(1)]).returned(["two", "one"])


def test_results_are_delivered_in_the_order_of_the_journal():
    def body():
        order = []
        pawl.each(lambda step: order.append(step()), [a, b])
        return order

    assert Execution(body).end("b", "b").end("a", "a").run().returned(["b", "a"])


def test_a_local_result_waits_for_the_server_while_another_call_could_end_first() -> None:
    journal = Journal(0)
    journal.open = {"a": Record("a", STEP, "a"), "sleep": Record("sleep", SLEEP, "sleep")}
    assert not journal.complete("a", "{}")
    journal.update([RecordedCall(ref="sleep", entry=1, outcome=RecordedCall.COMPLETED)])
    assert journal.complete("a", "{}") and journal.known == 2


def test_a_renamed_step_stalls_until_it_lists_its_old_name():
    run = Execution(lambda: a()).end("a", 1).run(lambda: b(), declared=["b"])
    assert "new call b, but has not used the recorded call a" in run.fault
    assert run.run(lambda: pawl.Step(lambda: None, "b", was="a")()).returned(1)


def test_a_call_before_one_of_the_same_step_stalls_unless_it_is_guarded():
    run = Execution(lambda: a(1)).end("a", "old")
    assert "guard the added call with pawl.since" in run.run(lambda: [a(0), a(1)]).fault
    assert run.run(lambda: [pawl.since("zero") and a(0), a(1)]).returned([False, "old"])


def test_a_result_that_no_longer_fits_stalls():
    typed = pawl.remote_step("a", dict[str, int])
    assert "field total" in Execution(lambda: typed()).end("a", {"total": "many"}).run().fault


def test_values_are_recorded():
    seen = []
    Execution(lambda: [seen.append((pawl.now(), pawl.uuid(), pawl.random())), a()]).run()
    assert seen[0] == seen[1]


def test_race_drops_the_calls_of_the_loser_and_runs_its_finally_block():
    def loser():
        try:
            return pawl.wait_for("never")
        finally:
            undo()

    run = Execution(lambda: pawl.race(loser, a)).end("a", "won").run()
    assert (run.refs(RecordedCall.DROPPED), run.refs()) == (["never"], ["undo"])
    assert run.end("undo").run().returned("won")


def test_select_and_race_leave_futures_open():
    def body():
        timer, signal = pawl.after(60), pawl.receive("go")
        assert pawl.select(timer, signal) is signal
        return [pawl.race(timer, a), timer.done(), timer.result()]

    run = Execution(body).end("go").run().end("a", 1).run()
    assert run.end("sleep").run().returned([1, False, None])


def test_a_failure_ends_the_function_with_its_registrations_and_a_bug_does_not():
    def body():
        pawl.compensate(undo, 1)
        pawl.compensate(b, 2)
        return a()["missing"]

    buggy = Execution(body).end("a", {}).run()
    assert "KeyError: 'missing'" in buggy.fault and "test_replay.py" in buggy.fault and not buggy.refs()
    failed = Execution(body).end("a", outcome=RecordedCall.FAILED).run()
    assert failed.refs(RecordedCall.COMPLETED) == ["compensate.undo", "compensate.b"] and failed.ending.cause == "a"


def test_each_with_a_step_needs_no_threads_and_splits_its_reports():
    threads = threading.active_count()
    run = Execution(lambda: pawl.each(a, range(600)))
    assert [len(report.calls) for report in run.reports] == [256, 256, 88]
    assert threading.active_count() <= threads + 2


def test_a_function_that_gets_no_thread_stalls_and_frees_its_threads(monkeypatch):
    start, limit = _thread.start_new_thread, iter(range(5))

    def limited(*args):
        if next(limit, None) is None:
            raise RuntimeError("can't start new thread")
        return start(*args)

    monkeypatch.setattr(_thread, "start_new_thread", limited)
    assert "set a limit in pawl.each" in Execution(lambda: pawl.each(lambda item: a(item), range(1000))).fault


def test_a_loop_that_catches_everything_can_be_unloaded():
    def blocking():
        while True:
            try:  # noqa: SIM105
                a()
            except BaseException:
                pass

    async def awaiting():
        while True:
            try:  # noqa: SIM105
                await a()
            except BaseException:
                pass

    assert Execution(blocking).refs() == Execution(awaiting).refs() == ["a"]


def test_a_call_from_another_thread_stalls():
    def body():
        thread = threading.Thread(target=contextvars.copy_context().run, args=(pytest.raises, BaseException, a))
        thread.start()
        thread.join()

    assert "a thread of its own" in Execution(body).fault


def test_standard_loggers_are_silent_in_a_replay(caplog):
    def body():
        for step in (a, b):
            logging.getLogger("shop").warning("before %s", step.name)
            step()

    silence_replays()
    Execution(body).run().end("a").run().run()
    assert caplog.messages == ["before a", "before b"]


def test_ten_thousand_steps_replay_with_bounded_work_for_each():
    run = Execution(lambda: pawl.each(a, range(10_000)))
    for ref in run.refs():
        run.end(ref, "x" * 256)
    events = collections.Counter()

    def body():
        sys.setprofile(lambda _, event, __: events.update([event]))
        try:
            return sum(len(a(number)) for number in range(10_000))
        finally:
            sys.setprofile(None)

    assert run.run(body).returned(2_560_000)
    assert 10 < events["call"] / 10_000 < 100


def test_asyncio_gather_and_sleep_are_durable():
    async def body():
        results = await asyncio.gather(a(), b())
        await asyncio.sleep(3600)
        return results

    run = Execution(body).end("b", 2).end("a", 1).run()
    assert run.reports[0].calls[0].millis == 3_600_000
    assert run.end("sleep").run().returned([1, 2])


def test_an_asyncio_timeout_drops_the_call_that_it_interrupts():
    async def body():
        try:
            return await asyncio.wait_for(pawl.aio.wait_for("go"), 5)
        except TimeoutError:
            return await a()

    late, early = Execution(body).end("sleep").run(), Execution(body).end("go", "signal").run()
    assert (late.refs(RecordedCall.DROPPED), late.refs()) == (["go"], ["a"])
    assert early.returned("signal") and early.refs(RecordedCall.DROPPED) == ["sleep"]


def test_a_failure_in_a_task_group_lets_a_running_step_register_its_compensation():
    async def pay():
        pawl.compensate(undo, await a())
        await a("never")

    async def body():
        async with asyncio.TaskGroup() as group:
            group.create_task(pay())
            group.create_task(b())

    run = Execution(body).end("b", outcome=RecordedCall.FAILED).run()
    assert run.reports[0].interrupts == ["a"] and run.ending is None
    assert run.end("a").run().ending.cause == "b" and list(run.records) == ["a", "b", "compensate.undo"]


def test_asyncio_timers_do_not_swallow_a_cancellation():
    async def sleeping():
        await asyncio.sleep(5)

    async def limited():
        async with asyncio.timeout(5):
            await a()
        await b()

    assert Execution(sleeping).end("sleep", outcome=RecordedCall.CANCELED).run().ending.kind == "canceled"
    assert Execution(limited).end("sleep", outcome=RecordedCall.CANCELED).end("a").run().ending.kind == "canceled"


async def forgets_await():
    a()
    await b()


async def uses_a_thread():
    await asyncio.to_thread(print)


async def waits_forever():
    await asyncio.Event().wait()


@pytest.mark.parametrize(
    ("body", "reason"),
    [
        (forgets_await, "calls a without await"),
        (uses_a_thread, "move this code into a step"),
        (waits_forever, "deadlock"),
        (lambda: a(object()), "arguments of a: the value is not JSON"),
        (lambda: pawl.each(a, {1, 2}), "pass sorted(items)"),
        (lambda: pawl.race(a, 5), "pawl.race takes callables or futures"),
        (lambda: pawl.spawn(waits_forever).result(), "make both def or both async def"),
        (lambda: a.start(), "a function cannot use a client"),
        (lambda: a.detach(), "call it from a new @pawl.durable function, and detach that function"),
    ],
)
def test_mistakes_stall_with_advice(body, reason):
    assert reason in Execution(body).fault
