"""The rules of forward-only functions that the replay engine enforces, without a server."""

import asyncio
import contextlib
from collections.abc import Callable
from dataclasses import dataclass
from typing import Annotated, Any

import pytest
from pydantic import Field
from recorded import Execution, a, b, undo

import pawl
from pawl.api.v1.function_pb2 import RecordedCall

Positive = Annotated[int, Field(gt=0)]
FAILED = RecordedCall.FAILED


def deliver(count: Positive) -> None: ...


@pawl.entity
@dataclass
class Crate:
    def stock(self, count: Positive) -> None: ...


child = pawl.Function(deliver)
restock = pawl.request("warehouse", "restock", Positive).to(key="k")
inline = pawl.inline_step("forward_inline")


def forward(body: Callable[[], Any]) -> Execution:
    return Execution(body, rules="0.6")


@pytest.mark.parametrize(
    "call",
    [
        lambda **o: a.options(**o)(),
        lambda **o: inline.options(**o)(lambda: 1),
        lambda **o: pawl.task("HTTP").options(**o)(),
        lambda **o: child.options(**o)(1),
        lambda **o: child.options(**o).detach(1),
        lambda **o: pawl.ref(Crate, "k").stock.options(**o)(1),
        lambda **o: restock.options(**o)(1),
        lambda **o: pawl.Signal("arrived", int).to(id="x").options(**o)(1),
    ],
)
def test_on_error_is_sent_for_every_effect_and_ignored_by_matching(call: Any) -> None:
    runs = forward(call), forward(lambda: call(on_error="raise")), Execution(lambda: call(on_error="raise"))
    assert [[c.raise_errors for c in run.calls.values()] for run in runs] == [[False], [True], [False]]
    assert (runs[1].run(call).fault, runs[1].reports) == ("", [])


@pytest.mark.parametrize("count", ["many", 0])
@pytest.mark.parametrize("call", [child, child.detach, pawl.ref(Crate, "k").stock, restock])
def test_an_argument_that_does_not_fit_a_child_stalls(call: Any, count: Any) -> None:
    run = forward(lambda: call(count))
    assert run.fault.startswith("arguments of ") and not run.calls
    assert Execution(lambda: call(0), strict=True).calls


def test_continue_with_stalls_if_its_input_does_not_fit() -> None:
    def body(count: int = 0) -> None:
        pawl.continue_with("many")

    assert "arguments of pawl.continue_with: field count" in forward(body).fault


@pytest.mark.parametrize("order", [("sleep",), ("a", "sleep"), ("sleep", "a", "b")])
@pytest.mark.parametrize(
    "work",
    [
        lambda: asyncio.gather(a(1), b()),
        lambda: asyncio.gather(asyncio.gather(asyncio.shield(a(1))), b()),
        lambda: asyncio.gather(pawl.spawn(a, 1), b()),
        lambda: asyncio.shield(transfer()),
        lambda: transfer(),
    ],
)
def test_an_equal_call_stalls_after_a_timeout_around_a_shield(work: Any, order: tuple[str, ...]) -> None:
    async def body() -> None:
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(asyncio.shield(work()), 1)
        await pawl.wait_for("go")
        await a(1)

    run = forward(body)
    for ref in (*order, "go"):
        run.end(ref).run()
    assert "repeats a, whose outcome is unknown" in run.fault and "a__2" not in run.calls


async def transfer() -> None:
    await a(1)
    await b()
    await pawl.wait_for("cleared")


async def task_group() -> None:
    async with asyncio.TaskGroup() as group:
        group.create_task(a(1))
        group.create_task(b())


@pytest.mark.parametrize("failure_first", [False, True])
@pytest.mark.parametrize(
    "batch",
    [
        lambda: asyncio.gather(a(1), b()),
        lambda: asyncio.gather(asyncio.create_task(a(1)), asyncio.create_task(b())),
        lambda: pawl.each(lambda first: a(1) if first else b(), [True, False]),
        task_group,
    ],
)
def test_only_the_failed_call_of_a_batch_may_be_repeated(batch: Any, failure_first: bool) -> None:
    async def body() -> None:
        with contextlib.suppress(pawl.StepFailed, ExceptionGroup):
            await batch()
        await b()
        await a(1)

    def finish(run: Execution) -> Execution:
        for ref in "ba" if failure_first else "ab":
            run.end(ref, outcome=FAILED if ref == "b" else RecordedCall.COMPLETED).run()
        return run.end("b__2").run()

    assert "repeats a, whose outcome is unknown" in finish(forward(body)).fault
    assert finish(Execution(body, strict=True)).refs() == ["a__2"]


