"""A health check of 0.4.0 for two services that have a step in common."""

import json
import os
import subprocess
from collections.abc import Iterator
from typing import Any

import pytest

import pawl


@pytest.fixture
def address() -> Iterator[str]:
    """A server with a data directory, because `doctor` warns of data in memory. It runs until its input closes."""
    command = [os.environ["PAWL_BINARY"], "sandbox", "--nodes", "1"]
    command += ["--", "sh", "-c", "echo $PAWL_ADDR; cat"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        yield process.stdout.readline().strip()


def cli(address: str, *arguments: str) -> Any:
    command = [os.environ["PAWL_BINARY"], *arguments, "--address", address, "--output", "json"]
    result = subprocess.run(command, capture_output=True, text=True, timeout=120)
    assert result.returncode == 0, f"exit code {result.returncode}: {result.stdout}{result.stderr}"
    return json.loads(result.stdout)


def test_doctor_accepts_a_shared_step_that_also_runs_as_a_job(address: str) -> None:
    @pawl.step
    def notify(text: str) -> str:
        return text

    @pawl.function
    def order() -> str:
        return notify("ordered")

    @pawl.function
    def ship() -> str:
        return notify("shipped")

    with (
        pawl.Client(address) as client,
        pawl.Worker(order, notify, client=client, name="orders"),
        pawl.Worker(ship, notify, client=client, name="shipping"),
    ):
        runs = [client.start(order), client.start(ship), client.start(notify, "job")]
        assert [run.result(60) for run in runs] == ["ordered", "shipped", "job"]
        assert not cli(address, "doctor")["findings"]
