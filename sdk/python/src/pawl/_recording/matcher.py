"""Matches calls with a recording, which has their inputs, and collects the differences."""

import functools
import re
import sys
from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass, field

from pawl._payload import MASKED_KEY
from pawl._recording.file import Recording
from pawl._replay.matcher import Declares, Matcher
from pawl._replay.records import (
    CHILD,
    COMPENSATION,
    EFFECTS,
    INSTANT,
    REPLY,
    SLEEP,
    START,
    STEP,
    VALUE,
    Call,
    Record,
)

# The kinds of calls that are visible outside the execution.
COMPARED = EFFECTS | {COMPENSATION, REPLY}
_TOOL_STEP = re.compile(r"\.tool(\.|$)")


@dataclass
class Overrides:
    """The parts of a recording that the caller replaces. A value that only fills in masked paths is not a change."""

    live: Collection[str]
    supplied: set[str] = field(default_factory=set)  # reference names, and "" for the input
    changed: set[str] = field(default_factory=set)  # a subset of supplied

    @property
    def active(self) -> bool:
        return bool(self.live or self.changed)


def _is_available(record: Record, call: Call) -> bool:
    return record.future is None and not (call.key and record.key and call.key != record.key)


class RecordingMatcher(Matcher):
    """Without overrides it follows the rules of a worker. With them, an effect needs a record with its arguments."""

    def __init__(
        self, declares: Declares, dropped: Collection[str], recording: Recording, overrides: Overrides, break_at: str
    ) -> None:
        super().__init__(declares, dropped)
        self.overridden = overrides.active
        self.differences: list[str] = []
        self.new_calls: list[Call] = []
        self.live_calls: list[tuple[Call, Record | None]] = []  # not run yet
        self.live_result_changed = False
        self.diverged = False  # An effect has no record, so later results may not apply.
        self.truncated = False  # The function may continue after the last record.
        self.pause: Callable[[], None] = lambda: None  # stops the delivery of results
        self._recording, self._overrides, self._break_at = recording, overrides, break_at
        self._changed_records: list[Record] = []
        calls = recording.calls.values()
        has_registrations = any(call.kind == COMPENSATION or call.compensated_by for call in calls)
        self._legacy_compensations = [] if has_registrations else [(c.name, c.digest) for c in calls if c.compensation]

    def match(self, call: Call) -> Record | None:
        record = self._match(call)
        if self._is_live(call):
            self.live_calls.append((call, record))
            self.pause()
        if record is not None and record.ref in self._overrides.changed:
            self._changed_records.append(record)
        if record is not None and record.ref == self._break_at:
            breakpoint()  # The function is making the call break_at. Move up the stack to see its variables.
        return record

    def name_new_call(self, call: Call) -> None:
        super().name_new_call(call)
        if call.kind in INSTANT and call.kind not in COMPARED:
            return
        if call.kind == COMPENSATION and self._claim_legacy_compensation(call):
            return
        if self.past() or not self.truncated or self._overrides.active:
            self.differences.append(f"the function makes the new call {call.ref}")
        if not self._is_live(call):
            self.new_calls.append(call)
            if call.kind in EFFECTS and self._overrides.active:
                self.diverged = True
                self.pause()

    def verify(self, returns: bool = False, last_id: int = sys.maxsize) -> list[Record]:
        return [] if self._overrides.active else super().verify(returns, last_id)

    def renamed(self, forward_only: bool) -> str:
        return "" if self._overrides.active else super().renamed(forward_only)

    def _claim_legacy_compensation(self, call: Call) -> bool:
        """Reports whether the compensation ran under protocol 1, which recorded its run but not its registration."""
        if found := (call.name, call.digest) in self._legacy_compensations:
            self._legacy_compensations.remove((call.name, call.digest))
        return found

    def _fits_by_place(self, call: Call, record: Record) -> bool:
        return not (self._overrides.active and call.kind in COMPARED) and super()._fits_by_place(call, record)

    def _match(self, call: Call) -> Record | None:
        own_digest, equal = call.digest, self._equal_record(call)
        chosen, needs_equal = equal, self._overrides.active and call.kind in EFFECTS
        if needs_equal and (equal is None or self._may_be_stale(call)):
            chosen = equal or next(self._unused_records(call), None)
            if chosen is None or not (self._is_live(call) or chosen.ref in self._overrides.supplied):
                return None
        if chosen is not None:
            call.digest = chosen.digest
        record, call.digest = super().match(call), own_digest
        if record is not None and (call.kind == REPLY or (equal is None and record.digest != own_digest)):
            self._note_arguments(call, record)
        return record

    def _note_arguments(self, call: Call, record: Record) -> None:
        if call.kind == SLEEP:
            self.differences.append(f"the call {record.ref} has another duration or deadline")
        elif call.kind in COMPARED and (difference := self._argument_difference(call, record)):
            self.differences.append(f"the call {record.ref} has other arguments: {difference}")

    def _equal_record(self, call: Call) -> Record | None:
        if record := self.exact.prefer_after_failure(call, None):
            return record
        if call.with_defaults and (record := self._equal_by_defaults(call)):
            return record
        for name in (call.name, *call.was):
            if (group := self._groups.get((name, call.kind, False))) and (record := group.with_digest(call.digest)):
                return record
        unused = self._unused_records(call)
        if call.kind == VALUE:
            return next((record for record in unused if record.ref in self._recording.without_digest), None)
        if call.kind in COMPARED and call.kind != REPLY:
            return next((record for record in unused if not self._argument_difference(call, record)), None)
        return None

    def _unused_records(self, call: Call) -> Iterator[Record]:
        for name in (*call.was, call.name):
            if group := self._groups.get((name, call.kind, False)):
                yield from (record for record in group.records if _is_available(record, call))
            later = self._after_failure.get((name, call.kind), ())
            yield from (record for record in later if _is_available(record, call))

    @functools.cached_property
    def _after_failure(self) -> dict[tuple[str, int], list[Record]]:
        groups: dict[tuple[str, int], list[Record]] = {}
        for record in self.loaded:
            if record.after_failure:
                groups.setdefault((record.name, record.kind), []).append(record)
        return groups

    def _argument_difference(self, call: Call, record: Record) -> str:
        recording, ref = self._recording, record.ref
        if call.kind in (CHILD, START) and call.key != recording.keys[ref]:
            return f"the key is {call.key!r}, but was {recording.keys[ref]!r}"
        ignored = ["input.id"] if self._is_tool_of_live_model(call) else []
        if call.closure and call.name.endswith(".model"):  # This member is the hash of the prompt.
            ignored.append(f"input.{MASKED_KEY}")
        return recording.difference(ref, "input", call.input, recording.inputs[ref], ignored)

    def _may_be_stale(self, call: Call) -> bool:
        """Reports whether the call is an inline step whose closure may have captured a changed value."""
        if call.closure is None or self._is_tool_of_live_model(call):
            return False
        if self.live_result_changed and call.input == "{}":
            return True
        from_start = not self._overrides.changed.isdisjoint(("", "$entity"))
        return from_start or any(record.delivered or record.kind == VALUE for record in self._changed_records)

    def _is_live(self, call: Call) -> bool:
        return call.kind == STEP and call.name in self._overrides.live

    def _is_tool_of_live_model(self, call: Call) -> bool:
        return bool(self._overrides.live and call.closure and _TOOL_STEP.search(call.name))
