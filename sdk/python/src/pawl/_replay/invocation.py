"""Runs the body of a function on a machine, and decides how the function ends."""

import asyncio
import contextvars
import functools
import logging
import time
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, NoReturn

from pawl._context import NO_CONTEXT, current_context
from pawl._error_report import error_output, error_reason
from pawl._errors import BadSignal, CallError, Canceled, PayloadError, Terminal
from pawl._field_history import input_problem
from pawl._payload import Signature, encode, explain, shorten
from pawl._replay.arrivals import Arrivals
from pawl._replay.branches import Branch, CodeSampler, Stop
from pawl._replay.defaults import decode_input
from pawl._replay.entity_state import ENTITY_RECORD, EntityState, split_key
from pawl._replay.entity_version import FIRST_VERSION, StateVersion
from pawl._replay.failures import Continue, cleanup_calls, defect_classes, failed_calls, terminal_cause
from pawl._replay.machine import Machine
from pawl._replay.matcher import Declares, Matcher
from pawl._replay.outbox import Ending
from pawl._replay.records import CANCELED, COMPLETED, KEYED, RULES, RULES_0_3, Promise
from pawl._replay.settling import finish_effects, refuse_unfinished_work, settle
from pawl._replay.swallowed import CancellationWatch
from pawl._threads import log
from pawl._tracing import NO_TRACE, TraceContext, attach_trace
from pawl.api.v1.function_pb2 import CallNote, FunctionRules, RecordedCall

# A function stalls if it runs for this long without waiting for a call.
BLOCK_SECONDS = 10
BLOCKED = f"the function blocked for {BLOCK_SECONDS}s outside a step; move I/O, locks and long computations into a step"
_MAX_UNHANDLED = 1000  # the server's limit for FailFunction.unhandled

current_invocation: contextvars.ContextVar["Invocation | None"] = contextvars.ContextVar("pawl.function", default=None)


@dataclass(frozen=True)
class Code:
    """A function as a worker runs it."""

    name: str
    version: int
    dropped: Collection[str]
    body: Callable[..., Any]
    signature: Signature
    asynchronous: bool
    on_continue: str
    entity: type | None = None  # For a method, the body takes an instance of this class as its first argument.
    strict: bool = False
    rules: str | None = None
    strict_steps: Collection[str] = ()  # the names of the strict steps that the worker serves
    state_version: StateVersion = FIRST_VERSION
    sampler: CodeSampler | None = None
    message_order: str | None = None
    # Logs one warning for each source line. It takes the line and the text, and does not affect the execution.
    warn: Callable[[str, str], None] | None = None
    watches_cancellations: bool = False

    @functools.cached_property
    def selected_rules(self) -> FunctionRules:
        return RULES[self.rules or "0.4"]

    @property
    def forward_only(self) -> bool:
        return self.rules == "0.6"

    def rules_warning(self, behavior: str) -> str:
        """Returns a warning if the function relies on a default that differs between releases."""
        if not behavior or self.strict or self.rules:
            return ""
        return (
            f"function {self.name} {behavior}, which Pawl 0.3 and 0.4 handle differently; "
            'declare it with strict=True, rules="0.3" or rules="0.4"'
        )

    def order_warning(self, arrivals: Arrivals) -> str:
        """Returns a warning if the function selects no message order, although the order matters."""
        if self.message_order:
            return ""
        if names := arrivals.concurrent.names:
            return (
                f'function {self.name} waits for the messages "{names[0]}" and "{names[1]}" at once; an open execution '
                "lets the earlier wait win, but new executions will take the oldest message; declare it with "
                'message_order="code" to keep the old order, or message_order="arrival" to accept the new one'
            )
        if (difference := arrivals.difference) is None:
            return ""
        return (
            f'function {self.name} receives the message "{difference[0]}" before "{difference[1]}" because it is '
            'older; declare it with message_order="arrival" to keep this, or message_order="code" to let the earlier '
            "wait win"
        )


