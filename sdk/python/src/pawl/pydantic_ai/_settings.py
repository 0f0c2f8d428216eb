"""Reads the settings of an agent that have no accessor. A probe at import verifies that this still works."""

import inspect
from typing import Any

from pydantic_ai import AbstractConcurrencyLimiter, Agent, RunContext
from pydantic_ai.capabilities import AbstractCapability, Hooks, ProcessEventStream, WrapperCapability

from pawl._agents.versions import incompatible
from pawl.pydantic_ai._outputs import has_text_function
from pawl.pydantic_ai._version import DISTRIBUTION, TESTED

_OUTPUT_HOOKS = [
    f"{time}_{stage}" for time in ("before", "wrap", "after") for stage in ("output_validate", "output_process")
]


def has_limiter(agent: object) -> bool:
    return any(isinstance(value, AbstractConcurrencyLimiter) for value in vars(agent).values())


def stream_transforms(ctx: RunContext[Any]) -> list[AbstractCapability[Any]]:
    """Returns the application's capabilities that can change or stop the event stream, outermost first."""
    return [item for item in capabilities_of(ctx) if _has_hook(item, "wrap_run_event_stream")]


def checks_output(ctx: RunContext[Any]) -> bool:
    """Reports whether the application's code can reject or change the text of a final response."""
    if ctx.agent is not None and (_has_validators(ctx.agent) or has_text_function(ctx.agent.output_type)):
        return True
    return any(_has_hook(item, name) for item in capabilities_of(ctx) for name in _OUTPUT_HOOKS)


def is_framework_code(item: Any) -> bool:
    return item.__module__.partition(".")[0] in ("pawl", "pydantic_ai")


def capabilities_of(ctx: RunContext[Any]) -> list[AbstractCapability[Any]]:
    found: list[AbstractCapability[Any]] = []
    if ctx.root_capability is not None:
        ctx.root_capability.apply(found.append)
    return found


def _has_hook(capability: AbstractCapability[Any], name: str) -> bool:
    if not is_framework_code(getattr(type(capability), name)):
        return True
    if isinstance(capability, WrapperCapability):
        return _has_hook(capability.wrapped, name)
    if isinstance(capability, ProcessEventStream):  # A coroutine only observes the events.
        return name == "wrap_run_event_stream" and not inspect.iscoroutinefunction(capability.handler)
    return isinstance(capability, Hooks) and any(isinstance(v, dict) and v.get(name) for v in vars(capability).values())


def _has_validators(agent: object) -> bool:
    lists = (value for value in vars(agent).values() if isinstance(value, list))
    return any(type(item).__name__ == "OutputValidator" for items in lists for item in items)


def _probe() -> None:
    def unchanged(output: Any) -> Any:
        return output

    agent, hooks = Agent(max_concurrency=1), Hooks[Any](after_output_process=lambda ctx, **_: None)
    agent.output_validator(unchanged)
    if not (has_limiter(agent) and _has_validators(agent) and _has_hook(hooks, "after_output_process")):
        raise incompatible(DISTRIBUTION, TESTED, "the attributes that hold an agent's limiter, validators and hooks")


_probe()
