"""The state of a running worker: its leases, slots and unanswered reports. It lives on the I/O thread.

A function holds one slot from its dispatch until it waits. It lends the slot to its local step, and gets it back when
the step ends, so a sequence of steps stays local even when all slots are in use.
"""

from __future__ import annotations

import asyncio
import contextvars
import math
import os
import time
from collections import deque
from collections.abc import Callable, Collection
from dataclasses import dataclass, field

from pawl._context import freeze_context, worker_namespace
from pawl._errors import LeaseLost, NotFound, Unauthenticated, from_detail
from pawl._replay.invocation import Code
from pawl._replay.records import PROTOCOL
from pawl._resources import Resources, current_resources
from pawl._targets import declares
from pawl._threads import Mailbox, log
from pawl._transport.channel import Channel
from pawl._transport.http2 import Stream
from pawl._transport.nodes import Backoff
from pawl._worker.attempt import Attempt
from pawl._worker.closure_lookup import ClosureLookup
from pawl._worker.driver import Driver
from pawl._worker.handover import LATE_SECONDS, RETURN_SECONDS, Handover, has_waited_too_long
from pawl._worker.job import Job, StepCode, Verdict, start_step
from pawl._worker.middleware import Middleware
from pawl._worker.replay_task import REPLAY_REF, ReplayTask
from pawl._worker.scheduler import Scheduler
from pawl._worker.stall import Stall
from pawl._worker.step_log import StepLog
from pawl.api.v1.task_pb2 import LeasedTask
from pawl.api.v1.worker_pb2 import (
    FailReport,
    Heartbeat,
    HeldLease,
    Hello,
    ProgressReport,
    Report,
    ReportResult,
    ReturnReport,
    WorkRequest,
    WorkResponse,
)

# All dispatched tasks must fit into a Hello, because a node revokes the leases that are missing there.
MAX_LEASES = 1000
_MAX_BATCH = 1000
_MAX_BATCH_BYTES = 1 << 20
# Credit gets a message of its own only if it exceeds this fraction of the outstanding credit.
_CREDIT_FRACTION = 16
_TICK_SECONDS = 0.1
_HEARTBEAT_SECONDS = 0.5  # A node stops dispatching after six silent intervals.
_CONFIRM_SECONDS = 0.25  # the interval of renewals for a late step that waits for a thread or the event loop
# For this time after a function has stalled because it blocked, any wait in function code counts as a block.
_SUSPICION_SECONDS = 60.0
_FREEZE_SECONDS = 1.0  # No lease is shorter.
_THAW_SECONDS = 5.0  # enough to read the messages that were buffered during a freeze
# A proxy with a body limit cuts each stream at a large report. Delaying that report lets the others pass.
_LARGE_REPORT_BYTES = 512 << 10
_MAX_INTERRUPTIONS = 2
_LARGE_REPORT_DELAY_SECONDS = 3.0
_REPORTS_TAG = WorkRequest.REPORTS_FIELD_NUMBER << 3 | 2  # a length-delimited field


def _ignore(*_: object) -> None:
    pass


@dataclass
class Options:
    name: str
    domain: str
    concurrency: int
    lease_time: float | None
    eager_replay: bool
    keep_time: float | None
    resources: Resources = field(default_factory=Resources)
    middleware: tuple[Middleware, ...] = ()
    on_stall: Callable[[Stall], None] = _ignore
    step_domain: str = ""
    build: str = ""  # a pinned build
    application: str = ""  # the name of an application that is not pinned
    reuse_closures: bool = True  # If false, every attempt of an inline step replays its function.
    # Hooks of the test kit, which run on the I/O thread.
    check_replay: bool = False
    reads_inputs: bool = False  # Every replay reads the recorded arguments.
    intercept: Callable[[StepCode], StepCode] = lambda code: code
    intercept_function: Callable[[Code], Code] = lambda code: code
    crashes_after: Callable[[Attempt], bool | None] = _ignore
    on_crash: Callable[[str], None] = _ignore  # receives the name of the crashed worker

    def queues(self, steps: Collection[str], functions: Collection[str]) -> list[str]:
        """Returns the queues of a worker that serves these names."""
        prefix = f"{domain}:" if (domain := self.build or self.domain) else ""
        step_domain = f"{self.build}@{self.step_domain}" if self.build else self.step_domain
        pinned = {f"{step_domain}:{name}" for name in steps if self.step_domain}
        return sorted(pinned | {prefix + name for name in (*steps, *functions)})


