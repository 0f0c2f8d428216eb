"""Programs of 0.6.0 that detect a missing or hung worker with a poll timeout or with `pawl doctor`."""

import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Iterator

import pytest

import pawl
from pawl.api.v1.worker_pb2 import ListWorkersRequest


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
    released = threading.Event()

    def on_thread() -> None:
        released.wait(60)

    async def on_loop() -> None:
        on_thread()

    export = pawl.step(name="export", timeout=1, retries=0)(on_loop if blocks_loop else on_thread)
    with pawl.Worker(export, client=client, concurrency=1):
        client.start(export)
        eventually(lambda: any(worker.overdue for worker in client.call(ListWorkersRequest()).workers))
        result = cli(address, "doctor", "-o", "json")
        released.set()
    return result


HUNG_WORKER = """
import sys, threading, pawl

@pawl.step
async def render() -> None:
    threading.Event().wait()

with pawl.Client(sys.argv[1]) as client, pawl.Worker(render, client=client):
    threading.Event().wait()
"""


def test_a_task_without_a_worker_times_out(client: pawl.Client) -> None:
    define(client, 1, poll_timeout=1)
    with pytest.raises(pawl.ExecutionFailed, match="poll timed out"):
        client.start("report").result(60)


@pytest.mark.parametrize("fault", [signal.SIGKILL, signal.SIGSTOP, None], ids=["killed", "frozen", "hung"])
def test_a_returned_task_times_out(client: pawl.Client, address: str, fault) -> None:
    define(client, 2)
    with subprocess.Popen([sys.executable, "-c", HUNG_WORKER, address]) as worker:
        try:
            eventually(lambda: client.call(ListWorkersRequest()).workers)
            run = client.start("report")
            eventually(lambda: any(w.blocked_millis > 4500 for w in client.call(ListWorkersRequest()).workers))
            if fault:
                worker.send_signal(fault)
            deadline = time.monotonic() + (60 if fault else 10)
            eventually(lambda: run.info().status != "RUNNING" or time.monotonic() > deadline)
            assert "poll timed out" in run.info().reason, "the task still waits"
        finally:
            worker.kill()


def test_a_total_timeout_limits_the_wait_for_a_hung_worker(client: pawl.Client) -> None:
    released = threading.Event()

    @pawl.step
    async def render() -> None:
        released.wait(60)

    client.apply({"name": "render", "retryCount": 0, "pollTimeoutSeconds": 6, "totalTimeoutSeconds": 8})
    with pawl.Worker(render, client=client):
        for run in [client.start(render) for _ in range(2)]:
            with pytest.raises(pawl.ExecutionFailed, match=r"[tT]imeout"):
                run.result(30)
        released.set()


@pytest.mark.parametrize("blocks_loop", [False, True], ids=["thread", "loop"])
def test_doctor_warns_of_a_timed_out_step(client: pawl.Client, address: str, blocks_loop: bool) -> None:
    result = doctor_after_a_timeout(client, address, blocks_loop)
    assert "still holds 1 timed-out or canceled task" in result.stdout
    assert result.returncode == 10, "the full worker is not a warning"
