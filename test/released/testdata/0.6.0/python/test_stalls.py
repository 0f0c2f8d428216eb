"""Programs of 0.6.0 that read the advice and the attempts of a stalled forward-only function."""

import json
import os
import re
import subprocess
from collections.abc import Iterator

import pytest

import pawl


@pytest.fixture
def address() -> Iterator[str]:
    command = [os.environ["PAWL_BINARY"], "sandbox", "--nodes", "1", "--profile", "wan"]
    command += ["--", "sh", "-c", "echo $PAWL_ADDR; cat"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        yield process.stdout.readline().strip()


def cli(address, *arguments):
    command = [os.environ["PAWL_BINARY"], "--address", address, *arguments]
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


def wait_until_parked(run, invoice):
    for _ in run.watch():
        if run.info().parked_calls and f"invoice {invoice}" in run.info().stall_reason:
            return
    pytest.fail(f"the execution ended without a parked call: {run.info()}")


def test_a_script_resolves_each_round_by_the_reference_name(address):
    """stuck.md: "pawl execution resolve ID --call charge --result ..."."""

    @pawl.step(name="charge", retries=0)
    def charge(invoice: int) -> str:
        raise ConnectionError(f"invoice {invoice} was not charged")

    @pawl.durable(name="billing")
    def billing(invoice: int) -> str:
        receipt = charge(invoice)
        if invoice < 2:
            pawl.continue_with(invoice + 1)
        return receipt

    with pawl.Client(address) as client, pawl.Worker(billing, charge, client=client):
        run = client.start(billing, 1)
        for invoice in (1, 2):
            wait_until_parked(run, invoice)
            reasons = json.loads(cli(address, "execution", "why", run.id, "-o", "json"))["reasons"]
            (stall,) = (r for r in reasons if r["kind"] == "stalled")
            assert stall["remedy"]["call"] == "charge"
            assert re.search(rf"`pawl execution resolve {run.id} --call \S+ --result JSON`", stall["text"])
            assert stall["text"].split(" Last error: ")[1].endswith(f"invoice {invoice} was not charged")
            out = cli(address, "execution", "resolve", run.id, "--call", "charge", "--result", f'"receipt-{invoice}"')
            assert out == "completed charge with the result\n"
        assert run.result() == "receipt-2"


def test_each_attempt_has_its_input_and_its_stack_trace(address):
    """stuck.md: "`why` shows the error, its stack trace, the next attempt and the commands that apply"."""

    @pawl.step(name="ship", retries=2)
    def ship(label: str) -> str:
        raise ConnectionError("invoice 1 was not shipped")

    @pawl.durable(name="order")
    def order(label: str) -> str:
        return ship(label)

    with pawl.Client(address) as client, pawl.Worker(order, ship, client=client):
        run = client.start(order, "x" * 1000)
        wait_until_parked(run, 1)
        failed = [task for task in run.tasks() if task.status == "FAILED"]
        assert [task.input for task in failed] == [{"label": "x" * 1000}] * 3
        assert all("raise ConnectionError" in task.output["error"]["stack"] for task in failed)