@dataclass(slots=True, eq=False)
class Pending:
    """A report without a final response."""

    job: Job
    report: Report
    driver: Driver | ClosureLookup | ReplayTask | None = None  # waits for the response
    renews: bool = False
    queued: bool = False
    delayed: asyncio.TimerHandle | None = None
    backoff: Backoff | None = None
    first_sent: float = 0
    unanswered_sends: int = 0
    warned: bool = False
    call: int = 0  # as in the report, whose fields are slow to read
    advances: bool = False  # The report is an advance of the function that the driver runs.
    ends_dispatch: bool = False  # The report ends the lease of a dispatched task.


class WorkStream:
    """Holds the leases and unanswered reports of a worker. After a reconnect, it continues on a new HTTP/2 stream."""

    # Without slots, CPython uses slower attribute access for an instance with more than 30 attributes.
    __slots__ = (
        "_awake_at", "_backlog", "_busy", "_calls", "_credit", "_drivers", "_heartbeat", "_heartbeat_due",
        "_locals", "_queue", "_received", "_results", "_skipped_millis", "_streams", "_thawed_at", "_ticking",
        "_uncredited", "_verdicts", "_waiting", "blocked_at", "channel", "connected", "declares", "drained", "engine",
        "functions", "handover", "jobs", "killed", "leaving", "name", "options", "pending", "progress",
        "restart_worker", "running_steps", "scheduler", "step_context", "step_log", "steps", "stream",
    )  # fmt: skip

    def __init__(
        self,
        channel: Channel,
        options: Options,
        steps: dict[str, StepCode],
        functions: dict[str, Code],
        step_loop: Callable[[], Mailbox],
    ) -> None:
        self.channel, self.engine, self.options = channel, channel.engine, options
        self.steps, self.functions = steps, functions
        self.handover = Handover(step_loop, (name for name, code in steps.items() if code.asynchronous))
        self.name = f"{options.name}/{os.urandom(4).hex()}"  # Nodes identify the holder of a lease by this name.
        self.declares = declares(steps, functions.values())
        self.step_log = StepLog(self.engine)
        self.scheduler = Scheduler(self.engine)
        self.step_context = contextvars.Context()  # Each step without a closure runs in a copy.
        self.step_context.run(current_resources.set, options.resources)
        self.step_context.run(worker_namespace.set, channel.settings.namespace)
        self.stream: Stream | None = None
        self.restart_worker: Callable[[], None] = _ignore
        self.leaving = False
        self.killed = False
        self.connected = False  # A node has responded on this stream or an earlier one.
        self.blocked_at = -math.inf  # when a function last stalled because its code blocked
        self.progress = 0  # accepted advances of functions and outcomes of steps
        self.running_steps: set[Job] = set()  # with or without a lease; each step's thread removes its job
        self.drained = asyncio.Event()  # The worker is shutting down, and has no tasks or reports left.
        self.jobs: dict[Job, None] = {}  # the leases to renew
        self.pending: dict[int, Pending] = {}
        self._queue: deque[Pending] = deque()
        self._drivers: dict[str, Driver] = {}  # by task id
        self._waiting: dict[Driver, None] = {}  # functions that wait without a local step, oldest first
        self._backlog: deque[Job] = deque()  # jobs that wait for a slot
        self._calls = self._streams = 0
        self._busy = 0  # slots in use, besides those of results
        self._results: set[Pending] = set()  # step results, which keep a slot until they are acknowledged
        self._uncredited: set[Pending] = set()  # those of them that have not been sent on this stream
        self._received = 0  # responses on this stream
        self._heartbeat: asyncio.TimerHandle | None = None
        self._heartbeat_due = False
        self._awake_at, self._thawed_at = math.inf, -math.inf
        self._locals = 0  # jobs that are local steps
        self._verdicts = 0  # pending reports that end the lease of a dispatched task
        self._credit = 0  # granted on this stream, and not used yet
        self._ticking = False
        self._skipped_millis = 0

    def clock(self) -> float:
        """Returns the Unix time, plus the time that a test cluster has skipped. Any thread may call it."""
        return time.time() + self._skipped_millis / 1000

    @property
    def busy(self) -> bool:
        """Reports whether a slot is in use. A waiting function uses none."""
        return self._busy > 0 or bool(self._results)

    # Streams.

    def attach(self, stream: Stream) -> None:
        """Sends the Hello of a new stream, and queues all unanswered reports again."""
        self._streams += 1
        lease = self.options.lease_time
        hello = Hello(
            worker=self.name,
            stream=self._streams,
            queues=self.options.queues(self.steps, self.functions),
            shared_steps=[name for name, code in self.steps.items() if code.shared],
            application=self.options.application,
            return_others=True,
            lease_millis=15_000 if lease is None else round(lease * 1000),
            lease_overrides=bool(lease),
            function_protocol=PROTOCOL if self.functions else 0,
            heartbeat_millis=round(_HEARTBEAT_SECONDS * 1000),
            local=[_held_lease(job) for job in self._held() if job.caller is not None],
        )
        self._queue.clear()
        holders = list(self.jobs)
        for pending in list(self.pending.values()):
            pending.queued = False
            if pending.renews:
                self._forget(pending)
                continue
            self._resend(pending)
            if pending.ends_dispatch:
                holders.append(pending.job)
        for job in holders:
            pending = self._renewal(job)
            if job.caller is None:
                hello.held.append(_held_lease(job, pending.call))
            else:  # Local steps may not fit into the Hello, and nodes never revoke them.
                self._enqueue(pending)
        self.stream, self._credit, self._received, self._uncredited = stream, 0, 0, set(self._results)
        stream.on_writable = self._wake
        if self._heartbeat is None:
            self._beat()
        stream.send(WorkRequest(hello=hello, credit=self._grant()).SerializeToString())
        for driver in list(self._drivers.values()):
            driver.stale = True
            driver.pump()

    def receive(self, response: WorkResponse) -> None:
        if self.killed:
            return
        self._received += 1
        self.connected = True
        self._skipped_millis = response.skipped_millis
        for result in response.results:
            if (pending := self.pending.get(result.call)) is not None:
                self._answered(pending, result)
        for journal in response.journals:
            if (driver := self._drivers.get(journal.task_id)) is not None:
                driver.push(journal)
        if response.journals_dropped:
            for driver in list(self._drivers.values()):
                driver.stale = True
                driver.pump()
        for task in response.tasks:
            self._begin(task)
        self._wake()

    def _wake(self) -> None:
        self.engine.after_batch(self._flush)

    def _flush(self) -> None:
        if self.leaving and not self.jobs and not self.pending:
            self.drained.set()
        if self.stream is None or self.killed:
            return
        # Reports are encoded only as fast as the link takes them, so renewals and heartbeats can overtake the queue.
        while not self.stream.congested and (
            self._queue or self._heartbeat_due or self._room() * _CREDIT_FRACTION > self._credit
        ):
            self.stream.send(self._next_request())

    def _next_request(self) -> bytes:
        now, reports, count = time.monotonic(), bytearray(), 0
        while self._queue and len(reports) < _MAX_BATCH_BYTES and count < _MAX_BATCH:
            pending = self._queue.popleft()
            pending.queued, pending.first_sent = False, pending.first_sent or now
            _append_report(reports, pending.report)
            self._uncredited.discard(pending)
            pending.unanswered_sends += 1
            count += 1
        request = WorkRequest(credit=self._grant())
        if self._heartbeat_due:
            self._heartbeat_due = False
            request.heartbeat.received = self._received
            request.heartbeat.leases.extend(job.attempt.lease for job in self._held())
            self._describe_block(request.heartbeat)
        return request.SerializeToString() + reports

    def liveness_problem(self) -> str:
        """Returns why the worker needs a restart, or "". The result does not depend on the cluster."""
        seconds = self._seconds_blocked_by_functions() or self.handover.blocked_seconds
        return f"the worker has been blocked for {seconds:.0f} seconds" if seconds else ""

    def readiness_problem(self) -> str:
        """Returns why the worker cannot take tasks, or "". A stream opens only after the registration."""
        if self.leaving:
            return "the worker is shutting down"
        if self.stream is None or not self._received:
            return "the worker is not connected to the cluster"
        return self.liveness_problem()

    def _describe_block(self, heartbeat: Heartbeat) -> None:
        """A blocked event loop stops only the steps that need it. The code that blocks it may wait for other tasks."""
        if seconds := self._seconds_blocked_by_functions():
            heartbeat.blocked_millis = round(seconds * 1000)
        elif seconds := self.handover.blocked_seconds:
            heartbeat.blocked_millis = round(seconds * 1000)
            if not self.handover.lacks_threads:
                heartbeat.blocked_queues.extend(self.options.queues(self.handover.blocked_steps, ()))

    def _seconds_blocked_by_functions(self) -> float:
        """Returns how long blocked function code has held all slots, or 0."""
        if self._free_slots() > 0:
            return 0
        threshold = 0 if time.monotonic() - self.blocked_at < _SUSPICION_SECONDS else RETURN_SECONDS
        blocked = [driver for driver in self._drivers.values() if driver.blocked_seconds > threshold]
        if sum(driver.slots for driver in blocked) < self.options.concurrency:
            return 0
        return max(1, *(driver.blocked_seconds for driver in blocked))

    def _held(self) -> set[Job]:
        """Returns the jobs whose leases the node must keep alive, including those with an unacknowledged result."""
        held = {*self.jobs, *(pending.job for pending in self.pending.values() if not pending.renews)}
        return held.union(*(job.driver.held_steps() for job in self.jobs if job.driver is not None))

    def _beat(self) -> None:
        self._heartbeat = self.engine.loop.call_later(_HEARTBEAT_SECONDS, self._beat)
        self._heartbeat_due = True
        self._recently_frozen()
        for job in self._backlog:
            job.waited += _HEARTBEAT_SECONDS
        self.handover.check(_HEARTBEAT_SECONDS)
        self._return_unstarted(time.monotonic())
        self._wake()

    def _return_unstarted(self, now: float) -> None:
        """Returns the tasks that have waited too long for a slot, a thread or the event loop."""
        for job in [job for job in self._backlog if has_waited_too_long(job, now)]:
            self._backlog.remove(job)
            self._return(job)
        self._take_back_steps(now)
        for job in self.handover.unstarted():
            if now - job.since >= LATE_SECONDS:
                job.renew_at = min(job.renew_at, now + _CONFIRM_SECONDS - _TICK_SECONDS)

    def _take_back_steps(self, now: float) -> None:
        for job in self.handover.take_expired(now):
            self._heartbeat_due = True  # It reports the block.
            self.running_steps.discard(job)
            self.finish(job, ReturnReport())

    def _recently_frozen(self) -> bool:
        """Detects gaps in the running time of the process, during which the leases of received tasks may expire."""
        now = self.engine.loop.time()
        if now - self._awake_at >= _FREEZE_SECONDS:
            self._thawed_at = now
        self._awake_at = now
        return now - self._thawed_at < _THAW_SECONDS

    def _room(self) -> int:
        """Returns the credit that the work stream could grant.

        The credit for a result's slot travels with the result, so one commit can store the result and dispatch the next
        task. That task waits in the backlog for the acknowledgement.
        """
        if self.leaving:
            return 0
        dispatched = len(self.jobs) - self._locals + self._verdicts
        taken = self._busy + len(self._uncredited) + len(self._backlog)
        free = min(self.options.concurrency - taken, MAX_LEASES - dispatched)
        return max(free - self._credit, 0)

    def _grant(self) -> int:
        room = self._room()
        self._credit += room
        return room

    # Reports.

    def send(self, job: Job, report: Report, driver: Driver | ClosureLookup | ReplayTask | None = None) -> Pending:
        pending = self._number(Pending(job, report, driver))
        self._enqueue(pending)
        return pending

    def report(self, job: Job, verdict: Verdict) -> None:
        if not job.lost:
            pending = self.send(job, job.report(verdict))
            if isinstance(job.code, StepCode):
                self._results.add(pending)
                self._uncredited.add(pending)

    def _number(self, pending: Pending) -> Pending:
        self._calls += 1
        pending.report.call = pending.call = self._calls
        self.pending[self._calls] = pending
        if pending.driver is None and pending.job.caller is None and not pending.renews:
            pending.ends_dispatch = True
            self._verdicts += 1
        return pending

    def _forget(self, pending: Pending) -> None:
        if self.pending.pop(pending.call, None) is not None and pending.ends_dispatch:
            self._verdicts -= 1
        if pending.delayed is not None:
            pending.delayed.cancel()
        if pending in self._results:
            self._results.remove(pending)
            self._uncredited.discard(pending)
            self._release(0)

    def _enqueue(self, pending: Pending) -> None:
        if pending.delayed is not None:
            pending.delayed.cancel()
        if not pending.queued:
            pending.queued = True
            if pending.renews:
                self._queue.appendleft(pending)
            else:
                self._queue.append(pending)
            self._wake()

    def _resend(self, pending: Pending) -> None:
        """Queues a report on a new stream, or delays it if its size may have ended the previous streams."""
        if pending.unanswered_sends < _MAX_INTERRUPTIONS or pending.report.ByteSize() <= _LARGE_REPORT_BYTES:
            self._enqueue(pending)
            return
        if pending.delayed is not None:
            pending.delayed.cancel()
        pending.delayed = self.engine.loop.call_later(_LARGE_REPORT_DELAY_SECONDS, self._enqueue, pending)
        if not pending.warned:
            pending.warned = True
            log.warning(
                "a large report for task %s was interrupted repeatedly; "
                "the connection is unstable, or a proxy limits request bodies (client_max_body_size in nginx)",
                pending.report.task_id,
            )

    def _renewal(self, job: Job) -> Pending:
        job.renewing = True
        report = Report(task_id=job.attempt.task_id, lease=job.attempt.lease)
        report.extend.SetInParent()
        return self._number(Pending(job, report, renews=True))

    def _answered(self, pending: Pending, result: ReportResult) -> None:
        job, driver = pending.job, pending.driver
        pending.unanswered_sends = 0
        error = from_detail(result.error) if result.HasField("error") else None
        if error is None and pending.advances:
            assert isinstance(driver, Driver)
            self.progress += 1
            self._forget(pending)
            driver.advanced(pending, result.advance)
            return
        stale = isinstance(error, LeaseLost | NotFound)
        # The next stream may have a new token.
        if (
            error is not None
            and not stale
            and (error.temporary or not error.definite or isinstance(error, Unauthenticated))
        ):
            pending.backoff = pending.backoff or Backoff(0.02, 1)
            delay = pending.backoff.next(error.retry_after)
            pending.delayed = self.engine.loop.call_later(delay, self._enqueue, pending)
            return
        if error is None and (pending in self._results or pending.report.HasField("complete")):
            self.progress += not pending.report.fail.code_mismatch
        self._forget(pending)
        if driver is not None:
            driver.answered(pending, result)
        elif pending.renews:
            job.renewing = False
            job.attempt.cancel_requested |= result.cancel_requested
            if result.dropped:
                job.stop(lost=False)
            if stale and job in self.jobs:
                job.stop(lost=True)
                if job.driver is not None:
                    job.driver.pump()
            if job.unconfirmed:
                job.unconfirmed = False
                self._start(job, confirmed=True)
        elif error is not None and pending.report.HasField("complete"):
            step, text = job.attempt.step, "the result of step %s in task %s was rejected: %s"
            self.step_log.warn(step, text, step, job.attempt.task_id, error)
            if not stale and error.code != "permission_denied":  # Otherwise the task would be dispatched forever.
                self.report(job, FailReport(reason=f"output refused: {error}", terminal=True))

    # Jobs.

    def _begin(self, task: LeasedTask) -> None:
        self._credit = max(self._credit - 1, 0)
        name, ref, secrets = task.type, task.ref, dict(metadata) if (metadata := task.runtime_metadata) else {}
        key, number = task.idempotency_key, task.retry + 1
        attempt = Attempt(task.execution_id, task.task_id, name, ref, number, task.lease, key, secrets, self.channel)
        if (code := self.functions.get(name) or self.steps.get(name)) is None:
            log.error("the cluster dispatched a task of type %s, which this worker does not serve", name)
            return
        job = Job(code, attempt, task.input, task.response_millis / 1000, task.step, task.replay)
        job.queued_call = job.wraps and not task.definition == ref == name  # A job has the name of its step.
        job.value_seed, job.rules, attempt.compensated_key = task.value_seed, task.rules, task.compensated_key
        attempt.context, attempt._checkpoint = freeze_context(task.context), task.checkpoint
        job.trace, job.entity_state, job.inline = (task.traceparent, task.tracestate), task.entity_state, task.inline
        job.field_origins = task.field_origins
        if self.leaving:
            self._return(job)
            return
        self._hold(job, time.monotonic())
        self._backlog.append(job)  # Local steps may have taken the slot for which the node had credit.
        self._release(0)

    def start_local(self, job: Job, since: float) -> None:
        """Runs a step in a slot of its function. The lease was granted no earlier than since."""
        self._locals += 1
        self._hold(job, since)
        assert job.caller is not None
        age = time.monotonic() - since
        late = age >= job.lease_seconds or age >= (job.caller.job.lease_seconds or math.inf)
        self._start(job, late=late and job.lease_seconds > 0)

    def start_after_lookup(self, job: Job, code: StepCode) -> None:
        """Runs an inline step. Its lookup does not count as a wait, because it would take as long on any worker."""
        now = time.monotonic()
        late, job.since = now - job.since >= LATE_SECONDS, now
        if late:
            self._start(job, late=True)
        else:
            start_step(self, job, code)

    def finish(self, job: Job, verdict: Verdict) -> None:
        """Reports the result of a step, which takes over its slot. A local step passes both to its function."""
        if (release := job.release) is not None:
            job.release = job.attempt._closure = None
            release()
        if job not in self.jobs:
            return
        if self.options.crashes_after(job.attempt):
            self.restart_worker()
            self.options.on_crash(self.name)
        if self.killed:
            return
        del self.jobs[job]
        if job.caller is not None:
            self._locals -= 1
            if not job.caller.over:
                job.caller.step_ended(job, verdict)
                return
        self.report(job, verdict)
        self._release(1)

    def renew(self, job: Job) -> None:
        if job in self.jobs and not job.renewing and not job.lost:
            job.renew_at = time.monotonic() + (job.lease_seconds or math.inf) / 3
            self._enqueue(self._renewal(job))

    def _return(self, job: Job) -> None:
        self.jobs.pop(job, None)
        self.send(job, job.report(ReturnReport()))

    def _hold(self, job: Job, since: float) -> None:
        self.jobs[job], job.since = None, since
        if isinstance(job.code, StepCode):
            job.timeout = job.code.timeout
        if job.lease_seconds:
            job.renew_at = since + job.lease_seconds / 3
        if not self._ticking:
            self._ticking = True
            self.engine.loop.call_later(_TICK_SECONDS, self._tick)

    def _start(self, job: Job, late: bool = False, confirmed: bool = False) -> None:
        """Runs a job that has a slot. If the lease of a step may have expired, a renewal must confirm it first."""
        doubtful = not confirmed and (late or (job.lease_seconds and self._recently_frozen()))
        if job.lost or (confirmed and job.attempt.stopping):
            self.engine.post(self.finish, job, ProgressReport())
        elif isinstance(job.code, StepCode) and doubtful:
            job.unconfirmed = True
            self.renew(job)
        elif isinstance(job.code, StepCode):
            code = self.options.intercept(job.code)
            if (code.inline or job.inline) and not code.mocked and job.attempt._closure is None:
                ClosureLookup(self, job, code).start()
            else:
                start_step(self, job, code)
        elif job.attempt.ref == REPLAY_REF:
            ReplayTask(self, job, job.code).start()
        else:
            job.driver = self._drivers[job.attempt.task_id] = Driver(
                self, job, self.options.intercept_function(job.code)
            )
            job.driver.start()

    def _free_slots(self) -> int:
        """Is negative for a moment if a function has reported a local step, but still has that step's slot."""
        return self.options.concurrency - self._busy - len(self._results)

    def _release(self, slots: int) -> None:
        self._busy -= slots
        while self._backlog and self._free_slots() > 0:
            self._busy += 1
            job = self._backlog.popleft()
            self._start(job, late=time.monotonic() - job.since >= LATE_SECONDS)
        self._wake()

    def _tick(self) -> None:
        """Renews the leases that are due in one message, and checks the deadlines of functions."""
        now = time.monotonic()
        self._return_unstarted(now)
        for job in list(self.jobs):
            if now >= job.renew_at:
                self.renew(job)
            if job.driver is not None and not job.driver.over:
                job.driver.tick(now, _TICK_SECONDS)
        self._ticking = bool(self.jobs)
        if self._ticking:
            self.engine.loop.call_later(_TICK_SECONDS, self._tick)

    # Functions.

    def driver_of(self, execution_id: str) -> Driver | None:
        """Returns the driver of an execution whose function is loaded."""
        return next((d for d in self._drivers.values() if d.job.attempt.execution_id == execution_id), None)

    def reserve(self, driver: Driver, steps: int, has_result: bool = False) -> int:
        """Takes slots for the local steps of a request, and returns their number. Tasks in the backlog come first."""
        self._waiting.pop(driver, None)
        if self._keeps_slot(driver, steps):
            return steps
        own = min(driver.slots, 1)
        available = 0 if self.leaving or self._backlog else max(driver.slots + self._free_slots(), 0)
        slots = min(max(steps, own), available)
        self._set_slots(driver, max(slots, own) if has_result else slots)  # A step's result keeps its slot.
        return min(slots, steps)

    def _keeps_slot(self, driver: Driver, steps: int) -> bool:
        """Reports whether the function has one slot, needs no more, and may keep it, as in a sequence of steps."""
        return steps <= 1 == driver.slots and not (self.leaving or self._backlog) and self._free_slots() >= 0

    def rest(self, driver: Driver) -> None:
        """Frees the slots of a function that waits. If too many functions wait, it evicts the oldest."""
        if driver.slots:
            self._set_slots(driver, 0)
        if not driver.steps:
            self._waiting[driver] = None
            if len(self._waiting) > max(MAX_LEASES - self.options.concurrency, MAX_LEASES // 2):
                self._evict(next(iter(self._waiting)))

    def close_function(self, driver: Driver, verdict: Verdict | None) -> None:
        job = driver.job
        if self._drivers.get(job.attempt.task_id) is driver:
            del self._drivers[job.attempt.task_id]
        self._waiting.pop(driver, None)
        self.jobs.pop(job, None)
        job.driver = None
        if driver.request is not None:
            self._forget(driver.request)
        if verdict is not None:
            self.report(job, verdict)
        self._set_slots(driver, 0)
        self._wake()

    def _set_slots(self, driver: Driver, slots: int) -> None:
        change, driver.slots = slots - driver.slots, slots
        if change < 0:
            self._release(-change)
        else:
            self._busy += change

    def _evict(self, driver: Driver) -> None:
        self._waiting.pop(driver, None)
        driver.evicted = True
        driver.pump()

    # Shutdown.

    def leave(self) -> None:
        """Returns the backlog and all tasks that arrive from now on, and suspends the functions."""
        self.leaving = True
        while self._backlog:
            self._return(self._backlog.pop())
        for driver in list(self._drivers.values()):
            self._evict(driver)
        self._wake()

    def withdraw_credit(self) -> Stream | None:
        """Closes and returns the stream if the node could still dispatch tasks. The next stream grants no credit."""
        if (stream := self.stream) is None or not self._credit or not (self.jobs or self.pending):
            return None
        self._flush()
        self.stream = None
        stream.close_request()
        return stream

    def abandon(self) -> None:
        """Gives up all leases, although some steps still run."""
        for driver in list(self._drivers.values()):
            driver.close(ProgressReport())
        for job in self.jobs:
            self.report(job, ProgressReport())
            job.stop(lost=True)
        self.jobs.clear()
        self._take_back_steps(time.monotonic())
        self._wake()

    def kill(self) -> None:
        """Stops as a crash does: the work stream sends nothing more, and its leases expire."""
        self.killed = self.leaving = True
        if self._heartbeat is not None:
            self._heartbeat.cancel()
        self._backlog.clear()
        self.abandon()
        for pending in list(self.pending.values()):
            self._forget(pending)
        self.drained.set()
        if self.stream is not None:
            self.stream.cancel()


def _append_report(request: bytearray, report: Report) -> None:
    """Adds a report to an encoded WorkRequest. ByteSize and a copy into a message would each encode it again."""
    data = report.SerializeToString()
    request.append(_REPORTS_TAG)
    size = len(data)
    while size > 0x7F:
        request.append(size & 0x7F | 0x80)
        size >>= 7
    request.append(size)
    request += data


def _held_lease(job: Job, call: int = 0) -> HeldLease:
    millis = round(job.lease_seconds * 1000)
    return HeldLease(call=call, task_id=job.attempt.task_id, lease=job.attempt.lease, response_millis=millis)
