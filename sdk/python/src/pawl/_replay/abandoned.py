"""Keeps abandoned waits from taking the messages of newer waits.

See "Races and drops" in docs/internals/protocol.md.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import TYPE_CHECKING

from pawl._replay.records import AGAIN, COMPLETED, DROPPED, INBOX_WAITS, OPEN, Call, Promise, Record

if TYPE_CHECKING:
    from pawl._replay.machine import Machine

# A wait that was reopened this often is no longer released, because each reopening lengthens its reference name.
_MAX_REOPENINGS = 8


def _record(promise: Promise) -> Record:
    assert promise.record is not None
    return promise.record


def _name(promise: Promise) -> tuple[int, str]:
    return _record(promise).kind, _record(promise).name


def _is_queued(promise: Promise) -> bool:
    return promise.call is not None and promise.call.queued


def _is_releasable(promise: Promise) -> bool:
    record = _record(promise)
    active = not record.dropped and record.outcome in (OPEN, COMPLETED)
    return active and not promise.reads and not record.ref.endswith(AGAIN * _MAX_REOPENINGS)


class AbandonedWaits:
    """Methods take the machine as an argument, because a stored reference would form a cycle."""

    def __init__(self) -> None:
        self.newest: dict[tuple[int, str], int] = {}  # the serial of the newest wait for each kind and name
        self.unread_branches: dict[Promise, Record] = {}  # These returned a value directly after reading a message.
        self._waits: dict[Promise, None] = {}
        self._resumed: dict[Promise, None] = {}  # waits that the code has polled, or has awaited again
        self._passed_over: dict[tuple[int, str], Promise] = {}  # by kind and name; see pass_over

    def add(self, machine: Machine, promise: Promise, selected: bool = False) -> None:
        """Notes that a waiter has given up on a promise. selected means that the same wait has returned another one."""
        if promise.reads_inbox:
            machine.arrivals.compare_orders(promise, selected)
            promise.min_order = machine.arrivals.highest_order
            self._waits[promise] = None

    def pass_over(self, promise: Promise) -> None:
        """Notes that a race has read a ready message that has lost. In arrival order, the race defers it instead."""
        unnumbered = promise.reads_inbox and not _record(promise).arrival
        if unnumbered and promise.call is not None and not promise.call.replies_on_read:
            self._passed_over[_name(promise)] = promise

    def return_passed_over(self, machine: Machine, name: tuple[int, str], is_new: bool = True) -> None:
        """Returns a message that only a lost race has read to the inbox, unless a recorded wait has skipped it."""
        promise = self._passed_over.pop(name, None)
        if is_new and promise is not None and promise.reads == 1 and _record(promise).outcome == COMPLETED:
            promise.reads = 0
            self._drop(machine, promise)

    def track_result(self, machine: Machine, branch: Promise, value: object) -> None:
        record = branch.last_read
        if value is not None and record and record.kind in INBOX_WAITS and record.outcome == COMPLETED:
            self.unread_branches[branch] = record
            if machine.strict and branch.lost:
                machine.arrivals.discard(branch)

    def before_continue(self, machine: Machine) -> None:
        """Returns unread messages to the inbox. A strict function stalls if a losing branch has consumed one."""
        for name in list(self._passed_over):
            self.return_passed_over(machine, name)
        for task in machine.arrivals.discarded_tasks():
            self.return_message(machine, task)
        for promise in filter(_is_releasable, self._waits):
            self._restore_owner(machine, promise)
        for branch, record in self.unread_branches.items():
            if machine.strict and branch.lost and not branch.reads:
                machine.refuse_to_guess(
                    f"the strict function continues, but has not read the result of a branch or task that consumed "
                    f"the message {record.ref}; read the result of each one that is done() before continue_with"
                )

    def return_message(self, machine: Machine, task: Promise) -> bool:
        """Returns the message of a canceled task to the inbox if that is invisible to the code. Reports whether it did.

        A replay finds the wait dropped, so the task is still pending when the code cancels it.
        """
        wait = task.returnable
        if wait is None or wait.reads != 1 or wait.call is None or wait.call.replies_on_read:
            return False
        task.returnable, task.last_read, wait.reads = None, None, 0
        self.unread_branches.pop(task, None)
        self._drop(machine, wait)
        return True

    def release(self, machine: Machine) -> None:
        """Drops the abandoned waits that precede an awaited one. The run must be idle."""
        if not self._waits:
            return
        current = machine.arrivals.decides() and (machine.arrivals.holding or not machine.journal.results)
        awaited = [p for p in machine.arrivals.undelivered if p.waiters and (current or _is_queued(p))]
        for old in self._abandoned():
            if any(_name(p) == _name(old) and self._precedes(old, p) for p in awaited):
                self._drop(machine, old)

    def before_wait(self, machine: Machine, awaited: Sequence[Promise]) -> None:
        machine.arrivals.concurrent.note_wait(awaited)
        for promise in awaited:
            if promise.min_order is not None:
                self._resumed[promise] = None
        if self._waits and any(promise.reads_inbox for promise in awaited):
            self._transfer_messages(machine, dict.fromkeys(awaited))

    def wanted_again(self) -> list[Promise]:
        """Returns the released waits that must be reopened, oldest first."""
        self._resumed = dict.fromkeys(filter(self._is_wanted_again, self._resumed))
        return sorted(self._resumed, key=lambda promise: promise.serial)

    def track_poll(self, machine: Machine, promise: Promise) -> None:
        if promise.reads_inbox:
            promise.min_order, promise.polled_after = machine.arrivals.highest_order, self.newest[_name(promise)]
            self._resumed[promise] = None

    def _transfer_messages(self, machine: Machine, awaited: Collection[Promise]) -> None:
        """Reopens each recorded wait that has missed a message because an abandoned wait holds it."""
        if machine.cancellations or not machine.arrivals.decides():
            return
        abandoned = [p for p in self._abandoned() if p not in awaited]
        for new in awaited:
            if not new.reads_inbox or _is_queued(new) or not _is_releasable(new):
                continue
            older = [p for p in abandoned if _name(p) == _name(new) and self._precedes(p, new)]
            if not any(0 < _record(p).arrival < (_record(new).arrival or float("inf")) for p in older):
                continue
            # Any other open wait would receive the returned message first.
            if all(p is new or p in older or _name(p) != _name(new) for p in machine.arrivals.undelivered):
                for promise in (*older, new):
                    self._drop(machine, promise)
                machine.call_again(new)

    def _is_wanted_again(self, promise: Promise) -> bool:
        """Reports whether the code awaits or polls a dropped wait after it has made a newer wait for the name."""
        if promise.ended or _record(promise).outcome != DROPPED or _is_queued(promise):
            return False
        newest = self.newest[_name(promise)]
        return promise.serial < newest and (bool(promise.waiters) or promise.polled_after == newest)

    def _precedes(self, old: Promise, new: Promise) -> bool:
        still_polled = old.serial < old.polled_after == self.newest[_name(old)]
        return not still_polled and (old.serial < new.serial or _record(new).ref.endswith(AGAIN))

    def _abandoned(self) -> list[Promise]:
        self._waits = dict.fromkeys(filter(_is_releasable, self._waits))
        return [promise for promise in self._waits if not promise.waiters]

    def _restore_owner(self, machine: Machine, promise: Promise) -> None:
        if promise.owner is None:  # A failed gather has discarded the message.
            promise.owner = next(iter(machine.branches))
            promise.owner.owned[promise] = None

    def _drop(self, machine: Machine, promise: Promise) -> None:
        """Queues the drop ahead of the newer waits for the name. The code can still await the promise."""
        record, position = _record(promise), len(machine.outbox)
        for index, item in reversed(list(enumerate(machine.outbox))):
            if item is promise.call:
                break
            if isinstance(item, Call) and (item.kind, item.name) == _name(promise):
                position = index
        machine.outbox.insert(position, record)
        machine.arrivals.withdraw(promise)
        machine.journal.open.pop(record.ref, None)
        record.dropped = True
        promise.record, promise.ended = Record(record.ref, record.kind, record.name, outcome=DROPPED), 0
        self._restore_owner(machine, promise)
        machine.orphans.append(promise)
