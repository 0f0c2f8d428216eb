"""Steps that wait for a busy event loop for more than a third of their timeout."""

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


def test_steps_with_a_timeout_take_turns_on_a_busy_event_loop(address: str) -> None:
    effects: list[int] = []

    @pawl.step(retries=0, timeout=6)
    async def render(page: int) -> None:
        effects.append(page)
        time.sleep(0.4)

    with pawl.Client(address) as client, pawl.Worker(render, client=client):
        for run in [client.start(render, page) for page in range(9)]:
            run.result(60)
            assert {task.attempt for task in run.tasks()} == {1}
    assert sorted(effects) == list(range(9))
