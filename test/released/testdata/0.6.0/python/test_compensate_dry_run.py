"""A script of 0.6.0 that shows an operator the compensations of an execution."""

import json
import os
import subprocess
import time
from collections.abc import Iterator

import pytest

import pawl


@pytest.fixture
def address() -> Iterator[str]:
    """A server with a data directory and a real clock. It runs until its input closes."""
    command = [os.environ["PAWL_BINARY"], "sandbox", "--nodes", "1", "--profile", "wan"]
    command += ["--", "sh", "-c", "echo $PAWL_ADDR; cat"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        yield process.stdout.readline().strip()


@pytest.fixture
def client(address: str) -> Iterator[pawl.Client]:
    with pawl.Client(address) as client:
        yield client


def cli(address: str, *arguments: str) -> subprocess.CompletedProcess[str]:
    command = [os.environ["PAWL_BINARY"], *arguments, "--address", address]
    return subprocess.run(command, capture_output=True, text=True, timeout=120)


def eventually(condition):
    deadline = time.monotonic() + 60
    while not (result := condition()):
        assert time.monotonic() < deadline
        time.sleep(0.1)
    return result


def test_a_dry_run_suggests_a_selection_instead_of_undoing_everything(client: pawl.Client, address: str) -> None:
    @pawl.step
    def refund() -> None: ...

    @pawl.function
    def order() -> None:
        pawl.compensate(refund)
        pawl.wait_for("go")

    with pawl.Worker(order, refund, client=client):
        run = client.start(order)
        eventually(lambda: any(task.ref == "go" for task in run.tasks()))
        run.terminate()
    command = "execution", "compensate", run.id, "--dry-run"
    text = cli(address, *command)
    assert "add --run NUMBERS" in text.stderr and "pawl execution compensate" not in text.stdout + text.stderr
    assert json.loads(cli(address, *command, "-o", "json").stdout)["would"] == [
        f"run 1 compensation of execution {run.id}"
    ]
