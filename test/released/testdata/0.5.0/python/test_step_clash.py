"""A script of 0.5.0 that looks for name clashes in the output of `pawl doctor`."""

import os
import subprocess
from collections.abc import Iterator

import pytest

import pawl


@pytest.fixture
def address() -> Iterator[str]:
    """A server with a data directory, because `doctor` warns of data in memory. It runs until its input closes."""
    command = [os.environ["PAWL_BINARY"], "sandbox", "--nodes", "1"]
    command += ["--", "sh", "-c", "echo $PAWL_ADDR; cat"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        yield process.stdout.readline().strip()


def doctor_after_a_job(address: str) -> subprocess.CompletedProcess[str]:
    """Runs `pawl doctor` while two services serve a step that has also run as a job."""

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
        command = [os.environ["PAWL_BINARY"], "doctor", "--address", address]
        return subprocess.run(command, capture_output=True, text=True, timeout=120)


def test_doctor_names_a_step_that_can_run_the_wrong_code(address: str) -> None:
    """services.md: "`pawl doctor` warns of name clashes"."""
    report = " ".join(doctor_after_a_job(address).stdout.split())
    assert 'serve step "notify"' in report and "a task can run the wrong code" in report


def test_a_name_clash_changes_the_exit_code(address: str) -> None:
    assert doctor_after_a_job(address).returncode == 10, "the clash is not a warning"
