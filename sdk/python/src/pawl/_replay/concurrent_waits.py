"""Finds waits for several message names in an execution that follows the code order.

New executions of the same code receive the oldest message. See "Message order" in docs/internals/protocol.md.
"""

from collections.abc import Iterable, Sequence

from pawl._replay.records import INBOX_WAITS, Promise, Record
from pawl.api.v1.function_pb2 import Journal, RecordedCall


def follows_code_order(page: Journal, calls: Sequence[RecordedCall]) -> bool:
    """Reports the order of an execution. A server that predates the arrival order sends neither field of the page."""
    return page.code_order or (not page.rules and any(call.kind in INBOX_WAITS for call in calls))


def _record_of(alternative: Promise) -> Record | None:
    """Returns the record of a call. For a branch, it returns the message that it waits for, or its last result."""
    if alternative.branch is not None and alternative.branch.last_awaited is not None:
        return alternative.branch.last_awaited.record
    return alternative.record or alternative.last_read


class ConcurrentWaits:
    def __init__(self) -> None:
        self.enabled = False  # The execution follows the code order, and no names have been found yet.
        self.names: tuple[str, str] | None = None  # two messages that the code has waited for at once
        self._waits: list[Promise] = []  # in the order in which the code began to wait for them

    def note_wait(self, promises: Sequence[Promise]) -> None:
        """Compares a new wait with the waits of other branches."""
        if not (self.enabled and (waits := [promise for promise in promises if promise.reads_inbox])):
            return
        while self._waits and not any(branch.is_waiting for branch in self._waits[-1].waiters):
            self._waits.pop()
        self.compare([*self._waits[-1:], *waits])  # All earlier waits that still have a waiter have the same name.
        self._waits += waits

    def compare(self, alternatives: Iterable[Promise]) -> None:
        """Sets names if two alternatives wait for different messages, or are branches that have read such messages."""
        if not self.enabled:
            return
        records = map(_record_of, alternatives)
        keys = list(dict.fromkeys((r.kind, r.name) for r in records if r and r.kind in INBOX_WAITS))
        if len(keys) > 1:
            self.enabled, self.names = False, (keys[0][1], keys[1][1])
