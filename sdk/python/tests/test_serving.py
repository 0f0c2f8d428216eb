import asyncio
import threading
import time

import pytest
from support import DEADLINE, eventually, failure_of

import pawl
from pawl.api.v1.worker_pb2 import ListWorkersRequest


def test_a_step_serves_a_json_workflow(client):
    @pawl.Step
    async def json_tax(total: int) -> int:
        return total // 5

    task = {"name": "json_tax", "taskReferenceName": "tax", "inputParameters": {"total": "${workflow.input.total}"}}
    client.apply({"name": "json_order", "tasks": [task], "outputParameters": {"tax": "${tax.output.result}"}})
    caller = pawl.Function(lambda: pawl.workflow("json_order")(total=50), "json_caller")
    with pawl.Worker(json_tax, caller, client=client):
        assert client.run(caller) == {"tax": 10}


def test_concurrency_limits_the_running_steps(client):
    barrier, running, most = threading.Barrier(3, timeout=DEADLINE), set(), []

    @pawl.Step
    def limited(number: int) -> None:
        running.add(number)
        barrier.wait()
        most.append(len(running))
        running.remove(number)

    fan = pawl.Function(lambda: pawl.each(limited, range(9)), "limited_fan")
    with pawl.Worker(limited, fan, client=client, concurrency=3):
        client.run(fan)
    assert max(most) == 3


def test_busy_and_blocking_steps_keep_their_leases(client):
    @pawl.Step
    def spin() -> int:
        end = time.monotonic() + 3
        while time.monotonic() < end:
            pass
        return pawl.attempt().number

    @pawl.Step
    async def block_the_loop() -> int:
        return spin()

    both = pawl.Function(lambda: pawl.each(lambda step: step(), [spin, spin, block_the_loop]), "busy")
    with pawl.Worker(spin, block_the_loop, both, client=client, lease_time=2):
        assert client.run(both) == [1, 1, 1]


def test_a_draining_worker_withdraws_its_free_slots(client):
    started, proceed = threading.Event(), threading.Event()

    @pawl.Step
    def lingering() -> None:
        started.set()
        assert proceed.wait(DEADLINE)

    def free_slots() -> list[int]:
        return [w.free for w in client.call(ListWorkersRequest()).workers if "lingering" in w.queues]

    with pawl.Worker(lingering, client=client, drain_timeout=60) as worker:
        job = client.start(lingering)
        assert started.wait(DEADLINE)
        threading.Thread(target=worker.stop).start()
        eventually(lambda: free_slots() == [0])
        proceed.set()
    job.result(DEADLINE)


def test_steps_that_outlast_the_drain_timeout_return_to_their_queue(client):
    started, stopped = threading.Semaphore(0), []

    @pawl.Step
    def polling() -> None:
        started.release()
        eventually(lambda: pawl.attempt().stopping)
        raise InterruptedError

    @pawl.Step
    async def awaiting() -> None:
        started.release()
        try:
            await asyncio.Event().wait()
        finally:
            stopped.append("awaiting")

    with pawl.Worker(polling, awaiting, client=client, drain_timeout=0):
        jobs = [client.start(polling), client.start(awaiting)]
        assert started.acquire(timeout=DEADLINE) and started.acquire(timeout=DEADLINE)
    successors = [pawl.Step(lambda: pawl.attempt().number, name) for name in ("polling", "awaiting")]
    with pawl.Worker(*successors, client=client):
        assert [client.execution(job.id).result(DEADLINE) for job in jobs] == [1, 1]
    assert stopped == ["awaiting"]


def test_a_terminal_error_during_a_shutdown_is_not_retried(client: pawl.Client) -> None:
    started = threading.Event()

    @pawl.Step
    def declining() -> None:
        started.set()
        eventually(lambda: pawl.attempt().stopping)
        raise pawl.Terminal("declined")

    with pawl.Worker(declining, client=client, drain_timeout=0):
        job = client.start(declining)
        assert started.wait(DEADLINE)
    with pawl.Worker(pawl.Step(lambda: None, "declining"), client=client):
        assert "declined" in str(failure_of(client.execution(job.id).result, DEADLINE))


def test_bad_input_and_exits_fail_only_their_own_execution(client):
    @pawl.Step
    def fragile(code: int) -> None:
        if code:
            raise SystemExit(code)

    client.apply({"name": "fragile", "retryCount": 0})
    with pawl.Worker(fragile, client=client):
        with pytest.raises(pawl.ExecutionFailed, match="input: field code: Input should be a valid integer"):
            client.run(pawl.remote_step("fragile"), code="many")
        with pytest.raises(pawl.ExecutionFailed, match="SystemExit: 3"):
            client.run(fragile, 3)
        assert client.run(fragile, 0) is None


def test_check_lists_executions_that_new_code_would_stall(client):
    old, new = pawl.Step(lambda: 1, "checked_old"), pawl.Step(lambda: 1, "checked_new")
    before = pawl.Function(lambda: [old(), pawl.wait_for("never")], "checked")
    after = pawl.Function(lambda: [new(), pawl.wait_for("never")], "checked")
    with pawl.Worker(old, before, client=client):
        run = client.start(before)
        run.wait_for("checked_old")
    assert pawl.check(old, before, client=client) == []
    [finding] = pawl.check(new, after, client=client, query="version = 1")
    assert finding.execution_id == run.id and finding.stalls and 'was="checked_old"' in finding.reason


def test_mistakes_in_the_declarations_are_reported_before_connecting(client):
    with pytest.raises(ValueError, match="twin is declared twice"):
        pawl.Worker(pawl.Step(lambda: 1, "twin"), pawl.Step(lambda: 2, "twin"), client=client).start()
    with pytest.raises(TypeError, match=r"is not a @pawl\.step"):
        pawl.Worker(print, client=client).start()
    with pytest.raises(TypeError, match="write name='tax'"):
        pawl.step("tax")


def test_the_warnings_of_a_failing_step_are_limited_and_do_not_hide_others(client, caplog):
    def fail() -> None:
        raise pawl.Terminal("the database is down")

    noisy, rare = pawl.Step(fail, "noisy"), pawl.Step(fail, "rare")
    with pawl.Worker(noisy, rare, client=client):
        for step in [noisy] * 25 + [rare]:
            with pytest.raises(pawl.ExecutionFailed):
                client.run(step)
    lines = [line.partition(" failed")[0] for line in caplog.messages if "noisy" in line or "rare" in line]
    assert lines == ["step noisy"] * 10 + ["step rare", "suppressed 15 further warnings about noisy"]


def test_workers_without_inline_steps_have_separate_event_loops(client):
    async def loop_id() -> str:
        return str(id(asyncio.get_running_loop()))

    first, second = pawl.Step(loop_id, "first_loop"), pawl.Step(loop_id, "second_loop")
    caller = pawl.Function(lambda: first() != second(), "compare_loops")
    with pawl.Worker(first, caller, client=client), pawl.Worker(second, client=client):
        assert client.run(caller) is True
