"""Splits the queued calls and drops of a function into reports."""

from collections import deque
from dataclasses import dataclass
from typing import Literal

from pawl._payload import MAX_PAYLOAD, size_of
from pawl._replay.records import SIGNAL, Call, Record
from pawl.api.v1.function_pb2 import AdvanceReport

_MAX_CALLS = 256
_MAX_DROPS = 256


@dataclass(slots=True)
class Ending:
    """The end of a function."""

    kind: Literal["return", "fail", "canceled", "continue"]
    payload: str = ""
    reason: str = ""
    cause: str = ""

    def write(self, report: AdvanceReport) -> None:
        then = getattr(report, self.kind)
        then.SetInParent()
        if self.kind == "continue":
            then.input = self.payload
        elif self.kind != "canceled":
            then.output = self.payload
        if self.kind == "fail":
            then.reason, then.cause = self.reason, self.cause


def newest_first(records: list[Record]) -> list[Record]:
    """Sorts drops. Each dropped signal returns to the front of the inbox, so this order restores the inbox."""
    return sorted(records, key=lambda r: (r.future.serial if r.future else 0, r.id), reverse=True)


def fill(report: AdvanceReport, queue: deque[Call | Record], size: int, ending: Ending | None) -> list[Call]:
    """Moves as many calls and drops as fit into a report that has size bytes, and returns those calls."""
    calls: list[Call] = []
    drops: list[Record] = []
    while queue:
        item = queue[0]
        if isinstance(item, Record):
            if len(drops) == _MAX_DROPS:
                break
            drops.append(item)
        else:
            more = size_of(item.input)
            if len(calls) == _MAX_CALLS or (size and size + more > MAX_PAYLOAD):
                break
            # The server applies calls before drops, so this wait could overtake a signal that a drop returns.
            if item.kind == SIGNAL and any(r.kind == SIGNAL and r.name == item.name for r in drops):
                break
            size += more
            calls.append(item)
            _add(report, item)
        queue.popleft()
    if drops:
        report.drops.extend(record.ref for record in newest_first(drops))
    if ending is not None and not queue and (not size or size + size_of(ending.payload) <= MAX_PAYLOAD):
        ending.write(report)
    return calls


def _add(report: AdvanceReport, call: Call) -> None:
    message = report.calls.add(ref=call.ref, kind=call.kind, name=call.name, digest=call.digest, input=call.input)
    if call.compensation or call.version or call.millis:
        message.compensation, message.version, message.millis = call.compensation, call.version, call.millis
    if call.until:
        message.until.FromMilliseconds(call.until)
