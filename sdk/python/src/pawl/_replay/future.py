"""Futures, and the bridge between blocking and awaited calls."""

from __future__ import annotations

from collections.abc import Coroutine, Generator
from typing import Any, Generic, TypeVar

from pawl._errors import BadSignal, Dropped, PayloadError
from pawl._payload import Decoder, decoder_of, shorten
from pawl._replay.branches import Branch, current_branch
from pawl._replay.defaults import decode_result
from pawl._replay.invocation import current_invocation
from pawl._replay.records import CANCELED, COMPLETED, SIGNAL, Call, Promise
from pawl._replay.results import call_error
from pawl._replay.validation import renamed_output
from pawl._threads import log, run_to_end
from pawl.api.v1.function_pb2 import CallNote

T_co = TypeVar("T_co", covariant=True)


def enter(operation: str) -> Branch:
    """Returns the calling branch."""
    branch = current_branch.get()
    if branch is None:
        raise RuntimeError(f"{operation} works only in a @pawl.function, and not in a step or outside a worker")
    branch.machine.enter(branch)
    return branch


class _Awaited(Coroutine[Any, Any, Any]):
    """A call in an async def function. A missing await would skip the call, so it stalls the function."""

    __slots__ = ("__weakref__", "_coroutine", "_errors", "_machine", "_name", "_used")

    is_pawl_call = True

    def __init__(self, branch: Branch, name: str, coroutine: Coroutine[Any, Any, Any]) -> None:
        self._machine, self._name, self._coroutine, self._used = branch.machine, name, coroutine, False
        self._errors = self._machine.errors

    def __await__(self) -> Generator[Any, None, Any]:
        self._used = True
        return self._coroutine.__await__()

    def send(self, value: Any) -> Any:
        self._used = True
        return self._coroutine.send(value)

    def throw(self, *error: Any) -> Any:
        self._used = True
        return self._coroutine.throw(*error)

    def close(self) -> None:
        self._used = True
        self._coroutine.close()

    def __del__(self) -> None:
        if not self._used:
            self._coroutine.close()
            if self._errors == self._machine.errors:  # Otherwise the error of another call has prevented the await.
                self._machine.stall(f"the async def function calls {self._name} without await")


def perform(branch: Branch, name: str, coroutine: Coroutine[Any, Any, Any]) -> Any:
    """Returns the result in a def function, and an awaitable in an async def function."""
    return _Awaited(branch, name, coroutine) if branch.asynchronous else run_to_end(coroutine)


async def invoke(call: Call, decoder: Decoder) -> Any:
    """Makes a call and waits for its result."""
    branch = enter(call.name)  # In an async def function, another task may await the call.
    promise = branch.machine.call(branch, call)
    try:
        await branch.machine.wait(branch, promise)
    except BaseException:
        _drop_interrupted(branch, promise)
        raise
    return outcome(branch, promise, decoder)


async def wait_or_drop(branch: Branch, promise: Promise) -> None:
    """Waits for a call, and drops it if the wait is interrupted."""
    try:
        await branch.machine.wait(branch, promise)
    except BaseException:
        _drop_interrupted(branch, promise)
        raise


def _drop_interrupted(branch: Branch, promise: Promise) -> None:
    """Drops the call of a task that asyncio has canceled."""
    if not branch.machine.stopping and not branch.doomed:
        branch.machine.cancel(branch, promise)


def outcome(branch: Branch, promise: Promise, decoder: Decoder | None) -> Any:
    """Returns the result of a promise that has ended, or raises its error."""
    branch.read(promise)
    if promise.dropped:
        if branch.must_stop():
            branch.quit()
        raise Dropped("the future was canceled")
    if (record := promise.record) is None or decoder is None:
        if (invocation := current_invocation.get()) is not None:
            invocation.unread.pop(promise, None)
        if promise.error is not None:
            branch.receive(promise.error)
            raise promise.error
        return promise.value
    if branch.machine.unread.pop(record, None) is not None:
        branch.last_effect = promise
        if record.earlier_error and not branch.machine.replaying:
            log.warning("call %s: %s", record.ref, record.earlier_error)
    if record.outcome == CANCELED and branch.must_stop():
        branch.quit()
    if record.outcome != COMPLETED:
        if record.keeps_signal:
            branch.machine.kept_timeouts[record] = branch
        branch.receive(failure := branch.machine.observe(call_error(record)))
        raise failure
    if record.result_history:
        owns = promise.call is None or not promise.call.foreign
        if problem := renamed_output(record, decoder, owns):
            branch.machine.abort(branch, problem, mismatch=True)
    try:
        return decode_result(branch, record, decoder)
    except PayloadError as error:
        if record.kind == SIGNAL:
            bad = BadSignal(record.name, decoder_of(Any).decode(record.output), str(error))
            bad._ref = record.ref
            if branch.machine.forward_only and not record.listed_as_bad:
                record.listed_as_bad = True
                note = CallNote(ref=record.ref, kind=CallNote.ACCEPTED, reason=shorten(str(error)))
                branch.machine.outbox.append(note)
            raise bad from None
        branch.machine.abort(
            branch, f"the recorded result of {record.ref} does not fit its type: {error}", mismatch=True
        )


class Future(Generic[T_co]):
    """The result of a call or a branch that may not have ended. An async def function awaits it.

    A function that returns first waits for its open effects, unless they have lost a `select` or a `race`.
    """

    def __init__(self, branch: Branch, promise: Promise, decoder: Decoder | None) -> None:
        self._machine, self._promise, self._decoder = branch.machine, promise, decoder

    def result(self) -> T_co:
        """Waits for the result, and returns it or raises the error. After `cancel`, it raises `Dropped`."""
        branch = self._enter()
        if branch.asynchronous and not self._promise.ended:
            self._machine.abort(branch, "an async def function must await a future instead of calling its result()")
        if branch.asynchronous:
            self._machine.arrivals.take(self._promise)  # This method cannot yield.
        return run_to_end(self._get())

    def __await__(self) -> Generator[Any, None, T_co]:
        return self._get().__await__()

    def done(self) -> bool:
        """Reports whether the result is ready. The answer changes only while the branch waits for something."""
        branch = self._enter()
        if self._promise.ended:
            self._machine.mark_read(branch, self._promise)
        else:
            self._machine.abandoned.track_poll(self._machine, self._promise)
            self._machine.stop_awaiting(self._promise)
        return self._promise.ended > 0

    def cancel(self) -> None:
        """Drops an open call, or stops a branch and drops its calls. An unread signal returns to the inbox."""
        self._machine.cancel(self._enter(), self._promise)

    def _enter(self) -> Branch:
        branch = enter("a future")
        if branch.machine is not self._machine:
            branch.machine.abort(branch, "the function uses a future of another execution or of an earlier run")
        return branch

    async def _get(self) -> T_co:
        branch = self._enter()
        try:
            await self._machine.wait(branch, self._promise)
        except BaseException:  # A timeout or a race has interrupted the wait.
            self._machine.stop_awaiting(self._promise)
            raise
        value: T_co = outcome(branch, self._promise, self._decoder)
        return value
