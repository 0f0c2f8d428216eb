"""Steps that block the event loop, and make progress. python.md of 0.5.0 says: "Steps may block"."""

import json
import os
import subprocess
import threading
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


def test_a_blocking_async_step_waits_for_other_work_of_its_worker(address: str) -> None:
    effects: list[str] = []
    blocking, mailed = threading.Event(), threading.Event()

    @pawl.step(retries=0)
    async def render() -> None:
        effects.append("render")
        blocking.set()
        assert mailed.wait(60)

    @pawl.step(retries=0)
    async def pay() -> None:
        effects.append("pay")

    @pawl.step(retries=0)
    def mail() -> None:
        effects.append("mail")
        mailed.set()

    @pawl.function
    def remind() -> None:
        pawl.sleep(6)
        mail()

    with pawl.Client(address) as client, pawl.Worker(render, pay, mail, remind, client=client):
        runs = [client.start(render)]
        assert blocking.wait(60)
        runs += [client.start(pay), client.start(remind)]
        for run in runs:
            run.result(60)
            assert {task.attempt for task in run.tasks()} == {1}
    assert effects == ["render", "mail", "pay"]