class Invocation:
    """One run of a function."""

    def __init__(
        self,
        code: Code,
        execution_id: str,
        input: str,
        calls: Sequence[RecordedCall],
        known: int,
        matching: Declares | Matcher,
        trace: TraceContext = NO_TRACE,
        entity_state: str = "",
    ) -> None:
        self.code = code
        self.execution_id = execution_id
        self.guards: dict[str, bool] = {}
        self.adapters: dict[object, Any] = {}  # the state of each agent adapter in this run
        self.unread: dict[Promise, None] = {}  # spawned branches whose exception nobody has received
        self.continues = False  # The code has called continue_with.
        self.quiet = False  # Discard all log records.
        self.logs_replay = False  # Keep the log records of code that has run before.
        self.context = NO_CONTEXT
        self.field_origins = ""  # see LeasedTask.field_origins
        self.clock: Callable[[], float] = time.time
        self._trace = trace
        self.entity_key, self.deletes_entity = "", False
        self._stored_state = entity_state
        if code.entity is not None:
            self._stored_state = next((call.output for call in calls if call.ref == ENTITY_RECORD), entity_state)
            calls = [call for call in calls if call.ref != ENTITY_RECORD]
        self._fresh = not calls
        matcher = matching if isinstance(matching, Matcher) else Matcher(matching, code.dropped, bool(calls))
        matcher.skipped.strict_function, matcher.skipped.strict_steps = code.strict, code.strict_steps
        self.machine = Machine(matcher, calls, known, code.asynchronous)
        self.machine.strict, self.machine.rules = code.strict, code.selected_rules
        self.machine.input, self.machine.warn = input, code.warn
        if code.watches_cancellations and code.warn is not None:
            self.machine.cancellation_watch = CancellationWatch(code.warn)
        if code.sampler is not None and code.sampler.has_budget():
            self.machine.sampler = code.sampler
        self.machine.size += code.entity is not None
        self.machine.spawn(None, self._main)

    @property
    def discards_logs(self) -> bool:
        return self.quiet or (self.machine.stopping if self.logs_replay else self.machine.replaying)

    async def _main(self, branch: Branch) -> None:
        current_invocation.set(self)
        current_context.set(self.context)
        attach_trace(self._trace, lambda: self.machine.replaying)
        ending = await self._run(branch)
        self.machine.enter(branch)
        for promise in self.unread:
            if isinstance(promise.error, Exception) and terminal_cause(promise.error) is None:
                log.error("a branch failed, and the function never read its result", exc_info=promise.error)
        self.machine.drop_signals()
        self.machine.end(ending)

    async def _run(self, branch: Branch) -> Ending:
        code, machine = self.code, self.machine
        input, is_method = machine.input, code.entity is not None
        if is_method:
            input, self.entity_key = split_key(input)
        if origins := self.field_origins:
            warn = functools.partial(_warn_of_old_input, code.name)
            if problem := input_problem(code.signature, input, origins, machine.forward_only, warn):
                if machine.strict or machine.matcher.exact_state:
                    machine.abort(branch, problem, mismatch=True)
                warn(problem)
        try:
            arguments = decode_input(branch, code.signature, input)
        except PayloadError as error:
            if self._fresh:
                return _rejected_input(Terminal(f"input: {error}", type="BadRequest" if is_method else ""))
            machine.abort(branch, f"the recorded input does not fit the function's parameters: {error}")
        except Exception as error:  # A validator has a bug.
            if self._fresh and is_method:  # A stall would block all other callers of the entity.
                return _rejected_input(Terminal(f"input: {explain(error)}", type="BadRequest"))
            machine.abort(branch, f"the validation of the input raised {explain(error)}", error=error)
        state = None if code.entity is None else self._load_state(branch, code.entity)
        body = code.body if state is None else functools.partial(code.body, state.instance)
        try:
            value = await body(**arguments) if code.asynchronous else body(**arguments)
        except BaseException as error:
            if machine.stopping and isinstance(error, Stop | asyncio.CancelledError):
                raise
            machine.enter(branch)
            return await self._conclude(branch, error)
        try:
            output = encode(value) if machine.rules == RULES_0_3 else code.signature.result.encode(value)
        except PayloadError as error:
            machine.abort(branch, f"the function's output: {error}")
        ending = await self._succeed(branch, Ending("return", output))
        return ending if state is None or ending.kind != "return" else await self._save_state(branch, state, ending)

    def _load_state(self, branch: Branch, cls: type) -> EntityState:
        if not self._stored_state:
            self.machine.abort(branch, f"{self.code.name} was not started as an entity's method", mismatch=True)
        try:
            return EntityState(branch, cls, self.code.state_version, self._stored_state, self.field_origins)
        except Exception as error:  # A validator may raise anything.
            problem = str(error) if isinstance(error, PayloadError) else explain(error)
            self.machine.abort(branch, f"the entity's state does not fit its class: {problem}", mismatch=True)

    async def _save_state(self, branch: Branch, state: EntityState, ending: Ending) -> Ending:
        """Adds the state to a return. It runs after draining, because other branches may change the state."""
        ending.deletes_entity = self.deletes_entity
        try:
            ending.entity_state = "" if self.deletes_entity else state.encode()
        except PayloadError as error:
            self.machine.abort(branch, f"the entity's new state: {error}")
        except Exception as error:
            return await self._conclude(branch, error)
        return ending

    async def _succeed(self, branch: Branch, ending: Ending) -> Ending:
        machine, continues = self.machine, ending.kind == "continue"
        skipped = machine.unhandled_cancellation
        if len(machine.branches) > 1 or branch.owned or machine.unread:
            skipped |= await finish_effects(branch)
        if machine.forced or ((skipped or machine.skipped_work or continues) and machine.misses_cancellation(branch)):
            await settle(branch)
            return Ending("canceled")
        if machine.forward_only:
            refuse_unfinished_work(branch)
        if not continues:
            self._refuse_caught_continue(branch)
        if continues:
            machine.abandoned.before_continue(machine)
            if machine.strict and machine._repeats.unanswered and not machine.forward_only:
                _warn_of_unknown_outcome(self.code.name, min(machine._repeats.unanswered)[0])
            machine.enter(branch)
            machine.drop_all()
        return ending

    async def _conclude(self, branch: Branch, error: BaseException) -> Ending:
        cause = terminal_cause(error)
        if isinstance(cause, Continue):
            return await self._succeed(branch, Ending("continue", cause.args[0], compensations=self.code.on_continue))
        if not self.machine.forced:
            cleanup = cleanup_calls(error)
            if self._is_bug(cause, bool(cleanup)):
                self.machine.stall_on_bug("the function raised an exception that is not terminal", error)
                branch.quit()
            if not isinstance(cause, CallError):  # A call in a finally block may fail after continue_with.
                self._refuse_caught_continue(branch)
            if isinstance(cause, BadSignal) and not cleanup:
                self._reject(branch, cause._ref, str(cause), f"the function rejects the {cause}")
            if isinstance(cause, CallError) and not cleanup:
                self._reject_kept_timeout(branch, cause.ref)
        if cause is None or isinstance(cause, Canceled):
            await settle(branch)
            return Ending("canceled")
        ending = _failure(cause)
        if not self.machine.forced:
            self.machine.matcher.skipped.failure = ending.reason
        await settle(branch)
        if causes := [failure.ref for failure in failed_calls([error])]:
            # An older server ignores failures that precede the cause, so the oldest is the cause.
            ending.cause, *others = dict.fromkeys([*causes, *self._unread_failures()])
            ending.unhandled = tuple(others[:_MAX_UNHANDLED])
        return ending

    def _refuse_caught_continue(self, branch: Branch) -> None:
        if self.continues and self.machine.forward_only:
            self.machine.abort(
                branch,
                "the function called pawl.continue_with, but ends without starting the next round; "
                "do not catch its exception, and read the result of a branch that calls it",
            )

    def _is_bug(self, cause: BaseException | None, ran_cleanup: bool) -> bool:
        machine = self.machine
        if isinstance(cause, BadSignal):
            return machine.forward_only if ran_cleanup else machine.matcher.past()
        if isinstance(cause, Canceled) and machine.forward_only and not machine.cancellations:
            return any(r.ref == cause.ref and r.kind in KEYED for r in machine.matcher.loaded)  # Old code stopped it.
        return cause is None or (machine.forward_only and isinstance(cause, tuple(defect_classes)))

    def _unread_failures(self) -> Iterator[str]:
        """Yields the failed calls whose errors no code has received, unless the code has given up on them."""
        errors = (error for promise, error in self.machine.unread_errors.items() if not _is_given_up(promise))
        yield from (failure.ref for failure in failed_calls(errors))
        for record, promise in self.machine.unread.items():
            if record.outcome not in (COMPLETED, CANCELED) and not _is_given_up(promise):
                yield record.ref

    def _reject_kept_timeout(self, branch: Branch, ref: str) -> None:
        """Hands the function back instead of failing it, if the wait that has timed out keeps an unreadable signal."""
        if all(record.ref != ref for record in self.machine.kept_timeouts):
            return
        reason = "its timeout would fail the function"
        if self.machine.matcher.past():
            problem = f"the recorded signal {ref} was accepted by an earlier run, but no longer fits its type: {reason}"
            self.machine.abort(branch, problem, mismatch=True)
        self._reject(branch, ref, reason, f"the function rejects the signal {ref}: {reason}")

    def _reject(self, branch: Branch, ref: str, reason: str, fault: str) -> NoReturn:
        self.machine.outbox.append(CallNote(ref=ref, kind=CallNote.REJECTED_SIGNAL, reason=shorten(reason)))
        self.machine.replay_again = True
        self.machine.abort(branch, fault)


