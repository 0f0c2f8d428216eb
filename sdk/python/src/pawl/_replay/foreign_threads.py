"""Detects steps that a function calls through its own threads. They would run unrecorded, and again in every replay."""

import contextvars
import functools
import sys
import threading
import weakref
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from pawl._replay.branches import Branch, current_branch
from pawl._replay.event_loop import caller_location

_submitter: contextvars.ContextVar[Branch | None] = contextvars.ContextVar("pawl.submitter", default=None)
_starters: weakref.WeakKeyDictionary[threading.Thread, Branch] = weakref.WeakKeyDictionary()


def refuse_foreign_thread(step: str) -> None:
    """Stalls the function that has given work to the calling thread, if there is one."""
    branch = _submitter.get() or (_starters.get(threading.current_thread()) if _starters else None)
    if branch is not None:
        reason = f"the function called {step} from a thread of its own; use pawl.spawn, pawl.each or pawl.race"
        branch.machine.stall(reason)
        raise RuntimeError(reason)


@functools.cache
def watch_threads() -> None:
    """Wraps the two standard ways to use a thread. Python does not pass a context through either of them."""
    submit: Callable[..., Any] = ThreadPoolExecutor.submit
    start = threading.Thread.start

    @functools.wraps(submit)
    def watched_submit(self: ThreadPoolExecutor, work: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
        if (branch := current_branch.get()) is not None:
            work = functools.partial(_run_for, branch, work)
        return submit(self, work, *args, **kwargs)

    @functools.wraps(start)
    def watched_start(self: threading.Thread) -> None:
        branch = current_branch.get()
        if branch is not None and branch.asynchronous and type(self).__module__.startswith("anyio."):
            reason = "a function cannot use anyio.to_thread; declare the callable with async def, or call it in a step"
            branch.machine.stall(reason + caller_location())
            raise RuntimeError(reason)
        if branch is not None and sys._getframe(1).f_globals.get("__name__") != ThreadPoolExecutor.__module__:
            _starters[self] = branch  # The threads of an executor also work for other callers.
        start(self)

    ThreadPoolExecutor.submit = watched_submit  # type: ignore[assignment,method-assign]
    threading.Thread.start = watched_start  # type: ignore[method-assign]


def _run_for(branch: Branch, work: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
    token = _submitter.set(branch)
    try:
        return work(*args, **kwargs)
    finally:
        _submitter.reset(token)
