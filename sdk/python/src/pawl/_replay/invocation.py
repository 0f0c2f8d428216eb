"""Runs the body of a function on a machine, and decides how the function ends."""

import asyncio
import contextvars
import functools
import logging
import time
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, NoReturn

from pawl._context import NO_CONTEXT, current_context
from pawl._error_report import error_output, error_reason
from pawl._errors import BadSignal, CallError, Canceled, PayloadError, Terminal
from pawl._payload import Signature, explain, shorten
from pawl._replay.branches import Branch, Stop
from pawl._replay.defaults import decode_input
from pawl._replay.entity_state import ENTITY_RECORD, EntityState, split_key
from pawl._replay.machine import CLEANUP_CALLS, Machine
from pawl._replay.matcher import Declares, Matcher
from pawl._replay.outbox import Ending
from pawl._replay.records import Promise, Record
from pawl._replay.settling import finish_effects, settle
from pawl._threads import log
from pawl._tracing import NO_TRACE, TraceContext, attach_trace
from pawl.api.v1.function_pb2 import CallNote, RecordedCall

# A function stalls if it runs for this long without waiting for a call.
BLOCK_SECONDS = 10
BLOCKED = f"the function blocked for {BLOCK_SECONDS}s outside a step; move I/O, locks and long computations into a step"
_MAX_CAUSES = 32
_MAX_UNHANDLED = 1000  # the server's limit for FailFunction.unhandled

current_invocation: contextvars.ContextVar["Invocation | None"] = contextvars.ContextVar("pawl.function", default=None)
terminal_classes: set[type[Exception]] = set()  # from pawl.terminal_errors


class Continue(BaseException):
    """Carries the new input from continue_with to the top of the function."""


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
        self.quiet = False  # Discard all log records.
        self.logs_replay = False  # Keep the log records of code that has run before.
        self.context = NO_CONTEXT
        self.clock: Callable[[], float] = time.time
        self._trace = trace
        self.entity_key, self.deletes_entity = "", False
        self._stored_state = entity_state
        if code.entity is not None:
            self._stored_state = next((call.output for call in calls if call.ref == ENTITY_RECORD), entity_state)
            calls = [call for call in calls if call.ref != ENTITY_RECORD]
        self._fresh = not calls
        matcher = matching if isinstance(matching, Matcher) else Matcher(matching, code.dropped)
        self.machine = Machine(matcher, calls, known, code.asynchronous)
        self.machine.input = input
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
            if isinstance(promise.error, Exception) and _terminal(promise.error) is None:
                log.error("a branch failed, and the function never read its result", exc_info=promise.error)
        self.machine.drop_signals()
        self.machine.end(ending)

    async def _run(self, branch: Branch) -> Ending:
        code, machine = self.code, self.machine
        input, is_method = machine.input, code.entity is not None
        try:
            if is_method:
                input, self.entity_key = split_key(input)
            arguments = decode_input(branch, code.signature, input)
        except PayloadError as error:
            if self._fresh:
                return _failure(Terminal(f"input: {error}", type="BadRequest" if is_method else ""))
            machine.abort(branch, f"the recorded input does not fit the function's parameters: {error}")
        except Exception as error:  # A validator has a bug.
            if self._fresh and is_method:  # A stall would block all other callers of the entity.
                return _failure(Terminal(f"input: {explain(error)}", type="BadRequest"))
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
            ending = Ending("return", code.signature.result.encode(value))
        except PayloadError as error:
            machine.abort(branch, f"the function's output: {error}")
        ending = await self._succeed(branch, ending)
        return ending if state is None or ending.kind != "return" else await self._save_state(branch, state, ending)

    def _load_state(self, branch: Branch, cls: type) -> EntityState:
        if not self._stored_state:
            self.machine.abort(branch, f"{self.code.name} was not started as an entity's method", mismatch=True)
        try:
            return EntityState(branch, cls, self._stored_state)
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
        if continues:
            machine.drop_all()
        return ending

    async def _conclude(self, branch: Branch, error: BaseException) -> Ending:
        cause = _terminal(error)
        if isinstance(cause, Continue):
            return await self._succeed(branch, Ending("continue", cause.args[0], compensations=self.code.on_continue))
        if not self.machine.forced:
            cleanup = self._cleanup_calls(error)
            if cause is None or (isinstance(cause, BadSignal) and self.machine.matcher.past() and not cleanup):
                self.machine.outbox.extend(CallNote(ref=record.ref, kind=CallNote.CLEANUP) for record in cleanup)
                reason = f"the function raised an exception that is not terminal: {explain(error)}"
                self.machine.abort(branch, reason, error=error)
            if isinstance(cause, BadSignal) and not cleanup:
                self._reject(branch, cause)
        await settle(branch)
        link_failures([error])
        return Ending("canceled") if cause is None or isinstance(cause, Canceled) else _failure(cause)

    def _cleanup_calls(self, error: BaseException) -> list[Record]:
        """Returns the effects that were sent because of an error, or because of a bug that led to it."""
        records: list[Record] = []
        errors = [error]
        for current in errors:
            records += vars(current).get(CLEANUP_CALLS, ())
            related = [current.__context__, *(current.exceptions if isinstance(current, BaseExceptionGroup) else ())]
            errors += [e for e in related if e is not None and e not in errors and not isinstance(e, CallError)]
        return [record for record in records if record.id or record.entry]

    def _reject(self, branch: Branch, error: BadSignal) -> NoReturn:
        note = CallNote(ref=error._ref, kind=CallNote.REJECTED_SIGNAL, reason=shorten(str(error)))
        self.machine.outbox.append(note)
        self.machine.replay_again = True
        self.machine.abort(branch, f"the function rejects the {error}")


def _terminal(error: BaseException, depth: int = 0) -> BaseException | None:
    """Returns the error that ends the function, or None if error is or contains a bug. It follows `raise ... from`."""
    if isinstance(error, BaseExceptionGroup):
        causes = [_terminal(inner, depth + 1) for inner in error.exceptions]
        return None if None in causes else next((c for c in causes if isinstance(c, Canceled)), causes[0])
    if isinstance(error, CallError | Terminal | Continue) or (isinstance(error, BadSignal) and error._ref):
        return error
    cause = _terminal(error.__cause__, depth + 1) if error.__cause__ and depth < _MAX_CAUSES else None
    return error if cause is None and isinstance(error, tuple(terminal_classes)) else cause


def link_failures(errors: Sequence[BaseException]) -> None:
    """Attaches the failed calls of a batch to its first error. If that ends the function, a retry repeats them all."""
    if errors and isinstance(first := _terminal(errors[0]), CallError):
        first._siblings = tuple({e.ref: e for e in _call_errors(errors) if e.ref != first.ref}.values())


def _call_errors(errors: Iterable[BaseException]) -> Iterator[CallError]:
    for error in errors:
        if isinstance(error, BaseExceptionGroup):
            yield from _call_errors(error.exceptions)
        elif isinstance(cause := _terminal(error), CallError) and not isinstance(cause, Canceled):
            yield from (cause, *cause._siblings)


def _failure(error: BaseException) -> Ending:
    ending = Ending("fail", error_output(error, stack=False), error_reason(error, causes=False))
    if isinstance(error, CallError):  # The server ignores failures that precede the cause, so the oldest is the cause.
        ending.cause, *others = (e.ref for e in sorted((error, *error._siblings), key=lambda e: e._entry))
        ending.unhandled = tuple(others[:_MAX_UNHANDLED])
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
