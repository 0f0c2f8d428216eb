"""Runs the body of a function on a machine, and decides how the function ends."""

import asyncio
import contextvars
import logging
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from typing import Any

from pawl._errors import CallError, Canceled, PayloadError, Terminal
from pawl._payload import Signature, describe_error, explain, message_of
from pawl._replay.branches import Branch, Stop
from pawl._replay.defaults import decode_input
from pawl._replay.machine import Machine
from pawl._replay.matcher import Matcher
from pawl._replay.outbox import Ending
from pawl._replay.records import COMPLETED, Call, Promise
from pawl._replay.results import call_error
from pawl._threads import log
from pawl._tracing import NO_TRACE, TraceContext, attach_trace
from pawl.api.v1.function_pb2 import RecordedCall

# A function stalls if it runs for this long without waiting for a call.
BLOCK_SECONDS = 10
BLOCKED = f"the function blocked for {BLOCK_SECONDS}s outside a step; move I/O, locks and long computations into a step"

current_invocation: contextvars.ContextVar["Invocation | None"] = contextvars.ContextVar("pawl.function", default=None)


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


class Invocation:
    """One run of a function."""

    def __init__(
        self,
        code: Code,
        execution_id: str,
        input: str,
        calls: Sequence[RecordedCall],
        known: int,
        declares: Callable[[str], bool],
        trace: TraceContext = NO_TRACE,
    ) -> None:
        self.code = code
        self.execution_id = execution_id
        self.compensations: list[Call] = []
        self.guards: dict[str, bool] = {}
        self.unread: dict[Promise, None] = {}  # spawned branches whose exception nobody has received
        self.quiet = False  # Discard all log records.
        self._input = input
        self._trace = trace
        self._fresh = not calls
        self.machine = Machine(Matcher(declares, code.dropped), calls, known, code.asynchronous)
        self.machine.spawn(None, self._main)

    async def _main(self, branch: Branch) -> None:
        current_invocation.set(self)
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
        try:
            arguments = decode_input(branch, code.signature, self._input)
        except PayloadError as error:
            if self._fresh:
                return _failure(PayloadError(f"input: {error}"))
            machine.abort(branch, f"the recorded input does not fit the function's parameters: {error}")
        except Exception as error:  # A validator has a bug.
            machine.abort(branch, f"the validation of the input raised {explain(error)}")
        try:
            value = await code.body(**arguments) if code.asynchronous else code.body(**arguments)
        except BaseException as error:
            if machine.stopping and isinstance(error, Stop | asyncio.CancelledError):
                raise
            machine.enter(branch)
            return await self._conclude(branch, error)
        try:
            return Ending("return", code.signature.result.encode(value))
        except PayloadError as error:
            return _failure(PayloadError(f"output: {error}"))

    async def _conclude(self, branch: Branch, error: BaseException) -> Ending:
        cause = _terminal(error)
        if cause is None:
            self.machine.abort(branch, f"the function raised an exception that is not terminal: {explain(error)}")
        if isinstance(cause, Continue):
            self.machine.drop_all(unused=True)
            return Ending("continue", cause.args[0])
        await self._compensate(branch)
        return Ending("canceled") if isinstance(cause, Canceled) else _failure(cause)

    async def _compensate(self, branch: Branch) -> None:
        machine = self.machine
        await machine.settle(branch)
        if self.compensations:
            machine.drop_all(unused=False)  # In a replay, an unused record may be a running compensation.
        for call in self.compensations[::-1]:
            record = (await machine.wait(branch, machine.call(branch, call))).record
            if record is not None and record.outcome != COMPLETED:
                log.error("compensation failed in execution %s: %s", self.execution_id, call_error(record))


def _terminal(error: BaseException) -> BaseException | None:
    """Returns the error that ends the function, or None if error is or contains a bug."""
    if isinstance(error, BaseExceptionGroup):
        causes = [_terminal(inner) for inner in error.exceptions]
        return None if None in causes else next((c for c in causes if isinstance(c, Canceled)), causes[0])
    return error if isinstance(error, CallError | Terminal | Continue) else None


def _failure(error: BaseException) -> Ending:
    cause = error.ref if isinstance(error, CallError) else ""
    return Ending("fail", describe_error(error), message_of(error) or type(error).__name__, cause)


_filtering = False


def silence_replays() -> None:
    """Makes all loggers discard the records of a function that is replaying. Later calls have no effect."""
    global _filtering
    if _filtering:
        return
    _filtering, create = True, logging.getLogRecordFactory()

    def create_record(*args: Any, **kwargs: Any) -> logging.LogRecord:
        record, invocation = create(*args, **kwargs), current_invocation.get()
        if invocation is not None and (invocation.quiet or invocation.machine.replaying):
            record.levelno = logging.NOTSET - 1  # No handler accepts this level.
        return record

    logging.setLogRecordFactory(create_record)
