"""The branches of a function. Each runs a coroutine, and the subclasses differ in the way in which they wait."""

from __future__ import annotations

import asyncio
import contextvars
import sys
import threading
import types
from collections.abc import Awaitable, Callable, Generator
from typing import TYPE_CHECKING, Any, NoReturn, Protocol

from pawl._errors import Canceled
from pawl._replay.failures import newest_failure
from pawl._replay.records import Call, Promise
from pawl._replay.scope import Fork, Scope
from pawl._threads import run_in_thread, run_to_end

if TYPE_CHECKING:
    from pawl._replay.machine import Machine

Body = Callable[["Branch"], Awaitable[Any]]

current_branch: contextvars.ContextVar[Branch | None] = contextvars.ContextVar("pawl.branch", default=None)

# A branch that is unloaded may make this many calls before its exception handlers are skipped.
_MAX_REFUSALS = 100
_NO_CONTEXT = contextvars.Context()


class Stop(BaseException):
    """Unwinds a branch that is canceled or unloaded. `except Exception` does not catch it."""


class Runnable(Protocol):
    """An item in the queue of a machine."""

    inline: bool  # resume runs user code on the calling thread

    def resume(self) -> None: ...


class CodeSampler(Protocol):
    """Observes the code of a function; see sampler.py."""

    def has_budget(self) -> bool:
        """Reports whether a new run should use the sampler."""

    def start(self, machine: Machine) -> None:
        """Must be called before the current thread runs function code."""

    def stop(self) -> None:
        """Must be called before the current thread waits or does other work."""


class Branch:
    inline = True
    asynchronous = False  # The code of the branch awaits its calls.
    scope: Scope  # set by Machine.attach; a branch of a batch changes it for each item

    def __init__(self, machine: Machine, body: Body | None, context: contextvars.Context) -> None:
        self.machine = machine
        self.promise = Promise(branch=self)
        self.owned: dict[Promise, None] = {}
        self.last_awaited: Promise | None = None  # set if the latest wait was for a single signal or request
        self.awaited: tuple[Promise, ...] = ()
        self.started = False
        self.canceled = False
        self.interrupted = False  # The branch must stop when it runs next.
        self.doomed = False  # The function has failed, so the branch stops at its next call.
        self.winding_down = False  # It stops at its next call, but its clean-up code may make calls.
        self.last_effect: Promise | None = None  # the effect whose result it has read last
        self.shields = 0  # the depth of pawl.shield
        self.cancellations_seen = 0  # Its new calls are interrupted while the machine has more.
        self._queued = False
        self._refusals = 0
        self._body = body
        self._context = context
        context.run(current_branch.set, self)

    def park(self) -> Awaitable[None]:
        """Lets other branches run until this one is woken."""
        raise NotImplementedError

    def resume(self) -> None:
        raise NotImplementedError

    def wake(self) -> None:
        if not self._queued:
            self._queued = True
            self.machine.runnable.append(self)

    def interrupt(self) -> None:
        """Makes a waiting branch raise its stop exception."""
        self.stop_waiting()
        self.wake()

    def evict(self) -> None:
        """Ends the branch while the function is unloaded. The machine has deleted all branches from its queue."""
        self._queued = False
        if self.started:
            self.wake()
        else:
            self.machine.exit(self)

    def release(self) -> None:
        """Breaks the reference cycles of a branch that has ended."""
        self.promise.branch, self._context = None, _NO_CONTEXT

    @property
    def is_waiting(self) -> bool:
        return bool(self.awaited)

    def stop_waiting(self) -> None:
        for promise in self.awaited:
            if self in promise.waiters:
                promise.waiters.remove(self)
        self.awaited = ()

    def must_stop(self) -> bool:
        """Reports whether the branch may make no further call that waits."""
        return self.machine.forced or ((self.doomed or self.winding_down) and not self.shields)

    def fork(self, items: int = 0) -> Fork:
        """Opens a single branch or a batch."""
        self.scope.joined |= self.canceled or self.doomed or self.winding_down
        return Fork(self.scope, self.machine.received, items, self._handled_failure())

    def locate(self, call: Call) -> None:
        """Records in a call where it is made, and which outcomes it may depend on."""
        scope = self.scope
        call.scope = call.scope or scope
        call.joined = scope.joined or self.canceled or self.doomed or self.winding_down
        if scope.seen:
            call.seen_failure, call.handler = scope.seen, self._handled_failure() == scope.seen

    def _handled_failure(self) -> int:
        error = sys.exception()
        return (0 if error is None else newest_failure(error)) or self.scope.handles

    def read(self, promise: Promise) -> None:
        """Notes that the code of this branch gets the outcome of a call or a branch."""
        if (source := promise.scope) is not None and source is not self.scope:
            self.scope.depend_on(source)
            source.lost &= not promise.opens_scope
        self.machine.unread_errors.pop(promise, None)
        self.machine.abandoned.unread_branches.pop(promise, None)

    def receive(self, error: BaseException | None) -> None:
        """Notes that the code of this branch gets an exception."""
        if error is not None:
            self.scope.seen = max(self.scope.seen, newest_failure(error))
        if isinstance(error, Canceled):
            self.scope.joined = True
            self.cancellations_seen = self.machine.cancellations
            self.machine.unhandled_cancellation = False
            if self.machine.cancellation_watch is not None and self.machine.forward_only:
                self.machine.cancellation_watch.receive(error)
            if error in self.machine.skipped_work:  # It stands for all branches that this one has waited for.
                self.machine.skipped_work.clear()
        elif isinstance(error, BaseExceptionGroup):
            for inner in error.exceptions:
                self.receive(inner)

    def quit(self) -> NoReturn:
        if self.winding_down:  # Its clean-up code is not interrupted as well.
            self.cancellations_seen = self.machine.cancellations
        self.interrupted = self.winding_down = False
        self.scope.joined = True
        self._refusals += self.machine.stopping
        if self._refusals > _MAX_REFUSALS:
            _skip_handlers()
        raise asyncio.CancelledError if self.asynchronous else Stop

    async def _main(self) -> None:
        self.started = True
        machine, promise, body, self._body = self.machine, self.promise, self._body, None
        try:
            try:
                if machine.stopping or self.interrupted or body is None:
                    self.quit()
                promise.value = await body(self)
            except (Stop, asyncio.CancelledError):
                promise.dropped = True
            except BaseException as error:
                promise.error = error
            if self.canceled and not machine.stopping:  # Wait for the clean-up code of the branches that it owns.
                self.interrupted = False
                for owned in [p for p in self.owned if p.branch is not None and p.branch.canceled]:
                    await machine.wait(self, owned)
        except (Stop, asyncio.CancelledError):
            pass
        finally:
            machine.exit(self)


