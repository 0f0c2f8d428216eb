"""Closes the asynchronous generators that function code abandons, as after a break in an async for loop.

Python can close such a generator only if its cleanup never awaits. asyncio therefore closes it in a new task, and so
does a function's event loop. A classic function does that only for the generators of agent frameworks, because released
programs may rely on the immediate cleanup of their own.
"""

import asyncio
import contextlib
import contextvars
import functools
import gc
import threading
from collections.abc import Coroutine
from typing import Any, NoReturn, cast

from pawl._replay.branches import current_branch

_FRAMEWORKS = ("pydantic_ai.", "pydantic_graph.", "agents.result", "agents.run_internal.", "langchain", "langgraph.")
_collecting: set[int] = set()  # the threads on which the garbage collector is running


@functools.cache
def watch_collections() -> None:
    def note(phase: str, _: object) -> None:
        (_collecting.add if phase == "start" else _collecting.discard)(threading.get_ident())

    gc.callbacks.append(note)


def finalize(generator: Any) -> None:
    """The finalizer for sys.set_asyncgen_hooks."""
    branch = current_branch.get()
    is_framework = str(generator.ag_frame.f_globals.get("__name__")).startswith(_FRAMEWORKS)
    if branch is not None and not (is_framework or branch.machine.forward_only):
        _close_now(generator)
    elif branch is None or branch.machine.stopping or threading.get_ident() in _collecting:
        contextvars.Context().run(_close_outside_function, generator, is_framework)
    elif (loop := asyncio._get_running_loop()) is not None:
        loop.create_task(_close(generator, is_framework), shares_scope=True)  # type: ignore[call-arg]


async def _close(generator: Any, is_framework: bool) -> None:
    try:
        await generator.aclose()
    except Exception:
        if not is_framework:  # asyncio would only log the error.
            raise


def _close_now(generator: Any) -> None:
    with contextlib.suppress(StopIteration):
        generator.aclose().send(None)


class _EndedLoop:
    """Refuses the tasks of a framework's cleanup. Without any loop, Python would warn that they were never awaited."""

    def create_task(self, coroutine: Coroutine[Any, Any, Any], **_: Any) -> NoReturn:
        coroutine.close()
        raise RuntimeError("no running event loop")

    def __getattr__(self, name: str) -> NoReturn:
        raise RuntimeError("no running event loop")


def _close_outside_function(generator: Any, is_framework: bool) -> None:
    """Runs the cleanup until its first wait. Its time differs in each replay, so it must not affect any function."""
    loop = asyncio._get_running_loop()
    asyncio._set_running_loop(cast(asyncio.AbstractEventLoop, _EndedLoop()) if is_framework else None)
    try:
        with contextlib.suppress(Exception, asyncio.CancelledError):
            _close_now(generator)
    finally:
        asyncio._set_running_loop(loop)
