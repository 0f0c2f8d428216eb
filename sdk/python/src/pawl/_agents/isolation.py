"""Runs a step's closure without the context variables of its framework, as a step in another process would run.

Those variables would let the step send events directly to the function's loop, and run def tools without a thread.
"""

import asyncio
import contextvars
import functools
import sys
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, TypeVar

T = TypeVar("T")


def isolate(body: Callable[[], Coroutine[Any, Any, T]], packages: tuple[str, ...]) -> Callable[[], Awaitable[T]]:
    """Returns a closure that runs the body without the variables that the modules of the packages define."""

    async def closure() -> T:
        context, excluded = contextvars.Context(), _variables(packages, len(sys.modules))
        for variable, value in contextvars.copy_context().items():
            if variable not in excluded:
                context.run(variable.set, value)
        return await asyncio.create_task(body(), context=context)

    return closure


@functools.lru_cache(4)
def _variables(packages: tuple[str, ...], module_count: int) -> set[contextvars.ContextVar[Any]]:
    """module_count invalidates the cache, because the frameworks import some modules lazily."""
    modules = [module for name, module in sys.modules.copy().items() if name.partition(".")[0] in packages]
    return {item for module in modules for item in list(vars(module).values()) if type(item) is contextvars.ContextVar}
