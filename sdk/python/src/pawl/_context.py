"""The request context: strings that travel from the start of an execution to its steps and children."""

import contextvars
from collections.abc import Mapping
from types import MappingProxyType

NO_CONTEXT: Mapping[str, str] = MappingProxyType({})
NEEDS_IN_FUNCTION = "NeedsInFunction"  # the error type of a tool step that calls a step or a durable agent
current_context = contextvars.ContextVar("pawl.context", default=NO_CONTEXT)
current_tool = contextvars.ContextVar("pawl.tool", default="")  # the name of the agent tool whose step is running
# The namespace of the worker that runs the current step. It is None outside a worker.
worker_namespace: contextvars.ContextVar[str | None] = contextvars.ContextVar("pawl.namespace", default=None)
IN_FUNCTION_CAVEAT = "and move its own effects into steps, because every replay then runs it"
inside_function_tool = contextvars.ContextVar("pawl.function_tool", default=False)  # true in an in_function tool


def context() -> Mapping[str, str]:
    """Returns the read-only request context of the calling function, step, middleware or `use_context` block.

    It is empty if the start set none. The cluster neither authenticates nor masks it.
    """
    return current_context.get()


def freeze_context(values: Mapping[str, str]) -> Mapping[str, str]:
    """Returns a read-only copy. It sorts the keys, so that every replay iterates in the same order."""
    if not values:
        return NO_CONTEXT
    for key, value in values.items():
        if not isinstance(key, str) or not isinstance(value, str):
            raise TypeError(f"the request context takes only strings; convert the entry {key!r} with str()")
    return MappingProxyType(dict(sorted(values.items())))


def inherited_context() -> dict[str, str]:
    """Returns the context for a new execution. It omits the keys with which the cluster describes a trigger."""
    return {key: value for key, value in current_context.get().items() if not key.startswith("pawl.")}
