"""The work stream, with a manual clock and without a network."""

import asyncio
import time
from collections.abc import Callable
from contextlib import closing
from types import SimpleNamespace

import pytest

from pawl._threads import Mailbox
from pawl._worker.job import Completion, Job, StepCode, start_step
from pawl._worker.work_stream import Options, WorkStream
from pawl.api.v1.worker_pb2 import WorkRequest, WorkResponse


class ManualLoop(asyncio.SelectorEventLoop):
    now = 0.0

    def time(self) -> float:
        return self.now

    def advance(self, seconds: float) -> None:
        self.now += seconds
        self.run_until_complete(asyncio.sleep(0))


def test_a_repeatedly_interrupted_large_report_lets_other_reports_pass(caplog):
    sent = []
    stream = SimpleNamespace(congested=False, send=lambda data: sent.append(WorkRequest.FromString(data)))

    def reports() -> list[str]:
        return [report.task_id for request in sent for report in request.reports]

    with closing(ManualLoop()) as loop:
        channel = SimpleNamespace(settings=SimpleNamespace(namespace=""), engine=Mailbox(loop))
        work_stream = WorkStream(channel, Options("worker", "", 1, None, False, None), {}, {}, None)
        for task, size in ("large", 600_000), ("small", 10):
            job = Job(None, SimpleNamespace(task_id=task, lease=1), "{}", 0)
            work_stream.report(job, Completion("x" * size))
        for expected in ["large", "small"], ["large", "small"], ["small"], ["small"]:
            sent.clear()
            work_stream.attach(stream)
            loop.advance(2)
            assert reports() == expected
            assert [held.task_id for held in sent[0].hello.held] == ["large", "small"]
        loop.advance(2)
        assert reports() == ["small", "large"]
    assert caplog.text.count("a large report for task large was interrupted repeatedly") == 1


@pytest.fixture
def rig(monkeypatch):
    """A connected work stream with one slot. Its steps only record their start."""
    with closing(ManualLoop()) as loop:
        sent, started = [], []
        monkeypatch.setattr("pawl._worker.work_stream.start_step", lambda _, job, code: started.append(job))
        stream = SimpleNamespace(congested=False, send=lambda data: sent.append(WorkRequest.FromString(data)))
        channel = SimpleNamespace(settings=SimpleNamespace(namespace=""), engine=Mailbox(loop))
        steps = {"pay": StepCode("pay", None, None, False)}
        work = WorkStream(channel, Options("worker", "", 1, None, False, None), steps, {}, None)
        work.attach(stream)
        yield SimpleNamespace(loop=loop, work=work, stream=stream, sent=sent, started=started)


def dispatch(lease: int) -> WorkResponse:
    return WorkResponse(tasks=[{"task_id": f"t{lease}", "type": "pay", "lease": lease, "response_millis": 3_600_000}])


def test_a_result_keeps_its_slot_and_its_lease_until_it_is_acknowledged(rig):
    rig.stream.congested = True
    rig.work.receive(dispatch(7))
    rig.work.finish(rig.started[0], Completion("{}"))
    rig.loop.advance(0.5)
    assert len(rig.sent) == 1
    rig.stream.congested = False
    rig.stream.on_writable()
    rig.loop.advance(0)
    [_, result] = rig.sent
    assert (result.credit, result.heartbeat.received, result.heartbeat.leases) == (1, 1, [7])
    rig.work.receive(dispatch(8))
    assert len(rig.started) == 1
    rig.work.receive(WorkResponse(results=[{"call": result.reports[0].call}]))
    assert len(rig.started) == 2
    rig.loop.advance(0.5)
    assert (rig.sent[-1].heartbeat.received, rig.sent[-1].heartbeat.leases) == (3, [8])


@pytest.mark.parametrize(
    ("result", "starts"), [({}, 1), ({"dropped": True}, 0), ({"error": {"code": "stale_lease"}}, 0)]
)
def test_a_step_starts_after_a_freeze_only_if_a_renewal_confirms_its_lease(rig, result, starts):
    rig.loop.now += 20
    rig.work.receive(dispatch(7))
    rig.loop.advance(0)
    [renewal] = [report for request in rig.sent for report in request.reports]
    assert not rig.started
    rig.work.receive(WorkResponse(results=[{"call": renewal.call, **result}]))
    rig.loop.advance(0)
    assert len(rig.started) == len(rig.work.jobs) == starts


