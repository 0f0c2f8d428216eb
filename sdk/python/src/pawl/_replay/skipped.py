"""Detects edited code that skips a recorded call, and then repeats its effect or fails."""

import sys
from collections.abc import Collection, Sequence

from pawl._replay.records import CHILD, CHILDREN, DROPPED, EFFECTS, INSTANT, OPEN, REPLY, STEP, Call, Record, Stall
from pawl._replay.repeats import guard_advice
from pawl._replay.scope import Address, Scope, encloses


class SkippedRecords:
    """Its checks are valid only when the run has no result left to deliver."""

    def __init__(self, has_records: bool) -> None:
        self.strict_function = False
        self.strict_steps: Collection[str] = ()
        self.failure = ""  # the reason with which the function is about to fail
        self.false_guard = ""  # the tag of the latest new change guard that is false
        self.open_batches: set[Address] = set()  # those that may start more items
        self._unused: list[Record] = []  # may still contain used records
        if not has_records:  # The matcher then calls neither load, use nor verify.
            return
        self._protected: list[Record] = []  # the effects among them that new code must not skip
        self._resumed: list[tuple[Record, Call]] = []  # the held calls and open children since the last verification
        self._scopes: dict[Address, Scope] = {}
        self._reached: dict[Address, int] = {}  # the highest id of a used record in each branch
        self._forked: dict[Address, int] = {}  # the last position at which each branch has opened a used branch

    def load(self, record: Record) -> None:
        """Adds a record that the code is expected to use."""
        if record.outcome != DROPPED and (record.kind not in INSTANT or record.kind == REPLY):
            self._unused.append(record)
        strict = self.strict_function or record.strict or (record.kind == STEP and record.name in self.strict_steps)
        if strict and record.kind in EFFECTS and (record.outcome != DROPPED or record.unknown_outcome):
            self._protected.append(record)

    def track(self, scope: Scope) -> Scope:
        if self._unused:
            self._scopes[scope.address] = scope
        return scope

    def use(self, record: Record, call: Call) -> None:
        """Notes the progress of a branch. An error handler does not show that the code has passed earlier calls."""
        if self.strict_function and (record.held or (record.kind == CHILD and record.outcome == OPEN)):
            self._resumed.append((record, call))
        if call.kind in INSTANT or (call.handles_error and not call.handler):
            return
        self._reached[record.address] = max(self._reached.get(record.address, 0), record.id)
        for depth, level in enumerate(record.path):
            parent = record.address[:depth]
            self._forked[parent] = max(self._forked.get(parent, 0), level.opened_after)

    def verify(self, effects: Sequence[Call], last_id: int) -> None:
        """Raises Stall unless the run may send its new effects and its failure, and continue its open calls."""
        resumed, self._resumed = self._resumed, []
        if (effects or resumed) and self._protected:
            self._protected = [record for record in self._protected if record.future is None]
            for record in self._protected:
                if record.id <= last_id:
                    self._verify_effects(record, effects)
                    self._verify_resumed(record, resumed)
        if self.failure:
            self._unused = [record for record in self._unused if record.future is None]
            for record in self._unused:
                if record.id <= last_id and self._follows_failure(record):
                    raise Stall(
                        f"the function fails before the recorded call {record.ref}, so earlier code has passed this "
                        "point; guard the change with pawl.since, or end the execution with cancel --force; "
                        f"the error is {self.failure}"
                    )

    def _verify_effects(self, record: Record, effects: Sequence[Call]) -> None:
        waiting = self.waiting_branch(record)
        for call in effects:
            moved = call.kind in CHILDREN or (record.kind in CHILDREN and bool(call.strict))
            in_place = (record.entry or sys.maxsize) > call.position
            replaced = in_place and record.kind in (STEP, call.kind)
            if not (self.strict_function or moved or replaced):
                continue
            if encloses(waiting, call.address) or (moved and self._reached.get(waiting, 0) > record.id):
                subject = "the strict function" if self.strict_function else "the function"
                advice = f'guard the change with pawl.since, or add dropped=["{record.name}"] to the function if'
                removal = f"{advice} that call was removed and no other call does its work"
                raise Stall(
                    f"{subject} makes the new call {call.ref}, but has not used the recorded call {record.ref}, whose "
                    "effect it may repeat; ",
                    f"{advice} both should take effect",
                    guard_advice(record, self.false_guard) if in_place or self.false_guard else removal,
                )

    def _verify_resumed(self, skipped: Record, resumed: Sequence[tuple[Record, Call]]) -> None:
        """Raises Stall if the work of a skipped record may have moved into a later call that has not finished."""
        waiting = self.waiting_branch(skipped)
        passed = self._reached.get(waiting, 0) > skipped.id
        for record, call in resumed:
            moved = call.kind in CHILDREN or (skipped.kind in CHILDREN and bool(call.strict))
            if skipped.id < record.id and (encloses(waiting, call.address) or (moved and passed)):
                raise Stall(
                    f"the strict function continues {record.ref}, but has not used the older recorded call "
                    f"{skipped.ref}, whose effect it may repeat; guard the change with pawl.since, or add "
                    f'dropped=["{skipped.name}"] to the function if its work has not moved into {record.name}'
                )

    def waiting_branch(self, record: Record) -> Address:
        """Returns the innermost branch or item that can still reach the record."""
        address = record.address
        while address:
            if (scope := self._scopes.get(address)) is not None:
                if not scope.ended:
                    break
            elif (*address[:-1], (address[-1][0], 0)) in self.open_batches:
                break
            address = address[:-1]
        return address

    def _follows_failure(self, record: Record) -> bool:
        """Reports whether the record is unused because its branch has failed, and not because its call was removed."""
        address = record.address
        while address and address not in self._scopes:
            address = address[:-1]
        if address and not self._scopes[address].failed:
            return False
        enclosing = (record.address[:depth] for depth in range(len(record.address) + 1))
        passed = any(self._reached.get(outer, 0) > record.id for outer in enclosing)
        return not passed and not 0 < record.entry <= self._forked.get(address, 0)
