"""Programs of 0.5.0 that resolve the compensations of a subscription. Each docstring quotes compensation.md."""

import contextlib
import json
import os
import queue
import shlex
import subprocess
from collections.abc import Iterator
from typing import Any

import pytest

import pawl


class Shop:
    """A subscription that pays the months 1 and 2, and then waits for the signal "end"."""

    def __init__(self, client: pawl.Client, address: str, subscription: Any) -> None:
        self.client, self.address, self.subscription = client, address, subscription
        self.paid: list[int] = []
        self.waiting: queue.Queue[None] = queue.Queue()

    def terminate_in_month_2(self) -> pawl.Execution[Any]:
        run = self.client.start(self.subscription, month=1)
        self.waiting.get(timeout=60)
        run.terminate()
        return run

    def complete_after_restart(self) -> pawl.Execution[Any]:
        """The restart pays month 2 again."""
        run = self.terminate_in_month_2()
        run.restart(confirm=run.plan_restart().digest)
        self.waiting.get(timeout=60)
        run.signal("end", True)
        assert self.paid_at_end(run) == [1, 2, 2]
        return run

    def compensate(self, run: pawl.Execution[Any], *flags: str) -> None:
        command = [os.environ["PAWL_BINARY"], "execution", "compensate", run.id, "--address", self.address, *flags]
        result = subprocess.run(command, capture_output=True, text=True, check=False)
        assert result.returncode == 0, result.stderr

    def paid_at_end(self, run: pawl.Execution[Any]) -> list[int]:
        with contextlib.suppress(pawl.ExecutionFailed):
            run.result(60)
        return sorted(self.paid)


@pytest.fixture
def address() -> Iterator[str]:
    command = [os.environ["PAWL_BINARY"], "sandbox", "--skip-time", "--nodes", "1"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        try:
            yield json.loads(process.stdout.readline())["addr"]
        finally:
            process.terminate()


@pytest.fixture
def shop(address: str) -> Iterator[Shop]:
    @pawl.step
    def refund(month: int) -> None:
        shop.paid.remove(month)

    @pawl.step(compensation=refund)
    def charge(month: int) -> None:
        shop.paid.append(month)

    @pawl.step
    def announce() -> None:
        shop.waiting.put(None)

    @pawl.function(strict=True, on_continue="keep")
    def subscription(month: int) -> None:
        charge(month)
        if month == 1:
            pawl.continue_with(2)
        announce()
        pawl.wait_for("end")

    with pawl.Client(address) as client, pawl.Worker(subscription, charge, refund, announce, client=client):
        shop = Shop(client, address, subscription)
        yield shop


def test_discard_keeps_the_earlier_rounds_of_a_terminated_function(shop: Shop) -> None:
    """With the option, "earlier rounds stay in effect, permanently", and "each choice undoes the last round"."""
    run = shop.terminate_in_month_2()
    assert run.compensate(discard_earlier_rounds=True) == 1
    assert shop.paid_at_end(run) == [1]


def test_undo_selects_an_earlier_round(shop: Shop) -> None:
    """The flag --undo names an exception to --discard-earlier-rounds."""
    run = shop.terminate_in_month_2()
    shop.compensate(run, "--discard-earlier-rounds", "--undo", "1")
    assert shop.paid_at_end(run) == []


def test_a_script_undoes_all_rounds_of_a_completed_function(shop: Shop) -> None:
    """The plain command "undoes earlier rounds too", and "in a script it only warns"."""
    run = shop.complete_after_restart()
    shop.compensate(run)
    assert shop.paid_at_end(run) == [2]


def test_discard_refunds_the_payment_that_a_restart_has_repeated(shop: Shop) -> None:
    """For each choice: "If a restart has repeated a payment, each also refunds the original one"."""
    run = shop.complete_after_restart()
    assert run.compensate(discard_earlier_rounds=True) == 1
    assert shop.paid_at_end(run) == [1, 2]


def test_a_script_runs_the_next_command_of_a_dry_run(shop: Shop) -> None:
    run, binary = shop.terminate_in_month_2(), os.environ["PAWL_BINARY"]
    command = [binary, "execution", "compensate", run.id, "--address", shop.address, "--dry-run", "-o", "json"]
    [suggested] = json.loads(subprocess.check_output(command))["nextCommands"]
    subprocess.run([binary, *shlex.split(suggested)[1:]], check=True)
    assert shop.paid_at_end(run) == []
