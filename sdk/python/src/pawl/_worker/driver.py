"""Drives one leased function: reads its records, runs its code and sends its calls. It runs on the I/O thread."""

from __future__ import annotations

import functools
import math
import time
from collections.abc import Callable
from typing import TYPE_CHECKING

from pawl._error_report import error_output
from pawl._errors import ClusterError, Failure, LeaseLost, NotFound, from_detail
from pawl._payload import shorten, size_of
from pawl._replay import outbox
from pawl._replay.concurrent_waits import follows_code_order
from pawl._replay.invocation import BLOCK_SECONDS, BLOCKED, Code, Invocation
from pawl._replay.machine import Machine
from pawl._replay.records import CANCELLATION, PROTOCOL, SLEEP, STEP, Call, Closure
from pawl._replay.records import Stall as Mismatch
from pawl._replay.rules import under_rules
from pawl._replay.sampler import recent_warnings
from pawl._threads import log
from pawl._transport.namespace import with_namespace_flag
from pawl._worker.attempt import Attempt
from pawl._worker.job import Completion, Job, StepCode, Verdict
from pawl._worker.stall import Stall
from pawl._worker.warnings import warn_once
from pawl.api.v1.function_pb2 import AdvanceResult, CallReceipt, Journal, ReadReport, RecordedCall
from pawl.api.v1.worker_pb2 import FailReport, ProgressReport, Report, ReportResult

if TYPE_CHECKING:
    from pawl._worker.work_stream import Pending, WorkStream

# A waiting function stays loaded for this many times the duration of its replay, within these bounds.
_KEEP_FACTOR = 100
_MIN_KEEP_SECONDS = 1.0
_MAX_KEEP_SECONDS = 60.0
# A function waits this long for the push of a missing result, and then reads the result.
_GAP_SECONDS = 0.02
_FEATURE_USES = {
    "interaction": "a callback, Signal.to or an option of a call",
    "inline_steps": "an inline step",
    "repairs": "a step key or on_conflict",
}
# The functions whose replays read the recorded arguments. The set outlasts the workers of a serverless process.
_needs_inputs: set[tuple[str, int]] = set()


