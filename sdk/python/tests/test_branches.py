"""The recorded branch of each call, and the replay after a retry, without a server."""

import asyncio
import contextlib
import random
from collections.abc import Callable
from typing import Any

import pytest
from recorded import Execution, a, b, undo

import pawl
from pawl.api.v1.function_pb2 import CallNote, RecordedCall

FAILED = RecordedCall.FAILED


def address(call: Any) -> list[tuple[int, int]]:
    return [(level.id, level.item) for level in call.branch]


def withdraw(run: Execution, ref: str, *later: str, handler: bool = False) -> Execution:
    """Changes the records as a retry does. later are the calls that depend on the failure."""
    record = run.records[ref]
    record.outcome, record.entry, record.retried = RecordedCall.OPEN, 0, True
    for other in later:
        run.records[other].after_failure, run.records[other].handler = True, handler
    return run


def test_a_call_names_its_item_and_not_the_branch_of_the_pool() -> None:
    run = Execution(lambda: [pawl.spawn(b), pawl.each(a, "xyz", limit=2)]).end("a__2").run()
    assert [address(call) for call in run.calls.values()] == [[(1, 0)], [(2, 1)], [(2, 2)], [(2, 3)]]
    (level,) = run.calls["a__3"].branch
    assert (level.opened_after, level.started_after, level.items) == (0, 1, 3)


def test_gather_and_task_groups_open_batches() -> None:
    async def body() -> None:
        first, second = asyncio.gather(a(1), a(2)), asyncio.gather(a(3))
        async with asyncio.TaskGroup() as group:
            group.create_task(a(4))
            group.create_task(a(5))
            await asyncio.wait([first, second, asyncio.create_task(a(6))])

    calls = Execution(body).calls
    assert [address(call)[0] for call in calls.values()] == [(1, 1), (1, 2), (2, 1), (3, 1), (3, 2), (4, 0)]
    assert calls["a"].branch[0].items == 2


def test_an_item_depends_on_a_shared_future_but_not_on_its_own_race() -> None:
    def body() -> None:
        shared = pawl.spawn(a)
        pawl.each(lambda wait: b(wait()), [shared.result, lambda: pawl.race(pawl.spawn(undo), pawl.after(9))])

    calls = Execution(body).end("a").end("undo").run().calls
    assert (calls["b"].joined, calls["b__2"].joined) == (True, False)


def test_a_task_depends_on_the_task_that_wakes_it() -> None:
    async def body() -> None:
        lock = asyncio.Lock()

        async def item(n: int) -> None:
            async with lock:
                await asyncio.sleep(1)
                await a(n)

        await asyncio.gather(item(1), item(2))

    calls = Execution(body).end("sleep").run().end("a").run().calls
    assert (calls["a"].joined, calls["sleep__2"].joined) == (False, True)


def test_a_handler_is_marked_and_does_not_affect_the_next_item() -> None:
    def item(n: int) -> None:
        try:
            a(n)
        except pawl.StepFailed:
            undo(n)
        b(n)

    run = Execution(lambda: pawl.each(item, [1, 2], limit=1)).end("a", outcome=FAILED).run().end("undo").run()
    calls = run.end("b").run().calls.values()
    assert [(call.seen_failure, call.handler) for call in calls] == [(0, False), (1, True), (1, False), (0, False)]


def wrapped(n: int) -> None:
    try:
        a(n)
    except pawl.StepFailed as error:
        raise pawl.Terminal("declined") from error


def futures() -> None:
    for future in [pawl.spawn(a, 1), pawl.spawn(a, 2), pawl.spawn(wrapped, 3)]:
        future.result()


async def gathered() -> None:
    await asyncio.gather(a(1), a(2), asyncio.gather(a(3)))


async def tasks() -> None:
    for task in [asyncio.create_task(a(n)) for n in (1, 2, 3)]:
        await task


@pytest.mark.parametrize("body", [lambda: pawl.each(wrapped, [1, 2, 3]), futures, gathered, tasks])
def test_a_failure_lists_all_unhandled_calls(body: Callable[[], Any]) -> None:
    ending = (
        Execution(body).end("a__2", outcome=FAILED).end("a", outcome=FAILED).end("a__3", outcome=FAILED).run().ending
    )
    assert sorted([ending.cause, *ending.unhandled]) == ["a", "a__2", "a__3"]


