"""Programs of 0.5.0 whose steps keep a worker busy for longer than a timeout."""

import os
import subprocess
import threading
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


def define(client: pawl.Client, tasks: int, poll_timeout: int = 6) -> None:
    """Defines the workflow "report", which runs the step "render" in parallel."""
    refs = [f"page{i}" for i in range(tasks)]
    branches = [[{"name": "render", "taskReferenceName": ref}] for ref in refs]
    fork = {"name": "fork", "taskReferenceName": "fork", "type": "FORK_JOIN", "forkTasks": branches}
    join = {"name": "join", "taskReferenceName": "join", "type": "JOIN", "joinOn": refs}
    render = {"name": "render", "retryCount": 0, "pollTimeoutSeconds": poll_timeout, "timeoutPolicy": "TIME_OUT_WF"}
    client.apply([render, {"name": "report", "tasks": [fork, join]}])


def doctor_after_a_timeout(client: pawl.Client, address: str, blocks_loop: bool) -> subprocess.CompletedProcess[str]:
    """Runs `pawl doctor` while a timed-out step occupies the only slot of its worker."""
    overdue, released = threading.Event(), threading.Event()

    def on_thread() -> None:
        released.wait(12)  # The step outlasts its timeout by more than five seconds.
        overdue.set()
        released.wait(60)

    async def on_loop() -> None:
        on_thread()

    export = pawl.step(name="export", timeout=1, retries=0)(on_loop if blocks_loop else on_thread)
    with pawl.Worker(export, client=client, concurrency=1):
        client.start(export)
        assert overdue.wait(60)
        result = cli(address, "doctor", "-o", "json")
        released.set()
    return result


@pytest.mark.parametrize("durations", [[5, 5, 5, 0], [13, 0]], ids=["short blocks", "long block"])
def test_tasks_that_a_worker_has_received_meet_their_poll_timeout(client: pawl.Client, durations: list[int]) -> None:
    remaining = iter(durations)

    @pawl.step
    async def render() -> None:
        time.sleep(next(remaining))

    define(client, len(durations))
    with pawl.Worker(render, client=client):
        client.start("report").result(60)


@pytest.mark.parametrize("blocks_loop", [True, False], ids=["default", "remedy"])
def test_a_task_that_is_scheduled_during_a_block_meets_its_poll_timeout(client: pawl.Client, blocks_loop: bool) -> None:
    blocked = threading.Event()

    def on_thread() -> None:
        if not blocked.is_set():
            time.sleep(4)
            blocked.set()
            time.sleep(5)

    async def on_loop() -> None:
        on_thread()

    define(client, 1, poll_timeout=2)
    with pawl.Worker(pawl.step(name="render")(on_loop if blocks_loop else on_thread), client=client):
        client.start("report")
        assert blocked.wait(60)
        client.start("report").result(60)


@pytest.mark.parametrize("blocks_loop", [False, True], ids=["thread", "loop"])
def test_doctor_accepts_a_timed_out_step(client: pawl.Client, address: str, blocks_loop: bool) -> None:
    result = doctor_after_a_timeout(client, address, blocks_loop)
    assert result.returncode == 0, result.stdout
