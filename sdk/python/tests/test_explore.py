"""Fault exploration in the test kit."""

import asyncio
import re
from collections.abc import Iterator
from typing import Any

import pytest

import pawl
from pawl.testing import Outcome, Sandbox, SandboxError

charges: dict[str, int] = {}  # by idempotency key


@pawl.Step
def refund(cents: int) -> None:
    charges.pop(pawl.attempt().compensated_key, None)


def _charge(cents: int) -> None:
    charges[pawl.attempt().idempotency_key] = cents


async def _charge_async(cents: int) -> None:
    await asyncio.sleep(0)
    _charge(cents)


charge = pawl.Step(_charge, name="charge", strict=True, compensation=refund)
charge_async = pawl.Step(_charge_async, name="charge_async", compensation=refund)
charge_without_refund = pawl.Step(_charge, name="charge_without_refund")


@pawl.Function
def ship() -> str:
    pawl.sleep(3600)
    return pawl.wait_for("shipped", str, timeout=5)


@pawl.Function
def checkout(cents: int) -> str:
    charge(cents)
    return ship()


@pawl.Function
def installments(count: int) -> None:
    for _ in range(count):
        charge(100 // count)


@pawl.Function
async def split() -> None:
    await asyncio.gather(charge_async(30), charge_async(70))


@pawl.Function
def careless() -> None:
    charge_without_refund(100)


@pawl.Function
def buggy_handler() -> None:
    try:
        charge(100)
    except pawl.StepFailed:
        raise KeyError("fallback") from None


@pawl.Function
def forever() -> None:
    pawl.wait_for("never")


@pytest.fixture
def sandbox() -> Iterator[Sandbox]:
    with Sandbox(*(value for value in globals().values() if isinstance(value, pawl.Step | pawl.Function))) as running:
        yield running


def balanced(outcome: Outcome[Any]) -> None:
    assert sum(charges.values()) == (0 if outcome.error else 100)


def test_every_step_and_wait_gets_its_faults(sandbox: Sandbox) -> None:
    seen = []

    def check(outcome: Outcome[str]) -> None:
        balanced(outcome)
        seen.append((*outcome.faults, outcome.error.status if outcome.error else outcome.output))

    assert sandbox.explore(checkout, cents=100, signals={"shipped": ["P7"]}, setup=charges.clear, check=check) == 7
    assert seen == [
        ("P7",),
        ("crash after charge", "P7"),
        ("cancel during charge", "TERMINATED"),
        ("fail before charge", "FAILED"),
        ("fail after charge", "FAILED"),
        ("cancel during sleep", "TERMINATED"),
        ("cancel during shipped", "TERMINATED"),
    ]


def test_a_wait_without_a_payload_times_out(sandbox: Sandbox) -> None:
    assert sandbox.explore(ship, faults=[], check=lambda outcome: "timed out" in str(outcome.error)) == 1


def test_twenty_steps_need_81_runs(sandbox: Sandbox) -> None:
    assert sandbox.explore(installments, 20, setup=charges.clear, check=balanced) == 81


def test_parallel_async_steps_get_faults(sandbox: Sandbox) -> None:
    assert sandbox.explore(split, setup=charges.clear, check=balanced) == 9


def test_a_missing_refund_is_found(sandbox: Sandbox) -> None:
    with pytest.raises(SandboxError, match=re.escape("faults=['fail after charge_without_refund']")):
        sandbox.explore(careless, setup=charges.clear, check=balanced, depth=2)


def test_a_repeated_refund_needs_two_faults_and_can_be_reproduced(sandbox: Sandbox) -> None:
    calls = sandbox.mock(refund).calls
    faults = ["fail before charge", "crash after refund"]

    def explore(**options: Any) -> int:
        return sandbox.explore(installments, 1, setup=calls.clear, check=lambda _: len(calls) <= 1, **options)

    assert explore() == 5
    for options in ({"depth": 2}, {"faults": faults}):
        with pytest.raises(SandboxError, match=re.escape(f"faults={faults}")):
            explore(**options)


def test_stalls_and_endless_waits_fail_the_test(sandbox: Sandbox) -> None:
    with pytest.raises(SandboxError, match=r"without a fault failed\n.*never"):
        sandbox.explore(forever, check=balanced)
    with pytest.raises(SandboxError, match=r"faults=\['fail before charge'\]\n.*stalled.*fallback"):
        sandbox.explore(buggy_handler, setup=charges.clear, check=balanced)


def test_an_incomplete_exploration_fails_the_test(sandbox: Sandbox, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("pawl._explore._MAX_TRIES", 2)
    for options, message in [
        ({"max_runs": 2}, "raise max_runs"),
        ({"faults": ["crash after typo"]}, r"only \[\] occurred"),
        ({"faults": "crash after charge"}, "pass a list"),
        ({"depth": 0}, "at least 1"),
        ({"signals": {"shipped": "P7"}}, "not a list"),
        ({"check": _charge_async}, "check returned a coroutine"),
    ]:
        with pytest.raises((SandboxError, TypeError, ValueError), match=message):
            sandbox.explore(installments, 1, **{"setup": charges.clear, "check": balanced, **options})
