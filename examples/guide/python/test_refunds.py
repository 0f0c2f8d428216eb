"""The guarantee and the exceptions of docs/refunds.md."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import timedelta
from typing import Any

import pytest

import pawl
from pawl.testing import Sandbox, SandboxError

payments: list[str] = []
ADDRESS: dict[str, str] = {}


@pawl.step
def give_back() -> None:
    payments.append("refund")


@pawl.step(compensation=give_back)
def take() -> None:
    payments.append("charge")


@pawl.step
def print_label() -> str:
    return ADDRESS["city"]


@pawl.step
def print_label_or_give_up() -> str:
    try:
        return ADDRESS["city"]
    except Exception as error:
        raise pawl.Terminal("cannot ship") from error


@pawl.step
def send_form(answer: pawl.Callback) -> None:
    payments.append("form")


@contextmanager
def started(body: Callable[[], object], **options: Any) -> Iterator[tuple[Sandbox, pawl.Execution[Any]]]:
    """Starts an order that takes a payment, and then runs body."""
    payments.clear()

    @pawl.durable(name="paid_order", **options)
    def order() -> None:
        take()
        body()

    with Sandbox(order, take, give_back, print_label, print_label_or_give_up, send_form) as sandbox:
        yield sandbox, order.start()


def test_a_bug_in_a_step_refunds_nothing_for_a_week() -> None:
    with started(print_label) as (sandbox, run):
        sandbox.wait_stalled(run)
        sandbox.advance(timedelta(days=7))
        assert (run.info().status, payments) == ("RUNNING", ["charge"])


def catch_all() -> None:
    try:
        ADDRESS["city"]
    except Exception:
        give_back()
        raise


def clean_up() -> None:
    try:
        ADDRESS["city"]
    finally:
        give_back()


def catch_failed_calls() -> None:
    try:
        ADDRESS["city"]
    except pawl.StepFailed:
        give_back()
        raise


@pytest.mark.parametrize(
    ("body", "expected"),
    [(catch_all, ["charge", "refund"]), (clean_up, ["charge", "refund"]), (catch_failed_calls, ["charge"])],
)
def test_only_broad_handlers_run_before_the_stall(body: Callable[[], None], expected: list[str]) -> None:
    with pytest.raises(SandboxError, match="KeyError"), started(body) as (_, run):
        run.result()
    assert payments == expected


def race_a_timer() -> None:
    if pawl.race(lambda: print_label(), lambda: pawl.sleep(3600)) is None:
        raise pawl.Terminal("too late")


def open_a_callback_early() -> None:
    answer = pawl.callback(dict, timeout=3600)
    print_label()
    send_form(answer.handle)
    answer.result()


@pytest.mark.parametrize("body", [print_label_or_give_up, print_label.options(on_error="raise")])
def test_a_bug_that_becomes_a_decision_refunds(body: Callable[[], object]) -> None:
    with started(body) as (_, run), pytest.raises(pawl.ExecutionFailed):
        run.result()
    assert payments == ["charge", "refund"]


@pytest.mark.parametrize(("body", "options"), [(print_label, {"time_limit": 3600}), (race_a_timer, {})])
def test_time_passes_during_a_stall(body: Callable[[], object], options: dict[str, int]) -> None:
    with started(body, **options) as (sandbox, run):
        sandbox.wait_stalled(run)
        sandbox.advance(timedelta(hours=2))
        with pytest.raises(pawl.ExecutionFailed):
            run.result()
    assert payments == ["charge", "refund"]


def test_a_callback_expires_while_an_earlier_step_fails() -> None:
    with started(open_a_callback_early) as (sandbox, run):
        (stall,) = sandbox.wait_stalled(run)
        sandbox.advance(timedelta(hours=2))
        run.resolve(stall.remedy.call_id, result="Paris")
        with pytest.raises(pawl.ExecutionFailed):
            run.result()
    assert payments[-1] == "refund"
