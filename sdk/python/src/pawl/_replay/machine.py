"""One run of a function, from its first line until it ends or is unloaded."""

import contextvars
from collections import deque
from collections.abc import Callable, Sequence
from heapq import heappop, heappush
from threading import get_ident
from typing import NoReturn

from pawl._errors import CallError, Canceled
from pawl._replay.branches import Body, Branch, InlineBranch, Runnable, ThreadBranch
from pawl._replay.event_loop import EventLoop, TaskBranch
from pawl._replay.journal import Journal
from pawl._replay.matcher import Matcher
from pawl._replay.outbox import Ending, newest_first
from pawl._replay.records import (
    AGAIN,
    CANCELED,
    COMPLETED,
    DROPPED,
    EFFECTS,
    INSTANT,
    OPEN,
    SIGNAL,
    STEP,
    Call,
    Promise,
    Record,
    Stall,
)
from pawl._threads import run_in_thread
from pawl.api.v1.function_pb2 import RecordedCall

_MAX_RECORDS = 1_000_000
# An asyncio task may ignore its cancellation this many times during an unload.
_MAX_EVICTIONS = 100
# Replaces the promise of a record, so that the two do not form a cycle that only the garbage collector frees.
_DELIVERED = Promise()


class Machine:
    def __init__(self, matcher: Matcher, calls: Sequence[RecordedCall], known: int, asynchronous: bool) -> None:
        """calls are all records in the order of their ids. They must include every result up to the entry known."""
        self.journal = Journal(known)
        self.matcher = matcher
        matcher.load(calls, self.journal)
        self.size = len(calls)  # the number of records, including calls that have not been sent
        self.outbox: deque[Call | Record] = deque()  # new calls, and records to drop
        self.ending: Ending | None = None
        self.fault = ""  # the reason for a stall
        self.stopping = False
        self.horizon = 0  # the highest entry that the last run could deliver
        self.turns = 0  # counts waits, so that the driver can detect a blocked branch
        self.thread = 0  # the only thread that may make calls
        self.trace: dict[str, int] | None = None  # the digest of each call, for differs
        self.defaults: dict[str, list[str]] = {}  # the recorded defaults of the input and of each result
        self.on_idle: Callable[[], object] = _ignore
        self.runnable: deque[Runnable] = deque()
        self._loop = EventLoop(self) if asynchronous else None
        self._branches: dict[Branch, None] = {}  # those that have not ended, oldest first
        self._orphans: list[Promise] = []  # calls whose record was dropped by an earlier run
        self._serial = 0
        self._evictions = 0
        self._replaying = bool(calls)
        self._repeating = False
        self._cancellation_seen = False
        self._deferred_cancellation: CallError | None = None

    # Methods for the driver.

    def run(self, horizon: int | None = None) -> bool:
        """Starts the code if it can continue. If so, another thread calls on_idle when the code ends, stalls or waits.

        With a horizon, the run repeats an earlier one, and counts as a replay throughout.
        """
        self._repeating = horizon is not None
        self.horizon = self.journal.known if horizon is None else horizon
        return self._start()

    def unload(self) -> bool:
        """Ends all branches. Their clean-up code runs, but cannot make calls. The result is that of run."""
        self.stopping = True
        if self._branches:
            return self._start()
        # Without these cycles, reference counting frees the run, and the garbage collector has less work.
        self.on_idle, self._loop, self.matcher.on_change = _ignore, None, None
        return False

    def stall(self, reason: str) -> None:
        """Records the first fault, and makes all branches end. Any thread may call it."""
        if not self.stopping:
            self.fault, self.stopping = reason, True

    @property
    def pending(self) -> bool:
        """Whether there is something to send."""
        return bool(self.outbox) or self.ending is not None

    @property
    def replaying(self) -> bool:
        return self._replaying or self._repeating or self.stopping

    def differs(self, earlier: "Machine") -> str:
        """Describes a difference between the calls of this run and those of the run that it has repeated."""
        now, before = self.trace or {}, earlier.trace or {}
        extra, missing = min(now.keys() - before.keys(), default=""), min(before.keys() - now.keys(), default="")
        if extra and missing:
            return f"the replay calls {extra}, but the previous run called {missing}"
        if extra:
            return f"the replay calls {extra}, which the previous run did not call"
        if missing:
            return f"the replay does not call {missing}, which the previous run called"
        if changed := min((ref for ref in now if now[ref] != before[ref]), default=""):
            return f"the replay calls {changed} with other arguments than the previous run"
        return "the replay ends, but the previous run waited for a result" if self.ending else ""

    # Methods for branches.

    def enter(self, branch: Branch) -> None:
        """Checks that the branch may use the machine."""
        if self.thread != get_ident():
            self.stall("the function made a call from a thread of its own; use pawl.spawn, pawl.each or pawl.race")
        if self.stopping:
            branch.quit()

    def abort(self, branch: Branch, reason: str) -> NoReturn:
        self.stall(reason)
        branch.quit()

    def end(self, ending: Ending) -> None:
        if reason := self.matcher.renamed():
            self.stall(reason)
        if not self.stopping:
            self.ending, self.stopping = ending, True

    def call(self, branch: Branch, call: Call) -> Promise:
        """Makes a call, or finds its record. The promise of a value or a state change has already ended."""
        instant = call.kind in INSTANT
        if branch.doomed and not instant:
            branch.quit()
        if self._deferred_cancellation is not None and not instant and not call.compensation:
            raise self.observe(self._deferred_cancellation)
        try:
            record = self.matcher.match(call)
        except Stall as stall:
            self.abort(branch, str(stall))
        if record is None:
            if call.refusal:
                self.abort(branch, call.refusal)
            self.matcher.name_new_call(call)
            record = self._add(call)
        promise = record.future = Promise(call, record)
        self._adopt(branch, promise)
        if self.trace is not None:
            self.trace[record.ref] = call.digest
        if instant:
            self._finish(promise)
        elif record.entry:
            heappush(self.journal.results, (record.entry, record))
        elif record.outcome == DROPPED:
            self._orphans.append(promise)
        return promise

    async def wait(self, branch: Branch, *promises: Promise) -> Promise:
        """Waits until one of the promises has ended, and returns the one that ended first. Its result is then final."""
        while True:
            winner = None
            for promise in promises:
                if promise.ended and (winner is None or promise.ended < winner.ended):
                    winner = promise
            if winner is not None:
                winner.disown()
                return winner
            branch.awaited = promises
            for promise in promises:
                promise.waiters.append(branch)
            await self._park(branch)

    def spawn(self, parent: Branch | None, body: Body, inline: bool = False) -> Promise:
        """Creates a branch, which starts after those that can already run. An inline body must not block."""
        context = contextvars.copy_context() if parent is not None else contextvars.Context()
        branch: Branch
        if self._loop is not None:
            branch = TaskBranch(self._loop, body, context)
        else:
            branch = (InlineBranch if inline else ThreadBranch)(self, body, context)
            branch.wake()
        self.attach(parent, branch)
        return branch.promise

    def attach(self, parent: Branch | None, branch: Branch) -> None:
        self._branches[branch] = None
        if parent is not None:
            branch.doomed = parent.doomed
            self._adopt(parent, branch.promise)

    def exit(self, branch: Branch) -> None:
        """Ends the promise of a branch. Its owner inherits its open calls and branches."""
        self._branches.pop(branch, None)
        branch.release()
        if self.stopping:
            return
        heir = branch.promise.owner
        for promise in branch.owned:
            promise.owner = heir
        if heir is not None:
            heir.owned.update(branch.owned)
        branch.owned = {}
        self._finish(branch.promise)

    def cancel(self, current: Branch, promise: Promise) -> None:
        """Drops an open call or an unread signal, or stops a branch. It has no effect if the result is final."""
        if promise.owner is None:
            return
        if promise.record is not None:
            self._drop(promise.record)
            promise.dropped = True
            if not promise.ended:
                self._finish(promise)
            promise.disown()
        elif (branch := promise.branch) is not None and not branch.canceled:
            branch.canceled = branch.interrupted = True
            for owned in sorted(branch.owned, key=lambda p: p.serial, reverse=True):
                self.cancel(current, owned)
            if branch is not current:
                branch.interrupt()

    async def settle(self, current: Branch) -> None:
        """Stops the other branches at their next call, and waits for their steps, which may need compensations."""
        for branch in self._branches:
            branch.doomed = branch is not current
        while True:
            while self.runnable:
                await self._yield(current)
            steps = [
                promise
                for branch in reversed(self._branches)
                for promise in branch.awaited
                if promise.record is not None and promise.record.kind == STEP and promise.record.outcome != DROPPED
            ]
            if not steps:
                return
            for promise in steps:
                await self.wait(current, promise)

    def drop_all(self, unused: bool) -> None:
        """Drops all open calls and unread signals without waking branches. unused includes records without a call."""
        records = [r for r in self.journal.open.values() if unused or r.future is not None]
        for record in newest_first(records + self._unread_signals()):
            self._drop(record)

    def drop_signals(self) -> None:
        for record in newest_first(self._unread_signals()):
            self._drop(record)

    def observe(self, error: CallError) -> CallError:
        """Notes that the code is about to receive an error."""
        if isinstance(error, Canceled):
            self._cancellation_seen, self._deferred_cancellation = True, None
        return error

    def defer_cancellation(self, error: CallError) -> None:
        """Raises the error at the next call, unless the code learns of the cancellation in another way."""
        if not self._cancellation_seen:
            self._deferred_cancellation = error

    def dispatch(self, caller: Branch | None = None) -> bool:
        """Passes control on. It returns True if the calling branch is next, which then needs no thread switch."""
        self.thread = get_ident()
        while (item := self._next()) is not None:
            if item is caller:
                return True
            item.resume()
            if not item.inline:
                return False
        self.thread = 0
        self.on_idle()
        return False

    def _start(self) -> bool:
        if (item := self._next()) is None:
            return False
        if item.inline:
            self.runnable.appendleft(item)
            run_in_thread(self.dispatch)
        else:
            item.resume()
        return True

    async def _park(self, branch: Branch) -> None:
        self.turns += 1
        await branch.park()
        if self.stopping or branch.interrupted:
            branch.quit()

    async def _yield(self, branch: Branch) -> None:
        if self._loop is not None:
            self._loop.call_soon(branch.wake)
        else:
            branch.wake()
        await self._park(branch)

    def _adopt(self, owner: Branch, promise: Promise) -> None:
        self._serial += 1
        promise.serial, promise.owner = self._serial, owner
        owner.owned[promise] = None

    def _add(self, call: Call) -> Record:
        self.size += 1
        if self.size > _MAX_RECORDS:
            self.stall(f"the execution has reached the limit of {_MAX_RECORDS} calls; use pawl.continue_with in loops")
        record = Record(call.ref, call.kind, call.name)
        if call.kind in INSTANT:
            record.outcome, record.output = COMPLETED, call.input
        else:
            self.journal.open[call.ref] = record
        self.outbox.append(call)
        return record

    def _drop(self, record: Record) -> None:
        if not record.dropped:
            record.dropped = True
            self.journal.open.pop(record.ref, None)
            if record.outcome in (OPEN, CANCELED) or record.holds_signal():
                self.outbox.append(record)

    def _unread_signals(self) -> list[Record]:
        return [p.record for b in self._branches for p in b.owned if p.record is not None and p.record.kind == SIGNAL]

    def _finish(self, promise: Promise) -> None:
        """Ends a promise and wakes its waiters. A signal keeps its owner until a branch reads it."""
        self._serial += 1
        promise.ended = self._serial
        if promise.record is None or not promise.record.holds_signal():
            promise.disown()
        waiters, promise.waiters = promise.waiters, []
        for branch in waiters:
            branch.stop_waiting()
            branch.wake()
        if promise.callback is not None:
            promise.callback()

    def _next(self) -> Runnable | None:
        """Returns the item that runs next. It delivers a result only when every branch waits."""
        while not self.stopping:
            if self.runnable:
                return self.runnable.popleft()
            if self.matcher.added and (reason := self.matcher.renamed()):
                self.stall(reason)
            elif not self._deliver() and not (self._orphans and self._reopen()):
                self._replaying = False
                if self.journal.open or self.journal.results:
                    return None
                self.stall("deadlock: all branches wait for each other, and no call is open")
        return self._next_to_unload()

    def _next_to_unload(self) -> Runnable | None:
        while self._branches and self._evictions < _MAX_EVICTIONS and not (self._evictions and self.runnable):
            self._evictions += 1
            self.runnable = deque(item for item in self.runnable if not isinstance(item, Branch))
            for branch in reversed(list(self._branches)):
                branch.evict()
        return self.runnable.popleft() if self.runnable and self._branches else None

    def _deliver(self) -> bool:
        """Ends the promise of the result with the lowest entry, and reports whether there was one."""
        results = self.journal.results
        while results:
            entry, record = results[0]
            if entry > self.horizon and not record.dropped:
                break
            heappop(results)
            if record.dropped or record.future is None:
                continue
            if entry <= self.matcher.loaded_entries:
                self.matcher.position = entry
            self._replaying = self._replaying and self.matcher.loaded[-1].future is None
            self.turns += 1
            self._finish(record.future)
            if record.outcome == COMPLETED and record.kind != SIGNAL:  # It can never be dropped.
                record.future = _DELIVERED
            return True
        return False

    def _reopen(self) -> bool:
        """Handles a branch that waits for a call which an earlier run has dropped, and reports whether there is one."""
        self._orphans = [promise for promise in self._orphans if not promise.ended]
        promise = next((p for p in self._orphans if p.waiters or p.callback), None)
        if promise is None or promise.call is None or promise.record is None:
            return False
        self._orphans.remove(promise)
        call, ref = promise.call, promise.record.ref
        if call.kind in EFFECTS:  # Its effect may have happened.
            self.stall(
                f"the function waits for {ref}, but an earlier run dropped that call; "
                "restore the earlier code, or rerun from that call"
            )
            return True
        call.ref = ref + AGAIN
        if self.trace is not None:
            self.trace[call.ref] = self.trace.pop(ref)
        promise.record = self._add(call)
        promise.record.future = promise
        return True


def _ignore() -> None:
    pass
