"""Finds the closure for a queued attempt of an inline step.

It runs on the I/O thread; see docs/internals/protocol.md.
"""

from __future__ import annotations

import asyncio
import functools
from collections.abc import Callable
from typing import TYPE_CHECKING

from pawl._error_report import error_output
from pawl._errors import Conflict, Failure, LeaseLost, NotFound, from_detail
from pawl._payload import shorten
from pawl._replay.invocation import BLOCK_SECONDS, BLOCKED, Code, Invocation
from pawl._replay.machine import Machine
from pawl._replay.records import OPEN, PROTOCOL, Closure, Record
from pawl._replay.records import Stall as Mismatch
from pawl._replay.rules import under_rules
from pawl._worker.job import Job, StepCode
from pawl._worker.stall import Stall
from pawl.api.v1.function_pb2 import FUNCTION_RULES_UNSPECIFIED, InlineCaller, Journal, RecordedCall
from pawl.api.v1.worker_pb2 import FailReport, ProgressReport, Report, ReportResult

if TYPE_CHECKING:
    from pawl._worker.work_stream import Pending, WorkStream


class ClosureLookup:
    """Takes the closure from the loaded function or from a read-only replay, and then starts the step."""

    def __init__(self, work_stream: WorkStream, job: Job, step: StepCode) -> None:
        self._work_stream, self._job, self._step = work_stream, job, step
        self._driver = work_stream.driver_of(job.attempt.execution_id) if work_stream.options.reuse_closures else None
        self._caller = InlineCaller()
        self._records: list[RecordedCall] = []
        self._known, self._field_origins = 0, ""
        self._rules = FUNCTION_RULES_UNSPECIFIED

    def start(self) -> None:
        self._read(0, 0 if self._driver is None or not self._step.inline else self._driver.job.attempt.lease)

    def answered(self, request: Pending, result: ReportResult) -> None:
        job, error = self._job, from_detail(result.error) if result.HasField("error") else None
        if isinstance(error, LeaseLost | NotFound):
            job.stop(lost=True)
        if job.attempt.stopping:
            self._work_stream.finish(job, ProgressReport())
        elif isinstance(error, Conflict):
            problem = (
                "it was called as an ordinary step, so it has no closure; "
                "declare it with @pawl.step, and give the inline step another name"
            )
            self._fail(problem, terminal=True)
        elif error is not None:
            self._fail(f"the worker cannot read the function's calls: {error}")
        elif not result.journal.caller.loaded:
            self._receive_page(result.journal)
        elif self._driver is not None and (closure := self._driver.closure(job.attempt.ref)) is not None:
            self._run(closure, self._driver.pin())
        else:
            self._read(0)

    def _read(self, first: int, function_lease: int = 0) -> None:
        self._work_stream.send(self._job, read_report(self._job, first, function_lease), self)

    def _receive_page(self, page: Journal) -> None:
        if page.HasField("caller"):
            self._caller, self._known, self._rules = page.caller, page.entries, page.rules
            self._field_origins = page.field_origins
        self._records.extend(page.calls)
        name, version = self._caller.name, self._caller.version
        if not self._step.inline:
            self._fail(
                "this worker declares an ordinary step with that name, but the call has no stored arguments; "
                "declare it with pawl.inline_step again, and give the ordinary step another name"
            )
        elif (code := self._work_stream.functions.get(f"{name}.v{version}")) is None:
            self._fail(f"this worker does not serve version {version} of the function {name}, which has the closure")
        elif page.next:
            self._read(page.next)
        elif not any(call.ref == self._job.attempt.ref and call.outcome == OPEN for call in self._records):
            self._work_stream.finish(self._job, ProgressReport(callback_seconds=1))  # The call has just been dropped.
        else:
            self._work_stream.engine.background(self._find(under_rules(code, self._rules)))

    async def _find(self, code: Code) -> None:
        machine, record = await self._replay(code, stop_at_call=True)
        if machine.mismatch and record.future is not None:
            # After a rerun or a deployment, verification may need records that the code uses only after this call.
            machine.unload()
            machine, record = await self._replay(code, stop_at_call=False)
        try:
            closure = machine.closure_of(record)
        except Mismatch as problem:
            self._fail(str(problem), error=machine.fault_error)
        else:
            if not self._job.attempt.stopping:
                self._run(closure, machine.unload)
                return
            self._work_stream.finish(self._job, ProgressReport())
        if not machine.fault:  # A stalled run unloads itself.
            machine.unload()

    async def _replay(self, code: Code, stop_at_call: bool) -> tuple[Machine, Record]:
        """Returns the run once it waits, ends or stalls, and its record of the step."""
        work_stream, attempt, caller = self._work_stream, self._job.attempt, self._caller
        invocation = Invocation(
            code, attempt.execution_id, caller.input, self._records, self._known, work_stream.declares, self._job.trace
        )
        invocation.context, invocation.clock, invocation.quiet = attempt.context, work_stream.clock, True
        machine, invocation.field_origins = invocation.machine, self._field_origins
        record, machine.rules = machine.journal.open[attempt.ref], self._rules or machine.rules
        machine.value_seed, machine.stop_at = caller.value_seed, record if stop_at_call else None
        await replay_until_idle(work_stream, machine)
        return machine, record

    def _run(self, closure: Closure, release: Callable[[], object]) -> None:
        self._job.attempt._closure, self._job.release = closure, release
        self._work_stream.start_after_lookup(self._job, self._step)

    def _fail(self, problem: str, terminal: bool = False, error: BaseException | None = None) -> None:
        work_stream, attempt, caller = self._work_stream, self._job.attempt, self._caller
        reason = shorten(f"the inline step {attempt.step} cannot run: {problem}")
        work_stream.step_log.warn(attempt.step, "execution %s: %s", attempt.execution_id, reason, error=error)
        if not terminal:
            work_stream.options.on_stall(Stall(attempt.execution_id, caller.name, caller.version, reason, error))
        output = error_output(Failure(reason) if error is None else error, stack=True)
        work_stream.finish(self._job, FailReport(reason=reason, output=output, code_mismatch=True, terminal=terminal))


def read_report(job: Job, first: int, function_lease: int = 0) -> Report:
    """Returns the report that reads a page of calls under the lease of the job."""
    report = Report(task_id=job.attempt.task_id, lease=job.attempt.lease)
    report.read.protocol, report.read.function_lease = PROTOCOL, function_lease
    report.read.ordered_inbox = report.read.inputs = True
    setattr(report.read, "from", first)
    return report


async def replay_until_idle(work_stream: WorkStream, machine: Machine) -> None:
    """Runs a read-only replay until the code waits, ends, stalls or blocks."""
    idle, turns = asyncio.Event(), 0
    machine.on_idle = functools.partial(work_stream.engine.post, idle.set)
    machine.run(machine.journal.known)
    while True:
        try:
            await asyncio.wait_for(idle.wait(), BLOCK_SECONDS)
            return
        except TimeoutError:
            if turns == (turns := machine.turns):
                machine.stall(BLOCKED)
                machine.fault, machine.mismatch = machine.fault or BLOCKED, False
                return
