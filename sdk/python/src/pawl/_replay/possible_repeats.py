"""Finds the new calls that may repeat a recorded call after a retry.

A retry can change the arguments of a later call, such as a total, or add a call before the recorded ones, such as the
second step of a loop's item. A replay cannot distinguish these cases, so it makes the server ask an operator.
"""

from collections import deque
from collections.abc import Collection, Iterable

from pawl._replay.records import DROPPED, EFFECTS, KEYED, VALUE, Call, Record, older, work_of
from pawl._replay.scope import Address, in_different_items


class PossibleRepeats:
    def __init__(self, dropped: Collection[str]) -> None:
        self.retried_in_branch = False  # If set, a record without a path is known to belong to the main branch.
        self.claimed: set[str] = set()  # the records whose result an operator has given to another call
        self._dropped = dropped
        # The effects that followed a failure and did not handle it, by name, kind, and whether they have a key.
        self._candidates: dict[tuple[str, int, bool], deque[Record]] = {}
        self._keyed: dict[tuple[str, int, Address], list[Record]] = {}  # those with a key, by name, digest and branch
        # Each UUID is paired with the next effect of its branch, which has probably received it.
        self._uuids: dict[Address, deque[tuple[Record, Record]]] = {}
        self._unpaired: dict[Address, Record] = {}

    def add(self, record: Record) -> None:
        """Adds a record that followed a retried failure."""
        if record.kind == VALUE and record.name == "uuid":
            self._unpaired.setdefault(record.address, record)
        if record.kind not in EFFECTS:
            return
        value = self._unpaired.pop(record.address, None)
        may_have_run = record.outcome != DROPPED or record.unknown_outcome
        if may_have_run and not record.handler and record.name not in self._dropped:
            self._candidates.setdefault((*work_of(record), bool(record.key)), deque()).append(record)
            if record.key:
                self._keyed.setdefault((record.name, record.digest, record.address), []).append(record)
            if value is not None:
                self._uuids.setdefault(record.address, deque()).append((value, record))

    def mark(self, effects: Iterable[Call]) -> None:
        """Sets may_repeat on each new effect that may be an unused record with other arguments."""
        for call in effects if self._candidates else ():
            # A record with equal arguments comes first, because its key may have shifted, like a counter.
            equal = self._keyed.get((call.name, call.digest, call.address), ())
            call.may_repeat = next((r.ref for r in equal if not self._is_used(r)), call.may_repeat)
            moved, record = self._uuid_has_moved(call.address), self._find(call, keyed=False)
            if moved or not (call.key and call.kind in KEYED):  # Otherwise a record with another key is other work.
                record = older(record, self._find(call, keyed=True))
            if record is not None:
                call.may_repeat, call.moved_value = call.may_repeat or record.ref, moved

    def _is_used(self, record: Record) -> bool:
        return record.future is not None or record.ref in self.claimed

    def _find(self, call: Call, keyed: bool) -> Record | None:
        skip_main = self.retried_in_branch and bool(call.address)  # A retry cannot move a call out of the main branch.
        for name in (call.name, *call.was):
            records = self._candidates.get((name, work_of(call)[1], keyed), deque())
            while records and self._is_used(records[0]):
                records.popleft()
            for record in records:
                unrelated = (skip_main and not record.address) or in_different_items(call.address, record.address)
                if not unrelated and not self._is_used(record):
                    return record
        return None

    def _uuid_has_moved(self, address: Address) -> bool:
        """Reports whether a branch has taken a recorded UUID without making the call that followed it."""
        pairs = self._uuids.get(address)
        while pairs and self._is_used(pairs[0][1]):
            pairs.popleft()
        return bool(pairs and pairs[0][0].future is not None)