def start_turn(turn: Callable[[], object], inline: bool) -> None:
    """Starts a machine's code without a scheduler. An inline turn runs user code, and any other wakes a thread."""
    if inline:
        run_in_thread(turn)
    else:
        turn()


def _skip_handlers() -> None:
    """Ends a loop that catches BaseException and calls again, by raising Stop in the first line of its handler."""

    def trace(frame: types.FrameType, event: str, argument: Any) -> Any:
        if event == "line":
            raise Stop
        return trace

    frame: types.FrameType | None = sys._getframe()
    while frame is not None and frame.f_code is not Branch._main.__code__:
        if not frame.f_globals.get("__name__", "").startswith("pawl."):
            frame.f_trace = trace
        frame = frame.f_back
    sys.settrace(lambda *_: None)


class ThreadBranch(Branch):
    """A branch of a def function. It has a thread, which blocks while the branch waits."""

    inline = False

    def __init__(self, machine: Machine, body: Body, context: contextvars.Context) -> None:
        super().__init__(machine, body, context)
        self._turn = threading.Lock()
        self._turn.acquire()

    async def park(self) -> None:
        if (sampler := self.machine.sampler) is not None:
            sampler.stop()
        if not self.machine.dispatch(self):
            self._turn.acquire()
        self._queued = False
        self.machine.thread = threading.get_ident()
        if sampler is not None:
            sampler.start(self.machine)

    def resume(self) -> None:
        if self.started:
            self._turn.release()
        else:
            run_in_thread(self._run, self._refuse)

    def _refuse(self) -> None:
        self.machine.stall("the worker cannot start a thread for a branch; set a limit in pawl.each")
        self.machine.dispatch()  # Unloading frees the threads of the other branches.

    def _run(self) -> None:
        self._queued = False
        self.machine.thread = threading.get_ident()
        if (sampler := self.machine.sampler) is not None:
            sampler.start(self.machine)
        self._context.run(run_to_end, self._main())
        if sampler is not None:
            sampler.stop()
        self.machine.dispatch()


class InlineBranch(Branch):
    """A branch of a def function that runs only code of the SDK, and therefore needs no thread."""

    def _handled_failure(self) -> int:
        return self.scope.handles  # The thread's current exception belongs to another branch.

    @types.coroutine
    def park(self) -> Generator[None, None, None]:
        yield

    def resume(self) -> None:
        self._queued = False
        if not self.started:
            self._coroutine = self._main()
        try:  # noqa: SIM105
            self._context.run(self._coroutine.send, None)
        except StopIteration:
            pass
