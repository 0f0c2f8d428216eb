"""Tracks the results that the server has reported."""

from collections.abc import Iterable
from heapq import heappush

from pawl._replay.records import CANCELLATION, COMPLETED, Record
from pawl.api.v1.function_pb2 import RecordedCall


class Journal:
    def __init__(self, known: int) -> None:
        self.known = known  # Every result up to this entry has arrived.
        self.open: dict[str, Record] = {}  # calls without a result, by reference name
        self.results: list[tuple[int, Record]] = []  # a heap of the undelivered results of this run's calls
        self._ahead: set[int] = set()  # entries that arrived after a gap

    def update(self, calls: Iterable[RecordedCall]) -> None:
        """Adds the results among calls. They may be repeated or out of order."""
        for call in calls:
            if call.entry > self.known:
                if (record := self.open.get(call.ref)) is not None:
                    record.take_result(call)
                    self._close(record)
                elif call.kind == CANCELLATION and call.entry not in self._ahead:
                    self.add_cancellation(call)
                self.arrive(call.entry)

    def add_cancellation(self, call: RecordedCall) -> None:
        """Queues a cancellation for delivery. No call matches it."""
        record = Record(call.ref, call.kind, call.name)
        record.take_result(call)
        heappush(self.results, (record.entry, record))

    def confirm(self, entry: int) -> None:
        """Declares that no result up to entry is missing."""
        self.known = max(self.known, entry)
        self._ahead = {ahead for ahead in self._ahead if ahead > self.known}
        self._close_gap()

    def complete(self, ref: str, output: str) -> bool:
        """Gives the next entry to the result of a local step, unless another call could end first."""
        record = self.open.get(ref)
        if record is None or len(self.open) > 1 or self.results or self._ahead:
            return False
        self.known += 1
        record.outcome, record.entry, record.output = COMPLETED, self.known, output
        self._close(record)
        return True

    def arrive(self, entry: int) -> None:
        self._ahead.add(entry)
        self._close_gap()

    def _close(self, record: Record) -> None:
        del self.open[record.ref]
        if record.future is not None:
            heappush(self.results, (record.entry, record))

    def _close_gap(self) -> None:
        while self.known + 1 in self._ahead:
            self.known += 1
            self._ahead.remove(self.known)
