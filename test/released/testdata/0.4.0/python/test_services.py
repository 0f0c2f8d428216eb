"""Programs of 0.4.0 that run several services. Each docstring quotes the rule that the test relies on."""

import json
import os
import subprocess
import threading
from datetime import timedelta

import pytest

import pawl

# How long a test waits for a step that the current release never dispatches.
DISPATCH_TIMEOUT = 15


@pytest.fixture
def server():
    """A server without the test kit, so that only the test's workers run."""
    command = [os.environ["PAWL_BINARY"], "sandbox", "--skip-time", "--nodes", "1"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        try:
            yield json.loads(process.stdout.readline())
        finally:
            process.terminate()


def test_another_service_runs_a_step_that_it_also_serves(server):
    """functions.md: a step runs "in this process if limits allow, and otherwise on any worker that serves it"."""
    failed, retried = threading.Event(), threading.Event()

    @pawl.step(retries=pawl.Retries(1, delay=timedelta(minutes=10), max_delay=timedelta(minutes=10)))
    def send_mail() -> None:
        if not failed.is_set():
            failed.set()
            raise ConnectionError("the mail server is down")
        retried.set()

    @pawl.function
    def checkout() -> None:
        send_mail()

    @pawl.function
    def newsletter() -> None:
        send_mail()

    with pawl.Client(server["addr"]) as client:
        with pawl.Worker(checkout, send_mail, client=client):
            run = client.start(checkout)
            assert failed.wait(60)
        with pawl.Worker(newsletter, send_mail, client=client):
            command = [os.environ["PAWL_BINARY"], "execution", "retry-now", run.id, "--address", server["addr"]]
            subprocess.run(command, check=True)
            assert retried.wait(DISPATCH_TIMEOUT), "the other service did not run the step"


def test_a_refund_runs_after_its_function_was_retired(server):
    """compensation.md: `cancel --force` "also ends one that is stalled or ignores it"."""
    charged, refunded = threading.Event(), threading.Event()

    @pawl.step
    def refund(cents: int) -> None:
        refunded.set()

    @pawl.step(compensation=refund)
    def charge(cents: int) -> None:
        charged.set()

    @pawl.function
    def preorder(cents: int) -> None:
        charge(cents)
        pawl.wait_for("released")

    @pawl.function
    def checkout(cents: int) -> None:
        charge(cents)

    with pawl.Client(server["addr"]) as client:
        with pawl.Worker(preorder, checkout, charge, refund, client=client):
            run = client.start(preorder, 500)
            assert charged.wait(60)
        with pawl.Worker(checkout, charge, refund, client=client):
            run.cancel(force=True)
            assert refunded.wait(DISPATCH_TIMEOUT), "the refund did not run"


def test_a_worker_with_a_domain_changes_the_options_of_a_step(server):
    """steps.md: a worker registers the options that its steps declare."""
    attempts = []

    def program(retries):
        @pawl.step(retries=retries)
        def transfer() -> None:
            attempts.append(retries)
            raise ConnectionError("the response was lost")

        @pawl.function
        def payout() -> None:
            transfer()

        return payout, transfer

    with pawl.Client(server["addr"]) as client:
        # This is how a worker of 0.4.0 registered, because it did not send its domain.
        pawl.register(*program(retries=1), client=client)
        payout, transfer = program(retries=0)
        with pawl.Worker(payout, transfer, client=client, domain="eu"), pytest.raises(pawl.ExecutionFailed):
            client.start(payout.options(domains={"*": "eu"})).result(60)
    assert len(attempts) == 1, "the transfer was repeated"


def test_the_only_domain_changes_the_options_of_a_step(server):
    """steps.md: a worker registers the options that its steps declare."""
    attempts = []

    def program(retries):
        @pawl.step(retries=retries)
        def wire() -> None:
            attempts.append(retries)
            raise ConnectionError("the response was lost")

        @pawl.function
        def settle() -> None:
            wire()

        return settle, wire

    with pawl.Client(server["addr"]) as client:
        pawl.register(*program(retries=1), client=client)
        for retries in (1, 0):
            settle, wire = program(retries)
            with pawl.Worker(settle, wire, client=client, domain="eu"), pytest.raises(pawl.ExecutionFailed):
                client.start(settle.options(domains={"*": "eu"})).result(60)
    assert attempts == [1, 1, 0]
