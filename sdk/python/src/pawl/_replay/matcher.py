"""Finds the record of each call that a replay makes."""

import re
import sys
from collections import deque
from collections.abc import Callable, Collection, Sequence

from pawl._context import inside_function_tool
from pawl._payload import MASKED_VALUE
from pawl._replay.arguments import changed_field, match_by_defaults
from pawl._replay.corrections import apply_corrections, correction_advice, may_correct, oldest_without_key
from pawl._replay.exact import ExactIndex
from pawl._replay.journal import Journal
from pawl._replay.order import Order
from pawl._replay.possible_repeats import PossibleRepeats
from pawl._replay.reach import Reach
from pawl._replay.records import (
    AGAIN,
    APPROVAL_PREFIX,
    CALLBACK,
    CANCELLATION,
    CHILD,
    COMPENSATION,
    DETACHED,
    DROPPED,
    EFFECTS,
    INSTANT,
    KEYED,
    OPEN,
    REPLY,
    SIGNAL,
    SLEEP,
    START,
    STATE,
    STEP,
    TASK,
    VALUE,
    Call,
    Observer,
    Record,
    Stall,
    first_unused,
    is_ordered,
    older,
)
from pawl._replay.repeats import changed_retry, guard_advice
from pawl._replay.replies import Replies
from pawl._replay.skipped import SkippedRecords
from pawl.api.v1.function_pb2 import RecordedCall

# Reports whether the code knows a name. The kind is STEP, TASK, CHILD or SEND.
Declares = Callable[[int, str], bool]

_UUID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")
_TOOL_STEP = re.compile(r"[\w-]+\.tool(\.[\w-]+)?")


def _class_of(kind: int) -> int:
    return CHILD if kind == START else kind


