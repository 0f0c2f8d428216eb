"""The threads of the SDK: one for all network I/O, and a pool for user code.

User code never runs on the I/O thread, so a busy step cannot delay the renewal of a lease. All threads start on
demand, and a forked child starts its own.
"""

import _thread
import asyncio
import concurrent.futures
import contextvars
import logging
import os
import socket
import threading
import time
from collections import deque
from collections.abc import Callable, Coroutine
from typing import Any, TypeVar

from pawl import _gevent

T = TypeVar("T")

log = logging.getLogger("pawl")

_IDLE_SECONDS = 2.0
_LATE_SECONDS = 0.02
_MAX_WAKING = 32
_WAKE_READ_BYTES = 256  # Normally only one byte is waiting.


def start_loop(name: str) -> asyncio.AbstractEventLoop:
    """Runs a new event loop on a daemon thread, until the loop is stopped."""
    loop = asyncio.SelectorEventLoop()

    def run() -> None:
        try:
            loop.run_forever()
        finally:
            loop.close()

    if _gevent.is_patched():
        _gevent.spawn_loop(run)
    else:
        threading.Thread(target=run, name=name, daemon=True).start()
    return loop


class Mailbox:
    """Passes callbacks to an event loop. Unlike with call_soon_threadsafe, a burst needs only one system call.

    A batch is one burst of callbacks, or one read from a connection. See after_batch.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.loop = loop
        self._posted: deque[tuple[Callable[..., object], tuple[Any, ...]]] = deque()
        self._woken = False
        self._in_batch = False
        self._followups: dict[Callable[[], object], None] = {}  # an ordered set
        self._context = contextvars.Context()  # Callbacks must not see the context of the code that posts them.

    def post(self, callback: Callable[..., object], *args: Any) -> None:
        """Any thread may call it. If the loop is closed, the callback never runs."""
        self._posted.append((callback, args))
        if not self._woken:
            self.wake()

    def defer(self, callback: Callable[..., object], *args: Any) -> int:
        """Like post, but the caller must arrange for a later call of wake. Returns the number of waiting callbacks."""
        self._posted.append((callback, args))
        return len(self._posted)

    def wake(self) -> None:
        """Makes the loop run the waiting callbacks. The system call releases the GIL, so it may switch threads."""
        if self._posted and not self._woken:
            self._woken = True
            try:  # noqa: SIM105  # contextlib.suppress would add three calls to each wake-up.
                self.loop.call_soon_threadsafe(self._run_posted, context=self._context)
            except RuntimeError:
                pass

    def move_to(self, other: "Mailbox") -> None:
        """Posts the waiting callbacks to another loop. This mailbox's loop must be blocked meanwhile."""
        while self._posted:
            callback, args = self._posted.popleft()
            other.post(callback, *args)

    def run_batch(self, callback: Callable[..., object], *args: Any) -> None:
        """Runs a callback, and then those that it has passed to after_batch. Only the loop's thread may call it."""
        self._in_batch = True
        try:
            callback(*args)
        finally:
            self._in_batch = False
            if self._followups:
                self._run_followups()

    def after_batch(self, callback: Callable[[], object]) -> None:
        """Runs a callback once at the end of the current batch. Only the loop's thread may call it.

        Unlike call_soon, it needs no further iteration of the loop, whose poll would release the GIL. Outside a batch,
        the callback runs in the next iteration.
        """
        if not self._in_batch and not self._followups:
            self.loop.call_soon(self._run_followups)
        self._followups[callback] = None

    def _run_followups(self) -> None:
        followups, self._followups = self._followups, {}
        for callback in followups:
            try:
                callback()
            except Exception:
                log.exception("internal error")

    def _run_posted(self) -> None:
        self._woken = False
        self.run_batch(self._run_callbacks)

    def _run_callbacks(self) -> None:
        for _ in range(len(self._posted)):
            callback, args = self._posted.popleft()
            try:
                callback(*args)
            except Exception:
                log.exception("internal error")


