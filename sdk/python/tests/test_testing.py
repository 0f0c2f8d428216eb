"""The test kit."""

import asyncio
import itertools
from datetime import timedelta

import pytest
from support import eventually

import pawl
from pawl.testing import Sandbox, SandboxError


@pawl.Step
def charge(cents: int) -> str:
    return pawl.attempt().idempotency_key


@pawl.Function
def subscribe(months: int) -> list[str]:
    receipts = []
    for month in range(months):
        receipts.append(charge(100 + month))
        pawl.sleep(timedelta(days=30))
    return receipts


@pytest.mark.pawl(charge, subscribe)
def test_time_is_skipped_over_sleeps_and_retries(pawl_sandbox):
    bank = pawl_sandbox.mock(charge, ConnectionError("down"), "first", lambda cents: f"{cents} cents")
    run = subscribe.start(2)
    pawl_sandbox.advance(timedelta(days=29))
    assert bank.calls == [{"cents": 100}, {"cents": 100}]
    assert run.result() == ["first", "101 cents"]
    assert asyncio.run(subscribe.run_async(1)) == ["100 cents"]


@pytest.mark.pawl(charge, subscribe, nodes=3)
def test_a_step_repeats_with_its_key_after_a_crash_and_a_failover(pawl_sandbox):
    keys = []

    def fail_over(cents: int) -> str:
        keys.append(charge(cents))
        if len(keys) == 2:
            pawl_sandbox.kill_leader()
        return keys[-1]

    pawl_sandbox.mock(charge, fail_over)
    pawl_sandbox.crash_after(charge)
    assert subscribe.run(1) * 2 == keys


def test_faults_of_a_function_fail_the_test():
    counter = itertools.count()
    unstable = pawl.Function(lambda: [charge(next(counter)), charge(0)], "unstable")
    buggy = pawl.Function(lambda: 1 // 0, "buggy")
    waiting = pawl.Function(lambda: pawl.task("foreign")(n=1) | pawl.wait_for("never"), "waiting")
    with pytest.raises(SandboxError, match="never crashed"), Sandbox(charge, unstable, buggy, waiting) as sandbox:
        with pytest.raises(SandboxError, match="not deterministic: the replay calls charge with other arguments"):
            unstable.run()
        with pytest.raises(SandboxError, match="ZeroDivisionError"):
            buggy.run()
        foreign = sandbox.mock("foreign", {})
        with pytest.raises(SandboxError, match="never"):
            waiting.run()
        assert foreign.calls == [{"n": 1}]
        sandbox.crash_after("absent")


@pawl.Function
def pay(cents: int) -> str:
    return charge(cents)


@pytest.mark.pawl(charge, pay)
def test_time_is_skipped_over_policies(pawl_sandbox):
    breaker = {"failures": 1, "of": 1, "openSeconds": 3600, "maxOpenSeconds": 3600}
    rules = {"rate": {"limit": 1, "seconds": 600}, "circuitBreaker": breaker, "retryAfter": {"maxSeconds": 86400}}
    pawl_sandbox.client.apply({"policy": "bank", "taskTypes": ["charge"], **rules})
    pawl_sandbox.client.apply({"policy": "bursts", "workflows": ["pay"], "debounce": {"seconds": 600}})
    bank = pawl_sandbox.mock(charge, pawl.RetryAfter(timedelta(hours=5)), ConnectionError("down"), "paid")
    run = pay.start(5)
    for minutes, calls in (9, 0), (4 * 60, 1), (90, 2):
        pawl_sandbox.advance(timedelta(minutes=minutes))
        assert len(bank.calls) == calls
    assert run.result() == "paid"
    assert pay.run(6) == "paid"


@pawl.Function
def broken_twice() -> None:
    raise KeyError("first")


@pytest.mark.pawl(charge, subscribe, broken_twice)
def test_a_late_stall_of_a_terminated_execution_fails_no_other_wait(pawl_sandbox):
    run = broken_twice.start()
    with pytest.raises(SandboxError, match="first"):
        run.result()
    eventually(lambda: run.info().status == "TERMINATED")
    pawl_sandbox._on_stall(run.id, "its inline step cannot run")
    assert len(subscribe.start(1).result()) == 1
