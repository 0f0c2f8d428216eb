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
import threading
from collections import deque
from collections.abc import Callable, Coroutine
from typing import Any, TypeVar

T = TypeVar("T")

log = logging.getLogger("pawl")

_IDLE_SECONDS = 2.0


def start_loop(name: str) -> asyncio.AbstractEventLoop:
    """Runs a new event loop on a daemon thread, until the loop is stopped."""
    loop = asyncio.SelectorEventLoop()

    def run() -> None:
        try:
            loop.run_forever()
        finally:
            loop.close()

    threading.Thread(target=run, name=name, daemon=True).start()
    return loop


class Engine:
    """The I/O thread of a process. It owns all connections and the state of all workers, so they need no locks."""

    def __init__(self) -> None:
        self.loop = start_loop("pawl-io")
        self.sockets: set[int] = set()
        self._posted: deque[tuple[Callable[..., object], tuple[Any, ...]]] = deque()
        self._woken = False
        self._context = contextvars.Context()  # Callbacks must not see the context of the code that posts them.
        self._tasks: set[asyncio.Task[Any]] = set()

    def post(self, callback: Callable[..., object], *args: Any) -> None:
        """Runs a callback on the I/O thread. Unlike call_soon_threadsafe, a burst needs only one system call."""
        self._posted.append((callback, args))
        if not self._woken:
            self._woken = True
            self.loop.call_soon_threadsafe(self._run_posted, context=self._context)

    def _run_posted(self) -> None:
        self._woken = False
        for _ in range(len(self._posted)):
            callback, args = self._posted.popleft()
            try:
                callback(*args)
            except Exception:
                log.exception("internal error")

    def submit(self, coroutine: Coroutine[Any, Any, T]) -> concurrent.futures.Future[T]:
        return asyncio.run_coroutine_threadsafe(coroutine, self.loop)

    def background(self, coroutine: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        """Starts a task from the I/O thread, and protects it from the garbage collector."""
        task = self.loop.create_task(coroutine)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task


class _PoolThread:
    def __init__(self, job: Callable[[], object]) -> None:
        self.job: Callable[[], object] | None = job
        self.wake = threading.Lock()
        self.wake.acquire()

    def launch(self) -> None:
        try:
            threading.Thread(target=self.run, name="pawl-pool", daemon=True).start()
        except RuntimeError:  # The process has reached its thread limit.
            self.run()

    def run(self) -> None:
        while self.job is not None:
            self.job()
            self.job = None
            _idle[self] = None
            if not self.wake.acquire(timeout=_IDLE_SECONDS) and _idle.pop(self, self) is self:
                self.wake.acquire()  # run_in_thread has just taken this thread.


_idle: dict[_PoolThread, None] = {}


def run_in_thread(job: Callable[[], object]) -> None:
    """Runs a job, which must not raise an exception, on a pool thread. The caller never waits."""
    try:
        thread, _ = _idle.popitem()
    except KeyError:
        # Thread.start waits for the new thread, which takes long while other threads compute.
        _thread.start_new_thread(_PoolThread(job).launch, ())
    else:
        thread.job = job
        thread.wake.release()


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
    global _engine, _engine_lock
    if _engine is not None:
        null = os.open(os.devnull, os.O_RDWR)
        for descriptor in _engine.sockets:  # The child must not keep the parent's connections open.
            os.dup2(null, descriptor, inheritable=False)
        os.close(null)
        _inherited.append(_engine)
    _engine, _engine_lock = None, threading.Lock()
    _idle.clear()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)
