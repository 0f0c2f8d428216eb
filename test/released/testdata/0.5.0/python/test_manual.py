"""Programs that follow the manual of 0.5.0. Each docstring quotes the rule that the test relies on."""

import json
import os
import subprocess
import time
from collections.abc import Iterator
from datetime import timedelta

import pytest

import pawl
from pawl.api.v1.build_pb2 import ListBuildsRequest
from pawl.testing import Sandbox


@pytest.fixture
def address() -> Iterator[str]:
    """A server without the test kit, so that only the test's workers run."""
    command = [os.environ["PAWL_BINARY"], "sandbox", "--skip-time", "--nodes", "1"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        try:
            yield json.loads(process.stdout.readline())["addr"]
        finally:
            process.terminate()


def test_an_execution_stays_on_its_build(address: str) -> None:
    """builds.md: "Each execution stays on the build that started it"."""
    shipped: list[str] = []

    def worker(build: str) -> pawl.Worker:
        @pawl.step
        def ship(order: str) -> None:
            shipped.append(f"{order} on {build}")

        @pawl.function
        def checkout(order: str) -> str:
            if order == "open":
                pawl.wait_for("paid")
            ship(order)
            return build

        return pawl.Worker(checkout, ship, client=client, build=build)

    def release(build: str) -> None:
        deadline = time.monotonic() + 60
        while not any(b.name == build and b.workers for b in client.call(ListBuildsRequest()).builds):
            assert time.monotonic() < deadline, "the worker has not connected"  # It starts in the background.
            time.sleep(0.05)
        assert client.start(remote.options(build=build), order="smoke test").result(60) == build
        subprocess.run([os.environ["PAWL_BINARY"], "build", "promote", build, "--address", address], check=True)

    remote = pawl.remote_function("checkout", str)
    with pawl.Client(address) as client, worker("shop/1"), worker("shop/2"):
        release("shop/1")
        run = client.start(remote, order="open")
        release("shop/2")
        assert client.start(remote, order="new").result(60) == "shop/2"
        run.signal("paid", True)
        assert run.result(60) == "shop/1"
    assert shipped == ["smoke test on shop/1", "smoke test on shop/2", "new on shop/2", "open on shop/1"]


def test_a_parked_call_resumes_with_its_key() -> None:
    """stalls.md: a step with `park` "waits for an operator", who can run it "again with the same idempotency keys"."""
    keys: list[str] = []

    @pawl.step(park=True, retries=1)
    def charge(cents: int) -> int:
        keys.append(pawl.attempt().idempotency_key)
        if len(keys) <= 2:
            raise ConnectionError("the provider is down")
        return cents

    @pawl.function
    def checkout(cents: int) -> int:
        return charge(cents)

    with Sandbox(checkout, charge) as sandbox:
        run = checkout.start(500)
        sandbox.advance(timedelta(hours=1))
        assert (len(keys), run.info().parked_calls) == (2, 1)
        assert sandbox.client.resume_parked(step="charge") == 1
        assert run.result() == 500
    assert keys == [keys[0]] * 3


@pytest.mark.parametrize(("policy", "want"), [("discard", [3]), ("keep", [3, 2, 1])], ids=["discard", "keep"])
def test_on_continue_selects_the_rounds_that_a_failure_undoes(policy: str, want: list[int]) -> None:
    """compensation.md: "`discard` if each round is final", and "`keep` if a failure must undo all rounds"."""
    charged: list[int] = []
    refunded: list[int] = []

    @pawl.step
    def refund(month: int) -> None:
        refunded.append(month)

    @pawl.step(compensation=refund)
    def charge(month: int) -> None:
        charged.append(month)

    @pawl.function(strict=True, on_continue=policy)
    def membership(month: int) -> None:
        charge(month)
        if month == 3:
            raise pawl.Terminal("the account is closed")
        pawl.sleep(timedelta(days=30))
        pawl.continue_with(month + 1)

    with Sandbox(membership, charge, refund), pytest.raises(pawl.ExecutionFailed, match="the account is closed"):
        membership.run(1)
    assert (charged, refunded) == ([1, 2, 3], want)


def test_a_retry_repairs_a_batch() -> None:
    """parallel.md: a retry "keeps the finished items, and starts the remaining ones beside the failed ones"."""
    keys: dict[int, list[str]] = {1: [], 2: [], 3: []}

    @pawl.step
    def pay(item: int) -> int:
        keys[item].append(pawl.attempt().idempotency_key)
        if item == 2 and len(keys[item]) == 1:
            raise pawl.Terminal("declined")
        return item

    @pawl.function
    def payroll() -> list[int]:
        return pawl.each(pay, [1, 2, 3], limit=1)

    with Sandbox(payroll, pay):
        run = payroll.start()
        with pytest.raises(pawl.ExecutionFailed, match="declined"):
            run.result()
        assert keys[3] == []
        run.retry("the card is valid again", require_confirmation=True)
        assert run.result() == [1, 2, 3]
    assert [len(attempts) for attempts in keys.values()] == [1, 2, 1]
    assert keys[2][0] == keys[2][1]
