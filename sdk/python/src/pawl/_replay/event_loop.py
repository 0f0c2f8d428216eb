"""The event loop of an async def function. It has no I/O, and its timers are recorded sleeps."""

from __future__ import annotations

import asyncio
import contextvars
from collections.abc import Callable, Coroutine
from typing import TYPE_CHECKING, Any, NoReturn

from pawl._payload import explain
from pawl._replay.branches import Body, Branch, current_branch
from pawl._replay.records import CANCELED, Promise
from pawl._replay.results import call_error, sleep_call

if TYPE_CHECKING:
    from pawl._replay.machine import Machine


class TaskBranch(Branch):
    """A branch of an async def function: an asyncio task."""

    asynchronous = True
    task: asyncio.Task[Any] | None = None  # None after the branch has ended

    def __init__(self, loop: EventLoop, body: Body | None, context: contextvars.Context) -> None:
        super().__init__(loop.machine, body, context)
        self._loop = loop
        self._parked: asyncio.Future[None] | None = None
        if body is not None:
            self.task = asyncio.Task(self._main(), loop=loop, context=context)

    async def park(self) -> None:
        self._parked = self._loop.create_future()
        try:
            await self._parked
        finally:
            self._parked = None
            self.stop_waiting()

    def wake(self) -> None:
        if self._parked is not None and not self._parked.done():
            self._parked.set_result(None)

    def interrupt(self) -> None:
        if self.started and self.task is not None:  # Otherwise it stops at its start.
            self.interrupted = False
            self.task.cancel()

    evict = interrupt

    def release(self) -> None:
        super().release()
        self.task = None


class _Callback(asyncio.Handle):
    inline = True
    _loop: EventLoop

    def resume(self) -> None:
        if self.cancelled():
            return
        loop = self._loop
        asyncio._set_running_loop(loop)
        try:
            self._run()
        except BaseException as error:
            loop.machine.stall(explain(error))
        finally:
            asyncio._set_running_loop(None)


class _Timer:
    def __init__(self, branch: Branch, promise: Promise, when: float) -> None:
        self._branch, self._promise, self._when = branch, promise, when

    def cancel(self) -> None:
        self._promise.callback = None
        if not self._branch.machine.stopping:
            self._branch.machine.cancel(self._branch, self._promise)

    def cancelled(self) -> bool:
        return self._promise.dropped

    def when(self) -> float:
        return self._when


# The base class is abstract only for type checkers. Its other methods raise NotImplementedError.
_Base: Any = asyncio.AbstractEventLoop


class EventLoop(_Base):  # type: ignore[misc]
    def __init__(self, machine: Machine) -> None:
        self.machine = machine

    def call_soon(self, callback: Callable[..., object], *args: Any, context: Any = None) -> asyncio.Handle:
        handle = _Callback(callback, args, self, context)
        self.machine.runnable.append(handle)
        return handle

    def call_later(self, delay: float, callback: Callable[..., object], *args: Any, context: Any = None) -> _Timer:
        branch = current_branch.get()
        assert branch is not None
        self.machine.enter(branch)
        promise = self.machine.call(branch, sleep_call(delay))
        context = context or contextvars.copy_context()

        def fire() -> None:
            assert promise.record is not None
            if promise.dropped:
                return
            if promise.record.outcome != CANCELED:
                self.call_soon(callback, *args, context=context)
            elif args and isinstance(args[0], asyncio.Future) and not args[0].done():  # asyncio.sleep
                args[0].set_exception(self.machine.observe(call_error(promise.record)))
            else:  # A timeout has no way to raise the error.
                self.machine.defer_cancellation(call_error(promise.record))

        promise.callback = fire
        return _Timer(branch, promise, delay)

    # The clock always shows 0, so that a deadline is also a delay.
    call_at = call_later

    def time(self) -> float:
        return 0.0

    def create_future(self) -> asyncio.Future[Any]:
        return asyncio.Future(loop=self)

    def create_task(
        self, coro: Coroutine[Any, Any, Any], *, name: str | None = None, context: Any = None, **_: Any
    ) -> asyncio.Task[Any]:
        parent, context = current_branch.get(), context.copy() if context else contextvars.copy_context()
        branch = TaskBranch(self, None, context)
        branch.started = True
        branch.task = asyncio.Task(coro, loop=self, name=name, context=context)
        branch.task.add_done_callback(lambda _: self.machine.exit(branch))
        self.machine.attach(parent, branch)
        return branch.task

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        if "handle" in context:  # asyncio also reports results that nobody has read, which are not errors here.
            self.machine.stall(explain(context["exception"]))

    def get_debug(self) -> bool:
        return False

    def is_running(self) -> bool:
        return True

    def is_closed(self) -> bool:
        return False

    def _refuse(self, *args: Any, **kwargs: Any) -> NoReturn:
        reason = "a function cannot use the network, processes or threads; move this code into a step"
        self.machine.stall(reason)
        raise RuntimeError(reason)

    run_in_executor = getaddrinfo = create_connection = create_unix_connection = create_server = _refuse
    sock_connect = add_reader = add_writer = subprocess_exec = subprocess_shell = call_soon_threadsafe = _refuse
