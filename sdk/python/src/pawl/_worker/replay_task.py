"""Checks an execution of another build for `pawl build drain`.

It runs on the I/O thread; see docs/internals/protocol.md.
"""

from __future__ import annotations

import json
from dataclasses import replace
from typing import TYPE_CHECKING

from pawl._errors import LeaseLost, NotFound, from_detail
from pawl._replay.comparison import Comparison
from pawl._replay.invocation import BLOCKED, Code, Invocation
from pawl._replay.rules import under_rules
from pawl._replay.sampler import TEST_EVENTS, Sampler
from pawl._worker.closure_lookup import read_report, replay_until_idle
from pawl._worker.job import Completion, Job, Verdict
from pawl._worker.stored_arguments import stored_argument_problem
from pawl.api.v1.function_pb2 import Journal
from pawl.api.v1.worker_pb2 import FailReport, ProgressReport, ReportResult

if TYPE_CHECKING:
    from pawl._worker.work_stream import Pending, WorkStream

REPLAY_REF = "$replay"


class ReplayTask:
    """Replays the execution that the task names, and reports the first difference. It runs no step."""

    def __init__(self, work_stream: WorkStream, job: Job, code: Code) -> None:
        self._work_stream, self._job, self._code = work_stream, job, code
        self._pages: list[Journal] = []

    def start(self) -> None:
        self._work_stream.send(self._job, read_report(self._job, 0), self)

    def answered(self, request: Pending, result: ReportResult) -> None:
        job, error = self._job, from_detail(result.error) if result.HasField("error") else None
        if isinstance(error, LeaseLost | NotFound):
            job.stop(lost=True)
        self._pages.append(result.journal)
        if job.attempt.stopping:
            self._work_stream.finish(job, ProgressReport())
        elif error is not None:
            self._work_stream.finish(job, FailReport(reason=f"the worker cannot read the function's calls: {error}"))
        elif result.journal.next:
            self._work_stream.send(job, read_report(job, result.journal.next), self)
        else:
            self._work_stream.engine.background(self._run())

    async def _run(self) -> None:
        self._work_stream.finish(self._job, await self._compare())

    async def _compare(self) -> Verdict:
        work_stream, code, first, request = self._work_stream, self._code, self._pages[0], json.loads(self._job.input)
        calls = [call for page in self._pages for call in page.calls]
        code = under_rules(code, first.rules)
        # Without guards, only a sampler finds the network I/O and the random values that must prevent a move.
        # It also finds the stored references to the clock that would stall a forward-only execution.
        code = replace(
            code, sampler=None if code.strict and not code.forward_only else Sampler(TEST_EVENTS, replays=True)
        )
        comparison = Comparison(work_stream.declares, code.dropped, calls)
        invocation = Invocation(code, request["executionId"], first.caller.input, calls, first.entries, comparison)
        invocation.context, invocation.clock, invocation.quiet = self._job.attempt.context, work_stream.clock, True
        machine, invocation.field_origins = invocation.machine, first.field_origins
        machine.rules, machine.value_seed = first.rules or machine.rules, first.caller.value_seed
        await replay_until_idle(work_stream, machine)
        if machine.fault == BLOCKED:
            return FailReport(reason=BLOCKED)
        difference, ending = comparison.difference(machine, request["mayContinue"]), machine.ending
        difference = difference or stored_argument_problem(calls, work_stream.steps)
        # The reason may contain masked values, so it goes only to the worker's log.
        if reason := machine.fault or (ending and ending.reason) or min(machine.warnings, default=""):
            text = "execution %s cannot move to this build: %s"
            work_stream.step_log.warn(code.name, text, invocation.execution_id, reason, error=machine.fault_error)
        if not machine.fault:  # A stalled run unloads itself.
            machine.unload()
        return Completion(json.dumps({"difference": difference}))