def test_a_call_may_be_repeated_after_the_code_has_received_its_result() -> None:
    async def body() -> None:
        await asyncio.shield(asyncio.gather(a(1), b(), return_exceptions=True))
        task = asyncio.create_task(a(1))
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(asyncio.shield(task), 1)
        await task
        await a(1)

    assert forward(body).end("a").end("b", outcome=FAILED).run().end("sleep").end("a__2").run().refs() == ["a__3"]


@pytest.mark.parametrize("wrap", [lambda work: work, asyncio.create_task, asyncio.gather])
def test_a_return_does_not_abandon_a_shielded_task(wrap: Any) -> None:
    async def body() -> None:
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(asyncio.shield(wrap(transfer())), 1)

    def finish(run: Execution) -> Execution:
        return run.end("a").run().end("sleep").end("b").run()

    assert "abandon a task halfway, after its call b" in finish(forward(body)).fault
    assert finish(Execution(body, strict=True)).returned(None)


def test_a_bug_in_an_unread_branch_stalls() -> None:
    def body() -> None:
        pawl.spawn(lambda: {}["typo"])

    assert "a branch raised an exception that is not terminal: KeyError" in forward(body).fault
    assert Execution(body, strict=True).returned(None)


def test_a_bug_in_a_task_group_does_not_cancel_the_other_steps() -> None:
    prices: dict[str, int] = {}

    async def lookup() -> int:
        await b()
        return prices["book"]

    async def body() -> None:
        async with asyncio.TaskGroup() as group:
            group.create_task(a(1))
            group.create_task(lookup())

    run = forward(body).end("b").run()
    assert run.refs() == ["a"] and "KeyError" in run.end("a").run().fault
    prices["book"] = 1
    assert run.run().returned(None)


async def in_task_group(*work: Any) -> None:
    async with asyncio.TaskGroup() as group:
        for coroutine in work:
            group.create_task(coroutine)


async def first_completed(*work: Any) -> None:
    _, pending = await asyncio.wait(map(asyncio.create_task, work), return_when=asyncio.FIRST_COMPLETED)
    for task in pending:
        task.cancel()
    await asyncio.gather(*pending, return_exceptions=True)


@pytest.mark.parametrize("bug", [NameError, TypeError, KeyError])
@pytest.mark.parametrize(
    "combine",
    [
        in_task_group,
        first_completed,
        asyncio.gather,
        lambda *work: asyncio.gather(*work, return_exceptions=True),
        pawl.race,
        lambda *work: pawl.each(lambda coroutine: coroutine, work),
    ],
)
def test_a_bug_in_a_branch_stalls_before_other_code_reacts(combine: Any, bug: type[Exception]) -> None:
    async def sibling() -> None:
        try:
            await pawl.wait_for("go")
        except asyncio.CancelledError:
            await undo()
            raise

    async def work() -> None:
        await a()
        if broken:
            raise bug("typo")
        await b()

    async def body() -> None:
        try:
            await combine(sibling(), work())
        except Exception:
            raise pawl.Terminal("failed") from None

    broken = True
    run = forward(body).end("a").run()
    assert bug.__name__ in run.fault and not run.reports
    broken = False
    assert (run.run().fault, run.refs()) == ("", ["go", "b"])


def test_only_a_decision_ends_a_branch_of_a_race() -> None:
    def fail(error: Exception) -> None:
        raise error

    def loser() -> None:
        try:
            a()
        finally:
            fail(ValueError("typo"))

    def winner(error: Exception) -> Callable[[], None]:
        def body() -> None:
            with contextlib.suppress(Exception):
                pawl.race(a, lambda: fail(error))

        return body

    assert "ValueError" in forward(winner(ValueError("typo"))).fault
    assert "ValueError" in forward(lambda: pawl.race(loser, b)).end("b").run().fault
    assert Execution(lambda: pawl.race(loser, b), strict=True).end("b").run().returned(None)
    for decision in pawl.Terminal("no"), TimeoutError():
        assert forward(winner(decision)).returned(None)


@pytest.mark.parametrize("release", [undo, lambda: pawl.spawn(lambda: undo()).result()])
@pytest.mark.parametrize("bug", [NameError, TypeError, AttributeError])
def test_a_programming_error_runs_no_step_in_a_finally_block(bug: type[Exception], release: Any) -> None:
    def body() -> None:
        try:
            a()
            if broken:
                raise bug("typo")
            b()
        finally:
            release()

    broken = True
    assert Execution(body, strict=True).end("a").run().refs() == ["undo"]
    run = forward(body).end("a").run()
    assert bug.__name__ in run.fault and not run.reports
    broken = False
    assert run.run().end("b").run().end("undo").run().returned(None)


