"""Step keys, strict functions and edits of strict calls, without a server."""

import asyncio
import contextlib
from collections.abc import Callable
from functools import partial
from typing import Any

import pytest
from recorded import Execution, a, b, undo

import pawl
from pawl.api.v1.function_pb2 import RecordedCall

go = partial(pawl.wait_for, "go")
child = pawl.workflow("child")
charge = a.options(strict=True)


def reject() -> None:
    raise pawl.Terminal("too much")


def race_loop(step: Any) -> Callable[[], Any]:
    return lambda: [pawl.race(lambda: step(1), lambda: pawl.sleep(1)), go(), step(1)]


def select_loop(step: Any) -> Callable[[], Any]:
    return lambda: [pawl.select(pawl.spawn(lambda: step(1)), pawl.after(1)).result(), go(), step(1)]


def timeout_loop(step: Any) -> Callable[[], Any]:
    async def body() -> list[Any]:
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(asyncio.shield(step(1)), 1)
        return [None, await go(), await step(1)]

    return body


@pytest.mark.parametrize("loop", [race_loop, select_loop, timeout_loop])
def test_a_repeated_call_stalls_until_it_has_a_key_even_if_the_first_completes(loop: Any) -> None:
    run = Execution(loop(a), strict=True).end("sleep").run().end("a").end("go").run()
    assert "repeats a, whose outcome is unknown; call a.options(key=...)" in run.fault
    assert run.run(loop(a.options(key="k"))).calls["a__2"].repeats == "a"
    assert run.end("a__2", "paid").run().returned([None, None, "paid"])


def test_a_call_may_be_repeated_once_its_result_is_read_or_in_another_item() -> None:
    def body() -> None:
        pawl.select(future := pawl.spawn(a), pawl.after(1))
        future.result()
        pawl.each(lambda _: pawl.race(a, go), "xy", limit=1)

    assert Execution(body, strict=True).end("sleep").end("a").run().end("go").run().refs() == ["a__3", "go__2"]


def test_a_key_cannot_change_or_have_other_arguments() -> None:
    keyed = a.options(key="k")
    run = Execution(lambda: keyed(1)).end("a", "paid")
    assert "other arguments" in run.run(lambda: keyed(2)).fault
    assert "other arguments" in run.run(lambda: [keyed(1), keyed(2)]).fault
    assert "same work" in run.run(lambda: a.options(key="other")(1)).fault
    assert run.run(lambda: a(1)).returned("paid")


def test_the_calls_of_a_strict_function_are_strict_unless_they_opt_out() -> None:
    relaxed = pawl.Step(lambda: None, "b", strict=False)
    run = Execution(lambda: pawl.race(a, child, relaxed, child.options(strict=False), go), strict=True)
    assert [ref for ref, call in run.calls.items() if call.strict] == ["a", "child"]


@pytest.mark.parametrize(
    ("old", "new"),
    [
        (lambda: [charge(), go()], lambda: [child(), go()]),
        (lambda: [charge(), go()], lambda: [go(), child()]),
        (lambda: [charge(), go()], lambda: [b(), go()]),
        (lambda: [child.options(strict=True)(), go()], lambda: [go(), charge()]),
    ],
)
def test_an_edit_does_not_repeat_a_strict_call(old: Callable[[], Any], new: Callable[[], Any]) -> None:
    run = Execution(old)
    (ref,) = run.refs()
    assert "whose effect it may repeat" in run.end(ref).run().end("go").run(new).fault
    assert len(run.run(dropped=ref).refs()) == 1


def test_a_strict_function_may_reorder_calls_but_not_skip_one() -> None:
    run = Execution(lambda: [a(), go()], strict=True).end("a").run().end("go")
    assert 'dropped=["a"]' in run.run(lambda: [go(), b()]).fault
    assert run.run(lambda: [go(), a(), b()]).refs() == ["b"]


def test_a_waiting_branch_has_not_skipped_its_record() -> None:
    run = Execution(lambda: [pawl.spawn(lambda: a()), go()], strict=True).end("a").end("go")
    assert run.run(lambda: [pawl.spawn(lambda: [pawl.sleep(1), a()]), go(), b()]).refs() == ["sleep", "b"]


def test_new_code_cannot_fail_at_a_point_that_the_execution_has_passed() -> None:
    run = Execution(lambda: [a(), go()]).end("a").run()
    assert "cancel --force" in run.run(lambda: [a(), reject()]).fault
    assert run.end("go").run(lambda: [go(), reject()]).ending.kind == "fail"

    run = Execution(lambda: pawl.each(lambda n: [a(n), b(n)], [0, 1])).end("a").end("a__2").run().end("b__2")
    assert "recorded call b," in run.run(lambda: pawl.each(lambda n: [a(n), n or reject(), b(n)], [0, 1])).fault


def test_a_return_with_an_open_child_follows_the_options() -> None:
    def body() -> None:
        pawl.spawn(child)
        go()
        pawl.compensate(undo)

    assert Execution(body).end("go").run().ending is None
    assert Execution(body, rules="0.3").end("go").run().returned(None)
    run = Execution(body, strict=True).end("go").end("child", {}).run()
    assert "child.detach" in run.fault and "compensate.undo" in run.records
    assert run.run(lambda: [pawl.spawn(child), go()][0].cancel()).returned(None)
    with pytest.raises(ValueError, match=r'allowed values are "0\.3" and "0\.4"'):
        Execution(body, rules=0.3)


def test_a_refused_join_stalls_until_the_call_changes() -> None:
    run = Execution(lambda: child.options(key="k")(), strict=True).end("child", outcome=RecordedCall.FAILED)
    run.records["child"].refused = True
    assert "another input" in run.run().fault
    assert run.run(lambda: child.options(key="k", on_conflict="fail_if_running")()).refs() == ["child__2"]
