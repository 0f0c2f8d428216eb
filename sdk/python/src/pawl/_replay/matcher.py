"""Finds the record of each call that a replay makes."""

import sys
from collections import deque
from collections.abc import Callable, Collection, Iterable

from pawl._replay.journal import Journal
from pawl._replay.records import AGAIN, DROPPED, EFFECTS, INSTANT, OPEN, STEP, Call, Record, Stall
from pawl.api.v1.function_pb2 import RecordedCall


def _first_unused(records: deque[Record]) -> Record | None:
    while records and records[0].future is not None:
        records.popleft()
    return records[0] if records else None


def _older(a: Record | None, b: Record | None) -> Record | None:
    return b if a is None or (b is not None and b.id < a.id) else a


def _rank(record: Record) -> int:
    return record.entry or sys.maxsize


def _number_of(ref: str, name: str) -> int:
    """Returns N for the reference name NAME__N, and otherwise 1."""
    digits = ref.removeprefix(name).removeprefix("__").partition("__")[0]
    return int(digits) if digits.isdecimal() else 1


class _Group:
    """The loaded records of one kind and name, oldest first."""

    def __init__(self, ignored: bool, stray: bool) -> None:
        self.ignored = ignored  # An unused record says nothing about the function's progress.
        self.stray = stray  # The code neither declares this step nor has called it.
        self.records: deque[Record] = deque()
        self.taken: dict[int, Record] = {}  # records that went to a call with other arguments
        self._by_digest: dict[int, list[Record]] | None = None  # newest first

    def with_digest(self, digest: int) -> Record | None:
        oldest = _first_unused(self.records)
        if oldest is None or oldest.digest == digest:
            return oldest
        if self._by_digest is None:
            self._by_digest = {}
            for record in reversed(self.records):
                self._by_digest.setdefault(record.digest, []).append(record)
        records = self._by_digest.get(digest)
        while records and records[-1].future is not None:
            records.pop()
        return records[-1] if records else None


class Matcher:
    def __init__(self, declares: Callable[[str], bool], dropped: Collection[str]) -> None:
        self.loaded: list[Record] = []
        self.loaded_entries = 0  # the highest entry among the loaded records
        self.position = 0  # the entry of the loaded result that was delivered last
        self.added = ""  # the first new effect since all branches last waited
        self.finding = ""  # describes the first new call before the end of the records
        self.on_change: Callable[[str], object] | None = None  # called for the first call with other arguments
        self._declares = declares
        self._dropped = dropped
        self._groups: dict[tuple[str, int, bool], _Group] = {}
        self._counts: dict[str, int] = {}  # the highest number in the reference names of each name
        self._expected = 0  # unused records that the code can still call
        self._strays: list[Record] = []  # records of undeclared steps, with the latest result last

    def load(self, calls: Iterable[RecordedCall], journal: Journal) -> None:
        dropped: dict[str, Record] = {}
        for call in calls:
            ref = call.ref
            record = dropped.get(ref.removesuffix(AGAIN)) if dropped else None
            if record is None:
                record = Record(ref, call.kind, call.name, call.digest, call.compensation, call.id)
                record.take_result(call)
                self._index(record)
            else:
                record.ref, record.id = ref, call.id
                record.take_result(call)
            if record.outcome == DROPPED:
                dropped[ref] = record
            elif record.outcome == OPEN:
                journal.open[ref] = record
            elif record.entry > journal.known:
                journal.arrive(record.entry)
            self.loaded_entries = max(self.loaded_entries, record.entry)
        self._strays.sort(key=_rank)

    def _index(self, record: Record) -> None:
        name = record.name
        group = self._groups.get((name, record.kind, record.compensation))
        if group is None:
            step = record.kind == STEP
            ignored = record.kind in INSTANT or (step and name in self._dropped)
            group = _Group(ignored, step and not ignored and not self._declares(name))
            self._groups[name, record.kind, record.compensation] = group
        group.records.append(record)
        if group.stray and record.outcome != DROPPED:
            self._strays.append(record)
        elif not group.stray and not group.ignored:
            self._expected += 1
        self.loaded.append(record)
        self._counts[name] = max(self._counts.get(name, 0), _number_of(record.ref, name))

    def _group_of(self, record: Record) -> _Group:
        return self._groups[record.name, record.kind, record.compensation]

    def match(self, call: Call) -> Record | None:
        """Returns the record of a call, or None if the call is new."""
        if not self._groups:
            return None
        same = oldest = taken = None
        for name in (call.name, *call.was):
            if (group := self._groups.get((name, call.kind, call.compensation))) is None:
                continue
            if group.stray:  # The code calls the step, although this worker does not serve it.
                group.stray = False
                self._expected += len(group.records)
            same, oldest = _older(same, group.with_digest(call.digest)), _older(oldest, _first_unused(group.records))
            taken = taken or group.taken.get(call.digest)
        if same is None and taken is not None:
            raise Stall(
                f"the function calls {call.name} with the arguments of the recorded call {taken.ref}, but an earlier "
                f"call of {call.name} with other arguments has used that record; guard the added call with pawl.since"
            )
        if (record := same or oldest) is None:
            return None
        group = self._group_of(record)
        self._expected -= not group.ignored
        if same is None and call.kind in EFFECTS:
            group.taken[record.digest] = record
            if (notify := self.on_change) is not None:
                self.on_change = None
                notify(record.ref)
        return record

    def name_new_call(self, call: Call) -> None:
        """Gives the call an unused reference name."""
        number = self._counts[call.name] = self._counts.get(call.name, 0) + 1
        # A name with "__" always gets a number, so that it cannot collide with the second call of a shorter name.
        call.ref = call.name if number == 1 and "__" not in call.name else f"{call.name}__{number}"
        if not self.added and call.kind in EFFECTS:
            self.added = call.ref
        if not self.finding and call.kind not in INSTANT and self.past():
            unused = next(r for r in self.loaded if r.future is None and not self._group_of(r).ignored)
            self.finding = f"the function makes the new call {call.ref} before the recorded call {unused.ref}"

    def past(self) -> bool:
        """Reports whether the execution has recorded calls that this run has not reached yet."""
        return self._expected > 0 or self._stray_is_ahead()

    def _stray_is_ahead(self) -> bool:
        while self._strays and not self._group_of(self._strays[-1]).stray:
            self._strays.pop()
        return bool(self._strays) and _rank(self._strays[-1]) > self.position

    def renamed(self) -> str:
        """Returns the reason for a stall if a new call may be a recorded step under another name."""
        added, self.added = self.added, ""
        if not added or not self._stray_is_ahead():
            return ""
        stray = next(r for r in self._strays if _rank(r) > self.position and self._group_of(r).stray)
        return (
            f"the function makes the new call {added}, but has not used the recorded call {stray.ref}, whose step this "
            f'worker does not declare; add was="{stray.name}" to the renamed step, or dropped=["{stray.name}"] to the '
            "function"
        )
