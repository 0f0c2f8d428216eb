"""Compares the order of a run's calls with the order of the records.

A call with changed arguments, and a value such as a UUID, can be recognized only by its place. Such a match is valid
only if the calls around it are unchanged.
"""

from collections.abc import Collection

from pawl._replay.records import COMPENSATION, VALUE, Call, Record, Stall, is_ordered


class Order:
    def __init__(self, dropped: Collection[str]) -> None:
        self._dropped = dropped
        self._records: list[Record] = []
        self._unused = 0
        self._last = -1  # the place of the record that was used last
        self._highest = -1  # the highest place of a used record that is not a value
        self._highest_certain = -1  # the same, without matches by place, which can be revoked
        self._passed_by_guess: list[Record] = []  # values that only such a match has passed
        self._added = ""  # the name of the previous call, if it was new
        self._first_added: Call | None = None  # the first new call that is not a value
        self._value: Record | None = None  # the previous call, if it was a recorded value
        self._doubtful: dict[str, Record] = {}  # values whose next call has changed, by name
        self._guesses: list[Record] = []  # the records that were matched by place, in ascending order
        self._problem: Stall | None = None

    def load(self, record: Record) -> None:
        """Gives a record its place. One that is not ordered shares the place of the next ordered record."""
        record.place = len(self._records)
        if is_ordered(record) and not record.compensation:
            self._records.append(record)
            self._unused += record.name not in self._dropped

    def has_passed(self, record: Record) -> bool:
        return record.place <= self._highest

    @property
    def next_place(self) -> int:
        return self._last + 1

    def use(self, record: Record, by_place: bool) -> None:
        if not is_ordered(record):
            return
        self._follow_value(record)
        while self._guesses and self._guesses[-1].guess is None:  # The match was revoked.
            self._guesses.pop()
        if self._guesses and record.place < self._guesses[-1].place:
            self._guesses[-1].misplaced = f"it now comes before {record.ref}"
            self._problem = self._problem or self._late_problem(self._guesses[-1])
        if by_place:
            self._guesses.append(record)
            if self._added:
                record.misplaced = f"it follows a new call of {self._added}"
            elif self._doubtful:
                record.misplaced = f"the calls after {next(iter(self._doubtful.values())).ref} have changed"
        self._unused -= record.future is None and record.name not in self._dropped
        self._last, self._added = record.place, ""
        if record.kind == VALUE:
            self._value = record
        else:
            self._highest = max(self._highest, record.place)
            if not by_place:
                self._highest_certain = max(self._highest_certain, record.place)

    def add(self, call: Call) -> None:
        if not self._records or not is_ordered(call):
            return
        self._follow_value(call)
        self._added = call.name
        if self._first_added is None and call.kind != VALUE:
            self._first_added = call
        if call.kind == VALUE and self._unused and (value := self._doubtful.get(call.name)):
            self._problem = self._problem or Stall(
                f"the function has an added call of pawl.{call.name}, so the recorded value {value.ref} may have gone "
                "to the wrong call; guard the added call with pawl.since"
            )

    def problem(self) -> Stall | None:
        """Returns a stall, once the run has nothing left to deliver."""
        self._follow_value(None)
        if self._passed_by_guess:
            highest = max((record.place for record in self._guesses if record.guess is not None), default=-1)
            for value in self._passed_by_guess:
                if value.place <= highest:
                    self._problem = self._problem or _moved(value)
            self._passed_by_guess.clear()
        return self._problem

    def misplacement(self, record: Record) -> Stall | None:
        """Returns a stall if the calls around a record that was matched by place have changed."""
        if record.kind != COMPENSATION:
            for neighbour in self._records[max(record.place - 1, 0) : record.place + 2]:
                if neighbour.future is None and neighbour.name not in self._dropped:
                    record.misplaced = record.misplaced or f"the recorded call {neighbour.ref} is unused"
        return _changed_twice(record) if record.misplaced else None

    def _late_problem(self, record: Record) -> Stall | None:
        """Returns a problem only if the code has the result, because the match can be revoked until then."""
        return _changed_twice(record) if record.delivered else None

    def _skips(self, value: Record) -> bool:
        return value.place + 1 < len(self._records) and self._records[value.place + 1].future is None

    def _follow_value(self, following: Record | Call | None) -> None:
        value, self._value = self._value, None
        if value is None or (isinstance(following, Record) and following.place == value.place + 1):
            return
        if following is not None and following.kind != VALUE and _is_orphan_in_own_branch(value):
            return
        self._doubtful[value.name] = value
        previous = self._records[max(value.place - 1, 0)]
        # The next replay would load a call that this run has sent, so that call has passed the value too.
        follows_sent_call = value.name == "uuid" and self._first_added is not None and not self._first_added.queued
        follows_gap = previous.future is None and previous.name not in self._dropped
        if value.place <= self._highest_certain:
            self._problem = self._problem or _moved(value)
        elif follows_sent_call or follows_gap:
            if self.has_passed(value) or self._skips(value):
                self._problem = self._problem or _moved(value)
        elif self.has_passed(value):
            self._passed_by_guess.append(value)


def _is_orphan_in_own_branch(value: Record) -> bool:
    call = value.future.call if value.orphaned and value.future is not None else None
    return call is not None and call.address == value.address


def _moved(value: Record) -> Stall:
    return Stall(
        f"the function calls pawl.{value.name} at another place than the recorded value {value.ref}; "
        f'restore the order, or add dropped=["{value.name}"] to the function if you have removed that call'
    )


def _changed_twice(record: Record) -> Stall:
    return Stall(
        f"the function calls {record.name} with other arguments than the recorded call {record.ref}, and "
        f"{record.misplaced}; guard the change with pawl.since",
        classic_advice=f', or add dropped=["{record.name}"] to the function if you have removed the recorded call',
    )
