"""Finds the records that never match by place: those with a step key, and those that followed a retried failure."""

from collections import Counter, deque
from collections.abc import Collection, Hashable, Iterable

from pawl._replay.records import (
    DROPPED,
    EFFECTS,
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
    work_of,
)
from pawl._replay.scope import in_different_items


def _needs_address(call: Call | Record) -> bool:
    """Reports whether the call has no arguments that distinguish it from a call of another branch."""
    return call.kind == SLEEP or call.kind in MESSAGE_WAITS or (call.kind == VALUE and is_ordered(call))


class ExactIndex:
    """Indexes of the loaded records. Each is built at its first use, so an ordinary replay does not pay for it."""

    def __init__(self, loaded: list[Record], dropped: Collection[str]) -> None:
        self._loaded, self._dropped = loaded, dropped
        self._by_key: dict[Hashable, deque[Record]] | None = None
        self._by_address: dict[Hashable, deque[Record]] | None = None
        self._after_failure: dict[Hashable, deque[Record]] = {}
        # The effects that followed a failure and did not handle it, by name, kind, and whether they have a key.
        self._expected: dict[tuple[str, int, bool], deque[Record]] = {}
        self._retried: Counter[str] = Counter()  # the delivered results of retried calls, by name
        self._inserted: Counter[str] = Counter()  # the keyed calls that were made before an expected, unkeyed record
        self._retried_in_branch = False  # If set, a record without a path is known to belong to the main branch.
        self._values_may_shift = False  # The run has used a UUID, time or random number that followed a failure.

    def add_after_failure(self, record: Record) -> None:
        for identity in (record.digest, (record.digest, record.address)):
            self._after_failure.setdefault((record.name, record.kind, identity), deque()).append(record)
        may_have_run = record.kind in EFFECTS and (record.outcome != DROPPED or record.unknown_outcome)
        if may_have_run and not record.handler and record.name not in self._dropped:
            self._expected.setdefault((*work_of(record), bool(record.key)), deque()).append(record)

    def prefer_after_failure(self, call: Call, ordinary: Record | None) -> Record | None:
        """Returns an unused record that equals the call and followed a retried failure, or else the ordinary one."""
        if not self._after_failure:
            return ordinary
        own = _find(self._after_failure, call, (call.digest, call.address))
        if ordinary is not None and ordinary.address == call.address:
            return older(ordinary, own)
        if own is not None or _needs_address(call):
            return own or ordinary
        return older(ordinary, _find(self._after_failure, call, call.digest))

    def use_after_failure(self, record: Record) -> None:
        self._values_may_shift |= record.kind == VALUE and is_ordered(record)

    def in_same_item(self, call: Call) -> Record | None:
        """In a retried batch, returns the item's own record for a call without arguments."""
        if call.scope is None or call.scope.fork is None or not call.scope.fork.repaired or not _needs_address(call):
            return None
        if self._by_address is None:
            records = (r for r in self._loaded if _needs_address(r) and r.name not in self._dropped)
            self._by_address = _index((r, (r.digest, r.address)) for r in records)
        return _find(self._by_address, call, (call.digest, call.address))

    def with_key(self, call: Call) -> Record | None:
        """Returns the record of a step with a key. Raises Stall if that record has other arguments."""
        if self._by_key is None:
            self._by_key = _index((r, r.key or r.digest) for r in self._loaded if r.kind in KEYED)
        # If the key was deployed after the first of two calls, only the second record has it.
        record = older(_find(self._by_key, call, call.key), _find(self._by_key, call, call.digest))
        if record is not None and record.digest != call.digest:
            raise Stall(
                f"the function calls {call.name} with the key of the recorded call {record.ref}, but with other "
                "arguments; restore the arguments, or use another key for different work"
            )
        if record is not None and record.key and (later := self._unkeyed(call)) and later.id < record.id:
            self._inserted[call.name] += 1  # An earlier run has inserted this call.
        return record

    def note_retried(self, record: Record) -> None:
        """Notes that the result of a retried call has been delivered."""
        self._retried[record.name] += 1
        self._retried_in_branch |= bool(record.address)

    def verify(self, effects: Iterable[Call]) -> None:
        """Raises Stall if a new effect may be a recorded one whose arguments have changed because of the retry."""
        for call in effects if self._expected else ():
            has_key = bool(call.key) and call.kind in KEYED
            if record := self._unkeyed(call):
                if not (has_key and self._may_insert(call)):
                    raise Stall(_same_work(call, record, key_helps=self._may_insert(call)))
                self._inserted[call.name] += 1
            elif not has_key and (record := self._unused(call, keyed=True) or self._unused(call, keyed=False)):
                raise Stall(_same_work(call, record, key_helps=True))

    def _unkeyed(self, call: Call) -> Record | None:
        """Returns an expected record that a key cannot rule out. A retry cannot move a call out of the main branch."""
        skip_main = self._retried_in_branch and bool(call.address) and call.kind in KEYED
        return self._unused(call, keyed=False, skip_main=skip_main)

    def _unused(self, call: Call, keyed: bool, skip_main: bool = False) -> Record | None:
        """Returns an expected record that may be the same work as the call."""
        for name in (call.name, *call.was):
            if (records := self._expected.get((name, work_of(call)[1], keyed))) and first_unused(records):
                for record in records:
                    if skip_main and not record.address:
                        continue
                    if record.future is None and not in_different_items(call.address, record.address):
                        return record
        return None

    def _may_insert(self, call: Call) -> bool:
        """Reports whether a key makes the call new work. Each retried call of another step explains one such call."""
        budget = self._retried.total() - sum(self._retried[name] for name in (call.name, *call.was))
        return call.kind in KEYED and not self._values_may_shift and self._inserted[call.name] < budget


def _same_work(call: Call, record: Record, key_helps: bool) -> str:
    condition = "if both should take effect and the recorded calls keep their arguments"
    key = f"{condition}, give this step's calls a key; otherwise " if key_helps else ""
    return (
        f"after a retry, the function makes the new call {call.ref}, but has not used the recorded call {record.ref}, "
        f"which may be the same work with other arguments (`pawl task get` shows them); {key}make the code pass the "
        "recorded arguments, or terminate the execution and start a new one for the remaining items"
    )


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
