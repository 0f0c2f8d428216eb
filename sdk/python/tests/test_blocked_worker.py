"""Workers in real processes that cannot start their tasks."""

import contextlib
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from support import BINARY, DEADLINE, Cluster, Relay, eventually, python

import pawl
from pawl.api.v1.worker_pb2 import ListWorkersRequest, Worker


class Site:
    """A cluster, the workers of programs/blocking.py, and their ledger."""

    def __init__(self, directory: Path, stack: contextlib.ExitStack) -> None:
        self._directory, self._stack = directory, stack
        self._address = stack.enter_context(Cluster(nodes=1)).address
        self.client = stack.enter_context(pawl.Client(self._address))
        (directory / "ledger").touch()

    def start_worker(self, name: str, concurrency: int = 64) -> subprocess.Popen[str]:
        process = self._stack.enter_context(
            python(self._address, "blocking.py", self._directory, name, str(concurrency))
        )
        eventually(lambda: self.worker(name).queues)
        return process

    def worker(self, name: str) -> Worker:
        workers = self.client.call(ListWorkersRequest()).workers
        return next((worker for worker in workers if worker.name.startswith(name)), Worker())

    def job(self, step: str, *args: str) -> pawl.Execution[Any]:
        return self.client.start(pawl.Step((lambda id: None) if args else (lambda: None), step), *args)

    def order(self, id: str) -> pawl.Execution[Any]:
        return self.client.start(pawl.Function(lambda id: None, "order"), id)

    def ledger(self) -> list[str]:
        return sorted((self._directory / "ledger").read_text().splitlines())

    def release(self) -> None:
        (self._directory / "released").touch()

    def doctor(self) -> str:
        command = [BINARY, "doctor", "--address", self._address]
        return subprocess.run(command, capture_output=True, text=True, check=False).stdout


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Site]:
    with contextlib.ExitStack() as stack:
        yield Site(tmp_path, stack)


def assert_one_attempt_each(*runs: pawl.Execution[Any]) -> None:
    for run in runs:
        run.result(DEADLINE)
        assert {(task.attempt, task.status) for task in run.tasks()} == {(1, "COMPLETED")}


def test_the_steps_of_a_blocked_loop_move_to_another_worker_and_never_start_on_the_first(site: Site) -> None:
    site.start_worker("first")
    site.job("hang_loop")
    eventually(site.ledger)
    runs = site.order("local"), site.job("pay", "queued")
    eventually(lambda: all(run.tasks()[-1].name == "pay" for run in runs))
    second = site.start_worker("second")
    assert_one_attempt_each(*runs)
    eventually(lambda: site.worker("first").overdue)
    assert "still holds 1 timed-out or canceled task, and has been blocked" in site.doctor()
    second.terminate()
    second.wait(DEADLINE)
    site.release()
    assert_one_attempt_each(site.order("later"))
    assert site.ledger() == ["block on first", "later on first", "local on second", "queued on second"]
    eventually(lambda: site.worker("first").free == 64)


def test_a_single_worker_with_a_blocked_loop_runs_def_steps_and_postpones_the_others(site: Site) -> None:
    site.start_worker("first")
    compute = site.job("compute")
    eventually(site.ledger)
    early = site.order("early")
    eventually(lambda: site.worker("first").blocked_millis > 9000)  # The timeout of pay is shorter.
    assert site.worker("first").blocked_queues == ["compute", "hang_loop", "pay", "quick"]
    late = site.order("late")
    assert_one_attempt_each(site.job("mail", "mail"))
    assert "has been blocked" in eventually(lambda: [r.text for r in early.why() if r.ref == "pay"])[0]
    site.release()
    assert_one_attempt_each(compute, early, late)
    assert site.ledger() == ["block on first", "early on first", "late on first", "mail on first"]


def test_a_returned_task_has_no_poll_timeout_until_its_blocked_worker_dies(site: Site) -> None:
    worker = site.start_worker("first")
    site.client.apply({"name": "compute", "pollTimeoutSeconds": 2, "retryCount": 0})
    runs = [site.job("compute") for _ in range(2)]
    eventually(lambda: site.worker("first").blocked_millis > 8000)
    waiting = {run.tasks()[-1].status: run for run in runs}["SCHEDULED"]
    worker.kill()
    with pytest.raises(pawl.ExecutionFailed, match="poll timed out"):
        waiting.result(DEADLINE)


def test_a_step_with_a_short_timeout_returns_before_it_times_out(site: Site) -> None:
    site.start_worker("first")
    site.job("compute")
    eventually(site.ledger)
    runs = site.client.start(pawl.Function(lambda id: None, "hurried"), "local"), site.job("quick", "queued")
    eventually(lambda: site.worker("first").blocked_millis > 3000)
    site.release()
    assert_one_attempt_each(*runs)
    assert site.ledger() == ["block on first", "local on first", "queued on first"]


def test_doctor_names_a_worker_whose_slots_hold_blocked_functions(site: Site) -> None:
    site.start_worker("first", concurrency=2)
    runs = [site.client.start(pawl.Function(lambda: None, "stuck")) for _ in range(2)]
    eventually(lambda: site.worker("first").blocked_millis)
    assert re.search(r'advice +worker "first\S+" has been blocked', site.doctor())
    site.release()
    for run in runs:
        run.result(DEADLINE)
    eventually(lambda: site.worker("first").free == 2)


def test_doctor_names_a_worker_whose_slots_hold_timed_out_steps(site: Site) -> None:
    site.start_worker("first", concurrency=1)
    site.job("hang_thread")
    eventually(lambda: site.worker("first").overdue)
    assert "still holds 1 timed-out or canceled task, and has no free slot" in site.doctor()
    site.release()
    eventually(lambda: not site.worker("first").overdue)


def test_a_local_step_whose_receipt_was_lost_runs_once(cluster: Cluster, client: pawl.Client) -> None:
    effects: list[str] = []
    step = pawl.Step(lambda: effects.append("paid"), "lost_receipt_pay", retries=0)
    with Relay(cluster.address) as relay, pawl.Client(relay.address, discovery=False) as relayed:
        faults = [True]

        def checkout() -> None:
            relay.drop_responses = bool(faults and faults.pop())
            step()

        def leases() -> list[int]:
            return [w.leased for w in client.call(ListWorkersRequest()).workers if step.name in w.queues][:1]

        function = pawl.Function(checkout, "lost_receipt_checkout")
        with pawl.Worker(function, step, client=relayed):
            run = client.start(function)
            eventually(lambda: relay.dropped and len(run.tasks()) == 2)
            run.pause()  # The response to the repeated advance then has no receipt.
            relay.switch(cluster.address)
            relay.drop_responses = False
            eventually(lambda: leases() == [0])
            run.resume()
            assert_one_attempt_each(run)
    assert effects == ["paid"]