def test_a_failure_omits_the_errors_of_a_batch_that_the_code_has_caught() -> None:
    async def body() -> None:
        with contextlib.suppress(pawl.StepFailed):
            await asyncio.gather(a(1), a(2))
        await b()

    run = Execution(body).end("a", outcome=FAILED).run().end("a__2", outcome=FAILED).end("b", outcome=FAILED).run()
    assert (run.ending.cause, run.ending.unhandled) == ("b", ())


@pytest.mark.parametrize(("stopped", "unhandled"), [(False, ("a__2",)), (True, ())])
def test_a_failure_omits_an_error_whose_handler_it_has_stopped(stopped: bool, unhandled: tuple[str, ...]) -> None:
    async def item(n: int) -> None:
        try:
            await a(n)
        except pawl.StepFailed:
            await b(n)  # Until the handler ends, this call may be a fallback.
            raise

    async def body() -> None:
        async with asyncio.TaskGroup() as group:
            group.create_task(item(1))
            group.create_task(item(2))

    run = Execution(body).end("a", outcome=FAILED).run()
    if stopped:
        run.end("b").end("a__2", outcome=FAILED).run()
    else:
        run.end("a__2", outcome=FAILED).run().end("b").end("b__2").run()
    assert (run.ending.cause, run.ending.unhandled) == ("a", unhandled)


def test_a_failure_omits_a_slow_call_that_a_fallback_has_replaced() -> None:
    run = Execution(lambda: [pawl.spawn(a).done() or b(), undo()]).end("a", outcome=FAILED).end("b").run()
    assert run.end("undo", outcome=FAILED).run().ending.unhandled == ()


@pytest.mark.parametrize("seed", range(4))
def test_nested_batches_keep_their_uuids_through_two_retries(seed: int) -> None:
    order, ids = random.Random(seed), {}

    def item(n: int) -> None:
        if n % 5 < 4:  # The other items make no call.
            with contextlib.suppress(pawl.StepFailed):
                for step in (a, b):
                    id = pawl.uuid()
                    assert ids.setdefault((step, n), id) == id
                    step([n, id])

    def body() -> None:
        pawl.each(lambda first: pawl.each(item, range(first, first + 5), limit=2), [0, 5, 10], limit=2)

    run = Execution(body, strict=True)
    for failure_rate in (0.6, 0.5, 0):
        while refs := run.refs():
            run.end(order.choice(refs), outcome=FAILED if order.random() < failure_rate else RecordedCall.COMPLETED)
            assert not run.run().fault
        assert run.returned(None) and bool(run.refs(FAILED)) == bool(failure_rate)
        for ref in run.refs(FAILED):
            withdraw(run, ref)
    assert len(run.records) == 2 * len(ids) == 48


def test_a_retried_batch_starts_its_remaining_items_within_the_limit() -> None:
    run = Execution(lambda: pawl.each(a, range(5), limit=2)).end("a", outcome=FAILED).end("a__2").run()
    assert withdraw(run, "a").run().refs() == ["a", "a__3"]


def test_the_record_of_a_handler_is_not_used_by_place() -> None:
    def body() -> None:
        try:
            a()
        except pawl.StepFailed:
            b("failed")
            raise
        b("paid")

    run = Execution(body, strict=True).end("a", outcome=FAILED).run().end("b")
    assert withdraw(run, "a", "b", handler=True).end("a").run().refs() == ["b__2"]


@pytest.mark.parametrize("uses_uuid", [False, True])
@pytest.mark.parametrize("keyed", [False, True])
def test_a_retried_loop_asks_unless_keys_identify_its_calls(uses_uuid: bool, keyed: bool) -> None:
    def loop() -> None:
        for name in "xy":
            with contextlib.suppress(pawl.StepFailed):
                a(name)
                b.options(key=name if keyed else "")([name, uses_uuid and pawl.uuid()])

    run = Execution(loop).end("a", outcome=FAILED).run().end("a__2").run().end("b")
    call = withdraw(run, *run.records).end("a").run().calls["b__2"]
    assert (call.may_repeat, call.moved_value) == ("" if keyed and not uses_uuid else "b", uses_uuid)
    run.end("b__2").run()
    if uses_uuid:
        assert run.calls["b__3"].may_repeat == "b"
        run.records["b__3"].same_as = "b"
        run.end("b__3").run()
    assert run.returned(None)