@pytest.mark.parametrize(
    ("step_lease", "function_lease", "starts"), [(3600, 3600, True), (60, 3600, False), (3600, 60, False)]
)
def test_a_local_step_whose_lease_may_have_expired_waits_for_a_renewal(
    rig: SimpleNamespace, step_lease: int, function_lease: int, starts: bool
) -> None:
    job = Job(rig.work.steps["pay"], SimpleNamespace(task_id="t7", lease=7, _closure=None), "{}", step_lease)
    job.caller = SimpleNamespace(job=SimpleNamespace(lease_seconds=function_lease))
    rig.work.start_local(job, since=time.monotonic() - 61)
    rig.loop.advance(0)
    renewals = [report.task_id for request in rig.sent for report in request.reports]
    assert (rig.started, renewals) == (([job], []) if starts else ([], ["t7"]))


def returned(rig: SimpleNamespace) -> list[str]:
    return [report.task_id for request in rig.sent for report in request.reports if report.HasField("return")]


def test_a_task_that_gets_no_slot_returns_and_never_starts(rig: SimpleNamespace) -> None:
    rig.work.receive(dispatch(7))
    rig.work.receive(dispatch(8))
    for expected in [[]] * 6 + [["t8"]]:
        rig.loop.advance(0.5)
        assert returned(rig) == expected
    rig.work.finish(rig.started[0], Completion("{}"))
    rig.work.receive(WorkResponse(results=[{"call": call} for call in rig.work.pending]))
    assert len(rig.started) == 1


def test_a_step_that_gets_no_thread_returns_and_never_starts(
    rig: SimpleNamespace, monkeypatch: pytest.MonkeyPatch
) -> None:
    waiting: list[Callable[[], object]] = []
    monkeypatch.setattr("pawl._worker.work_stream.start_step", start_step)
    for module in "job", "handover":
        monkeypatch.setattr(f"pawl._worker.{module}.run_in_thread", waiting.append)
    monkeypatch.setattr("pawl._worker.job._prepare", lambda job, code: rig.started.append(job))
    rig.work.receive(dispatch(7))
    for _ in range(7):
        rig.loop.advance(0.5)
    heartbeat = rig.sent[-1].heartbeat
    assert (returned(rig), heartbeat.blocked_millis, heartbeat.blocked_queues) == (["t7"], 3000, [])
    for run in waiting:
        run()
    rig.loop.advance(0.5)
    assert (rig.started, rig.sent[-1].heartbeat.blocked_millis) == ([], 0)


@pytest.mark.parametrize("waits_for", ["slot", "thread"])
def test_a_step_that_times_out_while_it_waits_never_starts(
    rig: SimpleNamespace, monkeypatch: pytest.MonkeyPatch, waits_for: str
) -> None:
    """The worker does not know the timeout, as with a task type that an operator has edited."""
    waiting: list[Callable[[], object]] = []
    monkeypatch.setattr("pawl._worker.work_stream.time", SimpleNamespace(monotonic=rig.loop.time))
    if waits_for == "slot":
        rig.work.receive(dispatch(7))
    else:
        monkeypatch.setattr("pawl._worker.work_stream.start_step", start_step)
        monkeypatch.setattr("pawl._worker.job.run_in_thread", waiting.append)
        monkeypatch.setattr("pawl._worker.job._prepare", lambda job, code: rig.started.append(job))
    rig.work.receive(dispatch(8))
    for _ in range(12):
        rig.loop.advance(0.11)
    for job in rig.started[:]:
        rig.work.finish(job, Completion("{}"))
    for _ in range(2):
        results = [{"call": call, "error": {"code": "stale_lease"}} for call in rig.work.pending]
        rig.work.receive(WorkResponse(results=results))
    for run in waiting:
        run()
    rig.loop.advance(0.11)
    assert 8 not in [job.attempt.lease for job in rig.started]
    assert not rig.work.jobs
