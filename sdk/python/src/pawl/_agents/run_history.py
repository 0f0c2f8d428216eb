"""Reads the recorded starts and ends of a function's agent runs."""

import json
from collections.abc import Collection, Iterator
from typing import Any, NamedTuple

from pawl._payload import digest, to_json
from pawl._replay.future import enter
from pawl._replay.matcher import Matcher
from pawl._replay.records import DROPPED, INSTANT, REPLY, STATE, VALUE, Call, Promise, Record, Stall
from pawl._replay.scope import Address, encloses


class Value(NamedTuple):
    """A recorded value with its decoded JSON."""

    record: Record
    data: dict[str, Any]


class RunHistory:
    """The records that the function had when this replay started."""

    def __init__(self, matcher: Matcher, dropped: Collection[str]) -> None:
        self._matcher, self._dropped = matcher, dropped
        self._by_ref = {record.ref: record for record in matcher.loaded}
        ends = list(self._values("end."))
        self._count = len(ends)
        self._ends = {(e.record.name, e.data.get("first") or e.data.get("run")): e for e in ends if self._is_valid(e)}
        # A rerun deletes a model call, but keeps the start that was sent with it.
        self.starts = {s.data["call"]: s.record for s in self._values("start.") if s.data.get("call") in self._by_ref}

    @property
    def function_fails(self) -> bool:
        return bool(self._matcher.skipped.failure)

    def applies(self, name: str) -> bool:
        """Reports whether the replay must agree with the values of this name."""
        return name not in self._dropped and not self._matcher.overridden

    def end(self, name: str, run: str) -> Value | None:
        """Returns the end of a run, which is identified by its first model call or by its position."""
        return self._ends.get((name, run))

    def new_digest(self, run: str) -> int:
        """Returns a digest that differs from that of any obsolete end of the same run."""
        return digest(f"{run}:{self._count}")

    def unused_calls(self, name: str, call_digest: int) -> Iterator[Record]:
        return (r for r in self._matcher.unused_effects() if (r.name, r.digest) == (name, call_digest))

    def unused_after(self, newest: Record, address: Address, last_id: int, states: bool) -> Record | None:
        """Returns a skipped call that may have followed the result of newest. With states, set_state also counts."""
        for record in self._matcher.loaded:
            counts = record.kind not in INSTANT or record.kind == REPLY or (states and record.kind == STATE)
            follows = newest.id < record.id <= last_id and not 0 < record.entry < newest.entry
            if counts and follows and not record.name.endswith(".io") and self.is_skipped(record, address):
                return record
        return None

    def is_skipped(self, record: Record, address: Address) -> bool:
        """Reports whether the record is unused, and only the branch at the address could still reach it."""
        optional = record.after_failure or record.outcome == DROPPED
        if record.future is not None or optional or record.name.removeprefix("reply.") in self._dropped:
            return False
        return encloses(self._matcher.skipped.waiting_branch(record), address)

    def _values(self, prefix: str) -> Iterator[Value]:
        for record in self._matcher.loaded:
            if record.kind == VALUE and record.name.startswith(prefix) and self.applies(record.name):
                yield Value(record, json.loads(record.output))

    def _is_valid(self, end: Value) -> bool:
        """Returns false if a retry or a rerun has replaced the result that ended the run."""
        if (ref := end.data.get("failedCall") or end.data.get("last")) is None:
            return not end.record.after_failure
        if end.record.after_failure and "failedCall" in end.data:  # The retry may concern another failed call.
            return False
        cause = self._by_ref.get(ref)
        return cause is not None and cause.id < end.record.id and end.data.get("entry") in (0, cause.entry)


class RunOrder:
    """Detects runs with equal user messages that have exchanged their records.

    A fingerprint also covers the instructions and the context. A deployment may edit those, so a different fingerprint
    stalls the function only if it belongs to another recorded run that this replay has not matched.
    """

    def __init__(self, history: RunHistory) -> None:
        self._history = history
        self._started: list[tuple[str, int, Promise]] | None = []  # None after the replay

    def start(self, agent: str, fingerprint: int, first_call: Promise) -> None:
        """Records the fingerprint of a new run, or uses the record of an earlier one."""
        branch, name = enter("an agent"), f"start.{agent}"
        if first_call.call is None or first_call.record is None or not self._history.applies(name):
            return
        if self._started is not None:
            self._started.append((name, fingerprint, first_call))
        if first_call.call.queued:
            branch.machine.call(branch, Call(VALUE, name, to_json({"call": first_call.record.ref}), fingerprint))
        elif recorded := self._history.starts.get(first_call.record.ref):
            branch.machine.call(branch, Call(VALUE, name, recorded.output, recorded.digest))

    def verify(self, last_id: int) -> None:
        started, self._started = self._started, None
        if not started:
            return
        actual = {call.record.ref: (name, fingerprint) for name, fingerprint, call in started if call.record}
        recorded = {ref: (r.name, r.digest) for ref, r in self._history.starts.items() if r.id <= last_id}
        unmatched = {run: ref for ref, run in recorded.items() if actual.get(ref) != run}
        for ref, run in actual.items():
            if run in unmatched and recorded.get(ref) != run:
                raise Stall(
                    f"the agent run that made the recorded call {unmatched[run]} now makes the call {ref}, so runs "
                    "with equal user messages would exchange their answers; restore the order of the runs, or add "
                    f'dropped=["{run[0]}"] to the function if the order has not changed'
                )
