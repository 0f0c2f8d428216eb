"""Finds the records that never match by place: those with a step key, and those that followed a retried failure."""

from collections import deque
from collections.abc import Collection, Hashable, Iterable

from pawl._replay.arguments import changed_field
from pawl._replay.corrections import correction_advice, may_correct
from pawl._replay.reach import TIERS, Reach
from pawl._replay.records import (
    INBOX_WAITS,
    KEYED,
    MESSAGE_WAITS,
    SLEEP,
    VALUE,
    Call,
    Record,
    Stall,
    first_unused,
    is_ordered,
    older,
)
from pawl._replay.repeats import changed_retry


def _needs_address(call: Call | Record) -> bool:
    """Reports whether the call has no arguments that distinguish it from a call of another branch."""
    return call.kind == SLEEP or call.kind in MESSAGE_WAITS or (call.kind == VALUE and is_ordered(call))


def _may_shift(call: Call | Record) -> bool:
    """Reports whether the call may use a record of another branch, because a repaired item has renumbered them."""
    return call.kind == SLEEP or call.kind in INBOX_WAITS


class ExactIndex:
    """Indexes of the loaded records. Each is built at its first use, so an ordinary replay does not pay for it."""

    def __init__(self, loaded: list[Record], dropped: Collection[str], reach: Reach) -> None:
        self._loaded, self._dropped, self._reach = loaded, dropped, reach
        self._by_key: dict[Hashable, deque[Record]] | None = None
        self._by_address: dict[Hashable, deque[Record]] | None = None
        self._after_failure: dict[Hashable, deque[Record]] = {}

    def add_after_failure(self, record: Record) -> None:
        identities: list[Hashable] = [record.digest, (record.digest, record.address)]
        if record.kind in KEYED and not record.key:
            identities.append(("", record.digest))
        if _may_shift(record) and (loop := self._reach.loop_of(record)) is not None:
            identities.append(("loop", record.digest, loop))
        for tier in self._reach.tiers_of(record):
            for identity in identities:
                self._after_failure.setdefault((record.name, record.kind, tier, identity), deque()).append(record)

    def prefer_after_failure(self, call: Call, ordinary: Record | None) -> Record | None:
        """Returns an unused record that equals the call and followed a retried failure, or else the ordinary one."""
        if not self._after_failure:
            return ordinary
        own = self._within_reach(call, (call.digest, call.address))
        for depth in range(len(call.address)) if _may_shift(call) else ():
            own = older(own, self._within_reach(call, ("loop", call.digest, call.address[:depth])))
        if ordinary is not None and ordinary.address == call.address:
            return older(ordinary, own)
        if own is not None or _needs_address(call):
            return own or ordinary
        return older(ordinary, self._within_reach(call, call.digest))

    def _within_reach(self, call: Call, identity: Hashable) -> Record | None:
        """Returns the oldest after_failure record that the call may use. Notes in the call one that is out of reach."""
        found = withheld = None
        for name in (call.name, *call.was) if self._after_failure else ():
            for tier in TIERS:
                if not (records := self._after_failure.get((name, call.kind, tier, identity))):
                    continue
                while (record := first_unused(records)) is not None and self._reach.is_spent(record):
                    records.popleft()
                if record is not None and self._reach.allows(record, tier):
                    found = older(found, record)
                else:
                    withheld = older(withheld, record)
        if withheld is not None:
            call.out_of_reach = call.out_of_reach or withheld.ref
        return found

    def in_same_item(self, call: Call) -> Record | None:
        """In a retried batch, returns the item's own ordinary record for a call without arguments."""
        if call.scope is None or call.scope.fork is None or not call.scope.fork.repaired or not _needs_address(call):
            return None
        if self._by_address is None:
            ordinary = (r for r in self._loaded if not r.after_failure)
            records = (r for r in ordinary if _needs_address(r) and r.name not in self._dropped)
            self._by_address = _index((r, (r.digest, r.address)) for r in records)
        return _find(self._by_address, call, (call.digest, call.address))

    def with_key(self, call: Call) -> Record | None:
        """Returns the record of a step with a key. Raises Stall if a required record has other arguments.

        If the call corrects the arguments of the record, the method sets its field replaces.
        """
        if self._by_key is None:
            records = [r for r in self._loaded if r.kind in KEYED and (r.key or not r.after_failure)]
            self._by_key = _index((r, (r.key, r.digest)) for r in records)
            self._by_key |= _index((r, r.key) for r in records if r.key and not r.undecided)
        # If the key was deployed after the first of two calls, only the second record has it.
        keyed, unkeyed = (_find(self._by_key, call, (key, call.digest)) for key in (call.key, ""))
        unkeyed = older(unkeyed, self._within_reach(call, ("", call.digest)))
        if (record := older(keyed, unkeyed)) is None and (changed := _find(self._by_key, call, call.key)):
            if may_correct(call, changed, self._dropped):
                call.replaces = changed.ref
                return changed
            if changed.held and not changed.after_failure:
                raise Stall(changed_retry(changed) + changed_field(call, changed))
            if not changed.after_failure:
                raise Stall(
                    f"the function calls {call.name} with the key of the recorded call {changed.ref}, but with other "
                    f"arguments; restore the arguments, or use another key for different work"
                    + changed_field(call, changed),
                    forward_advice=correction_advice(changed),
                )
            call.may_repeat = changed.ref
        return record


def _index(identities: Iterable[tuple[Record, Hashable]]) -> dict[Hashable, deque[Record]]:
    index: dict[Hashable, deque[Record]] = {}
    for record, identity in identities:
        index.setdefault((record.name, record.kind, identity), deque()).append(record)
    return index


def _find(index: dict[Hashable, deque[Record]], call: Call, identity: Hashable) -> Record | None:
    found = None
    for name in (call.name, *call.was):
        if records := index.get((name, call.kind, identity)):
            found = older(found, first_unused(records))
    return found
