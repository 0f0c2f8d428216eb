"""Makes a wait on several names receive the oldest message. See "Message order" in docs/internals/protocol.md.

A run that has used its newest record decides which results to reorder. A replay only follows Record.deliver_at.
"""

from __future__ import annotations

from collections.abc import Sequence
from heapq import heapify, heappop
from itertools import takewhile
from operator import attrgetter
from typing import TYPE_CHECKING

from pawl._replay.concurrent_waits import ConcurrentWaits
from pawl._replay.records import AGAIN, CANCELLATION, INBOX_WAITS, Call, Promise, Record
from pawl.api.v1.function_pb2 import CallNote

if TYPE_CHECKING:
    from pawl._replay.machine import Machine

# Limits the results that new waits are compared with. It equals the server's limit of open waits.
_MAX_CONTENDERS = 1000
_END = attrgetter("ended")


def _source(promise: Promise) -> Record | None:
    """Returns the record that determines the order of an ended promise."""
    record = promise.record or promise.last_read
    return record if record and record.entry and promise.ended and not (record.dropped or promise.dropped) else None


def _is_unread(task: Promise) -> bool:
    """Reports whether a task has a result that the code has neither obtained nor begun to wait for."""
    return not (task.taken or task.waiters or task.callback) and _source(task) is not None


def _order(promise: Promise) -> tuple[int, ...]:
    return (*record.order, promise.ended) if (record := _source(promise)) else ()


def _next_result(machine: Machine) -> Record | None:
    results = machine.journal.results
    while results and results[0][1].dropped:
        heappop(results)
    return results[0][1] if results and results[0][1].entry <= machine.horizon else None