def test_an_operator_decides_whether_a_call_repeats_a_record() -> None:
    run = Execution(lambda: [a(), b("y1"), b("z2")], strict=True).end("a").run().end("b").run().end("b__2")
    withdraw(run, *run.records).end("a").run(lambda: [a(), b("y2"), b("z3")])
    run.records["b__3"].same_as = "b"
    run.end("b__3").run().records["b__4"].undecided = True
    run.run(lambda: [a(), b("y2"), b("z2"), b("end")])
    assert [run.calls[ref].may_repeat for ref in ("b__3", "b__4", "b__5")] == ["b", "b__2", ""]


def test_only_a_verified_run_releases_a_held_call() -> None:
    run = Execution(lambda: a(1), strict=True)
    run.records["a"].held = True
    for body in (lambda: a(2), lambda: [pawl.spawn(a, 1), 1 / 0]):
        assert run.run(body).fault and not run.reports
    assert list(run.run(lambda: a(1)).reports[0].notes) == [CallNote(ref="a", kind=CallNote.REACHED)]


def test_the_retried_winner_of_a_race_runs_without_the_loser() -> None:
    run = Execution(lambda: pawl.race(lambda: a(), lambda: b()), strict=True).end("a", outcome=FAILED).run()
    assert not withdraw(run, "a").run().fault
    assert run.end("a", 1).run().returned(1)


def test_a_call_whose_key_has_shifted_may_repeat_the_equal_record() -> None:
    run = Execution(lambda: [a(), b.options(key="1")("y"), b.options(key="2")("z")]).end("a").run().end("b").run()
    withdraw(run.end("b__2"), *run.records).end("a").run(lambda: [a(), b.options(key="2")("y")])
    assert run.calls["b__3"].may_repeat == "b"


def test_a_skipped_pair_of_calls_does_not_hide_a_later_moved_value() -> None:
    run = Execution(lambda: [a(), undo(pawl.uuid()), b.options(key="y")(a("hold"))])
    run.end("a").run().end("undo").run().end("a__2").run().end("b")
    withdraw(run, *run.records).end("a").run(lambda: [a(), b.options(key="x")(a("hold"))])
    assert (run.calls["b__2"].may_repeat, run.calls["b__2"].moved_value) == ("b", True)


def test_an_open_child_does_not_stall_while_a_parallel_branch_can_reach_an_older_record() -> None:
    child = pawl.workflow("child")
    run = Execution(lambda: [pawl.spawn(lambda: a()), pawl.wait_for("go"), child()], strict=True)
    run.end("a").end("go").run()
    assert not run.run(lambda: [pawl.spawn(lambda: [pawl.sleep(1), a()]), pawl.wait_for("go"), child()]).fault
    assert "older recorded call a," in run.run(lambda: [pawl.wait_for("go"), child()]).fault


def test_an_orphaned_uuid_stays_with_its_item_and_needs_no_decision() -> None:
    def item(name: str, pays: bool) -> None:
        payment = str(pawl.uuid())
        if pays:
            b.options(key=f"pay {name}")([payment])
        b.options(key=f"close {name}")(payment)

    run = Execution(lambda: pawl.each(lambda name: item(name, False), "xy"), strict=True).end("b").end("b__2")
    for record in run.records.values():
        record.orphaned, record.after_failure = record.name == "uuid", record.name == "b"
    run.run(lambda: pawl.each(lambda name: item(name, True), "xy"))
    assert [run.calls[ref].may_repeat for ref in ("b__3", "b__4")] == ["", ""]
    run.end("b__3").end("b__4").run(lambda: pawl.each(lambda name: item(name, True), "xy"))
    assert not run.fault and run.returned([None, None]) and len(run.records) == 6
