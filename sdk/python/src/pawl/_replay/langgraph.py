"""Lets the graph of a LangChain agent run on a function's event loop, and recognizes any other LangGraph graph."""

import asyncio
import contextvars
import functools
from types import FrameType
from typing import Any

from pawl._replay.branches import current_branch

# True while the graph of pawl.langchain.create_agent runs, except in the body of a tool.
inside_agent = contextvars.ContextVar("pawl.inside_langchain_agent", default=False)

_MAX_FRAMES = 3  # between the graph and the loop's create_task


def is_langchain(caller: FrameType) -> bool:
    """Reports whether a frame belongs to LangChain. It needs no real threads for its hooks and its streams."""
    return _package(caller) in ("langchain_core", "langgraph", "langsmith")


def foreign_graph(caller: FrameType) -> str:
    """Returns the reason to stall if another graph is creating a task, or the empty string."""
    frame: FrameType | None = caller
    for _ in range(_MAX_FRAMES):
        if frame is not None and _package(frame) == "langgraph" and not inside_agent.get():
            return (
                "a forward-only function cannot run a LangGraph graph, because a replay would repeat its nodes; "
                "make the graph durable with pawl.langgraph, or import create_agent from pawl.langchain"
            )
        frame = frame and frame.f_back
    return ""


def _package(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__")).partition(".")[0]


@functools.cache
def avoid_eager_tasks() -> None:
    """Makes the tasks that LangGraph starts eagerly from Python 3.12 on ordinary branches of their function."""
    if (original := getattr(asyncio, "eager_task_factory", None)) is None:
        return

    @functools.wraps(original)
    def factory(loop: asyncio.AbstractEventLoop, coro: Any, **options: Any) -> Any:
        is_agent = current_branch.get() is not None and inside_agent.get()
        return loop.create_task(coro, **options) if is_agent else original(loop, coro, **options)

    vars(asyncio)["eager_task_factory"] = factory