class Arrivals:
    """Methods take the machine as an argument, because a stored reference would form a cycle."""

    def __init__(self, newest: Record | None) -> None:
        self.newest = newest  # the record that the run must use before it reorders results
        self.offline = False  # The run replays a recording, so it reorders nothing itself.
        self.used = False  # The run has waited for a signal or a request.
        self.unreported = False  # A queued wait or rejection may receive a message immediately.
        self.reported = 0  # the highest entry after the last report
        self.holding = False  # A result is held back, so the function must run again before it is suspended.
        self.undelivered: dict[Promise, int] = {}  # inbox waits, with the number of deliveries before each
        self._contenders: dict[Promise, None] = {}  # messages and reordered results that no wait has returned
        self._deferred: dict[Promise, None] = {}  # These have ended, but their waiters resume in delivery order.
        self._peaks: list[tuple[int, tuple[int, int]]] = []  # deliveries with a higher order than all later ones
        self._discarded: dict[tuple[int, str], Promise] = {}  # by the kind and name of their messages
        self._deliveries = 0
        self._taken_up_to = 0  # Waits have returned all messages up to this arrival number.
        self._settled_up_to = 0  # its value when all branches last waited, so that a race takes only one message
        self._closing = False
        self.difference: tuple[str, str] | None = None  # a message that has won, and one that would win in code order
        self.concurrent = ConcurrentWaits()
        self._last_taken: Record | None = None  # the message that a wait has returned since the last delivery
        self._passed: list[Promise] = []  # the promises that were deferred before that message

    @property
    def highest_order(self) -> tuple[int, int]:
        """The highest order among the delivered results."""
        return self._peaks[0][1] if self._peaks else (0, 0)

    def track_wait(self, promise: Promise, queued: bool) -> None:
        self.undelivered[promise] = self._deliveries
        self.used = True
        self.unreported |= queued

    def withdraw(self, promise: Promise) -> None:
        """Resets a wait that was dropped, but that the code may await again."""
        self.undelivered.pop(promise, None)
        promise.taken = False
        if promise.record is not None and 0 < promise.record.arrival <= self._taken_up_to:
            self._taken_up_to = self._settled_up_to = promise.record.arrival - 1

    def discard(self, task: Promise) -> None:
        """Notes that a task or a branch has consumed a message although the code had stopped waiting for it."""
        if not task.taken and (record := task.last_read) and record.arrival:
            earlier = self._discarded.get((record.kind, record.name), task)
            if earlier is not task and _is_unread(earlier):  # Returning only the newer message would hide a loss.
                task.returnable = None
            self._discarded[record.kind, record.name] = task

    def discarded_tasks(self) -> list[Promise]:
        return list(filter(_is_unread, self._discarded.values()))

    def recover_message(self, machine: Machine, call: Call) -> str:
        """Passes the message that a loser has consumed to a new wait. Returns the reason for a stall if it cannot."""
        machine.abandoned.return_passed_over(machine, (call.kind, call.name), call.queued)
        task = self._discarded.pop((call.kind, call.name), None)
        if task is None or not (call.queued and _is_unread(task)) or machine.abandoned.return_message(machine, task):
            return ""
        return (
            f"the function waits for {call.name} again, but a task or branch that lost an earlier wait has consumed "
            "such a message; pass the pending ones to the next wait, or first read the result of each that is done()"
        )

    def compare_orders(self, loser: Promise, selected: bool = False) -> None:
        """Sets difference if an inbox wait would have beaten the last message under the code order."""
        winner, record = self._last_taken, loser.record
        if winner is None or winner.future is None or record is None or (loser.taken and not loser.dropped):
            return
        if loser.ended and not (loser.dropped or selected):  # Among branches, the first waiter would win.
            differs = loser in self._passed
        else:
            overtaken = record.overtaken and loser.serial < winner.future.serial
            differs = overtaken or (record.arrival > 0 and record.entry < winner.entry)
        if differs:
            self.note_difference(record)

    def note_difference(self, record: Record | None) -> None:
        """Notes that only the arrival order has put the message of a record after the last one."""
        winner = self._last_taken
        if self.difference or winner is None or record is None or record.kind not in INBOX_WAITS:
            return
        if (record.kind, record.name) != (winner.kind, winner.name):
            self.difference = winner.name, record.name

    def track_delivery(self, record: Record) -> None:
        self._last_taken = None
        while self._peaks and self._peaks[-1][1] <= record.order:
            self._peaks.pop()
        self._deliveries += 1
        self._peaks.append((self._deliveries, record.order))

    def wake_waiters(self, promise: Promise) -> None:
        """Resumes the code that waits for an ended promise."""
        if promise.waiters or promise.callback is not None:
            self.take(promise)
        elif self.used and not promise.taken and (record := _source(promise)) and record.arrival:
            self._add_contender(promise)
        self.undelivered.pop(promise, None)
        waiters, promise.waiters = promise.waiters, []
        for branch in waiters:
            branch.stop_waiting()
            branch.wake()
        if promise.callback is not None:
            promise.callback()

    def take(self, promise: Promise) -> None:
        """Notes that a wait returns the promise. Later waits for it return immediately."""
        promise.taken = True
        if self.used and (record := _source(promise)):
            self._contenders.pop(promise, None)
            self._taken_up_to += record.arrival == self._taken_up_to + 1
            if record.arrival and record is not self._last_taken:
                self._last_taken = record
                self._passed = list(takewhile(lambda other: other is not promise, self._deferred))

    def first_ready(self, machine: Machine, promises: Sequence[Promise]) -> Promise | None:
        """Returns the promise that a wait can return without yielding."""
        alone = len(promises) == 1
        for promise in promises if alone else sorted(filter(_END, promises), key=_END):
            if not promise.ended:
                break
            if promise.taken:
                return promise
            if not self._defers(machine, promise, alone):
                self._take_immediately(promise)
                return promise
        return None

    def defer_among(self, machine: Machine, promises: Sequence[Promise]) -> list[Promise]:
        """Returns the ended promises that must wait for their turn, and takes the other ended ones."""
        ended = sorted((p for p in promises if p.ended and not p.taken), key=_order)
        decisions = [(promise, self._defers(machine, promise, alone=False)) for promise in ended]
        for promise, deferred in decisions:
            if not deferred:
                self._take_immediately(promise)
        return [promise for promise, deferred in decisions if deferred]

    def order_messages(self, machine: Machine) -> None:
        """Moves undelivered messages ahead of newer ones, or sets holding. All branches must be waiting."""
        self.holding, self._settled_up_to = False, self._taken_up_to
        if not (self.undelivered and self.decides()):
            return
        upcoming, results = _next_result(machine), machine.journal.results
        if upcoming is None and not self._awaited():
            return
        rivals = [r for r in (*self._contending(), upcoming) if r is not None and self._may_overtake(r)]
        if not rivals:
            return
        if self.unreported or machine.horizon < self.reported:
            # A report must not precede the delivery of a known cancellation, which interrupts the queued calls.
            self.holding = all(record.kind != CANCELLATION for _, record in results)
        if not self.holding and self._move_ahead(machine, sorted(rivals)):
            results[:] = [(record.order[0], record) for _, record in results]
            heapify(results)

    def resume_deferred(self, machine: Machine) -> bool:
        """Wakes the waiters of the first deferred promise unless a result precedes it. Reports whether it did."""
        if not self._deferred or not (awaited := self._awaited()):
            return False
        record, upcoming = _source(awaited[0]), _next_result(machine)
        assert record is not None
        if upcoming is not None and upcoming < record:
            return False
        self.track_delivery(record)
        self.wake_waiters(awaited[0])
        self._deferred.pop(awaited[0], None)
        return True

    def resume_all(self) -> bool:
        """Wakes the waiters of all deferred promises, and reports whether there were any."""
        awaited = self._awaited()
        self._deferred.clear()
        for promise in awaited:
            self.wake_waiters(promise)
        return bool(awaited)

    def close(self) -> None:
        """Lets the remaining branches of an ending function read the results that have been delivered."""
        self._closing = True
        self.resume_all()

    def decides(self) -> bool:
        """Reports whether the run may reorder results, because no recorded call depends on their order."""
        return not (self.offline or self._closing) and (self.newest is None or self.newest.future is not None)

    def _may_overtake(self, record: Record) -> bool:
        return record.arrival > self._settled_up_to + 1

    def _take_immediately(self, promise: Promise) -> None:
        if record := _source(promise):
            record.order_fixed = True
        self.take(promise)

    def _defers(self, machine: Machine, promise: Promise, alone: bool) -> bool:
        if self._closing or (record := _source(promise)) is None:
            return False
        if not record.deliver_at:
            if not self._is_contested(record):
                return False
            if alone and not (machine.runnable or self._awaited() or any(wait.waiters for wait in self.undelivered)):
                return False
            self._reorder(machine, record, record.entry)
        self._add_contender(promise)
        self._deferred[promise] = None
        return True

    def _is_contested(self, record: Record) -> bool:
        """Reports whether an older result may have to reach the code before this one."""
        if not (self.used and self.decides()) or record.order_fixed or record.after_failure:
            return False
        older = (other for other in self._contending() if other < record)
        return self._may_overtake(record) or any(record.arrival or other.deliver_at for other in older)

    def _move_ahead(self, machine: Machine, rivals: list[Record]) -> bool:
        moved, newest = False, max(rival.arrival for rival in rivals)
        for promise, since in self.undelivered.items():
            record = promise.record
            if record is None or not 0 < record.arrival < newest:
                continue
            if record.entry > machine.horizon or record.dropped or record.after_failure:
                continue
            # With a lower order, a replay would deliver the message earlier than this run.
            floor = next((order for delivery, order in self._peaks if delivery > since), (0, 0))
            if promise.min_order and record.ref.endswith(AGAIN):  # A replay has this record from the original call on.
                floor = max(floor, promise.min_order)
            for rival in rivals:
                if rival.arrival > record.arrival and floor <= (rival.order[0], record.arrival) < record.order:
                    self._reorder(machine, record, rival.order[0])
                    moved = True
                    break
        return moved

    def _reorder(self, machine: Machine, record: Record, entry: int) -> None:
        record.deliver_at = entry
        machine.outbox.append(CallNote(ref=record.ref, kind=CallNote.REORDERED, deliver_at=entry))

    def _add_contender(self, promise: Promise) -> None:
        self._contenders[promise] = None
        if len(self._contenders) > _MAX_CONTENDERS and len(self._contending()) > _MAX_CONTENDERS:
            del self._contenders[next(iter(self._contenders))]

    def _contending(self) -> list[Record]:
        records = {promise: record for promise in self._contenders if (record := _source(promise))}
        self._contenders = dict.fromkeys(records)
        return list(records.values())

    def _awaited(self) -> list[Promise]:
        """Returns the deferred promises that still have a waiter, in delivery order."""
        self._deferred = {p: None for p in self._deferred if (p.waiters or p.callback) and _source(p)}
        return sorted(self._deferred, key=_order)