class Driver:
    """It has at most one unanswered request. Events that arrive while the code runs wait until the code is idle."""

    # Without slots, CPython uses slower attribute access for an instance with more than 30 attributes.
    __slots__ = (
        "_blocked_seconds", "_checking_features", "_code", "_deadline", "_done", "_earlier", "_ended", "_gap_since",
        "_idle_since", "_journals", "_keep", "_load_start", "_machine", "_pins", "_records", "_records_known",
        "_repeating", "_reported", "_rules", "_running", "_sent", "_suspended", "_turns", "_unchecked", "_unloaded",
        "_work_stream", "evicted", "job", "over", "request", "slots", "stale", "steps",
    )  # fmt: skip

    def __init__(self, work_stream: WorkStream, job: Job, code: Code) -> None:
        self.job = job
        self.slots = 1  # of the work stream's concurrency, besides those of running steps
        self.steps: dict[str, Job] = {}  # local steps that have not been reported, by reference name
        self.request: Pending | None = None
        self.stale = False  # Pushes may have been lost.
        self.evicted = False  # The function must give up its lease.
        self.over = False
        self._work_stream = work_stream
        self._code = code
        self._machine: Machine | None = None  # None while the records are read
        self._earlier: Machine | None = None  # the run that the next replay is compared with
        self._running = False  # The code runs, so the machine must not be used.
        self._repeating = self._unloaded = self._checking_features = False
        self._journals: list[Journal] = []
        self._ended: list[tuple[Job, Verdict]] = []
        self._done: tuple[Job, Completion] | None = None  # used by the code, but not confirmed by the server
        self._sent: list[Call] = []
        self._records: list[RecordedCall] | None = None  # the pages of the current read
        self._records_known = 0
        self._rules = job.rules or code.selected_rules  # A read replaces them with those of the execution.
        self._reported = 0  # the highest entry that the server has mentioned
        self._gap_since = self._idle_since = 0.0
        self._deadline = math.inf
        self._load_start = time.monotonic()
        self._keep = _MIN_KEEP_SECONDS
        self._unchecked = False  # Code has run since the last eager replay.
        self._suspended = False  # It has tried to suspend since it was evicted.
        self._turns, self._blocked_seconds = 0, 0.0
        self._pins = 0  # the number of running closures

    def start(self) -> None:
        if self.job.replay:
            self._read(0, 0)
        else:
            self._load([], 0)
            self.pump()

    def push(self, journal: Journal) -> None:
        self._journals.append(journal)
        if self.steps and any(call.kind == CANCELLATION for call in journal.calls):
            for job in self.steps.values():  # The response says whether the request applies to the step.
                self._work_stream.renew(job)
        self.pump()

    def step_ended(self, job: Job, verdict: Verdict) -> None:
        self.slots += 1
        self._ended.append((job, verdict))
        self.pump()

    def held_steps(self) -> list[Job]:
        """Returns the local steps whose results are neither acknowledged nor in a report of their own."""
        return [*self.steps.values(), *([self._done[0]] if self._done is not None else [])]

    @property
    def blocked_seconds(self) -> float:
        """Returns how long the function's code has run without reaching a wait."""
        return self._blocked_seconds if self._running else 0

    def tick(self, now: float, interval: float) -> None:
        if self._running and self._machine is not None:
            turns = self._machine.turns
            self._blocked_seconds = self._blocked_seconds + interval if turns == self._turns else 0
            self._turns = turns
            if self._blocked_seconds > BLOCK_SECONDS:
                self._work_stream.blocked_at = now
                self._machine.stall(BLOCKED)
                self._stall(self._machine.fault or BLOCKED)
        elif now >= self._deadline:
            self.pump()

    def pump(self) -> None:
        """Handles the events that have arrived, and continues the function as far as possible."""
        if self._running or self.over or self._checking_features:
            return
        self._deadline = math.inf
        if self.job.lost and self.request is None:  # The response to a request may still lease steps to this worker.
            self.close(None)
            return
        if (machine := self._machine) is None:
            return
        if self._journals or self._ended:
            self._absorb(machine)
        if self.request is not None:
            return
        if self._suspended:
            self._hand_back()
        elif not (machine.outbox or machine.ending or (self._unchecked and self._done is None)) and machine.run():
            self._running, self._blocked_seconds = True, 0
            self._idle_since, self._unchecked = 0, self._work_stream.options.eager_replay
        else:
            self._decide(machine)

    def answered(self, request: Pending, result: ReportResult) -> None:
        """Handles the response to a read, or the rejection of any request."""
        self.request = None
        if not result.HasField("error"):
            self._receive_page(request.report.read, result.journal)
            self.pump()
        elif self._done is not None:
            # The step's lease or its entry may be the problem. Any other problem recurs in the next replay.
            self._hand_back()
        elif isinstance(error := from_detail(result.error), LeaseLost | NotFound):
            self.close(None)
        else:
            self._stall(f"the cluster rejected the function's calls: {error}")

    def close(self, verdict: Verdict | None) -> None:
        """Reports the finished local steps and then the verdict, and unloads the function."""
        if self.over:
            return
        self.over = True
        for job, result in self._ended if self._done is None else [self._done, *self._ended]:
            self._work_stream.report(job, result)
        self._work_stream.close_function(self, verdict)
        self._unload()

    def closure(self, ref: str) -> Closure | None:
        """Returns the closure of an open inline step, if the loaded run has made and verified the call."""
        if self.over or self._running or (machine := self._machine) is None or machine.stopping:
            return None
        try:
            return machine.closure_of(machine.journal.open[ref])
        except (KeyError, Mismatch):
            return None

    def pin(self) -> Callable[[], None]:
        """Delays the unload until the result is called, so that a closure can use the function's `with` blocks."""
        assert self._machine is not None
        self._pins, self._machine.pinned = self._pins + 1, True
        return self._unpin

    def _unpin(self) -> None:
        self._pins -= 1
        if self._machine is not None:
            self._machine.pinned = self._pins > 0
        if self.over:
            self._unload()
        else:
            self._deadline = 0  # The next tick starts the keep time.

    def _unload(self) -> None:
        if self._machine is not None and not self._pins:
            self._machine.stopping = True
            self._running = self._running or self._machine.unload()

    def _stall(self, reason: str, mismatch: bool = False, error: BaseException | None = None) -> None:
        reason = with_namespace_flag(reason, self._work_stream.channel.settings.namespace)
        attempt, reason = self.job.attempt, shorten(reason)
        details = self._code.name, attempt.execution_id, attempt.number, reason
        self._work_stream.step_log.warn(
            self._code.name, "function %s stalled in execution %s, attempt %d: %s", *details, error=error
        )
        stall = Stall(attempt.execution_id, self._code.name, self._code.version, reason, error)
        self._work_stream.options.on_stall(stall)
        output = error_output(Failure(reason) if error is None else error, stack=True)
        self.close(FailReport(reason=reason, output=output, code_mismatch=mismatch))

    def _hand_back(self) -> None:
        self.close(ProgressReport())

    def _absorb(self, machine: Machine) -> None:
        journal = machine.journal
        for pushed in self._journals:
            journal.update(pushed.calls)
            self._reported = max(self._reported, pushed.entries)
            self.stale |= not pushed.calls and pushed.entries > journal.known  # A large result is not pushed.
        self._journals.clear()
        for job, verdict in self._ended:
            ref = job.attempt.ref
            self.steps.pop(ref, None)
            # If no other result can come first, the code gets this one at once, and the server with the next calls.
            alone = not (self.request or self._done or machine.pending or job.lost) and self._reported <= journal.known
            if alone and isinstance(verdict, Completion) and journal.complete(ref, verdict.output):
                self._done = job, verdict
            else:
                self._work_stream.report(job, verdict)
        self._ended.clear()

    def _on_idle(self) -> None:
        """Continues after the code has ended, stalled or begun to wait."""
        self._running, machine = False, self._machine
        assert machine is not None
        if self.over:
            if not self._unloaded and not self._pins:  # The code may have become idle just before close stopped it.
                self._unloaded = True
                self._running = machine.unload()
            return
        if self._repeating:
            self._compare(machine)
        else:
            self._decide(machine, after_run=True)
        if self._journals or self._ended or self.job.lost or self.request is None:
            self.pump()

    def _decide(self, machine: Machine, after_run: bool = False) -> None:
        if self._load_start:  # The first run after a load is the replay.
            if self._work_stream.options.keep_time is not None:
                self._keep = self._work_stream.options.keep_time
            elif self.job.replay:
                replay = time.monotonic() - self._load_start
                self._keep = min(max(_KEEP_FACTOR * replay, _MIN_KEEP_SECONDS), _MAX_KEEP_SECONDS)
            self._load_start = 0
        self._unchecked &= not machine.arrivals.holding  # A replay would not stop at the same point.
        if machine.rules_matter and (warning := self._code.rules_warning(machine.rules_matter)):
            self._work_stream.step_log.warn_once(self._code.name, warning)
        if machine.arrivals.difference or machine.arrivals.concurrent.names:
            self._warn_of_order(self._code.order_warning(machine.arrivals))
        while machine.warnings:
            warning = f"{self._code.name}: {machine.warnings.pop()}"
            self._work_stream.step_log.warn_once(warning, warning)
        if machine.features and (missing := machine.features - self._work_stream.channel.features):
            self._checking_features = True
            self._work_stream.engine.background(self._require(min(missing)))
        elif machine.fault:
            self._conclude_fault(machine)
        elif machine.outbox or machine.ending or self._done is not None:
            self._advance(machine, suspend=False)
        elif self._unchecked and not self.evicted:
            self._reload(machine)
        elif not after_run:
            self._wait(machine)

    def _warn_of_order(self, warning: str) -> None:
        if warning and self._work_stream.step_log.warn_once(f"{self._code.name} message order", warning):
            recent_warnings.append(warning)

    async def _require(self, feature: str) -> None:
        """Delays the next report until the cluster confirms the feature. An older server would ignore new fields."""
        try:
            await self._work_stream.channel.require(feature)
        except ClusterError as error:
            if error.temporary:
                self._hand_back()
            elif not self.over:
                self._stall(f"the function uses {_FEATURE_USES[feature]}, but {error}")
        self._checking_features = False
        self.pump()

    def _conclude_fault(self, machine: Machine) -> None:
        if machine.matcher.needs_inputs:
            _needs_inputs.add((self._code.name, self._code.version))
            self._hand_back()
            return
        machine.discard_calls()
        if machine.outbox:
            self._advance(machine, suspend=False)
        elif machine.replay_again:
            self._hand_back()
        else:
            self._stall(machine.fault, machine.mismatch, machine.fault_error)

    def _wait(self, machine: Machine) -> None:
        """Handles a function that waits and has nothing to send."""
        journal = machine.journal
        gap = self._reported > journal.known
        if not gap:
            self._gap_since = 0
            if (self.steps or self._pins) and not self.stale and not self.evicted:
                self._work_stream.rest(self)
                return
        now = time.monotonic()
        self._idle_since = self._idle_since or now
        if gap and not self._gap_since:
            self._gap_since = now
            self._work_stream.engine.loop.call_later(_GAP_SECONDS * 1.1, self.pump)
        if self.evicted and (gap or (self._unchecked and machine.horizon < journal.known)):
            self._hand_back()
        elif self.evicted:
            self._advance(machine, suspend=True)
        elif self.stale or (gap and now - self._gap_since >= _GAP_SECONDS):
            # A cancellation is no open call, but it is newer than every delivered result.
            self._read(min([machine.delivered_id, *(record.id for record in journal.open.values())]), journal.known)
        elif not gap and (now - self._idle_since >= self._keep or self._sleeps_long(machine)):
            self._advance(machine, suspend=True)
        else:
            self._deadline = now if gap else self._idle_since + self._keep
            self._work_stream.rest(self)

    def _sleeps_long(self, machine: Machine) -> bool:
        """Reports whether the function waits only for timers that are longer than the keep time."""
        for record in machine.journal.open.values():
            if record.kind != SLEEP or record.future is None or (call := record.future.call) is None:
                return False
            if (call.until / 1000 - self._work_stream.clock() if call.until else call.millis / 1000) <= self._keep:
                return False
        return bool(machine.journal.open)

    def _advance(self, machine: Machine, suspend: bool) -> None:
        report = Report(task_id=self.job.attempt.task_id, lease=self.job.attempt.lease)
        advance, journal, size = report.advance, machine.journal, 0
        advance.protocol, advance.known = PROTOCOL, machine.horizon - (self._done is not None)
        advance.rules = self._code.selected_rules
        if self._code.strict:  # Each access to a field of a message costs as much as a function call.
            advance.strict = True
        if self._code.message_order == "code":
            advance.code_order = True
        if self._done is not None:
            attempt, output = self._done[0].attempt, self._done[1].output
            done, size = advance.done, size_of(output)
            done.task_id, done.lease, done.output = attempt.task_id, attempt.lease, output
        self._sent = outbox.fill(advance, machine.outbox, size, machine.ending)
        if machine.fault or machine.arrivals.holding:
            advance.partial = True
        elif machine.matcher.loaded and not machine.outbox:
            outbox.note_unused(advance, machine.matcher.unused_effects())
        local = self._local_candidates(machine) if machine.ending is None and not self.evicted else []
        delivered = self._reported <= journal.known == machine.horizon and not machine.arrivals.holding
        if delivered and not (suspend or local or self.steps or machine.pending or machine.fault or self._unchecked):
            suspend = bool(journal.open) and (self._keep == 0 or self._sleeps_long(machine))
        if suspend:
            advance.suspend.SetInParent()
            self._suspended = self.evicted
        for index in local[: self._work_stream.reserve(self, len(local), self._done is not None)]:
            advance.calls[index].local = self._sent[index].local = True
        self.request = self._work_stream.send(self.job, report, self)
        self.request.advances = True

    def _local_candidates(self, machine: Machine) -> list[int]:
        """Returns the indexes of the sent calls that this worker could run as local steps."""
        served, closures, indexes = self._work_stream.steps, self._work_stream.options.reuse_closures, []
        blocked = self._work_stream.handover.blocked_steps
        for index, call in enumerate(self._sent):
            runnable = call.kind == STEP and call.name in served and call.ref in machine.journal.open
            runnable = runnable and call.name not in blocked
            if runnable and not (call.interrupted or call.domain or call.may_repeat) and (closures or not call.closure):
                indexes.append(index)
        return indexes

    def advanced(self, request: Pending, outcome: AdvanceResult) -> None:
        """Handles the response to an accepted advance."""
        machine, had_steps, self.request, self._done = self._machine, bool(self.steps), None, None
        assert machine is not None
        machine.arrivals.reported = entries = outcome.entries
        if entries > self._reported:
            self._reported = entries
        # A slice is faster than an iterator, which ends with an exception.
        for index, receipt in enumerate(outcome.calls[:] if self._sent else ()):
            call = self._sent[index]
            if (record := machine.journal.open.get(call.ref)) is not None:
                record.id = receipt.id
            if warning := receipt.warning:
                warn_once(warning)
            if call.local and (task_id := receipt.task_id):
                self._start_step(call, task_id, receipt, request.first_sent)
        if outcome.released:
            for job in self.steps.values():  # The end of the function cancels its steps, but a pause does not.
                self._work_stream.renew(job)
            self.close(None)
            return
        for ref in request.report.advance.drops if had_steps else ():  # A dropped call never becomes a local step.
            if ref in self.steps:
                self.steps[ref].stop(lost=False)  # Compensations wait for its report.
        if not self._waits_for_steps(machine):
            self.pump()

    def _waits_for_steps(self, machine: Machine) -> bool:
        """Reports whether the function has lent its slots to local steps, and pump would change nothing."""
        if not self.steps or self.slots or self._running or self._journals or self._ended or self._gap_since:
            return False
        if self.stale or self.evicted or self._unchecked or self.job.lost or self._reported > machine.horizon:
            return False
        return machine.needs_result()

    def _start_step(self, call: Call, task_id: str, receipt: CallReceipt, since: float) -> None:
        code: StepCode = self._work_stream.steps[call.name]
        execution, key, channel = self.job.attempt.execution_id, receipt.idempotency_key, self._work_stream.channel
        attempt = Attempt(execution, task_id, call.name, call.ref, 1, receipt.lease, key, {}, channel)
        attempt.context = self.job.attempt.context
        job = self.steps[call.ref] = Job(code, attempt, call.input, receipt.response_millis / 1000)
        job.caller, job.rules = self, self._rules
        job.trace = receipt.traceparent or self.job.trace[0], self.job.trace[1]
        if call.closure is not None:
            attempt._closure, job.release = call.closure, self.pin()
        self.slots -= 1
        self._work_stream.start_local(job, since)

    def _read(self, first: int, above_entry: int) -> None:
        self.stale, self._gap_since, self._reported, self._records = False, 0, 0, None
        options, function = self._work_stream.options, (self._code.name, self._code.version)
        inputs = self._machine is None and (options.eager_replay or options.reads_inputs or function in _needs_inputs)
        self._read_page(first, above_entry, inputs)

    def _read_page(self, first: int, above_entry: int, inputs: bool) -> None:
        report = Report(task_id=self.job.attempt.task_id, lease=self.job.attempt.lease)
        report.read.protocol, report.read.above_entry, report.read.ordered_inbox = PROTOCOL, above_entry, True
        report.read.inputs = inputs
        setattr(report.read, "from", first)
        self._work_stream.reserve(self, 0)
        self.request = self._work_stream.send(self.job, report, self)

    def _receive_page(self, read: ReadReport, page: Journal) -> None:
        if self._records is None:
            self._records, self._records_known = [], page.entries
        self._reported = max(self._reported, page.entries)
        self._records.extend(page.calls)
        self._rules = page.rules or self._rules
        if page.next:
            self._read_page(page.next, read.above_entry, read.inputs)
            return
        records, known, earlier, self._records = self._records, self._records_known, self._earlier, None
        if self._machine is not None:
            self._machine.journal.update(records)
            self._machine.journal.confirm(known)
        elif earlier is not None and (len(records) < earlier.size or known < earlier.journal.known):
            self._hand_back()  # The node lags behind this worker's reports, but has them when it grants the next lease.
        else:
            self._load(records, known, follows_code_order(page, records), read.inputs)

    def _load(self, records: list[RecordedCall], known: int, code_order: bool = False, inputs: bool = False) -> None:
        work_stream, execution = self._work_stream, self.job.attempt.execution_id
        self._code = under_rules(self._code, self._rules)
        invocation = Invocation(
            self._code,
            execution,
            self.job.input,
            records,
            known,
            work_stream.declares,
            self.job.trace,
            self.job.entity_state,
        )
        invocation.context, invocation.clock = self.job.attempt.context, work_stream.clock
        invocation.field_origins = self.job.field_origins
        machine = self._machine = invocation.machine
        machine.value_seed, machine.rules = self.job.value_seed, self._rules
        machine.arrivals.concurrent.enabled, machine.matcher.has_inputs = code_order, inputs
        machine.submit = work_stream.scheduler.submit
        machine.on_idle = functools.partial(work_stream.scheduler.end_turn, self._on_idle)
        if work_stream.options.check_replay:
            machine.trace = {}
        if self._earlier is None:
            machine.matcher.on_change = self._warn_of_change
        elif machine.run(self._earlier.horizon):
            self._running = self._repeating = True
        else:
            self._compare(machine)

    def _warn_of_change(self, ref: str) -> None:
        text = "call %s of execution %s has other arguments than its record; using the recorded result"
        self._work_stream.engine.post(log.warning, text, ref, self.job.attempt.execution_id)

    def _reload(self, machine: Machine) -> None:
        """Starts an eager replay."""
        machine.on_idle = functools.partial(self._work_stream.scheduler.end_turn, lambda: None)
        machine.unload()
        self._earlier, self._machine, self._unchecked = machine, None, False
        self._read(0, 0)

    def _compare(self, machine: Machine) -> None:
        earlier, self._earlier, self._repeating = self._earlier, None, False
        assert earlier is not None
        if not self._work_stream.options.check_replay:
            if machine.fault:
                self._conclude_fault(machine)
        elif difference := machine.fault or machine.differs(earlier):
            self._stall(f"the function is not deterministic: {difference}")
