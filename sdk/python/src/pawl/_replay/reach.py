"""Keeps the repaired item of a loop from using the records of later items.

A marker is a later call of a retried step, so it probably belongs to a later item. The records that follow it are out
of reach until the replay has arrived at that item. See docs/internals/classic-protocol.md.
"""

import sys
from bisect import bisect_left
from collections.abc import Mapping, Sequence

from pawl._replay.records import (
    CALLBACK,
    CALLBACK_ID,
    EFFECTS,
    INBOX_WAITS,
    MESSAGE_WAITS,
    OPEN,
    SLEEP,
    VALUE,
    Record,
    work_of,
)
from pawl._replay.scope import Address

# The records of each tier come within reach in the order of their ids, so a lookup checks only the oldest unused one.
UNRESTRICTED, BEFORE_REPAIR, AFTER_REPAIR = TIERS = range(3)


def _is_callback(record: Record) -> bool:
    return record.kind == CALLBACK or (record.kind == VALUE and record.name == CALLBACK_ID)


def _is_restricted(record: Record) -> bool:
    """Reports whether a marker can put the record out of reach. An undecided call was made after the last retry."""
    has_kind = record.kind in EFFECTS or record.kind in MESSAGE_WAITS or record.kind == SLEEP or _is_callback(record)
    return has_kind and record.after_failure and not record.undecided


def _entry_of(record: Record) -> int:
    return record.entry or sys.maxsize


def _enclosing_marker(record: Record, markers: Mapping[Address, Record]) -> Record | None:
    """Returns the innermost marker of an enclosing branch whose result preceded the opening of the record's branch."""
    for depth in reversed(range(len(record.path))):
        marker = markers.get(record.address[:depth])
        if marker is not None and _entry_of(marker) <= record.path[depth].opened_after:
            return marker
    return None


class Reach:
    """Decides which after_failure records a call may use. It stays empty unless the execution has such records."""

    def __init__(self) -> None:
        self._markers: dict[Record, Record] = {}  # the nearest earlier marker of each record
        self._progress: dict[Address, int] = {}  # the highest id that the replay has arrived at in each branch
        # A repaired item appends its records after those of all later items, and a second retry can mark them too.
        # Their ids do not identify their item, so each waits for the retried call or marker whose result preceded it.
        self._predecessors: dict[Record, Record] = {}
        self._arrived: set[Record] = set()
        self._repaired: dict[Address, Record] = {}  # the retried record that each branch has used last
        self._failures: dict[Record, Record] = {}  # for a handler's wait, the retried call that it may have handled
        self._by_ref: dict[str, Record] = {}

    def load(self, records: Sequence[Record]) -> None:
        """Finds the markers among all records of a retried execution, which must be in the order of their ids."""
        retried = [record for record in records if record.retried]
        steps, keys = {work_of(r) for r in retried}, {(r.name, r.key) for r in retried if r.key}
        repairs: dict[Address, list[Record]] = {}
        for record in sorted(retried, key=_entry_of):
            repairs.setdefault(record.address, []).append(record)
        markers: dict[Address, Record] = {}
        newest: dict[Address, Record] = {}  # the retried record with the latest result so far
        for record in records:
            address = record.address
            if record.retried and _entry_of(record) >= _entry_of(newest.get(address, record)):
                newest[address] = record
            if not _is_restricted(record):
                continue
            self._by_ref[record.ref] = record
            if record.handler and record.kind in INBOX_WAITS and address in newest:
                self._failures[record] = newest[address]
            if (marker := markers.get(address) or _enclosing_marker(record, markers)) is not None:
                self._restrict(record, marker, repairs.get(marker.address, ()))
            # A call with the key of a retried call is another attempt of the same item.
            other_work = not (record.retried or record.handler or (record.name, record.key) in keys)
            if other_work and record.kind in EFFECTS and work_of(record) in steps:
                markers[address] = record

    def _restrict(self, record: Record, marker: Record, repairs: Sequence[Record]) -> None:
        index = 0 if record.retried or _is_callback(record) else bisect_left(repairs, record.entry, key=_entry_of)
        if index and (repair := repairs[index - 1]).entry > marker.entry and repair.id < record.id:
            self._predecessors[record] = repair
        elif marker in self._predecessors:
            self._predecessors[record] = marker
        else:
            self._markers[record] = marker

    def tiers_of(self, record: Record) -> tuple[int, ...]:
        """Returns the tiers in which a lookup must find an after_failure record."""
        if record.handler and _is_callback(record):
            return ()
        if record in self._predecessors:
            return (AFTER_REPAIR,)
        if record not in self._markers:
            return (UNRESTRICTED,)
        resumed = record.outcome == OPEN and not record.retried and not _is_callback(record)
        return (BEFORE_REPAIR, AFTER_REPAIR) if resumed else (BEFORE_REPAIR,)

    def loop_of(self, record: Record) -> Address | None:
        """Returns the branch of the loop whose item has opened the branch of a record, if there is one."""
        marker = self._markers.get(record) or self._predecessors.get(record)
        return marker.address if marker is not None and marker.address != record.address else None

    def is_spent(self, record: Record) -> bool:
        """Reports whether a handler's wait has received its message before the retried call got its new result."""
        if not (record.handler and record.holds_message()):
            return False
        failure = self._failures.get(record)
        return failure is None or _entry_of(failure) > record.entry

    def allows(self, record: Record, tier: int) -> bool:
        """Reports whether a record of the tier is within reach."""
        if tier != AFTER_REPAIR:
            return tier == UNRESTRICTED or self._has_passed_marker(record)
        if (predecessor := self._predecessors.get(record)) is not None:
            return predecessor in self._arrived
        # No item has seen the result of a call that was still open. An unused wait would also take the next signal.
        marker = self._markers[record]
        repair = self._repaired.get(marker.address)
        return repair is not None and marker.entry < repair.entry < _entry_of(record)

    def use(self, record: Record, has_key: bool = False) -> None:
        """Notes that a call has used a retried or after_failure record. has_key means that both have the same key."""
        if record.retried:
            self._repaired[record.address] = record
            self._arrived.add(record)
        if _is_restricted(record) and (has_key or record in self._predecessors or self._has_passed_marker(record)):
            self._arrive(record)

    def claim(self, ref: str) -> None:
        """Notes that an operator has given the result of a record to a delivered call."""
        if (record := self._by_ref.get(ref)) is not None:
            self._arrive(record)

    def _arrive(self, record: Record) -> None:
        self._arrived.add(record)
        if (predecessor := self._predecessors.get(record)) is not None:
            self._arrived.add(predecessor)
            return
        for passed in (record, self._markers.get(record, record)):  # The marker may be in an enclosing branch.
            self._progress[passed.address] = max(self._progress.get(passed.address, 0), passed.id)

    def _has_passed_marker(self, record: Record) -> bool:
        marker = self._markers.get(record)
        return marker is None or marker.id <= self._progress.get(marker.address, 0)
