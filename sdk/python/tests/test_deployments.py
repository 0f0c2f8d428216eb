"""Replays with changed code."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest
from recorded import Execution, a, b, undo

import pawl
from pawl._replay.foreign_threads import watch_threads
from pawl._replay.order import Order
from pawl._replay.records import STEP, VALUE, Call, Promise, Record
from pawl.api.v1.function_pb2 import RecordedCall

go = partial(pawl.wait_for, "go")
strict = pawl.Step(lambda value: None, "a", strict=True)
declaring = pawl.Step(lambda value: None, "a", compensation=undo)


def until_signal(body):
    """Runs the body until it waits for "go", and sends that signal. Each call returns its reference name."""
    run = Execution(body)
    while (ref := run.refs()[0]) != "go":
        run.end(ref, ref).run()
    return run.end("go", "go")


STALLS = {
    "removed call": (lambda: [a("fee"), go()], lambda: [go(), a("seller")], "may be the same work"),
    "removed call and wait": (lambda: [a("fee"), go()], lambda: a("seller"), "go is unused"),
    "moved and edited": (lambda: [b(), a(1), go()], lambda: [a(2), b(), go()], "now comes before b"),
    "added call with an id": (
        lambda: [a(["seller", pawl.uuid()]), go()],
        lambda: [a(["fee", pawl.uuid()]), a(["seller", pawl.uuid()]), go()],
        "also makes the new call",
    ),
    "added id": (
        lambda: [a(pawl.uuid()), go()],
        lambda: [pawl.uuid(), a(pawl.uuid()), go()],
        "added call of pawl.uuid",
    ),
    "removed time": (lambda: [pawl.now(), go()], lambda: [go(), a(pawl.now())], "at another place"),
    "edited and added": (lambda: [a(1), b(), go()], lambda: [a(0), b(), a(2), go()], "also makes the new call"),
    "step becomes task": (lambda: [a(1), go()], lambda: [pawl.task("a")(value=1), go()], "same work"),
    "removed block": (lambda: [a(), pawl.now(), b(), go()], lambda: [pawl.now(), go()], "at another place"),
    "strict step": (lambda: [strict(1), go()], lambda: [strict(2), go()], "strict step a"),
    "unknown guard": (lambda: [pawl.since("psp"), b(), go()], lambda: [a(), go()], 'since("psp")'),
    "renamed child": (lambda: [pawl.workflow("x")(), go()], lambda: [pawl.workflow("y")(), go()], "recorded call x"),
    "replaced compensation": (lambda: [pawl.compensate(undo), go()], lambda: [pawl.compensate(b), go()], "same work"),
    "edited amount before a wait": (
        lambda: [a(100), go()],
        lambda: [a(120), go(), pawl.compensate(undo, 120)],
        "registers undo",
    ),
    "edited amount": (lambda: [a(100), go()], lambda: [a(120), pawl.compensate(undo, 120), go()], "registers undo"),
}


@pytest.mark.parametrize("change", STALLS)
def test_an_ambiguous_change_stalls_and_sends_nothing(change):
    old, new, reason = STALLS[change]
    run = until_signal(old).run(new)
    assert reason in run.fault and not run.reports
    assert not run.run(old).fault


def test_a_removed_call_that_is_listed_does_not_hide_a_later_call():
    assert until_signal(lambda: [a("fee"), go()]).run(lambda: [go(), a("seller")], dropped="a").refs() == ["a__2"]


def test_a_removed_timer_does_not_end_a_later_one():
    assert until_signal(lambda: [pawl.sleep(1), go()]).run(lambda: [go(), pawl.sleep(9)]).refs() == ["sleep__2"]


def test_an_added_sleep_does_not_keep_the_timer_of_a_parallel_sleep():
    async def naps(*seconds):
        await asyncio.gather(*map(asyncio.sleep, seconds))

    async def old():
        await naps(3600)

    async def new():
        await naps(1, 3600)

    (added,) = Execution(old).run(new).reports[0].calls
    assert added.millis == 1000


def test_changed_arguments_keep_the_result_and_the_registration():
    run = until_signal(lambda: [a(100), pawl.compensate(undo, 100), go()])
    assert run.run(lambda: [a(120), pawl.compensate(undo, 120), go()]).returned(["a", None, "go"])
    assert [ref for ref, record in run.records.items() if record.changed_arguments] == ["a", "compensate.undo"]
    assert len(run.records) == 3


def test_a_value_moves_with_its_call():
    run = until_signal(lambda: [a(pawl.uuid()), b(), go()])
    assert run.run(lambda: [b(), a(pawl.uuid()), go()]).returned(["b", "a", "go"])


def test_a_rerun_of_one_parallel_call_repeats_only_that_call():
    run = Execution(lambda: pawl.each(strict, [1, 2])).end("a__2", "two")
    del run.records["a"]
    assert run.run().end("a__3", "one").run().returned(["one", "two"])


def test_a_call_that_loses_its_record_keeps_its_place():
    run = Execution(lambda: pawl.each(lambda item: item(), [partial(strict, 1), b, partial(strict, 2)]))
    del run.records["a"], run.records["b"]
    assert list(run.run().records) == ["a__2", "a__3", "b"]


@pytest.mark.parametrize("adds_uuid", [False, True])
def test_an_orphaned_value_is_confirmed_by_any_call_but_a_value(adds_uuid):
    def body():
        return [pawl.spawn(a, pawl.uuid()), pawl.uuid(), pawl.spawn(b), go()]

    run = Execution(body)
    del run.records["a"], run.records["uuid__2"]
    run.records["uuid"].orphaned = True
    if adds_uuid:
        assert "added call of pawl.uuid" in run.run(lambda: [pawl.uuid(), body()]).fault
    else:
        assert not run.run().fault and list(run.records) == ["uuid", "b", "go", "a", "uuid__2"]


def test_a_step_is_undone_once_when_its_compensation_moves_into_the_declaration_and_back():
    run = until_signal(lambda: [pawl.compensate(undo, a(1)), go()]).run(lambda: [declaring(1), go()])
    assert run.ending and len(run.records) == 3
    assert "compensate.undo" in until_signal(lambda: [a(1), go()]).run(lambda: [declaring(1), go()]).records
    run = until_signal(lambda: [declaring(1), go()]).run(lambda: [pawl.compensate(undo, a(1)), go()])
    assert run.reports[0].calls[0].replaces == "a"


def test_a_bug_keeps_the_registrations_before_it():
    run = Execution(lambda: [pawl.compensate(undo, pawl.uuid()), pawl.spawn(b), 1 / 0])
    assert run.fault and list(run.records) == ["uuid", "compensate.undo"]


def test_fixed_code_does_not_continue_work_that_the_bug_has_undone():
    def buggy():
        try:
            return 1 / 0
        finally:
            undo()

    assert "may have undone" in Execution(buggy).end("undo").run().run(lambda: b()).fault


def test_a_step_on_a_foreign_thread_stalls_without_running():
    ran = []
    pay = pawl.Step(lambda value: ran.append(value), "a")

    def refused():
        with pytest.raises(RuntimeError):
            pay(1)

    watch_threads()
    with ThreadPoolExecutor() as pool:
        assert "thread of its own" in Execution(lambda: list(pool.map(pay, [1]))).fault
        thread = threading.Thread(target=refused)
        assert "thread of its own" in Execution(lambda: [thread.start(), thread.join()]).fault
        pool.submit(pay, "outside").result()
    assert ran == ["outside"]


def test_as_completed_starts_coroutines_in_order():
    started = []

    async def pay(number):
        started.append(number)
        await a(number)

    async def body():
        await next(iter(asyncio.as_completed([pay(number) for number in range(40)])))

    Execution(body)
    assert started == list(range(40))


def test_a_failure_is_not_mistaken_for_a_bug():
    async def body():
        try:
            for call in [a(), b()]:
                await call
        except pawl.StepFailed as error:
            raise RuntimeError("declined") from error

    assert Execution(body).end("a", outcome=RecordedCall.FAILED).run().ending.cause == "a"


def test_the_clock_of_the_loop_advances_with_timers():
    async def body():
        while asyncio.get_running_loop().time() < 2:
            await asyncio.sleep(1)

    assert Execution(body).end("sleep").run().end("sleep__2").run().returned(None)


def test_values_whose_calls_were_never_sent_do_not_stall_if_another_branch_claims_the_next_record():
    def item(sends, number):
        b(number)
        if number == 2:
            return a("last")
        value = pawl.uuid()
        return a([number, value]) if sends else None

    def body(sends):
        return lambda: pawl.each(partial(item, sends), range(3))

    # A task group that fails withdraws the calls that it has not sent, but their values are recorded.
    run = Execution(body(False)).end("b").end("b__2").end("b__3").run()
    assert list(run.records)[3:] == ["uuid", "uuid__2", "a"]
    assert not run.end("a").run(body(True)).fault
    assert len(run.refs()) == 2


def test_a_call_that_the_run_has_sent_passes_the_uuid_of_a_removed_call():
    order, value = Order(()), Record("uuid", VALUE, "uuid", future=Promise())
    for record in (value, Record("a", STEP, "a")):
        order.load(record)
    order.add(Call(STEP, "b"))
    order.use(value, by_place=False)
    assert "at another place" in str(order.problem())
