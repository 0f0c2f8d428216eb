"""Finds the new calls that may repeat a recorded call after a retry.

A retry can change the arguments of a later call, such as a total, or add a call before the recorded ones, such as the
second step of a loop's item. A replay cannot distinguish these cases, so it makes the server ask an operator.
"""

from collections import deque
from collections.abc import Collection, Iterable, Sequence

from pawl._replay.records import DROPPED, EFFECTS, KEYED, MESSAGE_WAITS, VALUE, Call, Record, older, work_of
from pawl._replay.scope import Address, in_different_items


def _may_move(record: Record) -> bool:
    """Reports whether another item's call can get the result of an after_failure record."""
    if record.kind in EFFECTS:  # The call of a handler belongs to the item that has failed.
        return not (record.key or record.retried or record.handler)
    return record.kind in MESSAGE_WAITS or (record.kind == VALUE and record.name == "uuid")


class PossibleRepeats:
    def __init__(self, dropped: Collection[str]) -> None:
        self.retried_in_branch = False  # If set, a record without a path is known to belong to the main branch.
        self.claimed: set[str] = set()  # the records whose result an operator has given to another call
        self._dropped = dropped
        # The effects that followed a failure and did not handle it, by name, kind, and whether they have a key.
        self._candidates: dict[tuple[str, int, bool], deque[Record]] = {}
        self._keyed: dict[tuple[str, int, Address], list[Record]] = {}  # those with a key, by name, digest and branch
        # For each candidate, the innermost branch or item that has an older record without after_failure.
        self._owners: dict[Record, Address] = {}
        # Each result that may move is paired with the next effect of its branch, which has probably received it.
        self._receivers: dict[Record, Record] = {}
        self._expected: dict[Address, list[Record]] = {}  # the receivers of the results that each branch has used

    def load(self, records: Sequence[Record]) -> None:
        """Finds the candidates among all records of a retried execution, which must be in the order of their ids."""
        stable: set[Address] = set()  # A retry cannot renumber these branches and items.
        unpaired: dict[Address, list[Record]] = {}
        for record in records:
            address = record.address
            if not record.after_failure:
                stable.update(address[: depth + 1] for depth in range(len(address)))
                continue
            if record.kind in EFFECTS:
                sources = unpaired.pop(address, ())
                may_have_run = record.outcome != DROPPED or record.unknown_outcome
                if may_have_run and not record.handler and record.name not in self._dropped:
                    self._add_candidate(record, stable)
                    self._receivers.update((source, record) for source in sources)
            if _may_move(record):
                unpaired.setdefault(address, []).append(record)

    def _add_candidate(self, record: Record, stable: Collection[Address]) -> None:
        self._candidates.setdefault((*work_of(record), bool(record.key)), deque()).append(record)
        if record.key:
            self._keyed.setdefault((record.name, record.digest, record.address), []).append(record)
        owner = record.address
        while owner and owner not in stable:
            owner = owner[:-1]
        self._owners[record] = owner

    def use(self, record: Record, call: Call) -> None:
        """Notes that a call has used a record."""
        if (receiver := self._receivers.get(record)) is not None:
            self._expected.setdefault(call.address, []).append(receiver)

    def mark(self, effects: Iterable[Call]) -> None:
        """Sets may_repeat on each new effect that may be an unused record with other arguments."""
        for call in effects:
            if call.out_of_reach:
                call.may_repeat = call.out_of_reach
            if call.out_of_reach or not self._candidates:
                continue
            # A record with equal arguments comes first, because its key may have shifted, like a counter.
            equal = self._keyed.get((call.name, call.digest, call.address), ())
            call.may_repeat = next((r.ref for r in equal if not self._is_used(r)), call.may_repeat)
            moved, record = self._value_has_moved(call.address), self._find(call, keyed=False)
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
                in_other_item = in_different_items(call.address, self._owners[record])
                unrelated = in_other_item or (skip_main and not record.address)
                if not unrelated and not self._is_used(record):
                    return record
        return None

    def _value_has_moved(self, address: Address) -> bool:
        """Reports whether a branch has taken a recorded result without making the call that followed it."""
        receivers = self._expected.get(address)
        while receivers and self._is_used(receivers[-1]):
            receivers.pop()
        return bool(receivers)
