"""Decides when the items of pawl.each start.

A retry deletes a failure from the journal. The failed item then occupies its branch for longer than it did before, so a
plain pool would start the later items in another order. A retried batch therefore follows its recorded start positions.
"""

from __future__ import annotations

import contextvars
import functools
from collections.abc import Awaitable, Callable, Sequence
from heapq import heappop, heappush
from typing import TYPE_CHECKING

from pawl._replay.failures import link_to_batch
from pawl._replay.records import Promise, Record
from pawl._replay.scope import Address, Fork

if TYPE_CHECKING:
    from pawl._replay.branches import Branch

# The journal position at which an item has started, and the id of its first record.
Start = tuple[int, int]


class Batch:
    """A pool of branches that run items in index order, until none is left or one has failed."""

    def __init__(
        self, parent: Branch, size: int, limit: int, run_item: Callable[[Branch, int], Awaitable[None]], inline: bool
    ) -> None:
        self.branches: list[Promise] = []  # grows while a retried batch runs
        self.failed: Promise | None = None  # the first branch that has failed
        self._parent, self._machine, self._run_item, self._inline = parent, parent.machine, run_item, inline
        self._size, self._limit = size, min(limit, size) if limit > 0 else size
        self._context = contextvars.copy_context()
        self._running = 0
        self._fork = parent.fork(size)
        self._fork.errors = []
        self._starts = self._machine.schedule.starts_of(self._fork)
        self._fork.repaired |= bool(self._starts)
        self._machine.matcher.skipped.open_batches.add(self._fork.address)
        for _ in range(self._limit):
            self._add_branch(due=False)

    def close(self) -> None:
        """Starts no further item."""
        self._size = 0
        self._machine.matcher.skipped.open_batches.discard(self._fork.address)

    def start_recorded(self, index: int) -> bool:
        """Starts an item regardless of the limit, unless it has started. Reports whether it did."""
        if due := self._fork.started == index < self._size:
            self._add_branch(due=True)
        return due

    def start_new(self) -> bool:
        """Starts an item without records if the limit allows it. Reports whether it did."""
        if due := self._fork.started < self._size and self._running < self._limit and not self._parent.must_stop():
            self._add_branch(due=True)
        return due

    def _add_branch(self, due: bool) -> None:
        parent, body = self._parent, functools.partial(self._take_items, due)
        self.branches.append(self._context.run(self._machine.spawn, parent, body, self._inline, parent.scope))

    async def _take_items(self, due: bool, branch: Branch) -> None:
        machine, fork = self._machine, self._fork
        while (index := fork.started) < self._size and (due or self._may_start(index)):
            due, position = False, self._starts[index][0] if index < len(self._starts) else machine.received
            machine.received = max(machine.received, position)
            scope = branch.scope = machine.matcher.skipped.track(fork.next_item(position))
            self._running += 1
            self._schedule_next()
            try:
                await self._run_item(branch, index)
            except BaseException as error:
                self.failed, scope.failed = self.failed or branch.promise, isinstance(error, Exception)
                if scope.failed:
                    link_to_batch(error, fork)
                    machine._repeats.discard_batch(fork, scope)
                self.close()
                raise
            finally:
                self._running -= 1
                scope.ended = True
        self._schedule_next()

    def _may_start(self, index: int) -> bool:
        if not self._starts or not self._running:
            return True
        return index < len(self._starts) and self._starts[index][0] <= self._machine.received

    def _schedule_next(self) -> None:
        if self._starts and (index := self._fork.started) < self._size:
            self._machine.schedule.add(self, index, self._starts[index] if index < len(self._starts) else None)


class Schedule:
    """The next item of each retried batch. The machine consults it when all branches wait."""

    def __init__(self, records: Sequence[Record]) -> None:
        self._starts: dict[tuple[Address, int], dict[int, Start]] = {
            _batch_of(record, depth): {} for record in records if record.retried for depth in range(len(record.path))
        }
        self.active = bool(self._starts)
        self._recorded: list[tuple[Start, int, int, Batch]] = []  # a heap; the numbers are a serial and the index
        self._new: dict[Batch, None] = {}
        self._serial = 0
        for record in records if self.active else ():
            for depth, level in enumerate(record.path):
                if level.item and (starts := self._starts.get(_batch_of(record, depth))) is not None:
                    starts.setdefault(level.item, (level.started_after, record.id))

    def starts_of(self, fork: Fork) -> list[Start]:
        """Returns the start of each item up to the last recorded one, or nothing if the batch was not retried."""
        recorded = self._starts.get((fork.address, fork.level.items), {})
        starts: list[Start] = []
        for item in sorted(recorded):  # An item without calls starts together with the next item.
            starts += [recorded[item]] * (item - len(starts))
        return starts

    def add(self, batch: Batch, index: int, start: Start | None) -> None:
        if start is None:
            self._new[batch] = None
        else:
            self._serial += 1
            heappush(self._recorded, (start, self._serial, index, batch))

    def start_recorded(self, entry: int) -> bool:
        """Starts one item that had started before the entry was delivered, and reports whether there was one."""
        while self._recorded and self._recorded[0][0][0] < entry:
            _, _, index, batch = heappop(self._recorded)
            if batch.start_recorded(index):
                return True
        return False

    def start_new(self) -> bool:
        """Starts one item without records, and reports whether there was one."""
        while self._new:
            if (batch := next(iter(self._new))).start_new():
                return True
            del self._new[batch]
        return False


NO_SCHEDULE = Schedule(())  # A schedule without records never changes, so runs can share it.


def _batch_of(record: Record, depth: int) -> tuple[Address, int]:
    level = record.path[depth]
    return (*record.address[:depth], (level.id, 0)), level.items
