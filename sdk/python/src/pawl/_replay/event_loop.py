"""The event loop of an async def function. It has no I/O, and its timers are recorded sleeps."""

from __future__ import annotations

import asyncio
import contextvars
import functools
import os
import sys
import traceback
from collections.abc import Callable, Coroutine, Generator, Iterator
from concurrent.futures import Executor, Future
from types import FrameType, MethodType
from typing import TYPE_CHECKING, Any, NoReturn

from pawl._payload import explain, is_application_file, location
from pawl._replay.branches import Body, Branch, InlineBranch, Runnable, current_branch
from pawl._replay.generators import finalize, watch_collections
from pawl._replay.langgraph import foreign_graph, inside_agent, is_langchain
from pawl._replay.records import CANCELED, Promise
from pawl._replay.results import call_error, sleep_call
from pawl._replay.scope import Fork, Scope
from pawl._replay.settling import stop_loser, wind_down

if TYPE_CHECKING:
    from pawl._replay.machine import Machine

# The prefix "agents." would also match the packages of many applications.
_AGENT_FRAMEWORKS = ("pydantic_ai.", "agents.run_internal.", "agents.util._asyncio_tasks", "langgraph.pregel.")

# The functions of asyncio that read the outcome of a task on behalf of the code. Any other read by asyncio is
# bookkeeping, such as the logging callback of shield in Python 3.14, and leaves the outcome unknown to the code.
_ASYNCIO_READERS = frozenset(
    {
        "__await__",  # Future, without the C accelerator
        "__wakeup",  # Task, without the C accelerator
        "_copy_future_state",  # chained futures
        "_done_callback",  # gather
        "_inner_done_callback",  # shield
        "_on_completion",  # wait with FIRST_EXCEPTION
        "_on_task_done",  # TaskGroup
        "_run",  # Handle, which is the calling frame when the C accelerator wakes a task
        "_set_concurrent_future_state",  # chained futures
        "_wait_for_one",  # as_completed
        "staggered_race",
        "task_done",  # staggered_race
        "wait_for",
    }
)


