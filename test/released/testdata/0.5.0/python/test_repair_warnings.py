"""Scripts of 0.5.0 that send a repair without a digest. A warning must not reject them, or change their results."""

import json
import os
import subprocess
import time
from collections.abc import Iterator

import pytest

import pawl


@pytest.fixture
def address() -> Iterator[str]:
    command = [os.environ["PAWL_BINARY"], "sandbox", "--skip-time", "--nodes", "1"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        try:
            yield json.loads(process.stdout.readline())["addr"]
        finally:
            process.terminate()


def cli(address: str, *words: str) -> str:
    command = [os.environ["PAWL_BINARY"], *words, "--address", address]
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def wait_for_build(address: str, build: str) -> None:
    """A worker registers its build in the background."""
    deadline = time.monotonic() + 60
    while f'"{build}"' not in cli(address, "build", "list", "-o", "json"):
        assert time.monotonic() < deadline, f"{build} is not registered"


@pytest.mark.parametrize("sender", ["sdk", "cli"])
def test_a_restart_discards_messages_without_a_digest(address: str, sender: str) -> None:
    """reference/repair.md: `DISCARD` needs confirmation "Never"."""

    @pawl.function(strict=True)
    def review() -> str:
        if pawl.wait_for("verdict", str) == "no":
            raise pawl.Terminal("rejected")
        return "approved"

    with pawl.Client(address) as client, pawl.Worker(review, client=client):
        run = client.start(review)
        run.signal("verdict", "no")
        with pytest.raises(pawl.ExecutionFailed, match="rejected"):
            run.result(60)
        why = json.loads(cli(address, "execution", "why", run.id, "-o", "json"))
        assert [reason["kind"] for reason in why["reasons"]] == ["ended"]
        assert not run.plan_restart().needs_confirmation
        if sender == "sdk":
            run.restart(require_confirmation=True)
        else:
            assert cli(address, "execution", "restart", run.id) == "restarted\n"
        run.signal("verdict", "yes")
        assert run.result(60) == "approved"


def test_a_retry_moves_to_another_build_without_a_digest(address: str) -> None:
    """draining.md: "When a new build fixes a bug, move the affected executions to it"."""
    charged: list[str] = []

    def worker(build: str) -> pawl.Worker:
        @pawl.step
        def charge() -> None:
            charged.append(build)

        @pawl.step
        def ship() -> None:
            if build == "shop/1":
                raise pawl.Terminal("a bug")

        @pawl.function
        def checkout() -> str:
            charge()
            ship()
            return build

        return pawl.Worker(checkout, charge, ship, client=client, build=build)

    remote = pawl.remote_function("checkout", str)
    with pawl.Client(address) as client, worker("shop/1"), worker("shop/2"):
        wait_for_build(address, "shop/1")
        wait_for_build(address, "shop/2")
        run = client.start(remote.options(build="shop/1"))
        with pytest.raises(pawl.ExecutionFailed, match="a bug"):
            run.result(60)
        run.retry(build="shop/2", require_confirmation=True)
        assert run.result(60) == "shop/2"
    assert charged == ["shop/1"]


def test_a_rerun_keeps_the_other_items_of_a_batch(address: str) -> None:
    """repair.md: "Other items of a parallel batch keep their results"."""
    paid: list[int] = []

    @pawl.step
    def pay(item: int) -> int:
        paid.append(item)
        return len(paid)

    @pawl.function
    def payroll() -> list[int]:
        receipts = pawl.each(pay, [1, 2, 3], limit=1)
        if receipts[0] == 1:
            raise pawl.Terminal("the first payment has bounced")
        return receipts

    with pawl.Client(address) as client, pawl.Worker(payroll, pay, client=client):
        run = client.start(payroll)
        with pytest.raises(pawl.ExecutionFailed, match="bounced"):
            run.result(60)
        run.rerun(from_task="pay")
        assert run.result(60) == [4, 2, 3]
    assert paid == [1, 2, 3, 1]
