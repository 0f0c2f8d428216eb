"""One run of a function, from its first line until it ends or is unloaded."""

import contextvars
import sys
import threading
from collections import deque
from collections.abc import Callable, Sequence
from heapq import heappop, heappush
from typing import NoReturn

from pawl._errors import CallError, Canceled
from pawl._payload import explain
from pawl._replay.abandoned import AbandonedWaits
from pawl._replay.arrivals import Arrivals
from pawl._replay.batch import NO_SCHEDULE, Schedule
from pawl._replay.branches import Body, Branch, CodeSampler, InlineBranch, Runnable, ThreadBranch, start_turn
from pawl._replay.event_loop import EventLoop, TaskBranch, calling_line, waiting_location
from pawl._replay.failures import (
    BRANCH_BUGS,
    CLEANUP_CALLS,
    PROGRAMMING_ERRORS,
    cleanup_calls,
    is_bug,
    link_to_batch,
    terminal_cause,
)
from pawl._replay.journal import Journal
from pawl._replay.matcher import Matcher
from pawl._replay.outbox import Ending, Queue, before_stall, newest_first, restore_order
from pawl._replay.records import (
    AGAIN,
    CALLBACK,
    CANCELED,
    CANCELLATION,
    CHILDREN,
    COMPENSATION,
    COMPLETED,
    DROPPED,
    EFFECTS,
    INBOX_WAITS,
    INSTANT,
    KEYED,
    MESSAGE_WAITS,
    OPEN,
    RULES_0_4,
    RULES_0_6,
    SLEEP,
    STEP,
    VALUE,
    Call,
    Closure,
    Promise,
    Record,
    Stall,
)
from pawl._replay.registration import declared_registration, relate
from pawl._replay.repeats import Repeats, ambiguous_repeat, changed_repeat, refused_join
from pawl._replay.results import derive_value, reply_call
from pawl._replay.scope import Scope
from pawl._replay.swallowed import CancellationWatch
from pawl._replay.validation import Validation
from pawl.api.v1.function_pb2 import CallNote, RecordedCall

_MAX_RECORDS = 1_000_000
# An asyncio task may ignore its cancellation this many times during an unload.
_MAX_EVICTIONS = 100
# Replaces the promise of a record, so that the two do not form a cycle that only the garbage collector frees.
_DELIVERED = Promise()
_HANDLES_BUG = "the function makes a call in an except, finally or with block while it handles a programming error"