class DirectExecutor(Executor):
    """Runs work on the calling thread. It is the only executor that a function's event loop accepts."""

    def submit(self, work: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        future: Future[Any] = Future()
        try:
            future.set_result(work(*args, **kwargs))
        except Exception as error:
            future.set_exception(error)
        return future


class TaskBranch(Branch):
    """A branch of an async def function: an asyncio task."""

    asynchronous = True
    in_failing_group = False  # It, or the task that cancels it, belongs to a TaskGroup with a failed task.
    task: asyncio.Task[Any] | None = None  # None after the branch has ended

    def __init__(self, loop: EventLoop, body: Body | None, context: contextvars.Context) -> None:
        super().__init__(loop.machine, body, context)
        self._loop = loop
        self._parked: asyncio.Future[None] | None = None
        if body is not None:
            self.task = asyncio.Task(self._main(), loop=loop, context=context)

    async def park(self) -> None:
        self._parked = asyncio.Future(loop=self._loop)
        try:
            await self._parked
        finally:
            self._parked = None
            if self.awaited:
                self.stop_waiting()

    def wake(self) -> None:
        if self._parked is not None and not self._parked.done():
            self._parked.set_result(None)

    def interrupt(self) -> None:
        if self.started and self.task is not None:  # Otherwise it stops at its start.
            self.interrupted = False
            asyncio.Task.cancel(self.task)

    evict = interrupt

    @property
    def is_waiting(self) -> bool:
        """A canceled task keeps its promises until it runs again."""
        return bool(self.awaited) and self._parked is not None and not self._parked.done()

    def throw(self, error: Exception) -> bool:
        """Raises an error in a task that waits for a plain future, as in a queue. Reports whether it did."""
        waiter = getattr(self.task, "_fut_waiter", None)
        if waiter is None or isinstance(waiter, asyncio.Task) or waiter.done():
            return False
        self.receive(error)
        waiter.set_exception(error)
        return True

    def woken_by(self, future: object) -> None:
        """Notes that a future wakes the task. Through a queue, an event or a lock, it depends on another branch."""
        if future is not self._parked:
            self.receive(getattr(future, "_exception", None))
            if getattr(future, "_exception", None) is not None:
                for child in getattr(future, "_children", ()):  # The future is that of a gather.
                    if isinstance(child, _Task) and child.only_feeds_gather:
                        child.abandon_wait()
            if (waker := current_branch.get()) is not None:
                self.scope.depend_on(waker.scope)

    def release(self) -> None:
        super().release()
        self.task = None


class _Task(asyncio.Task[Any]):
    """A task that the function creates. It observes how the code and asyncio's combinators use its outcome."""

    branch: TaskBranch
    deferred = False  # asyncio.wait may have listed the task as pending although it had finished.
    wrapped: Promise | None = None  # the promise of the pawl.Future that asyncio has wrapped in this task
    only_feeds_gather = False  # gather has created the task for a call or a future, so it runs no application code.
    only_waits = False  # The task runs no application code, and the code has not seen that it has finished.

    def done(self) -> bool:
        if (finished := super().done()) and self.only_waits and not _called_from("asyncio.", "pawl."):
            self.note_observed()
        return finished

    def cancelled(self) -> bool:
        if self.only_waits and super().done() and not _called_from("asyncio.", "pawl."):
            self.note_observed()
        return super().cancelled()

    def add_done_callback(self, callback: Any, /, *, context: Any = None) -> None:
        if self.only_waits and not _called_from("asyncio.", "pawl."):
            self.note_observed()
        super().add_done_callback(callback, context=contextvars.copy_context() if context is None else context)

    def note_observed(self) -> None:
        """Makes the task's message final, because a replay without that message could take another path."""
        self.only_waits, self.branch.promise.returnable = False, None

    def __await__(self) -> Generator[Any, None, Any]:
        try:
            return (yield from super().__await__())
        except Exception as error:
            _receive(error)
            raise
        finally:
            self._note_read()

    def _note_read(self) -> None:
        if self.done() and (reader := current_branch.get()) is not None:
            self.branch.promise.reads += 1
            reader.read(self.branch.promise)
            reader.machine.arrivals.take(self.branch.promise)

    def result(self) -> Any:
        if _is_bookkeeping():
            return super().result()
        self._note_read()
        if self.done() and not self.cancelled():
            _receive(super().exception())
        return super().result()

    def exception(self) -> BaseException | None:
        error = super().exception()
        if _is_bookkeeping():
            return error
        if not self.branch.doomed:  # gather also retrieves the errors that it discards.
            self._note_read()
        if error is not None and _called_from(asyncio.TaskGroup.__module__, "anyio."):
            _receive(error)
            self.branch._loop.group_is_failing = True
        return error

    def cancel(self, msg: Any = None) -> bool:
        if self.deferred:
            if self.only_waits and super().exception() is None:
                self.branch.promise.returnable = self.branch.last_awaited
            self.branch.machine.arrivals.discard(self.branch.promise)
        if not _called_from("anyio."):
            return self._cancel(msg)
        # AnyIO cancels tasks in the order of a set, which differs between runs. They must wake in creation order.
        runnable = self.branch.machine.runnable
        queued, canceled = len(runnable), self._cancel(msg)
        wakeups = [runnable.pop() for _ in range(len(runnable) - queued)]
        self.branch._loop.wakeups += [(self.branch.promise.serial, item) for item in reversed(wakeups)]
        return canceled

    def _cancel(self, msg: Any) -> bool:
        """Lets a shielded block finish, and the tasks of a failing TaskGroup get the results of their effects."""
        branch = self.branch
        caller = current_branch.get() or branch
        if caller is branch:
            return super().cancel(msg)
        branch.scope.joined = True
        branch.in_failing_group |= branch._loop.group_is_failing or getattr(caller, "in_failing_group", False)
        if branch.in_failing_group and any(p.branch is not None and p.owner is branch for p in branch.awaited):
            stop_loser(caller, branch.promise)
            return True
        gently = branch.in_failing_group or branch.shields > caller.shields
        return (gently and wind_down(branch)) or super().cancel(msg)

    def abandon_wait(self) -> None:
        """Leaves the message of the task unread, because its gather has failed and discards all results."""
        self.only_feeds_gather, promise = False, self.branch.last_awaited
        if promise is None or promise.call is None or self.cancelled():
            return
        if not self.done():
            self.branch.stop_waiting()
        elif super().exception() is None and not promise.call.replies_on_read:
            promise.reads -= 1
        self.branch.machine.abandoned.add(self.branch.machine, promise)

    def end_branch(self) -> None:
        branch, machine = self.branch, self.branch.machine
        branch.promise.error = None if self.cancelled() else super().exception()
        if self.cancelled():
            for promise in list(branch.owned):
                machine.abandon_callback(branch, promise)
                machine.abandoned.add(machine, promise)
            if self.wrapped is not None:  # The task may have been canceled before it began to wait.
                machine.abandoned.add(machine, self.wrapped)
        elif branch.promise.error is None:
            machine.abandoned.track_result(machine, branch.promise, super().result())
        machine.exit(branch)

    def remove_done_callback(self, callback: Any, /) -> int:
        self.branch.promise.lost |= not self.done()  # asyncio.wait has returned without this task.
        if not self.done():
            self.branch.machine.stop_awaiting(self.branch.promise)
        elif (reader := current_branch.get()) is not None:
            reader.scope.depend_on(self.branch.scope)
        return super().remove_done_callback(callback)


class _Shield(asyncio.Future[Any]):
    """The future that asyncio.shield returns in a forward-only execution."""

    inner: object

    def cancel(self, msg: Any = None) -> bool:
        if canceled := super().cancel(msg):
            for task, scope in _sources(self.inner):
                scope.shielded = True
                # Only the direct task becomes lost. The others pass their outcomes to a future that nobody awaits.
                direct = task is self.inner and scope is task.branch.scope
                task.branch.machine._repeats.add_branch(scope, discarded=not direct)
        return canceled


def _sources(future: object) -> Iterator[tuple[_Task, Scope]]:
    """Yields the tasks and branches whose outcomes a future forwards, through any number of gathers and shields."""
    if isinstance(future, _Task):
        for promise in (future.branch.promise, future.wrapped):
            if promise is not None and promise.opens_scope and promise.scope is not None:
                yield future, promise.scope
    for child in (future.inner,) if isinstance(future, _Shield) else getattr(future, "_children", ()):
        yield from _sources(child)


@functools.cache
def _watch_gather() -> None:
    """Makes a gather that fails in a forward-only execution discard the outcomes of its other tasks."""

    def set_exception(gather: asyncio.Future[Any], error: BaseException) -> None:
        asyncio.Future.set_exception(gather, error)
        if isinstance(loop := gather.get_loop(), EventLoop) and loop.machine.forward_only:
            for task, scope in _sources(gather):
                if task.branch.promise.error is not error:
                    loop.machine._repeats.add_branch(scope, discarded=True)

    vars(asyncio.tasks)["_GatheringFuture"].set_exception = set_exception


def waiting_frames() -> Iterator[FrameType]:
    """Yields the frames of the tasks that have started the current task, innermost first.

    An async HTTP client connects in its own task, whose stack does not contain the application's call.
    """
    branch = current_branch.get()
    while branch is not None and isinstance(branch := branch.promise.owner, TaskBranch):
        yield from reversed(_suspended_frames(branch))


def _suspended_frames(branch: TaskBranch) -> list[FrameType]:
    frames: list[FrameType] = []
    awaited: Any = branch.task and branch.task.get_coro()
    while frame := getattr(awaited, "cr_frame", None) or getattr(awaited, "gi_frame", None):
        frames.append(frame)
        awaited = getattr(awaited, "cr_await", None) or getattr(awaited, "gi_yieldfrom", None)
    return frames


def waiting_location(branch: Branch) -> str:
    """Returns a suffix for a message that names the application's line at which a task waits, if there is one."""
    frames = _suspended_frames(branch) if isinstance(branch, TaskBranch) else []
    return location(traceback.StackSummary.extract((frame, frame.f_lineno) for frame in frames))


def caller_location() -> str:
    """Returns a suffix for a message that names the application's line, even if a library has started this task."""
    frames = reversed(list(_calling_frames()))
    return location(traceback.StackSummary.extract((frame, frame.f_lineno) for frame in frames))


def calling_line() -> str:
    """Returns the application's innermost line as FILE:LINE, or an empty string if it is unknown."""
    for frame in _calling_frames():
        if is_application_file(file := frame.f_code.co_filename):
            return f"{os.path.basename(file).encode(errors='replace').decode()}:{frame.f_lineno}"
    return ""


def _calling_frames() -> Iterator[FrameType]:
    """Yields the frames of the current branch and of the tasks that have started it, innermost first."""
    for frame, _ in traceback.walk_stack(sys._getframe()):
        if frame.f_code is _Callback.resume.__code__ or frame.f_code is InlineBranch.resume.__code__:
            break
        yield frame
    yield from waiting_frames()


def _receive(error: BaseException | None) -> None:
    if (branch := current_branch.get()) is not None:
        branch.receive(error)


def _wrapped_promise(coro: Any) -> Promise | None:
    """Returns the promise of a pawl.Future if the coroutine is its wrapper from asyncio.ensure_future."""
    if getattr(coro, "__name__", "") != "_wrap_awaitable":
        return None
    frame = getattr(coro, "cr_frame", None) or coro.gi_frame
    promise = getattr(frame.f_locals.get("awaitable"), "_promise", None)
    return promise if isinstance(promise, Promise) else None


def _called_from(*prefixes: str) -> bool:
    """Reports whether the current method was called by a module whose name has one of the prefixes."""
    return str(sys._getframe(2).f_globals.get("__name__")).startswith(prefixes)


def _is_bookkeeping() -> bool:
    """Reports whether asyncio called the current method for its own purposes, and not on behalf of the code."""
    caller = sys._getframe(2)
    return caller.f_code.co_name not in _ASYNCIO_READERS and str(caller.f_globals.get("__name__")).startswith(
        "asyncio."
    )


def _is_cancel_scope(value: object) -> bool:
    """Reports whether the value is an anyio.CancelScope, without importing that optional package."""
    return isinstance(value, getattr(sys.modules.get("anyio"), "CancelScope", ()))


_SHIELD, _GATHER, _TASK_GROUP = asyncio.shield.__code__, asyncio.gather.__code__, asyncio.TaskGroup.create_task.__code__


def _combinator() -> FrameType | None:
    """Returns the frame of the shield, gather or TaskGroup that creates a task, through up to two other functions."""
    frame = sys._getframe(2)
    for _ in range(3):
        if frame.f_code in (_SHIELD, _GATHER, _TASK_GROUP):
            return frame
        frame = frame.f_back or frame
    return None


@functools.cache
def _order_as_completed() -> None:
    """Makes asyncio.as_completed start coroutines in the given order in a function. It would use that of a set."""
    original: Callable[..., Any] = asyncio.as_completed

    @functools.wraps(original)
    def as_completed(fs: Any, **options: Any) -> Any:
        if current_branch.get() is not None:
            fs = [asyncio.ensure_future(awaitable) for awaitable in dict.fromkeys(fs)]
        return original(fs, **options)

    asyncio.as_completed = as_completed


@functools.cache
def _order_wait() -> None:
    """Makes asyncio.wait return its finished tasks in the arrival order of their messages.

    It replaces the private function behind asyncio.wait, so that it also covers `from asyncio import wait`.
    """
    original = vars(asyncio.tasks)["_wait"]

    async def wait(fs: Any, timeout: float | None, return_when: str, loop: Any) -> Any:
        if isinstance(loop, EventLoop):
            _mark_supervised(sys._getframe(1).f_back, fs)
        if timeout is not None and isinstance(loop, EventLoop):
            timeout = _stable_timeout(sys._getframe(1).f_back, timeout)
        if not isinstance(loop, EventLoop):
            return await original(fs, timeout, return_when, loop)
        if return_when != asyncio.FIRST_COMPLETED:
            for task in fs:
                if isinstance(task, _Task) and task.branch.promise.returnable is None:  # It has not been canceled.
                    task.note_observed()
            return await original(fs, timeout, return_when, loop)
        tasks = {f.branch.promise: f for f in fs if isinstance(f, _Task) and not f.branch.promise.callback}
        deferred = loop.machine.arrivals.defer_among(loop.machine, list(tasks))
        proxies = {tasks[promise]: loop.create_future() for promise in deferred}
        for promise in deferred:
            promise.callback = functools.partial(proxies[tasks[promise]].set_result, None)
        try:
            finished, _ = await original({proxies.get(f, f) for f in fs}, timeout, return_when, loop)
        finally:
            for promise in deferred:
                promise.callback, promise.lost = None, True
                tasks[promise].deferred = True
        done = {f for f in fs if proxies.get(f, f) in finished}
        for promise, task in tasks.items():
            if task in done and (reader := current_branch.get()) is not None:
                reader.scope.depend_on(task.branch.scope)
                loop.machine.arrivals.take(promise)
        oldest_first = sorted(tasks, key=lambda promise: promise.serial)
        loop.machine.arrivals.concurrent.compare(oldest_first)
        for promise in oldest_first:
            if tasks[promise] not in done:
                _compare_orders(tasks[promise])
        return done, set(fs) - done

    vars(asyncio.tasks)["_wait"] = wait


def _compare_orders(pending: _Task) -> None:
    """Checks whether asyncio.wait would have listed a pending task as done under the code order."""
    branch = pending.branch
    if pending.deferred:
        branch.machine.arrivals.note_difference(branch.promise.last_read)
    elif branch.last_awaited is not None and not branch.last_awaited.ended:
        branch.machine.arrivals.compare_orders(branch.last_awaited)


def _mark_supervised(caller: FrameType | None, tasks: Any) -> None:
    """Marks the tasks that an agent framework passes to asyncio.wait.

    The framework waits for the pending tasks again or cancels them, so their calls do not have unknown outcomes.
    """
    if caller is not None and str(caller.f_globals.get("__name__")).startswith(_AGENT_FRAMEWORKS):
        for task in tasks:
            if isinstance(task, _Task) and task.branch.promise.opens_scope:
                task.branch.scope.supervised = True


def _stable_timeout(caller: FrameType | None, timeout: float) -> float:
    """Returns the whole interval for Pydantic AI's stream debouncing, which subtracts real time from it."""
    if caller is None or not str(caller.f_globals.get("__name__")).startswith("pydantic_ai."):
        return timeout
    return float(caller.f_locals.get("soft_max_interval", timeout))


class _Callback(asyncio.Handle):
    __slots__ = ()

    inline = True
    _loop: EventLoop

    def resume(self) -> None:
        if self._cancelled:
            return
        loop = self._loop
        asyncio._set_running_loop(loop)
        sys.set_asyncgen_hooks(None, finalize)
        if (sampler := loop.machine.sampler) is not None:
            sampler.start(loop.machine)
        try:
            self._run()
        except BaseException as error:
            loop.machine.stall(explain(error), error=error)
        finally:
            if sampler is not None:
                sampler.stop()
            loop.group_is_failing, loop.batch = False, None
            asyncio._set_running_loop(None)
            sys.set_asyncgen_hooks(None, None)
            if loop.wakeups or loop.polls:
                loop.queue_deferred(polls=not isinstance(self, _CancellationPoll))


class _CancellationPoll(_Callback):
    """The callback with which AnyIO repeats a cancellation until its tasks have ended.

    It runs only after another callback. Otherwise the loop would never become idle while a task waits for its step.
    """

    group_is_failing = False

    def resume(self) -> None:
        self._loop.group_is_failing = self.group_is_failing and not self.cancelled()
        super().resume()


class _Timer:
    def __init__(self, branch: Branch, promise: Promise, when: float) -> None:
        self._branch, self._promise, self._when = branch, promise, when

    def cancel(self) -> None:
        self._promise.callback = None
        if not self._branch.machine.stopping and not self._branch.doomed:
            self._branch.machine.cancel(self._branch, self._promise)

    def cancelled(self) -> bool:
        return self._promise.dropped

    def when(self) -> float:
        return self._when


# The base class is abstract only for type checkers. Its other methods raise NotImplementedError.
_Base: Any = asyncio.AbstractEventLoop


class EventLoop(_Base):  # type: ignore[misc]
    def __init__(self, machine: Machine) -> None:
        _order_as_completed()
        _order_wait()
        watch_collections()
        self.machine = machine
        self.group_is_failing = False  # The running callback is that of a TaskGroup with a failed task.
        self.wakeups: list[tuple[int, Runnable]] = []  # of the tasks that AnyIO has canceled, with their serials
        self.polls: list[_CancellationPoll] = []
        self.batch: tuple[object, Fork] | None = None  # the gather or TaskGroup that the running callback adds tasks to

    def queue_deferred(self, polls: bool) -> None:
        """Queues the wakeups of canceled tasks, and optionally the cancellation polls."""
        self.machine.runnable.extend(item for _, item in sorted(self.wakeups, key=lambda pair: pair[0]))
        self.wakeups.clear()
        if polls:
            self.machine.runnable.extend(self.polls)
            self.polls.clear()

    def call_soon(self, callback: Callable[..., object], *args: Any, context: Any = None) -> asyncio.Handle:
        if type(callback) is MethodType and _is_cancel_scope(callback.__self__):
            self.polls.append(poll := _CancellationPoll(callback, args, self, context))
            poll.group_is_failing = self.group_is_failing
            return poll
        wakes_task = args and context and isinstance(getattr(callback, "__self__", None), asyncio.Task)
        if wakes_task and (branch := context.get(current_branch)) is not None:
            branch.woken_by(args[0])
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
                if not branch.promise.ended:
                    branch.promise.last_read = promise.record
                self.call_soon(callback, *args, context=context)
            elif args and isinstance(args[0], asyncio.Future) and not args[0].done():  # asyncio.sleep
                args[0].set_exception(self.machine.observe(call_error(promise.record)))
            else:  # A timeout has no way to raise the error.
                self.machine.defer_cancellation(call_error(promise.record))

        promise.callback = fire
        return _Timer(branch, promise, self.time() + delay)

    def call_at(self, when: float, callback: Callable[..., object], *args: Any, context: Any = None) -> _Timer:
        delay = round(when - self.time(), 7) if self.time() else when  # A rounding error must not add a millisecond.

        def expire(*args: Any) -> None:
            self.machine.clock = max(self.machine.clock, when)  # AnyIO sets another timer if the clock is earlier.
            callback(*args)

        return self.call_later(delay, expire, *args, context=context)

    def time(self) -> float:
        """Returns the time that the function has spent on timers. Unlike a real clock, it is the same in a replay."""
        return self.machine.clock

    def create_future(self) -> asyncio.Future[Any]:
        if not self.machine.forward_only or (caller := sys._getframe(1)).f_code is not _SHIELD:
            return asyncio.Future(loop=self)
        shield = _Shield(loop=self)
        shield.inner = caller.f_locals["inner"]
        return shield

    def create_task(
        self, coro: Coroutine[Any, Any, Any], *, name: str | None = None, context: Any = None, **options: Any
    ) -> asyncio.Task[Any]:
        """With the option shares_scope, the task does not change the positions of its parent's later branches."""
        parent, context = current_branch.get(), context.copy() if context else contextvars.copy_context()
        if self.machine.forward_only:
            _watch_gather()
            if "langgraph" in sys.modules and (reason := foreign_graph(sys._getframe(1))):
                self.machine.stall(reason + caller_location())
        branch = TaskBranch(self, None, context)
        branch.started = True
        branch.task = task = _Task(coro, loop=self, name=name, context=context)
        task.branch = branch
        task.add_done_callback(_Task.end_branch)
        frame, task.wrapped = _combinator(), _wrapped_promise(coro)
        task.only_waits = task.wrapped is not None or hasattr(coro, "is_pawl_call")
        if frame is not None and frame.f_code is _GATHER:
            task.only_feeds_gather = task.only_waits
        shielded = frame is not None and frame.f_code is _SHIELD
        if parent is not None and options.get("shares_scope"):
            self.machine.attach(parent, branch, parent.scope)
            return task
        self.machine.attach(parent, branch, self._item(parent, frame) if parent and frame and not shielded else None)
        branch.shields += shielded
        return task

    def _item(self, parent: Branch, frame: FrameType) -> Scope:
        """Opens the next item of a gather, or of the tasks that a TaskGroup creates without a wait in between."""
        owner = frame if frame.f_code is _GATHER else frame.f_locals["self"]
        if self.batch is None or self.batch[0] is not owner:
            fork = parent.fork(len(frame.f_locals.get("coros_or_futures", ())))
            fork.errors = None if frame.f_locals.get("return_exceptions") else []
            self.batch = owner, fork
        return self.batch[1].next_item(self.machine.received)

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        if "handle" in context:  # asyncio also reports results that nobody has read, which are not errors here.
            self.machine.stall(explain(context["exception"]), error=context["exception"])

    def run_in_executor(self, executor: Executor | None, work: Callable[..., Any], *args: Any) -> asyncio.Future[Any]:
        if not isinstance(executor, DirectExecutor) and not (inside_agent.get() and is_langchain(sys._getframe(1))):
            self._refuse()
        future = self.create_future()
        try:
            future.set_result(work(*args))
        except Exception as error:
            future.set_exception(error)
        return future

    def call_soon_threadsafe(self, callback: Callable[..., object], *args: Any, context: Any = None) -> asyncio.Handle:
        if current_branch.get() is None or not self.machine.forward_only or not is_langchain(sys._getframe(1)):
            self._refuse()
        return self.call_soon(callback, *args, context=context)

    def get_task_factory(self) -> None:
        return None

    def get_debug(self) -> bool:
        return False

    def is_running(self) -> bool:
        return True

    def is_closed(self) -> bool:
        return False

    def _refuse(self, *args: Any, **kwargs: Any) -> NoReturn:
        reason = "a function cannot use the network, processes or threads; move this code into a step"
        self.machine.stall(reason + caller_location())
        raise RuntimeError(reason)

    getaddrinfo = create_connection = create_unix_connection = create_server = _refuse
    sock_connect = add_reader = add_writer = subprocess_exec = subprocess_shell = _refuse