@pytest.mark.parametrize("call", [lambda work: work(), lambda work: pawl.spawn(work).result()])
def test_fixed_code_names_the_step_that_another_error_has_run(call: Any) -> None:
    prices: dict[str, int] = {}

    def work() -> None:
        try:
            a(prices["book"])
        finally:
            undo()

    run = forward(lambda: call(work)).end("undo").run()
    assert "KeyError" in run.fault
    prices["book"] = 1
    assert "undo ran while a bug was unwinding" in run.run().fault and run.fault.endswith("cancel --force")


def test_a_caught_continue_with_stalls() -> None:
    def returns() -> None:
        with contextlib.suppress(BaseException):
            pawl.continue_with()

    def fails() -> None:
        returns()
        raise pawl.Terminal("failed")

    def unread() -> None:
        pawl.spawn(pawl.continue_with)

    def cleans_up() -> None:
        try:
            pawl.continue_with()
        finally:
            a()

    for body in returns, fails, unread:
        assert "without starting the next round" in forward(body).fault
        assert Execution(body, strict=True).ending
    assert forward(cleans_up).end("a").run().ending.kind == "continue"
    assert forward(cleans_up).end("a", outcome=FAILED).run().ending.kind == "fail"


def test_an_interrupted_step_does_not_end_an_execution_that_was_not_canceled() -> None:
    assert "a was canceled" in forward(lambda: a()).end("a", outcome=RecordedCall.CANCELED).run().fault
    assert forward(lambda: a()).cancel("a").run().ending.kind == "canceled"


def test_a_malformed_signal_does_not_fail_the_execution() -> None:
    def body() -> None:
        try:
            pawl.wait_for("go", int)
        finally:
            b()

    assert "BadSignal" in forward(body).end("go", "text").run().end("b").run().fault


def test_a_stall_does_not_advise_a_rerun() -> None:
    run = forward(lambda: [pawl.race(a, lambda: pawl.sleep(1)), b()]).end("sleep").run()
    assert run.run(lambda: a()).fault.endswith("restore the earlier code")


@pytest.mark.parametrize(
    ("start", "ending"), [(forward, "cancel --force"), (Execution, "cancel --force, or rerun it from an earlier call")]
)
def test_only_a_classic_stall_after_a_cleanup_advises_a_rerun(start: Callable[..., Execution], ending: str) -> None:
    def buggy() -> float:
        try:
            return 1 / 0
        finally:
            undo()

    assert start(buggy).end("undo").run().run(lambda: b()).fault.endswith(ending)


def test_a_compensation_that_is_declared_later_names_its_step() -> None:
    compensated = pawl.Step(lambda value=None: None, "a", compensation=undo)
    assert forward(lambda: a()).end("a").run(lambda: compensated()).calls["compensate.undo"].replaces == "a"


@pytest.mark.parametrize(
    ("declare", "message"),
    [
        (lambda: pawl.durable(strict=False)(deliver), "always strict"),
        (lambda: pawl.durable(on_continue="hold")(deliver), "always discards"),
        (lambda: pawl.durable(rules="0.4")(deliver), "always has the rules"),
        (lambda: pawl.durable(time_limit=0)(deliver), "time_limit is 0"),
        (lambda: pawl.durable(masked_fields=[1])(deliver), "list of field names"),
        (lambda: pawl.durable(description=1)(deliver), "use a string"),
        (lambda: pawl.durable(timelimit=1)(deliver), "unexpected keyword argument 'timelimit'"),
        (lambda: pawl.function(time_limit=5)(deliver), "use @pawl.durable"),
        (lambda: pawl.entity(description="x")(Crate), 'rules="0.6"'),
        (lambda: pawl.entity(rules="0.6", strict=False)(Crate), "always strict"),
        (lambda: a.options(on_error="ignore"), 'use "raise"'),
    ],
)
def test_invalid_options_are_rejected(declare: Any, message: str) -> None:
    with pytest.raises((TypeError, ValueError), match=message):
        declare()


def waits_for_a_signal() -> None:
    pawl.wait_for("paid")


def waits_for_a_child() -> None:
    child(1)


async def sleeps_with_asyncio() -> None:
    await asyncio.sleep(60)


async def sleeps_in_a_task() -> None:
    await asyncio.gather(asyncio.sleep(60))


@pytest.mark.parametrize("body", [waits_for_a_signal, waits_for_a_child, sleeps_with_asyncio, sleeps_in_a_task])
def test_a_wait_reports_its_source_line(body: Any) -> None:
    line = f"test_forward_replay.py:{body.__code__.co_firstlineno + 1}"
    assert [call.location for call in forward(body).calls.values()] == [line]
    assert [call.location for call in Execution(body).calls.values()] == [""]