class Machine:
    # Without slots, CPython uses slower attribute access for an instance with more than 30 attributes.
    __slots__ = (
        "_cancel_reason",
        "_cancellation_seen",
        "_deferred_cancellation",
        "_delivered",
        "_evictions",
        "_loop",
        "_repeating",
        "_replaying",
        "_serial",
        "abandoned",
        "arrivals",
        "branches",
        "cancellation_watch",
        "cancellations",
        "clock",
        "defaults",
        "delivered_id",
        "ending",
        "errors",
        "fault",
        "fault_error",
        "features",
        "forced",
        "horizon",
        "input",
        "journal",
        "kept_timeouts",
        "matcher",
        "mismatch",
        "on_idle",
        "orphans",
        "outbox",
        "pinned",
        "replay_again",
        "runnable",
        "sampler",
        "size",
        "skipped_work",
        "stop_at",
        "submit",
        "stopping",
        "thread",
        "trace",
        "turns",
        "unhandled_cancellation",
        "unread",
        "value_seed",
        "warn",
        "warnings",
        "_ambiguous",
        "_repeats",
        "received",
        "rules",
        "rules_matter",
        "schedule",
        "strict",
        "unread_errors",
        "unwinding_bug",
    )

    def __init__(self, matcher: Matcher, calls: Sequence[RecordedCall], known: int, asynchronous: bool) -> None:
        """calls are all records in the order of their ids. They must include every result up to the entry known."""
        self.journal = Journal(known)
        self.matcher = matcher
        if calls:
            matcher.load(calls, self.journal)
        self.size = len(calls)  # the number of records, including calls that have not been sent
        self.schedule = Schedule(matcher.loaded) if calls else NO_SCHEDULE
        self.arrivals = Arrivals(matcher.last_kept)
        self.strict = False
        self.rules = RULES_0_4
        self.rules_matter = ""  # describes something that the function does, and on which the releases differ
        self.warnings: set[str] = set()  # problems in the code that the worker has not logged yet
        self.warn: Callable[[str, str], None] | None = None  # see Code.warn
        self.cancellation_watch: CancellationWatch | None = None  # set in the test kit
        self.sampler: CodeSampler | None = None
        self.received = 0  # the highest entry that has been delivered
        self.unread_errors: dict[Promise, BaseException] = {}  # of branches whose outcome no code has read
        self.unwinding_bug = False  # In a forward-only execution, the last error of a branch was not terminal.
        self.outbox: Queue = deque()
        self.ending: Ending | None = None
        self.fault = ""  # the reason for a stall
        self.fault_error: BaseException | None = None  # the exception that caused the stall, if any
        self.mismatch = False  # The fault is a difference between the code and the records, and not a bug.
        self.replay_again = False  # The fault is a rejected signal, so the function is handed back.
        self.stopping = False
        self.pinned = False  # A closure is running, so a stall must not unload the waiting branches yet.
        self.features: set[str] = set()  # the optional server features that new calls need
        self.stop_at: Record | None = None  # No result is delivered after a call has used this record.
        self.input, self.value_seed = "", b""
        self.cancellations = 0  # the number that have been delivered
        self.forced = False  # The server stops the function, which may only register compensations.
        self.skipped_work: set[Canceled] = set()  # the interruptions of effects that have ended a branch uncaught
        self.unhandled_cancellation = False  # The last result is an interruption that no code has caught.
        self.errors = 0  # counts the errors of calls that the code has received
        self.clock = 0.0  # the seconds that have passed on timers
        self.delivered_id = 0  # the highest id of a delivered result
        self.unread: dict[Record, Promise] = {}  # effects that have ended, and whose result no code has read
        self.kept_timeouts: dict[Record, Branch] = {}  # the reader of each timeout that has keeps_signal
        self.abandoned = AbandonedWaits()
        self.horizon = 0  # the highest entry that the last run could deliver
        self.turns = 0  # counts waits, so that the driver can detect a blocked branch
        self.thread = 0  # the only thread that may make calls
        self.trace: dict[str, int] | None = None  # the digest of each call, for differs
        self.defaults: dict[str, list[str]] = {}  # the recorded defaults of the input and of each result
        self.on_idle: Callable[[], object] = _ignore
        self.submit: Callable[[Callable[[], object], bool], None] = start_turn
        self.runnable: deque[Runnable] = deque()
        self._loop = EventLoop(self) if asynchronous else None
        self.branches: dict[Branch, None] = {}  # those that have not ended, oldest first
        self.orphans: list[Promise] = []  # calls whose record was dropped by an earlier run
        self._delivered: Promise | None = None  # the effect whose result the running code reacts to
        self._repeats = Repeats()
        self._ambiguous = False  # The fault is a strict rule, so the calls before it are valid.
        self._cancel_reason = ""
        self._serial = 0
        self._evictions = 0
        self._replaying = bool(matcher.loaded)
        self._repeating = False
        self._cancellation_seen = False
        self._deferred_cancellation: CallError | None = None

    # Methods for the driver.

    def run(self, horizon: int | None = None) -> bool:
        """Starts the code if it can continue. If so, another thread calls on_idle when the code ends, stalls or waits.

        With a horizon, the run repeats an earlier one, and counts as a replay throughout.
        """
        self._repeating = horizon is not None
        self.arrivals.unreported = False
        self.horizon = self.journal.known if horizon is None else horizon
        return self._start()

    def unload(self) -> bool:
        """Ends all branches. Their clean-up code runs, but cannot make calls. The result is that of run."""
        self.stopping = True
        if self.branches:
            return self._start()
        # Without these cycles, reference counting frees the run, and the garbage collector has less work.
        self.on_idle, self._loop, self.matcher.on_change, self.matcher.observer = _ignore, None, None, None
        return False

    def stall(self, reason: str, mismatch: bool = False, error: BaseException | None = None) -> None:
        """Records the first fault, and makes all branches end. Any thread may call it."""
        if not self.stopping:
            self.fault, self.mismatch, self.fault_error, self.stopping = reason, mismatch, error, True

    def classic_advice(self, text: str) -> str:
        """Returns the part of a stall reason that recommends a classic repair, or "" in a forward-only execution."""
        return "" if self.forward_only else text

    def stall_on_bug(self, problem: str, error: BaseException) -> None:
        """Stalls because of an exception, and reports the effects that ran while it was handled."""
        if not self.stopping:
            self.outbox.extend(CallNote(ref=record.ref, kind=CallNote.CLEANUP) for record in cleanup_calls(error))
            self.stall(f"{problem}: {explain(error)}", error=error)

    def check_error(self, error: BaseException | None, classes: tuple[type[Exception], ...], problem: str) -> None:
        """Stalls a forward-only execution if an error is a bug, before any other code can react to it."""
        if error is not None and self.forward_only and not self.forced and is_bug(error, classes):
            self.stall_on_bug(problem, error)

    def refuse_to_guess(self, reason: str) -> None:
        """Stalls until other code is deployed. Unlike other mismatches, it still sends the queued registrations."""
        self._ambiguous |= not self.stopping
        self.stall(reason, mismatch=True)

    def discard_calls(self) -> None:
        """Reduces the outbox of a stalled run to the items that must still be sent."""
        valid = (self._ambiguous or not self.mismatch) and self._verify()
        self.outbox = before_stall(self.outbox) if valid else deque()
        self.replay_again &= valid

    @property
    def forward_only(self) -> bool:
        return self.rules == RULES_0_6

    @property
    def canceled(self) -> bool:
        return self.cancellations > 0 or self._cancellation_seen

    @property
    def pending(self) -> bool:
        """Whether there is something to send."""
        return bool(self.outbox) or self.ending is not None

    @property
    def replaying(self) -> bool:
        return self._replaying or self._repeating or self.stopping

    def needs_result(self) -> bool:
        """Reports whether run would certainly change nothing until another result arrives. The code must be idle."""
        journal = self.journal
        if self.stopping or self.outbox or self.runnable or journal.results or self.horizon != journal.known:
            return False
        return bool(journal.open) and self._only_delivers()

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

    def closure_of(self, record: Record) -> Closure:
        """Returns the closure of an open inline step. Raises Stall if it must not run. The code must be idle."""
        if self.fault:
            raise Stall(self.fault)
        if record.future is None or record.future.call is None or (closure := record.future.call.closure) is None:
            raise Stall(f"the function does not make the call {record.ref}; restore the code that made it")
        if record.guess is not None and (record.compensated_by or self.matcher.changed_registration):
            raise Stall(
                f"the input of {record.ref} has changed, but its compensation would get the recorded arguments; "
                "restore the input, or guard the change with pawl.since"
            )
        changed = record.guess is not None and not record.name.endswith(".model")  # An agent's prompt may change.
        if changed or record.future.record is not record:
            raise Stall(
                f"the input of {record.ref} has changed, so other work would use its idempotency key; "
                "restore the input, or guard the change with pawl.since"
            )
        return closure

    # Methods for branches.

    def enter(self, branch: Branch) -> None:
        """Checks that the branch may use the machine."""
        if self.thread != threading.get_ident():
            self.stall("the function made a call from a thread of its own; use pawl.spawn, pawl.each or pawl.race")
        if self.stopping:
            branch.quit()

    def abort(
        self, branch: Branch, reason: str, mismatch: bool = False, error: BaseException | None = None
    ) -> NoReturn:
        self.stall(reason, mismatch, error)
        branch.quit()

    def end(self, ending: Ending) -> None:
        if reason := self.matcher.renamed(self.forward_only):
            self.stall(reason, mismatch=True)
        if self._verify(returns=ending.kind in ("return", "continue")) and not self.stopping:
            self.ending, self.stopping = ending, True
            if self.cancellation_watch is not None and ending.kind in ("return", "continue"):
                self.cancellation_watch.proceed(returns=True)

    def call(self, branch: Branch, call: Call) -> Promise:
        """Makes a call, or finds its record. The promise of an instant call has already ended."""
        instant, error = call.kind in INSTANT, sys.exception()
        if not instant:
            if error is not None:
                self.check_error(error, PROGRAMMING_ERRORS, _HANDLES_BUG)
            if self.stopping or branch.must_stop():
                branch.quit()
            if self._deferred_cancellation is not None:
                raise self.observe(self._deferred_cancellation)
            call.shielded, call.handles_error, call.clock = branch.shields > 0, error is not None, self.clock
            call.interrupted = branch.cancellations_seen < self.cancellations and not call.shielded
            if self.cancellation_watch is not None and not (call.shielded or call.interrupted):
                self.cancellation_watch.proceed(returns=False)
        branch.locate(call)
        try:
            is_work = call.kind in KEYED or call.kind in CHILDREN
            promise = self._bind_work(call) if is_work else self._bind(call, branch.last_effect)
        except Stall as stall:
            self.abort(branch, stall.explain(self.forward_only), mismatch=True)
        if self.stopping:
            branch.quit()
        self._adopt(branch, promise)
        if self.kept_timeouts and (call.kind in EFFECTS or call.kind == COMPENSATION):
            self._accept_timeouts(branch)
        if call.kind != STEP and call.queued and not instant and self.forward_only:  # A stack walk would slow steps.
            call.location = calling_line()
        if instant:
            self._finish(promise)
        elif call.kind in INBOX_WAITS and promise.record is not None:
            self.abandoned.newest[call.kind, call.name] = promise.serial
            if promise.record.outcome != DROPPED:
                self.arrivals.track_wait(promise, call.queued)
            if reason := self.arrivals.recover_message(self, call):
                self.abort(branch, reason)
        elif error is not None and call.kind in EFFECTS:
            vars(error).setdefault(CLEANUP_CALLS, []).append(promise.record)
        if self.matcher.observer is not None:
            self.matcher.observer.observe(branch, call, promise)
        return promise

    def _accept_timeouts(self, branch: Branch) -> None:
        """Makes the timeouts final to which an effect of the branch may be a response."""
        for record, reader in list(self.kept_timeouts.items()):
            if reader is branch or reader not in self.branches:
                record.keeps_signal = False
                del self.kept_timeouts[record]

    def _bind_work(self, call: Call) -> Promise:
        """Binds a step, a task or a child, and relates it to the earlier calls of this run."""
        if call.strict is None:
            call.strict = self.strict
        keyed = call.key and call.kind in KEYED
        conflict = self._repeats.link_key(call) if keyed else None
        if conflict is not None and not (self.forward_only and conflict.key and self.matcher.past()):
            raise changed_repeat(call, conflict)
        promise = self._bind(call)
        # A recording lacks the operator's verdict. If both calls have records, the server has accepted the change.
        if conflict is not None and (promise.record is None or promise.record.key != call.key):
            raise changed_repeat(call, conflict)
        if keyed and promise.record is not None:
            self._repeats.add_key(call, promise.record)
        warning = call.work_digest and promise.record and self._repeats.add_tool_call(call, promise.record)
        if warning and self.warn is not None:
            self.warn(f"{call.name} repeat", warning)
        if self.strict and call.scope is not None:
            if call.scope.fork is not None and self.forward_only and promise.record is not None:
                self._repeats.track(call, promise.record)
            for scope in call.scope.lineage():
                if scope.lost:
                    self._repeats.add_unknown(promise, scope)
        elif not self.rules_matter and call.kind in KEYED and (earlier := self._repeats.unknown_equal(call)):
            self.rules_matter = f"repeats the dropped call {earlier.ref}"
        return promise

    def _bind(self, call: Call, last_effect: Promise | None = None) -> Promise:
        call.serial = self._serial
        promise = Promise(call, self.matcher.match(call))
        if (record := promise.record) is None:
            self._make_new(promise, call, last_effect)
            return promise
        if call.replaces and call.kind in KEYED:  # The code never receives the outcome of the corrected call.
            record.future = promise
            self.journal.open.pop(record.ref, None)
            self._make_new(promise, call)
            return promise
        if (revoked := record.future) is not None and revoked.call is not None:
            self.orphans = [orphan for orphan in self.orphans if orphan is not revoked]
            self._make_new(revoked, revoked.call)
            restore_order(self.outbox, revoked.call)
        elif record.entry:
            heappush(self.journal.results, (record.deliver_at or record.entry, record))
        record.future = promise
        if record.held:  # Like a new call, the note is sent only if the run passes verification.
            self.outbox.append(CallNote(ref=record.ref, kind=CallNote.REACHED))
        if record.outcome == DROPPED:
            self.orphans.append(promise)
        if self.trace is not None:
            self.trace[record.ref] = call.digest
        return promise

    def _make_new(self, promise: Promise, call: Call, last_effect: Promise | None = None) -> None:
        if call.refusal:
            self.stall(call.refusal)
            return
        if call.strict and (refused := self.matcher.refusal_of(call)):
            self.refuse_to_guess(refused_join(refused, self.forward_only))
            return
        read_only = call.read_only and self.forward_only
        if self.strict and call.strict and not read_only and (earlier := self._repeats.unknown_equal(call)):
            self.refuse_to_guess(ambiguous_repeat(call, earlier, self.forward_only))
            return
        if self.matcher.has_new_field:
            call.after_new_field = call.kind in EFFECTS or call.kind == COMPENSATION
        if call.replaces and call.kind in KEYED:
            self.matcher.name_correction(call)
        else:
            self.matcher.name_new_call(call)
        if call.kind == COMPENSATION:
            relate(call, self._delivered or last_effect, self.input)
        elif call.kind == VALUE and self.value_seed:
            derive_value(call, self.value_seed)
        promise.record = self._add(call)
        promise.record.future = promise
        if self.trace is not None:
            self.trace[call.ref] = call.digest

    async def wait(self, branch: Branch, *promises: Promise) -> Promise:
        """Waits until one of the promises has ended, and returns the one that ended first. Its result is then final."""
        if self.abandoned.newest:  # Most functions never wait for a message.
            self.abandoned.before_wait(self, promises)
            branch.last_awaited = promises[0] if len(promises) == 1 and promises[0].reads_inbox else None
        winner = None
        try:
            while (winner := self.arrivals.first_ready(self, promises)) is None:
                branch.awaited = promises
                for promise in promises:
                    promise.waiters.append(branch)
                self.turns += 1
                await branch.park()
                if self.stopping or branch.interrupted:
                    branch.quit()
        finally:
            for promise in promises:
                if promise is not winner:
                    self.abandoned.add(self, promise, selected=winner is not None)
        if not winner.dropped:
            branch.promise.last_read = winner.record or winner.last_read or branch.promise.last_read
        self.mark_read(branch, winner)
        return winner

    def mark_read(self, branch: Branch, promise: Promise) -> None:
        """Makes the result of an ended promise final. Only an unread message still has an owner at this point."""
        promise.reads += 1
        if promise.scope is not None and promise.scope is not branch.scope:
            branch.scope.depend_on(promise.scope)
        if promise.owner is not None:
            promise.disown()
            if promise.call is not None and promise.call.replies_on_read and promise.record is not None:
                branch.locate(reply := reply_call(promise.record, '{"result":null}'))
                self._bind(reply)

    def stop_awaiting(self, promise: Promise) -> None:
        """Notes that the code continues without the outcome of a call or a branch, which stays open."""
        if promise.opens_scope and promise.scope is not None and not promise.scope.lost:
            promise.scope.lost = not promise.ended or promise.record in self.unread
            if self.strict and promise.scope.lost:
                self._repeats.add_unknown(promise, promise.scope)

    def spawn_call(self, parent: Branch, call: Call) -> Promise:
        """Makes a call as a branch of its own."""
        call.scope = parent.fork().branch()
        promise = self.call(parent, call)
        promise.opens_scope = call.scope is not parent.scope
        return promise

    def spawn(self, parent: Branch | None, body: Body, inline: bool = False, scope: Scope | None = None) -> Promise:
        """Creates a branch, which starts after those that can already run. An inline body must not block."""
        context = contextvars.copy_context() if parent is not None else contextvars.Context()
        branch: Branch
        if self._loop is not None:
            branch = TaskBranch(self._loop, body, context)
        else:
            branch = (InlineBranch if inline else ThreadBranch)(self, body, context)
            branch.wake()
        self.attach(parent, branch, scope)
        return branch.promise

    def attach(self, parent: Branch | None, branch: Branch, scope: Scope | None = None) -> None:
        """Adds a branch. Without a scope, it opens a single branch in its parent's scope."""
        self.branches[branch] = None
        branch.scope = branch.promise.scope = scope or (Scope() if parent is None else parent.fork().branch())
        if parent is not None:
            self.check_error(sys.exception(), PROGRAMMING_ERRORS, _HANDLES_BUG)
            branch.promise.opens_scope = self.matcher.skipped.track(branch.scope) is not parent.scope
            branch.doomed, branch.winding_down = parent.doomed, parent.winding_down
            branch.shields, branch.cancellations_seen = parent.shields, parent.cancellations_seen
            self._adopt(parent, branch.promise)

    def exit(self, branch: Branch) -> None:
        """Ends the promise of a branch. Its owner inherits its open calls and branches."""
        self.branches.pop(branch, None)
        branch.release()
        self.check_error(branch.promise.error, BRANCH_BUGS, "a branch raised an exception that is not terminal")
        if self.stopping:
            return
        if isinstance(error := branch.promise.error, Canceled) and error._of_effect and not branch.promise.lost:
            self.skipped_work.add(error)
        self.unhandled_cancellation |= isinstance(error, Canceled)
        self._end_scope(branch, error)
        self.abandoned.track_result(self, branch.promise, branch.promise.value)
        heir = branch.promise.owner
        for promise in branch.owned:
            promise.owner, promise.lost = heir, promise.lost or branch.promise.lost
        if heir is not None:
            heir.owned.update(branch.owned)
        branch.owned = {}
        self._finish(branch.promise)

    def _end_scope(self, branch: Branch, error: BaseException | None) -> None:
        scope, fork = branch.scope, branch.scope.fork
        if branch.promise.opens_scope:
            scope.ended, scope.failed = True, error is not None
        if error is None or fork is None or branch.canceled:
            return
        self.unwinding_bug = self.forward_only and terminal_cause(error) is None
        if branch.promise.opens_scope:
            link_to_batch(error, fork)
            self._repeats.discard_batch(fork, scope)
        # The code receives the errors of a batch together, unless the function is already failing.
        if not fork.started or (branch.doomed and fork.errors is not None):
            self.unread_errors[branch.promise] = error

    def cancel(self, current: Branch, promise: Promise) -> None:
        """Drops an open call or an unread signal, or stops a branch. It has no effect if the result is final."""
        if promise.owner is None:
            return
        if promise.record is not None:
            self._drop(promise.record)
            self._repeats.add_unknown(promise)
            promise.dropped = True
            if not promise.ended or promise.waiters:
                self._finish(promise)
            promise.disown()
        elif (branch := promise.branch) is not None and not branch.canceled:
            if branch.shields > current.shields:
                branch.canceled = branch.winding_down = True
                return
            branch.canceled = branch.interrupted = True
            for owned in sorted(branch.owned, key=lambda p: p.serial, reverse=True):
                self.cancel(current, owned)
            if branch is not current:
                branch.interrupt()

    def abandon_callback(self, branch: Branch, promise: Promise) -> None:
        """Drops a callback of a canceled asyncio task, unless another task awaits it. Other promises stay open."""
        is_callback = promise.record is not None and promise.record.kind == CALLBACK
        if is_callback and not (promise.waiters or self.stopping or branch.doomed):
            self.cancel(branch, promise)

    async def run_others(self, current: Branch) -> None:
        """Continues when all other branches wait."""
        while self.runnable:
            await self._yield(current)

    async def end_alternative(self, branch: Branch) -> None:
        """Lets the deferred alternatives of a race end before the default case of a poll, which has read no result."""
        if branch.promise.last_read is None and self.arrivals.resume_all():
            await self._yield(branch)

    def drop_all(self) -> None:
        """Drops all open calls and unread signals without waking branches."""
        for record in newest_first([*self.journal.open.values(), *self._unread_signals()]):
            self._drop(record)

    def drop_unread(self) -> None:
        """Drops the effects whose result no code has read, so that the server lists them."""
        for record in [*self.unread, *(record for _, record in self.journal.results)]:
            if record.kind in EFFECTS and record.outcome == COMPLETED:
                self._drop(record)

    def misses_cancellation(self, branch: Branch) -> bool:
        """Reports whether a cancellation has arrived that the branch has not received."""
        undelivered = any(record.kind == CANCELLATION for _, record in self.journal.results)
        return undelivered or branch.cancellations_seen < self.cancellations

    def drop_signals(self) -> None:
        for record in newest_first(self._unread_signals()):
            self._drop(record)

    def observe(self, error: CallError) -> CallError:
        """Notes that the code is about to receive an error."""
        self.errors += 1
        if isinstance(error, Canceled):
            self._cancellation_seen, self._deferred_cancellation = True, None
            self.unhandled_cancellation = False
        return error

    def defer_cancellation(self, error: CallError) -> None:
        """Raises the error at the next call, as an SDK of protocol 1 did. Such a cancellation has no record."""
        if not self.canceled:
            self._deferred_cancellation = error

    def dispatch(self, caller: Branch | None = None) -> bool:
        """Passes control on. It returns True if the calling branch is next, which then needs no thread switch."""
        self.thread = threading.get_ident()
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
        self.submit(self.dispatch if item.inline else item.resume, item.inline)
        return True

    async def _yield(self, branch: Branch) -> None:
        if self._loop is not None:
            self._loop.call_soon(branch.wake)
        else:
            branch.wake()
        self.turns += 1
        await branch.park()
        if self.stopping or branch.interrupted:
            branch.quit()

    def _adopt(self, owner: Branch, promise: Promise) -> None:
        self._serial += 1
        promise.serial, promise.owner = self._serial, owner
        owner.owned[promise] = None

    def _add(self, call: Call) -> Record:
        self.size += 1
        if self.size > _MAX_RECORDS:
            self.stall(f"the execution has reached the limit of {_MAX_RECORDS} calls; use pawl.continue_with in loops")
        call.queued = True
        if call.needs_interaction():
            self.features.add("interaction")
        if call.conflict or (call.key and call.kind in KEYED):
            self.features.add("repairs")
        if call.closure is not None:
            self.features.add("inline_steps")
        record = Record(call.ref, call.kind, call.name)
        record.compensated_by = call.compensated_by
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
            unseen = record.kind in EFFECTS and record.outcome != DROPPED and not self.matcher.past()
            if unseen or record.outcome in (OPEN, CANCELED) or record.holds_message():
                self.outbox.append(record)

    def _unread_signals(self) -> list[Record]:
        return [p.record for b in self.branches for p in b.owned if p.record and p.record.kind in MESSAGE_WAITS]

    def _finish(self, promise: Promise) -> None:
        """Ends a promise and wakes its waiters. A signal keeps its owner until a branch reads it."""
        self._serial += 1
        promise.ended = self._serial
        if promise.record is None or not promise.record.holds_message():
            promise.disown()
        self.arrivals.wake_waiters(promise)

    def _next(self) -> Runnable | None:
        """Returns the item that runs next. It delivers a result only when every branch waits."""
        while not self.stopping:
            if self.runnable:
                return self.runnable.popleft()
            if self._only_delivers():
                if self.journal.results and self._deliver():
                    continue
                if self.journal.open or self.journal.results:
                    return None
            if self.matcher.added and (reason := self.matcher.renamed(self.forward_only)):
                self.stall(reason, mismatch=True)
            elif self.stop_at is not None and self.stop_at.future is not None:
                if self._verify():
                    return None
            elif not self._proceed() and self._verify():
                self._replaying, self.arrivals.newest = False, None
                self.abandoned.release(self)
                if self.journal.open or self.journal.results or self.arrivals.holding:
                    return None
                self.stall("deadlock: all branches wait for each other, and no call is open" + self._deadlock_hint())
        return None if self.fault and self.pinned else self._next_to_unload()

    def _deadlock_hint(self) -> str:
        places = (waiting_location(branch) for branch in reversed(self.branches))
        if not (place := next(filter(None, places), "")):
            return ""
        return f"{place}; if the awaited task or connection belongs to code outside the function, use it only in a step"

    def _only_delivers(self) -> bool:
        """Reports whether the run has nothing to verify, reorder or cancel, so that only a result can continue it."""
        matcher = self.matcher
        return not (matcher.loaded or matcher.observer or self.arrivals.used or self.cancellations or self.stop_at)

    def _proceed(self) -> bool:
        """Makes progress while all branches wait, and reports whether that was possible."""
        if self.orphans and self.arrivals.decides():  # A reopened wait must compete with the undelivered messages.
            for promise in self.abandoned.wanted_again():
                self.call_again(promise)
        self.arrivals.order_messages(self)
        if self.arrivals.holding:
            return False
        if self.arrivals.resume_deferred(self) or self._deliver():
            return True
        return (bool(self.orphans) and self._reopen()) or self._cancel_main()

    def _verify(self, returns: bool = False) -> bool:
        try:
            for record in self.matcher.verify(returns, self.stop_at.id if self.stop_at else sys.maxsize):
                if not record.changed_arguments:
                    self.outbox.append(CallNote(ref=record.ref, kind=CallNote.CHANGED_ARGUMENTS))
        except Stall as stall:
            self.stall(stall.explain(self.forward_only), mismatch=True)
            return False
        return True

    def _cancel_main(self) -> bool:
        """Cancels a main path that no call can wake, such as one that reads a queue. Reports whether it did."""
        if not self.cancellations or self.journal.results or any(r.future for r in self.journal.open.values()):
            return False
        main, error = next(iter(self.branches)), Canceled("$function", "", "Canceled", self._cancel_reason)
        unaware = main.cancellations_seen < self.cancellations
        if self.forced or not (unaware and isinstance(main, TaskBranch) and main.throw(error)):
            self.end(Ending("canceled"))
        return True

    def _next_to_unload(self) -> Runnable | None:
        while self.branches and self._evictions < _MAX_EVICTIONS and not (self._evictions and self.runnable):
            self._evictions += 1
            self.runnable = deque(item for item in self.runnable if not isinstance(item, Branch))
            for branch in reversed(list(self.branches)):
                branch.evict()
        return self.runnable.popleft() if self.runnable and self.branches else None

    def _deliver(self) -> bool:
        """Ends the promise of the next result, or starts a due item. Reports whether it did."""
        results = self.journal.results
        while results:
            entry, record = results[0]
            if self.schedule.active and self.schedule.start_recorded(entry):
                return True
            if record.entry > self.horizon and not record.dropped:
                break
            if record.refused:
                self.refuse_to_guess(refused_join(record, self.forward_only))
                return True
            if record.unvalidated and not record.dropped:
                assert record.future and record.future.call and record.future.call.decoder
                decoder = record.future.call.decoder
                self.runnable.append(Validation(self.journal, self.outbox, self.arrivals, decoder, self.stall))
                return True
            heappop(results)
            if self.arrivals.used and not record.dropped:
                self.arrivals.track_delivery(record)
            if record.kind == CANCELLATION:
                self._deliver_cancellation(record)
            if record.dropped or record.future is None:
                continue
            if entry > self.received:
                self.received = entry
            if record.entry <= self.matcher.loaded_entries:
                self.matcher.position = record.entry
            self._replaying = self._replaying and self.matcher.loaded[-1].future is None
            self.turns += 1
            self._note_delivery(record, record.future)
            self._finish(record.future)
            if record.outcome == COMPLETED and record.kind not in MESSAGE_WAITS:  # It can never be dropped.
                record.future = _DELIVERED
            return True
        schedule = self.schedule
        return schedule.active and ((not results and schedule.start_recorded(sys.maxsize)) or schedule.start_new())

    def _note_delivery(self, record: Record, promise: Promise) -> None:
        call = promise.call
        assert call is not None
        record.delivered = True
        if record.id > self.delivered_id:
            self.delivered_id = record.id
        self._delivered = promise if record.kind in EFFECTS else None
        self.unhandled_cancellation = record.outcome == CANCELED
        if record.kind in EFFECTS:
            self.unread[record] = promise
            if record.same_as and self.matcher.loaded:
                self.matcher.claim(record.same_as)
            if record.unknown_outcome and self.strict:
                self._repeats.add_unknown(promise)
        elif record.kind == SLEEP and record.outcome == COMPLETED:
            self.clock = max(self.clock, call.clock + call.millis / 1000)
        declared_later = call.compensated_by and not record.compensated_by
        if declared_later and (undo := declared_registration(call, record, self.forward_only)):
            try:
                self._bind(undo)
            except Stall as stall:
                self.stall(stall.explain(self.forward_only), mismatch=True)

    def _deliver_cancellation(self, record: Record) -> None:
        self.cancellations += 1
        self.received = max(self.received, record.entry)
        self.forced |= record.name == "stop"
        self._cancel_reason, self._deferred_cancellation = record.reason, None
        for item in self.outbox:
            if isinstance(item, Call) and item.kind not in INSTANT and not item.shielded:
                item.interrupted = True

    def _may_lose_again(self, promise: Promise) -> bool:
        """Reports whether a dropped effect or callback may have lost a race to a retried call that can still win."""
        call, journal, matcher = promise.call, self.journal, self.matcher
        if call is None or not (call.address and matcher.loaded and matcher.possible_repeats.retried_in_branch):
            return False
        rivals = (record.future and record.kind not in MESSAGE_WAITS for record in journal.open.values())
        return (call.kind in EFFECTS or call.kind == CALLBACK) and (bool(journal.results) or any(rivals))

    def _reopen(self) -> bool:
        """Handles a branch that waits for a call which an earlier run has dropped, and reports whether there is one."""
        self.orphans = [promise for promise in self.orphans if not promise.ended]
        promise = next((p for p in self.orphans if (p.waiters or p.callback) and not self._may_lose_again(p)), None)
        if promise is None or promise.call is None or promise.record is None:
            return False
        call, ref = promise.call, promise.record.ref
        if call.kind in EFFECTS or call.kind == CALLBACK:  # An effect may have happened, and a dropped URL is invalid.
            self.stall(
                f"the function waits for {ref}, but an earlier run dropped that call; "
                f"restore the earlier code{self.classic_advice(', or rerun from that call')}",
                mismatch=True,
            )
            return True
        self.call_again(promise)
        return True

    def call_again(self, promise: Promise) -> None:
        """Replaces the dropped record of a sleep or an inbox wait with a new call."""
        assert promise.call is not None and promise.record is not None
        self.orphans.remove(promise)
        call, ref = promise.call, promise.record.ref
        call.ref = ref + AGAIN
        call.interrupted = any(b.cancellations_seen < self.cancellations and not b.shields for b in promise.waiters)
        if self.trace is not None:
            self.trace[call.ref] = self.trace.pop(ref)
        promise.record = self._add(call)
        promise.record.future = promise
        if call.kind in INBOX_WAITS:
            self.arrivals.track_wait(promise, queued=True)


def _ignore() -> None:
    pass
