"""Kills a worker process before and after every write of the checkpointer, and compares with the plain framework."""

import multiprocessing
import os
import signal
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import mortal_worker
import pytest
from langgraph.checkpoint.memory import InMemorySaver

import pawl
from examples import EXAMPLES, ledger, requests
from pawl.testing import StepEnvironment, _ServerProcess

DEADLINE = 120
# Each example runs in both styles and on both databases, and the combinations alternate.
CASES = [
    (name, is_async, "postgres" if (index + is_async) % 2 else "sqlite")
    for index, name in enumerate(EXAMPLES)
    for is_async in (False, True)
]


@pytest.fixture(scope="module")
def server() -> Iterator[dict[str, str]]:
    process = _ServerProcess("sandbox", "--skip-time", "--nodes", "1")
    yield process.ready()
    process.close()


@pytest.fixture(scope="module")
def processes() -> Iterator[Any]:
    """Forks each worker from a process that has already imported the frameworks."""
    context = multiprocessing.get_context("forkserver")
    context.set_forkserver_preload(["mortal_worker", "pytest"])
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PYTHONPATH", str(Path(__file__).parent), prepend=os.pathsep)
        yield context
    for child in context.active_children():
        child.kill()


def control(server: dict[str, str], request: str) -> None:
    urllib.request.urlopen(f"{server['control']}/{request}", b"", DEADLINE).close()


@pytest.mark.parametrize(("name", "is_async", "database"), CASES)
def test_a_crash_changes_neither_the_outputs_nor_the_effects(
    server: dict[str, str], processes: Any, request: Any, tmp_path: Path, name: str, is_async: bool, database: str
) -> None:
    plain, case = EXAMPLES[name][0](False), f"{name}-{is_async}"
    expected = mortal_worker.converse(plain.copy({"checkpointer": InMemorySaver()}), name, "plain")
    effects = ledger("plain")
    if name == "subgraph":  # The plain framework repeats this effect in each resume, because it has no keys.
        effects = sorted(set(effects))
    mortal_worker.settings["database"] = str(tmp_path)
    with StepEnvironment():  # This run counts the crash points.
        assert mortal_worker.converse(mortal_worker.GRAPHS[name, False], name, case) == expected
    points = {f"{case}-{point}": point for point in range(next(mortal_worker.counters[case]))}
    assert len(points) >= 14 and effects
    url = request.getfixturevalue("postgres") if database == "postgres" else str(tmp_path)

    def start_worker(**settings: Any) -> tuple[Any, Any]:
        pipe, other_end = processes.Pipe()
        arguments = server["addr"], name, is_async, {"database": url, "ledger": os.environ["LEDGER"], **settings}
        (worker := processes.Process(target=mortal_worker.serve, args=(*arguments, other_end))).start()
        assert pipe.poll(DEADLINE)
        return worker, pipe

    with pawl.Client(server["addr"]) as client:
        worker, pipe = start_worker(worker=f"{case}-killed", points=points)
        function = mortal_worker.run_example_async if is_async else mortal_worker.run_example
        runs = {thread: client.start(function, name, thread) for thread in points}
        worker.join(DEADLINE)
        assert worker.exitcode == -signal.SIGKILL
        assert {run.info().status for run in runs.values()} == {"RUNNING"}
        control(server, f"crashed?worker={case}-killed")
        worker, pipe = start_worker(worker=f"{case}-survivor")
        for thread, run in runs.items():
            control(server, f"skip?execution={run.id}&timeout={DEADLINE}s")
            assert (run.result(), ledger(thread)) == (expected, effects), thread
        pipe.send("stop")
        worker.join(DEADLINE)
    keys = [key for thread in runs for key in dict(requests(thread))]
    assert len(keys) == len(set(keys)), "two threads share a key"
    assert len(keys) < sum(len(requests(thread)) for thread in runs), "no crash has repeated a request"
    print(f"{case}: {len(points)} crash points")
