"""Runs the replay core against records that a test writes."""

import threading

from support import DEADLINE

import pawl
from pawl._payload import encode
from pawl._replay import outbox
from pawl._replay.invocation import Invocation
from pawl._replay.records import EFFECTS, INSTANT
from pawl._replay.rules import under_rules
from pawl.api.v1.function_pb2 import CALL_KIND_CANCELLATION, AdvanceReport, CallNote, RecordedCall

a, b, undo = (pawl.Step(lambda value=None: None, name) for name in ("a", "b", "undo"))


class Execution:
    """Keeps the records of one execution, and replays the function from its first line at every run."""

    def __init__(self, body, **options):
        self.options, self.calls = options, {}
        self.body, self.records, self.entries = body, {}, 0
        self.run()

    def run(self, body=None, declared=("a", "b", "undo"), dropped=()):
        self.body = body or self.body
        code, records = (
            pawl.Function(self.body, "f", dropped=dropped, **self.options)._code(),
            list(self.records.values()),
        )
        machine = Invocation(
            under_rules(code, None), "id", "{}", records, self.entries, lambda _, name: name in declared
        ).machine
        idle = threading.Semaphore(0)
        machine.on_idle = idle.release
        assert not machine.run() or idle.acquire(timeout=DEADLINE)
        self.fault, self.ending, self.reports = machine.fault, machine.ending, []
        if machine.fault:
            machine.discard_calls()
        while machine.outbox:
            self.reports.append(AdvanceReport())
            outbox.fill(self.reports[-1], machine.outbox, 0, None)
            self._record(self.reports[-1])
        assert not machine.unload() or idle.acquire(timeout=DEADLINE)
        assert self.fault or not machine.outbox, "the unload has queued a call"
        assert not machine.branches
        return self

    def _record(self, report):
        for call in report.calls:
            record = self.records[call.ref] = RecordedCall(id=len(self.records) + 1)
            self.calls[call.ref] = call
            record.branch.extend(call.branch)
            for field in ("ref", "kind", "name", "digest", "compensated_by", "request", "key", "strict"):
                setattr(record, field, getattr(call, field))
            if call.kind in INSTANT:
                record.outcome, record.output = RecordedCall.COMPLETED, call.input
            if call.interrupted:
                self.end(call.ref, outcome=RecordedCall.CANCELED)
        for ref in report.drops:
            if self.records[ref].kind not in EFFECTS or not self.records[ref].entry:
                self.records[ref].outcome, self.records[ref].entry = RecordedCall.DROPPED, 0
        for note in report.notes:
            self.records[note.ref].cleanup |= note.kind == CallNote.CLEANUP
            self.records[note.ref].changed_arguments |= note.kind == CallNote.CHANGED_ARGUMENTS

    def cancel(self, *interrupted, name="cancel"):
        ref = f"$cancel__{self.entries}"
        self.records[ref] = RecordedCall(id=len(self.records) + 1, ref=ref, kind=CALL_KIND_CANCELLATION, name=name)
        self.end(ref)
        for call in interrupted:
            self.end(call, outcome=RecordedCall.CANCELED)
        return self

    def end(self, ref, value=None, outcome=RecordedCall.COMPLETED):
        self.entries += 1
        record = self.records[ref]
        record.outcome, record.entry, record.output = outcome, self.entries, encode(value)
        return self

    def refs(self, outcome=RecordedCall.OPEN):
        return [ref for ref, record in self.records.items() if record.outcome == outcome]

    def returned(self, value):
        return self.fault == "" and (self.ending.kind, self.ending.payload) == ("return", encode(value))
