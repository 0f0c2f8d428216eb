"""Lets one tool call of a model have its effects only once in a forward-only function.

Hooks and middleware can run a tool again, or replace its outcome after a timeout. A second run would call the tool's
steps with new idempotency keys, and so would a model that has received an error instead of the result.
"""

import asyncio
import contextlib
import contextvars
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import NoReturn

from pawl._agents.approved_arguments import input_digest
from pawl._agents.steps import Record, is_forward_only
from pawl._calls import invocation_of
from pawl._replay.future import enter
from pawl._replay.records import Promise
from pawl._replay.settling import discard_result


@dataclass
class ToolRun:
    """One run of a tool call.

    Attributes:
        effects: The steps and children that it has called. It is emptied if the tool declares that it may be repeated.
        has_result: Whether the framework has received the tool's own result.
        checkpointed: The effects of sub-agents that continue from a checkpoint after an interrupt.
        paused: Whether an interrupt has paused the agent, and resuming it repeats none of the effects.
        sub_agent_error: The error with which its last failed sub-agent has ended.
    """

    input: Record
    effects: list[Promise] = field(default_factory=list)
    has_result: bool = True
    checkpointed: set[Promise] = field(default_factory=set)
    paused: bool = False
    sub_agent_error: BaseException | None = None

    def has_tool_effects(self) -> bool:
        """Reports whether the run has made any call other than a model call."""
        return not all(map(_is_model_call, self.effects))

    def hides_effects(self) -> bool:
        """Reports whether the model would not learn the outcome of its effects, and could therefore repeat them."""
        timed_out = isinstance(self.sub_agent_error, asyncio.CancelledError) and self.has_tool_effects()
        return bool(self.effects) and not self.paused and (timed_out or not self.has_result)

    def describe(self) -> str:
        first = min(self.effects, key=_is_model_call)
        ref = first.record.ref if first.record else ""
        return f"the call {self.input['id']} of the tool {self.input['name']} has made the call {ref}"


# The runs that the calling code belongs to, and that would repeat its calls. The innermost one is last.
enclosing_runs: contextvars.ContextVar[tuple[ToolRun, ...]] = contextvars.ContextVar("pawl.tool_runs", default=())
# The number of those runs that enclose a sub-agent with checkpoints.
checkpointed_depth = contextvars.ContextVar("pawl.checkpointed_depth", default=0)


def note_effect(promise: Promise) -> None:
    for depth, run in enumerate(enclosing_runs.get()):
        run.effects.append(promise)
        if depth < checkpointed_depth.get():
            run.checkpointed.add(promise)


@contextlib.contextmanager
def single_run(key: str, input: Record) -> Iterator[ToolRun]:
    """Stalls if the call with this key has already had effects. Any error that leaves the block replaces its result."""
    run, outer = ToolRun(input), enclosing_runs.get()
    if not is_forward_only():
        yield run
        return
    runs, machine = _runs().setdefault(key, []), enter("an agent").machine
    for earlier in (item for item in runs if item.effects and input_digest(item.input) == input_digest(input)):
        if earlier.paused:
            run.effects, run.checkpointed, earlier.effects = earlier.effects, earlier.checkpointed, []
            continue
        _stall(
            f"{earlier.describe()}, and now runs again; do not retry or interrupt a tool after its first step, "
            "because Pawl retries each step with its key; if the removed retry had a delay, also set the function's "
            'option dropped=["sleep"]'
        )
    runs.append(run)
    enclosing_runs.set((*outer, run))
    try:
        yield run
    except BaseException as error:
        run.has_result = False
        for effect in run.effects if isinstance(error, asyncio.CancelledError) else ():
            discard_result(machine, effect)
        raise
    finally:
        enclosing_runs.set(outer)


@contextlib.contextmanager
def resumable_run(key: str, input: Record) -> Iterator[ToolRun]:
    """Collects the effects of a sub-agent across its interruptions. In a classic function, it collects nothing."""
    run, outer = _runs().setdefault(key, [ToolRun(input)])[0], enclosing_runs.get()
    enclosing_runs.set((*outer, run) if is_forward_only() else outer)
    try:
        yield run
    except asyncio.CancelledError as error:
        run.sub_agent_error = error
        raise
    finally:
        enclosing_runs.set(outer)


def pause_runs(key: str) -> None:
    """Notes that an interrupt has paused the agent during the call with this key."""
    for run in _runs().get(key, ()):
        run.paused = run.checkpointed.issuperset(run.effects)


def note_sub_agent_error(error: BaseException) -> None:
    for run in enclosing_runs.get()[-1:]:
        run.sub_agent_error = error


def is_sub_agent_error(error: BaseException) -> bool:
    """Reports whether the running tool has had effects, and only passes on the error of its sub-agent."""
    return any(run.sub_agent_error is error and run.has_tool_effects() for run in enclosing_runs.get()[-1:])


def allow_repeat() -> None:
    """Notes that the running tool has ended with a signal or a declared error, after which it may run again.

    It has no effect after lose_result, because the signal then comes from a hook.
    """
    for run in enclosing_runs.get()[-1:]:
        if run.has_result:
            run.effects.clear()


def lose_result() -> None:
    """Notes that the framework has replaced the running tool's result, although no error leaves its run."""
    for run in enclosing_runs.get()[-1:]:
        run.has_result = False


def check_results(keys: Iterable[str]) -> None:
    """Stalls before a model call that would receive something else than the result of a tool with effects."""
    for run in (run for key in keys for run in _runs().get(key, ()) if run.hides_effects()):
        _stall(
            f"{run.describe()}, but the model would get an error or a timeout, and could repeat it; remove the "
            "timeout or the handler around the tool or its sub-agent, set its timeout with tool_step, or let the "
            "error leave the tool and declare it with pawl.raises if a repeat is safe"
        )


def _is_model_call(effect: Promise) -> bool:
    return effect.record is not None and effect.record.name.endswith(".model")


def _runs() -> dict[str, list[ToolRun]]:
    runs: dict[str, list[ToolRun]] = invocation_of("an agent")[1].adapters.setdefault(ToolRun, {})
    return runs


def _stall(reason: str) -> NoReturn:
    branch = enter("an agent")
    branch.machine.abort(branch, reason)