def _prefix(call: Call | Record) -> str:
    """Returns the first part of the reference name."""
    return f"compensate.{call.name}" if call.kind == COMPENSATION else call.name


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
        self.called = False
        self.records: deque[Record] = deque()
        self.taken: dict[int, Record] = {}  # records that went to a call with other arguments
        self._by_digest: dict[int, list[Record]] | None = None  # newest first
        self._last_plain: dict[int, int] | None = None  # the highest id of each digest without after_new_field

    def is_separate(self, record: Record, digest: int) -> bool:
        """Reports whether a run that had matched nothing by defaults has recorded the digest after the record.

        That code made both calls, so a call with this digest is not a newer form of the record.
        """
        if self._last_plain is None:  # A match by defaults changes the digest of its record, so this must come first.
            self._last_plain = {other.digest: other.id for other in self.records if not other.after_new_field}
        return self._last_plain.get(digest, 0) > record.id

    def with_digest(self, digest: int) -> Record | None:
        oldest = first_unused(self.records)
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
    exact_state = False  # A warning about the state of an entity is a stall.
    has_new_field = False  # A call has used a record that lacks an optional field.
    has_inputs = True  # The records were read with their arguments.
    needs_inputs = False  # The run has stopped, because it must be repeated with those arguments.

    def __init__(self, declares: Declares, dropped: Collection[str], has_records: bool = True) -> None:
        """Without records, the matcher only names new calls, and does not create the indexes of a replay."""
        self.loaded: list[Record] = []
        self.last_kept: Record | None = None  # the newest record that is neither optional nor removed
        self._uncalled: list[Record] = []  # see unused_effects
        self.loaded_entries = 0  # the highest entry among the loaded records
        self.position = 0  # the entry of the loaded result that was delivered last
        self.added = ""  # the first new effect since all branches last waited
        self.finding = ""  # describes the first new call before the end of the records
        self.on_change: Callable[[str], object] | None = None  # called for the first call with other arguments
        self.changed_registration = False  # A registration was matched by place.
        self.observer: Observer | None = None
        self.overridden = False  # The caller of pawl.replay has replaced results, so later values may not apply.
        self.skipped = SkippedRecords(has_records)
        self._refused: dict[tuple[str, int, int], Record] = {}  # by name, kind and digest
        self._counts: dict[str, int] = {}  # the highest number in the reference names of each name
        self._expected = 0  # unused records that the code can still call
        self._strays: list[Record] = []  # records of undeclared steps, with the latest result last
        if has_records:
            self._create_indexes(declares, dropped)

    def _create_indexes(self, declares: Declares, dropped: Collection[str]) -> None:
        """Creates the attributes that only a run with loaded records may use."""
        self.replies = Replies(dropped)
        self._reach = Reach()
        self._repaired = False  # A loaded record has followed a retried failure.
        self._correctable = False  # A loaded record has not_happened.
        self.exact = ExactIndex(self.loaded, dropped, self._reach)
        self.possible_repeats = PossibleRepeats(dropped)
        self._callback_ids: set[str] = set()  # of this run's handles
        self._declares = declares
        self._dropped = dropped
        self._groups: dict[tuple[str, int, bool], _Group] = {}
        self._order = Order(dropped)
        self._unused = 0  # loaded records of any kind
        self._guards: deque[Record] = deque()  # those that are true
        self._cleanups: deque[Record] = deque()  # calls that ran because of a bug
        self._waits: dict[int, deque[Record]] = {CALLBACK: deque(), SIGNAL: deque()}  # possible approvals
        # These are cleared by each verification.
        self._first_effects: dict[int, str] = {}  # for each kind of wait, the first new effect that it could forbid
        self._guesses: list[Record] = []
        self._new_effects: list[Call] = []
        self._additions: dict[tuple[str, int, int], Call] = {}  # new effects and registrations, with their places

    def load(self, calls: Sequence[RecordedCall], journal: Journal) -> None:
        calls, replaced = apply_corrections(calls)
        for call in replaced:  # A correction may have the new name of a renamed step.
            self._counts[call.name] = max(self._counts.get(call.name, 0), _number_of(call.ref, call.name))
        dropped: dict[str, Record] = {}
        for call in calls:
            ref = call.ref
            if call.kind == CANCELLATION:
                journal.add_cancellation(call)
                if call.entry > journal.known:
                    journal.arrive(call.entry)
                continue
            record = dropped.get(ref.removesuffix(AGAIN)) if dropped else None
            if record is None:
                record = Record.load(call)
                self._add(record, call.cleanup)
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
        if self._repaired:
            self._reach.load(self.loaded)
            self.possible_repeats.load(self.loaded)
            for record in self.loaded:
                if record.after_failure:
                    self.exact.add_after_failure(record)

    def _add(self, record: Record, cleanup: bool) -> None:
        prefix = _prefix(record)
        self._counts[prefix] = max(self._counts.get(prefix, 0), _number_of(record.ref, prefix))
        if record.refused:
            self._refused[record.name, record.kind, record.digest] = record
            return
        if not record.compensation:  # Only the server runs compensations, and it knows those that have run.
            self.loaded.append(record)
            if record.kind in EFFECTS and record.kind not in DETACHED:
                self._uncalled.append(record)
            if record.not_happened:
                self._correctable = True
            if record.retried and record.address:
                self.possible_repeats.retried_in_branch = True
            if record.after_failure:
                self._repaired = True
                return
        self._index(record)
        if not record.compensation and record.name.removeprefix("reply.") not in self._dropped:
            (self._cleanups.append if cleanup else self.skipped.load)(record)
            self.last_kept = record

    def _index(self, record: Record) -> None:
        name = record.name
        group = self._groups.get((name, record.kind, record.compensation))
        if group is None:
            step = record.kind == STEP
            ignored = record.kind in INSTANT or record.compensation or name in self._dropped
            group = _Group(ignored, step and not ignored and not self._declares(STEP, name))
            self._groups[name, record.kind, record.compensation] = group
        group.records.append(record)
        if group.stray and record.outcome != DROPPED:
            self._strays.append(record)
        elif not group.stray and not group.ignored:
            self._expected += 1
        self._unused += not record.compensation
        self._order.load(record)
        if record.kind in self._waits and name not in self._dropped:
            self._waits[record.kind].append(record)
        if record.kind == REPLY:
            self.replies.load(record)
        is_guard = record.kind == VALUE and name.startswith(("since.", APPROVAL_PREFIX))
        if is_guard and "true" in record.output and name not in self._dropped:
            self._guards.append(record)

    def refusal_of(self, call: Call) -> Record | None:
        """Returns the record with which the server has refused the same strict join."""
        if self._refused and call.strict and not call.conflict:
            return self._refused.get((call.name, call.kind, call.digest))
        return None

    def claim(self, ref: str) -> None:
        """Notes that an operator has given the result of a record to a delivered call."""
        self.possible_repeats.claimed.add(ref)
        self._reach.claim(ref)

    def unused_effects(self) -> list[Record]:
        """Returns the recorded steps, tasks and children that this run has not called, oldest first."""
        if self._uncalled:
            self._uncalled = [record for record in self._uncalled if record.future is None]
        return self._uncalled

    def skipped_effect(self) -> str:
        """Describes a recorded strict call that a complete replay has not made, or returns the empty string."""
        for record in self.loaded:
            unused = record.future is None and record.outcome != DROPPED and not record.after_failure
            if unused and record.strict and record.name not in self._dropped:
                return (
                    f"the function no longer makes the recorded call {record.ref}, so it stalls if it makes a new "
                    f'call; guard the change with pawl.since, or add dropped=["{record.name}"] to the function if no '
                    "other call repeats that work"
                )
        return ""

    def _group_of(self, record: Record) -> _Group:
        return self._groups[record.name, record.kind, record.compensation]

    def match(self, call: Call) -> Record | None:
        """Returns the record of a call, or None if the call is new.

        If the record already has a future, an earlier call took it by its place. That call is new instead.
        If the call corrects the arguments of the record, the method sets its field replaces.
        """
        if not self.loaded:
            return None
        if call.kind == REPLY:
            self.replies.use(call)
        elif call.kind == CALLBACK:
            self._callback_ids.add(call.key)
        same = oldest = taken = None
        for name in (call.name, *call.was):
            if (group := self._groups.get((name, call.kind, False))) is None:
                continue
            group.called = True
            if group.stray:  # The code calls the step, although this worker does not serve it.
                group.stray = False
                self._expected += len(group.records)
            if call.kind == VALUE and name in self._dropped and is_ordered(call):
                while (value := first_unused(group.records)) is not None and self._order.has_passed(value):
                    group.records.popleft()
            same, oldest = older(same, group.with_digest(call.digest)), older(oldest, first_unused(group.records))
            taken = taken or group.taken.get(call.digest)
        if same is not oldest and call.with_defaults and (equal := self._equal_by_defaults(call)):
            return self._match_with_digest(call, equal.digest)
        if call.key and call.kind in KEYED:
            same, oldest = self.exact.with_key(call), None
        else:
            same = self.exact.prefer_after_failure(call, self.exact.in_same_item(call) or same)
            if self._correctable and same is None and taken is None:
                same = self._corrected_by(call)
        if self._repaired and same is not None:
            self._reach.use(same, has_key=bool(call.key) and call.key == same.key)
            self.possible_repeats.use(same, call)
        if same is not None and same.after_failure:
            self.skipped.use(same, call)
            return same
        if taken is not None and call.kind == SLEEP and (taken.delivered or taken.dropped):
            taken = None  # A later sleep may have the duration that an edited sleep had before.
        if same is None and taken is not None:
            return self._revoke(call, taken)
        if (record := same or oldest) is None or (same is None and not self._fits_by_place(call, record)):
            return None
        group = self._group_of(record)
        self._expected -= not group.ignored
        self._unused -= 1
        if same is None and call.kind != STATE:
            record.guess = call
            self._guesses.append(record)
            group.taken[record.digest] = record
        self._order.use(record, by_place=same is None)
        self.skipped.use(record, call)
        return record

    def _corrected_by(self, call: Call) -> Record | None:
        """Returns the record that a call without a step key replaces."""
        oldest = None
        for name in (call.name, *call.was) if call.kind in KEYED else ():
            if (group := self._groups.get((name, call.kind, False))) is not None:
                oldest = older(oldest, oldest_without_key(group.records))
        if oldest is None or not may_correct(call, oldest, self._dropped):
            return None
        call.replaces = oldest.ref
        return oldest

    def _equal_by_defaults(self, call: Call) -> Record | None:
        """Returns the oldest record that equals the call, if it has another digest because it lacks optional fields."""
        found = None
        for name in (call.name, *call.was):
            group = self._groups.get((name, call.kind, False))
            if group is None or (oldest := first_unused(group.records)) is None:
                continue
            if oldest.digest != call.digest and not self.has_inputs:
                self.needs_inputs = True
                raise Stall("the function must be replayed with the recorded arguments")
            equal = (
                oldest if oldest.digest == call.digest else match_by_defaults(group.records, call, group.is_separate)
            )
            found = older(found, equal)
        return None if found is None or found.digest == call.digest else found

    def _match_with_digest(self, call: Call, recorded: int) -> Record | None:
        """Matches the call as if it had the recorded digest, which is the key of the indexes."""
        own = call.digest, call.with_defaults
        call.digest, call.with_defaults = recorded, None
        try:
            record = Matcher.match(self, call)  # A subclass must see each call only once.
        finally:
            call.digest, call.with_defaults = own
        if record is not None and record.digest == recorded:
            record.digest = call.digest  # Later checks treat the record as equal.
            self.has_new_field = True
        return record

    def _fits_by_place(self, call: Call, record: Record) -> bool:
        if call.kind in (VALUE, REPLY) or record.name in self._dropped or record.key:
            return False
        return (
            record.place == self._order.next_place
            if call.kind in (COMPENSATION, SLEEP)
            else not self._order.has_passed(record)
        )

    def _revoke(self, call: Call, record: Record) -> Record:
        if record.delivered or record.dropped:
            raise Stall(
                f"the function calls {call.name} with the arguments of the recorded call {record.ref}, but an earlier "
                f"call of {call.name} with other arguments has used that record; guard the added call with pawl.since"
            )
        del self._group_of(record).taken[record.digest]
        record.guess = None
        self._order.use(record, by_place=False)
        return record

    def verify(self, returns: bool = False, last_id: int = sys.maxsize) -> list[Record]:
        """Raises Stall unless the run may send its calls. Returns the records with accepted changes.

        If the run has stopped early, last_id is the id of the last record that it should have reached.
        """
        if self.observer is not None:
            self.observer.verify(last_id)
        if not self.loaded:
            return []
        guesses = [(record, record.guess) for record in self._guesses if record.guess is not None]
        additions, self._guesses, self._additions = self._additions, [], {}
        if (guard := first_unused(self._guards)) is not None and guard.id <= last_id:
            if guard.name.startswith(APPROVAL_PREFIX):
                raise Stall(
                    f"an agent has requested approval for a tool call ({guard.ref}), but this code does not; restore "
                    "the earlier approval rule until this execution has finished"
                )
            raise Stall(
                f'the execution has passed pawl.since("{guard.name.removeprefix("since.")}"), which this code does not '
                f'reach; it needs the newer code, or dropped=["{guard.name}"] if you have removed the guard'
            )
        if reason := self.replies.problem(last_id):
            raise Stall(reason)
        if stall := self._order.problem():
            raise stall
        for record, call in guesses:
            self._verify_guess(record, call)
        proceeds = returns or any(call.kind in EFFECTS for call in additions.values())
        if proceeds and (undo := first_unused(self._cleanups)) and undo.id <= last_id:
            raise Stall(
                f"the recorded call {undo.ref} ran while a bug was unwinding the function, and may have undone earlier "
                "work; end the execution with cancel --force",
                classic_advice=", or rerun it from an earlier call",
            )
        self._verify_waits(last_id)
        if self._unused:
            for (_, _, place), call in additions.items():
                self._verify_addition(call, place)
        effects, self._new_effects = self._new_effects, []
        self.possible_repeats.mark(effects)
        self.skipped.verify(effects, last_id)
        return [record for record, _ in guesses if record.kind != SLEEP]

    def _verify_waits(self, last_id: int) -> None:
        """Raises Stall if a new effect bypasses a recorded wait, which may be a declined approval."""
        effects, self._first_effects = self._first_effects, {}
        for kind, ref in effects.items():
            waits = self._waits[kind]
            while (wait := first_unused(waits)) is not None and wait.outcome == DROPPED:
                waits.popleft()
            if wait is not None and wait.id <= last_id:
                noun = "callback" if kind == CALLBACK else "signal wait"
                raise Stall(
                    f"the function makes the new call {ref} without the recorded {noun} {wait.ref}, whose answer may "
                    f'forbid it; guard the change with pawl.since, or add dropped=["{wait.name}"] to the function if '
                    "it is safe to continue"
                )

    def _verify_guess(self, record: Record, call: Call) -> None:
        if self._callback_ids and not self._callback_ids.isdisjoint(_UUID.findall(call.input)):
            raise Stall(
                f"the function passes a callback's handle to {call.name} with other arguments than the recorded call "
                f"{record.ref} has, so the handle may have gone to another recipient; restore the arguments and the "
                "order of the callbacks, or guard the change with pawl.since"
            )
        # A tool's arguments come from a recorded model response, which pawl.check reads with masked values.
        masked = MASKED_VALUE in call.input and _TOOL_STEP.fullmatch(call.name)
        if call.strict and record.held and not masked:
            raise Stall(changed_retry(record) + changed_field(call, record))
        if call.strict and not masked:
            noun = "child" if _class_of(call.kind) == CHILD else "step"
            raise Stall(
                f"the function passes other arguments to the strict {noun} {call.name} than the recorded call "
                f"{record.ref} has; restore them, or guard the change with pawl.since{changed_field(call, record)}",
                forward_advice=correction_advice(record),
            )
        group = self._group_of(record)
        if (unused := first_unused(group.records)) is not None:
            record.misplaced = record.misplaced or f"the recorded call {unused.ref} is unused"
        if stall := self._order.misplacement(record):
            raise stall
        if record.kind in (COMPENSATION, SLEEP):  # A later call with the recorded arguments is a separate call.
            group.taken.pop(record.digest, None)
        if record.kind == COMPENSATION:
            self.changed_registration = True
        if record.kind != SLEEP:
            if not self.finding and not masked:
                self.finding = f"the call {record.ref} has other arguments, and gets the recorded result"
            if (notify := self.on_change) is not None:
                self.on_change = None
                notify(record.ref)

    def _verify_addition(self, call: Call, place: int) -> None:
        """Raises Stall if a new call may be an unused record that was moved and edited, or renamed."""
        for (name, kind, compensation), group in self._groups.items():
            related = _class_of(kind) == _class_of(call.kind) or (
                name == call.name and {kind, call.kind} == {STEP, TASK}
            )
            if compensation or not related or name in self._dropped:
                continue
            if first_unused(group.records) is None:
                continue
            unused = (r for r in group.records if r.future is None and r.outcome != DROPPED)
            if name == call.name or name in call.was:
                record = next(unused, None)
            elif kind == COMPENSATION:
                declared = self._declares(STEP, name) or self._declares(CHILD, name)
                record = next((r for r in unused if r.place == place or not declared), None)
            elif kind != STEP and not group.called and not self._declares(_class_of(kind), name):
                record = next((r for r in unused if r.place >= place), None)
            else:
                continue
            if record is not None:
                rename = f'add was="{name}" to the new step, ' if kind == COMPENSATION and name != call.name else ""
                raise Stall(
                    f"the function makes the new call {call.ref}, but has not used the recorded call {record.ref}, "
                    f"which may be the same work; {rename}",
                    f'guard the change with pawl.since, or add dropped=["{name}"] to the function if both should take '
                    "effect",
                    ("or " if rename else "") + guard_advice(record, self.skipped.false_guard),
                )

    def name_new_call(self, call: Call) -> None:
        """Gives the call an unused reference name."""
        prefix = _prefix(call)
        number = self._counts[prefix] = self._counts.get(prefix, 0) + 1
        # A name with "__" always gets a number, so that it cannot collide with the second call of a shorter name.
        call.ref = prefix if number == 1 and "__" not in prefix else f"{prefix}__{number}"
        if call.ref_tag:
            call.ref = f"{prefix}__{number}__{call.ref_tag}"
        if not self.loaded:
            return
        self._order.add(call)
        if (
            call.kind in EFFECTS
            and self.past()
            and (group := self._groups.get((call.name, call.kind, False)))
            and group.taken
        ):
            next(reversed(group.taken.values())).misplaced = f"the function also makes the new call {call.ref}"
        if call.kind in EFFECTS or call.kind == COMPENSATION:
            self._track_addition(call)
        elif call.kind == VALUE and call.name.startswith("since.") and "false" in call.input:
            self.skipped.false_guard = call.name.removeprefix("since.")
        if not self.finding and call.kind not in INSTANT and self.past():
            expected = (r for r in self.loaded if r.future is None and not r.after_failure)
            unused = next(r for r in expected if not self._group_of(r).ignored)
            self.finding = f"the function makes the new call {call.ref} before the recorded call {unused.ref}"

    def name_correction(self, call: Call) -> None:
        """Names a call that takes the place of a record. It is verified like any other new effect."""
        call.ref = call.replaces + AGAIN
        self._track_addition(call)

    def _track_addition(self, call: Call) -> None:
        self._additions.setdefault((call.name, call.kind, self._order.next_place), call)
        if call.kind in EFFECTS:
            call.position = self.position
            self._new_effects.append(call)
            self._first_effects.setdefault(CALLBACK, call.ref)
            if inside_function_tool.get():
                self._first_effects.setdefault(SIGNAL, call.ref)
            self.added = self.added or call.ref

    def past(self) -> bool:
        """Reports whether the execution has recorded calls that this run has not reached yet."""
        return self._expected > 0 or self._stray_is_ahead()

    def _stray_is_ahead(self) -> bool:
        while self._strays and not self._group_of(self._strays[-1]).stray:
            self._strays.pop()
        return bool(self._strays) and _rank(self._strays[-1]) > self.position

    def renamed(self, forward_only: bool) -> str:
        """Returns the reason for a stall if a new call may be a recorded step under another name."""
        added, self.added = self.added, ""
        if not added or not self._stray_is_ahead():
            return ""
        stray = next(r for r in self._strays if _rank(r) > self.position and self._group_of(r).stray)
        advice = f'add was="{stray.name}" to the renamed step, or dropped=["{stray.name}"] to the function'
        if forward_only:
            guard = guard_advice(stray, self.skipped.false_guard)
            advice = f'if you have renamed the step, add was="{stray.name}" to it; otherwise {guard}'
        return (
            f"the function makes the new call {added}, but has not used the recorded call {stray.ref}, whose step this "
            f"worker does not declare; {advice}"
        )