def _is_given_up(promise: Promise) -> bool:
    """Reports whether the code has stopped waiting for the outcome. It may have used a fallback instead."""
    return promise.lost or (promise.scope is not None and any(scope.lost for scope in promise.scope.lineage()))


def _failure(error: BaseException) -> Ending:
    return Ending("fail", error_output(error, stack=False), error_reason(error, causes=False))


def _rejected_input(error: Terminal) -> Ending:
    ending = _failure(error)
    ending.input_rejected = True
    return ending


_filtering = False


def silence_replays() -> None:
    """Makes all loggers discard the records of a function that is replaying. Later calls have no effect."""
    global _filtering
    if _filtering:
        return
    _filtering, create = True, logging.getLogRecordFactory()

    def create_record(*args: Any, **kwargs: Any) -> logging.LogRecord:
        record, invocation = create(*args, **kwargs), current_invocation.get()
        if invocation is not None and invocation.discards_logs:
            record.levelno = logging.NOTSET - 1  # No handler accepts this level.
        return record

    logging.setLogRecordFactory(create_record)


@functools.lru_cache(maxsize=256)  # A process logs each warning once.
def _warn_of_unknown_outcome(function: str, step: str) -> None:
    log.warning(
        "%s continues with new input while the outcome of %s is unknown, and the next round gets new idempotency keys; "
        "repeat the step in a loop, or in a child with a key",
        function,
        step,
    )


@functools.lru_cache(maxsize=256)
def _warn_of_old_input(function: str, problem: str) -> None:
    log.warning("function %s: %s", function, problem)
