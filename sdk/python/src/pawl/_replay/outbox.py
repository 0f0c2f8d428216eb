"""Splits the queued calls and drops of a function into reports."""

from collections import deque
from dataclasses import dataclass
from typing import Literal

from pawl._payload import MAX_PAYLOAD, size_of
from pawl._replay.records import COMPENSATION, INBOX_WAITS, INSTANT, REPLY, Call, Interrupt, Record
from pawl.api.v1.function_pb2 import AdvanceReport, CallNote

_MAX_CALLS = 256
_MAX_DROPS = 256
_MAX_UNUSED = 100  # the notes of a report that are reserved for note_unused

# A record in the queue is a drop.
Queue = deque[Call | Record | Interrupt | CallNote]


@dataclass(slots=True)
class Ending:
    """The end of a function."""

    kind: Literal["return", "fail", "canceled", "continue"]
    payload: str = ""
    reason: str = ""
    cause: str = ""
    compensations: str = "hold"  # of a continue
    unhandled: tuple[str, ...] = ()  # the failed calls besides the cause
    entity_state: str = ""
    deletes_entity: bool = False
    input_rejected: bool = False

    @property
    def size(self) -> int:
        return size_of(self.payload) + size_of(self.entity_state)

    def write(self, report: AdvanceReport) -> None:
        then = getattr(report, self.kind)
        then.SetInParent()
        if self.kind == "continue":
            then.input, then.compensations = self.payload, self.compensations.upper()
        elif self.kind != "canceled":
            then.output = self.payload
        if self.kind == "fail":
            then.reason, then.cause = self.reason, self.cause
            then.unhandled.extend(self.unhandled)
            then.input_rejected = self.input_rejected
        elif self.entity_state or self.deletes_entity:
            then.entity_state, then.delete_entity = self.entity_state, self.deletes_entity


def newest_first(records: list[Record]) -> list[Record]:
    """Sorts drops. Each dropped signal returns to the front of the inbox, so this order restores the inbox."""
    return sorted(records, key=lambda r: (r.future.serial if r.future else 0, r.id), reverse=True)


def fill(report: AdvanceReport, queue: Queue, size: int, ending: Ending | None) -> list[Call]:
    """Moves as many calls and drops as fit into a report that has size bytes, and returns those calls."""
    calls: list[Call] = []
    drops: list[Record] = []
    while queue:
        item = queue[0]
        if isinstance(item, Record):
            if len(drops) == _MAX_DROPS:
                break
            drops.append(item)
        elif not isinstance(item, Call):
            if len(report.interrupts) + len(report.notes) == _MAX_CALLS - _MAX_UNUSED:
                break
            if isinstance(item, Interrupt):
                report.interrupts.append(item.ref)
            else:
                report.notes.append(item)
        else:
            more = size_of(item.input)
            if len(calls) == _MAX_CALLS or (size and size + more > MAX_PAYLOAD):
                break
            # The server applies calls before drops, so this wait could overtake a signal that a drop returns.
            if item.kind in INBOX_WAITS and any(r.kind == item.kind and r.name == item.name for r in drops):
                break
            size += more
            calls.append(item)
            _add(report, item)
        queue.popleft()
    if queue:
        report.partial = True
    if drops:
        report.drops.extend(record.ref for record in newest_first(drops))
    if ending is not None and not queue and (not size or size + ending.size <= MAX_PAYLOAD):
        ending.write(report)
    return calls


def note_unused(report: AdvanceReport, effects: list[Record]) -> None:
    """Names the newest unused effects. The server lists those whose results no run has received as unconfirmed."""
    for record in effects[-_MAX_UNUSED:]:
        report.notes.add(ref=record.ref, kind=CallNote.UNUSED)


def before_stall(queue: Queue) -> Queue:
    """Returns the items that a bug must not discard: notes, registrations, and the values that precede those."""
    calls = [item for item in queue if isinstance(item, Call) and item.kind in INSTANT and item.kind != REPLY]
    while calls and calls[-1].kind != COMPENSATION:
        calls.pop()
    return deque([*calls, *(item for item in queue if isinstance(item, CallNote) and item.kind != CallNote.REACHED)])


def restore_order(queue: Queue, call: Call) -> None:
    """Moves a call that has just been queued before those that the code has made later.

    A replay compares the places of values and calls, so it needs the records in that order.
    """
    if not queue or queue[-1] is not call:  # The run has stalled instead.
        return
    later = [queue.pop()]
    while queue and (isinstance(last := queue[-1], CallNote) or (isinstance(last, Call) and last.serial > call.serial)):
        later.append(queue.pop())
    queue.extend([call, *reversed(later[1:])])


def _add(report: AdvanceReport, call: Call) -> None:
    message = report.calls.add(ref=call.ref, kind=call.kind, name=call.name, digest=call.digest, input=call.input)
    call.queued = False
    if call.version or call.millis:
        message.version, message.millis = call.version, call.millis
    if call.shielded or call.interrupted:
        message.shielded, message.interrupted = call.shielded, call.interrupted
    if call.compensated_by or call.replaces:
        message.compensated_by, message.replaces = call.compensated_by, call.replaces
    if call.key or call.domain or call.child:
        message.key, message.domain, message.child = call.key, call.domain, call.child
    if call.request or call.validated:
        message.request, message.rejects, message.validated = call.request, call.rejects, call.validated
    if call.closure is not None:
        message.inline = True
    if call.strict and call.kind != COMPENSATION:
        message.strict = True
    if call.raise_errors:
        message.raise_errors = True
    if call.read_only and call.kind != COMPENSATION:
        message.read_only = True
    if call.after_new_field:
        message.after_new_field = True
    if call.location:
        message.location = call.location
    if call.fields:
        message.fields = call.fields
    if call.repeats or call.conflict:
        message.repeats, message.conflict = call.repeats, call.conflict
    if call.may_repeat:
        message.may_repeat, message.moved_value = call.may_repeat, call.moved_value
    if call.scope is not None:
        message.branch_known = True
        for level in call.scope.path:
            message.branch.add(**level._asdict())
    if call.joined or call.seen_failure:
        message.joined, message.seen_failure, message.handler = call.joined, call.seen_failure, call.handler
    if call.until:
        message.until.FromMilliseconds(call.until)