class Engine(Mailbox):
    """The I/O thread of a process. It owns all connections and the state of all workers, so they need no locks."""

    def __init__(self) -> None:
        # With call_soon_threadsafe, each wake-up would cost two reads, an exception and two callbacks.
        self._wake_reader, self._wake_writer = socket.socketpair()
        self._wake_reader.setblocking(False)
        self._wake_writer.setblocking(False)
        super().__init__(start_loop("pawl-io"))
        self.sockets: set[int] = set()
        self.last_step_loop: Mailbox | None = None  # the loop that has most recently run a step
        self._step_loop_lock = threading.Lock()
        self._step_loop: Mailbox | None = None
        self._tasks: set[asyncio.Task[Any]] = set()
        self.loop.call_soon_threadsafe(self.loop.add_reader, self._wake_reader, self._on_wake, context=self._context)

    def wake(self) -> None:
        if self._posted and not self._woken:
            self._woken = True
            try:  # noqa: SIM105
                self._wake_writer.send(b"\0")
            except OSError:  # A forked child may have closed the descriptor.
                pass

    def step_loop(self) -> Mailbox:
        """Returns the event loop for live replays and for workers that serve inline steps. Any thread may call it.

        They share it, because an agent's HTTP client binds its pooled connections to one loop.
        """
        with self._step_loop_lock:
            if self._step_loop is None or self._step_loop.loop.is_closed():
                self._step_loop = Mailbox(start_loop("pawl-steps"))
            return self._step_loop

    def post_result(self, callback: Callable[..., object], *args: Any) -> None:
        """Like post, for the end of a pool job.

        During a burst, the last job wakes the I/O thread. If an earlier job blocks, the next pool thread wakes it.
        """
        self.defer(callback, *args)
        if not _pool.expects_thread():
            self.wake()

    def post_to(self, mailbox: Mailbox, callback: Callable[..., object], *args: Any) -> None:
        """Posts a callback from the I/O thread to another loop, which wakes at the end of the batch.

        A thread that wakes earlier competes with the rest of the batch for the GIL.
        """
        mailbox.defer(callback, *args)
        self.after_batch(mailbox.wake)

    def submit(self, coroutine: Coroutine[Any, Any, T]) -> concurrent.futures.Future[T]:
        """Starts a task from any thread. The task starts after the callbacks that have been posted so far."""
        if self._posted:
            self.loop.call_soon_threadsafe(self._run_posted, context=self._context)
        return asyncio.run_coroutine_threadsafe(coroutine, self.loop)

    def background(self, coroutine: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        """Starts a task from the I/O thread, and protects it from the garbage collector."""
        task = self.loop.create_task(coroutine)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    def _on_wake(self) -> None:
        try:  # noqa: SIM105
            self._wake_reader.recv(_WAKE_READ_BYTES)
        except BlockingIOError:
            pass
        self._run_posted()


# The arguments of run_in_thread, and the time of that call.
_Job = tuple[Callable[[], object], Callable[[], object] | None, float]


class _Pool:
    """Runs jobs on as many threads as necessary.

    Normally only one thread is woken at a time, and it wakes the next if jobs remain. A burst of short jobs therefore
    runs on one thread. On a busy machine each wake-up is slow, so jobs that are late wake several threads at once.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._jobs: deque[_Job] = deque()
        self._idle: dict[threading.Lock, None] = {}  # the locks on which idle threads wait, newest last
        self._waking = 0

    def submit(self, run: Callable[[], object], refuse: Callable[[], object] | None) -> None:
        with self._lock:
            self._jobs.append((run, refuse, time.monotonic()))
            if not self._waking:
                self._wake_locked()

    def expects_thread(self) -> bool:
        """Reports whether jobs are waiting, and a thread has been woken for them."""
        return bool(self._jobs and self._waking)

    def _wake_locked(self) -> None:
        late = time.monotonic() - self._jobs[0][2] > _LATE_SECONDS
        while self._waking < (min(len(self._jobs), _MAX_WAKING) if late else 1):
            if self._idle:
                self._idle.popitem()[0].release()
            elif not self._grow_locked():
                return
            self._waking += 1

    def _grow_locked(self) -> bool:
        try:  # Thread.start waits for the new thread, which takes long while other threads compute.
            _thread.start_new_thread(self._launch, ())
        except RuntimeError as error:
            log.error("failed to start a thread; %d jobs wait for a free one: %s", len(self._jobs), error)
            for job in list(self._jobs):
                if (refuse := job[1]) is not None:
                    self._jobs.remove(job)
                    engine().post(refuse)
            return False
        return True

    def _launch(self) -> None:
        try:
            threading.Thread(target=self._work, name="pawl-pool", daemon=True).start()
        except RuntimeError:  # The process has reached its thread limit.
            self._work()

    def _work(self) -> None:
        wake, woken = threading.Lock(), True
        wake.acquire()
        while True:
            with self._lock:
                self._waking -= woken
                job = self._jobs.popleft()[0] if self._jobs else None
                if self._jobs:
                    self._wake_locked()
                elif job is None:
                    self._idle[wake] = None
            if woken and _engine is not None:
                _engine.wake()  # See Engine.post_result.
            woken = job is None
            if job is not None:
                job()
            elif not wake.acquire(timeout=_IDLE_SECONDS):
                with self._lock:
                    if wake in self._idle:
                        del self._idle[wake]
                        return
                wake.acquire()  # Another thread has just woken this one.


_pool = _Pool()


def run_in_thread(job: Callable[[], object], refuse: Callable[[], object] | None = None) -> None:
    """Runs a job, which must not raise an exception, on a pool thread. The caller never waits.

    If the process cannot start a thread, the I/O thread calls refuse instead. Without refuse, the job waits.
    """
    _pool.submit(job, refuse)


def run_to_end(coroutine: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine that blocks its thread instead of suspending. The sync and async APIs share code this way."""
    try:
        coroutine.send(None)
    except StopIteration as end:
        value: T = end.value
        return value
    coroutine.close()
    raise RuntimeError("asyncio is available only in an async def function")


_engine: Engine | None = None
_engine_lock = threading.Lock()
_inherited: list[Engine] = []  # Closing an inherited loop would change the epoll set of the parent process.


def engine() -> Engine:
    global _engine
    if _engine is None:
        with _engine_lock:
            _engine = _engine or Engine()
    return _engine


def _after_fork() -> None:
    global _engine, _engine_lock, _pool
    if _engine is not None:
        null = os.open(os.devnull, os.O_RDWR)
        for descriptor in _engine.sockets:  # The child must not keep the parent's connections open.
            os.dup2(null, descriptor, inheritable=False)
        os.close(null)
        _inherited.append(_engine)
    _engine, _engine_lock, _pool = None, threading.Lock(), _Pool()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)
