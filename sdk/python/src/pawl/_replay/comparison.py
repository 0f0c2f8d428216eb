"""Compares a replay with its records, without the tolerance of ordinary matching."""

from collections.abc import Collection, Iterator, Sequence

from pawl._replay.machine import Machine
from pawl._replay.matcher import Declares, Matcher
from pawl._replay.records import KEYED, OPEN, VALUE, Call, Record, is_ordered
from pawl.api.v1.function_pb2 import RecordedCall


class Comparison(Matcher):
    """A matcher that remembers which call has used each record."""

    exact_state = True

    def __init__(self, declares: Declares, dropped: Collection[str], calls: Sequence[RecordedCall]) -> None:
        super().__init__(declares, dropped)
        self._inline_refs = {call.ref for call in calls if call.inline}
        self._matched: dict[Record, tuple[int, Call]] = {}
        self._unmatched: list[Call] = []
        self._inserted = 0  # the number of unmatched calls that precede a matched one

    def match(self, call: Call) -> Record | None:
        if (record := super().match(call)) is None:
            self._unmatched.append(call)
            return None
        if record in self._matched:  # The earlier call has lost this record.
            self._unmatched.append(self._matched[record][1])
        self._matched[record], self._inserted = (len(self._matched), call), len(self._unmatched)
        return record

    def difference(self, machine: Machine, may_continue: bool) -> str:
        """Describes the first difference without any payload, or returns the empty string.

        may_continue allows new calls and a successful end after the last record.
        """
        return next(self._differences(machine, may_continue), "")

    def _differences(self, machine: Machine, may_continue: bool) -> Iterator[str]:
        if machine.fault and not machine.mismatch:
            yield "the function stalls"
        missing = [r for r in self.loaded if r not in self._matched and not (r.after_failure and r.handler)]
        added = [*self._unmatched, *(item for item in machine.outbox if isinstance(item, Call))]
        for call in added[: self._inserted] if may_continue and not missing else added:
            if not (call.kind == VALUE and call.name.startswith("since.") and "false" in call.input):
                yield f"the function makes the new call {call.name}"
        yield from self._changed_calls(may_continue)
        if missing:
            action = "stalls without making" if machine.fault else "does not make"
            yield f"the function {action} the recorded call {missing[0].name}"
        if machine.fault:
            yield "the function stalls"
        if machine.ending is not None and machine.ending.kind == "fail":
            yield "the function fails"
        if machine.ending is not None and not may_continue:
            yield "the function ends instead of waiting"
        if machine.warnings:
            yield "the replay causes a warning"

    def _changed_calls(self, may_continue: bool) -> Iterator[str]:
        previous = 0
        for record in filter(self._matched.__contains__, self.loaded):
            position, call = self._matched[record]
            if call.digest != record.digest:
                yield f"the call {record.name} has other arguments"
            options = call.name, call.compensated_by, call.closure is not None, call.key if call.kind in KEYED else ""
            if options != (record.name, record.compensated_by, record.ref in self._inline_refs, record.key):
                yield f"the call {record.name} has other options"
            if not (record.after_failure or record.retried) and (record.kind != VALUE or is_ordered(record)):
                if position < previous:
                    yield f"the call {record.name} is made in another order"
                previous = position
            if not may_continue and record.dropped and (record.outcome == OPEN or record.holds_message()):
                yield f"the function no longer waits for {record.name}"
