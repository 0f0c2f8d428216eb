"""The inline steps of an agent, and the rules for calling them."""

import asyncio
import contextlib
import contextvars
import hashlib
import re
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Iterable, Iterator
from typing import Any, Literal, TypedDict

from pawl._agents.context import ContextSnapshot, is_mutable, mutable_objects
from pawl._agents.declared_context import DeclaredSnapshot, context_problem
from pawl._agents.provider_errors import Rejected
from pawl._agents.sub_agent_keys import step_key
from pawl._calls import invocation_of
from pawl._context import IN_FUNCTION_CAVEAT, NEEDS_IN_FUNCTION, current_tool, inside_function_tool
from pawl._duration import Duration
from pawl._errors import Failure, PawlError, StepFailed, Terminal
from pawl._in_function import is_in_function, raise_if_canceled
from pawl._inline import InlineStep, inline_step, raises_errors, set_on_error
from pawl._payload import digest_value, message_of, to_json
from pawl._replay.branches import current_branch
from pawl._replay.event_loop import TaskBranch
from pawl._replay.future import enter
from pawl._step_defaults import Retries
from pawl._targets import Target
from pawl._worker.attempt import attempt, emit_async
from pawl._worker.warnings import warn_once as warn_once

Record = dict[str, Any]

_MAX_DELTA_CHARACTERS = 32 << 10  # Even with JSON escapes, a chunk stays below its limit of 256 KiB.
MCP_KEY = "pawl/idempotencyKey"
_WRONG_THREAD = "SQLite objects created in a thread"

_mcp_calls: contextvars.ContextVar[Counter[str]] = contextvars.ContextVar("pawl.mcp_calls")  # of the current attempt


class StepOptions(TypedDict, total=False):
    """The retries, timeouts and parking of an agent's steps, as in `pawl.step`.

    In a forward-only function, a failing call waits for a fix. Set on_error to "raise" if a fallback model or an error
    handler must receive the error instead. Without a retry count, total_timeout or on_error, a call is parked after
    five retries that have used tokens.
    """

    retries: int | Retries | None
    timeout: Duration | None
    total_timeout: Duration | None
    park: bool
    on_error: Literal["raise"] | None


class Unsupported(PawlError, TypeError):
    """An agent uses a feature that cannot be durable."""

    def __init__(self, feature: str, advice: str) -> None:
        super().__init__(f"a durable agent does not support {feature}; {advice}")


class AgentSteps:
    """Declares NAME.model, NAME.io, NAME.tool, and one step for each tool that is known in advance."""

    def __init__(self, name: str, model_step: StepOptions | None, tool_step: StepOptions | None) -> None:
        if in_function_code():
            advice = f"make {name} durable at module level; a DurableRunner can run another agent with starting_agent"
            raise Unsupported("a declaration inside a function", advice)
        for field, options in (("model_step", model_step), ("tool_step", tool_step)):
            check_options(field, options or (), StepOptions.__annotations__)
        self.name, self._tool_options = identifier(name), tool_step
        self.model_is_unlimited, self.tools_are_unlimited = _is_unlimited(model_step), _is_unlimited(tool_step)
        self.tools_raise = (tool_step or {}).get("on_error") == "raise"
        self.declared: dict[str, InlineStep[Any]] = {}
        self.model, self.io = self._declare("model", model_step), self._declare("io", tool_step)
        self._shared_tool = self._declare("tool", tool_step)

    def declare_tool(self, name: str) -> None:
        self._declare(f"tool.{identifier(name)}", self._tool_options)

    def tool(self, name: str) -> InlineStep[Any]:
        return self.declared.get(f"tool.{identifier(name)}", self._shared_tool)

    def _declare(self, suffix: str, options: StepOptions | None) -> InlineStep[Any]:
        if suffix not in self.declared:
            strict = None if suffix.startswith("tool") else False  # A prompt may change, even in a strict function.
            defaults: Record = {name: value for name, value in (options or {}).items() if name != "on_error"}
            step = self.declared[suffix] = inline_step(f"{self.name}.{suffix}", strict=strict, **defaults)
            set_on_error(step, (options or {}).get("on_error"))
        return self.declared[suffix]


def check_options(owner: str, options: Iterable[str], allowed: Collection[str]) -> None:
    if unknown := sorted(set(options) - set(allowed)):
        raise TypeError(f"{owner} has the option {unknown[0]}; the allowed options are {', '.join(allowed)}")


def _is_unlimited(options: StepOptions | None) -> bool:
    options = options or {}
    retries = options.get("retries")
    count = retries.count if isinstance(retries, Retries) else retries
    return count is None and options.get("total_timeout") is None and options.get("on_error") is None


def identifier(name: str) -> str:
    return re.sub(r"[^A-Za-z0-9_-]", "_", name)


def in_function_code() -> bool:
    return current_branch.get() is not None


def is_forward_only() -> bool:
    """Reports whether the calling function code runs in a forward-only execution."""
    return enter("an agent").machine.forward_only


def require_async_function() -> None:
    if not isinstance(current_branch.get(), TaskBranch):
        raise Unsupported("a def function", "declare the function with async def, and await the agent")


def refuse_inside_tool_step(agent: str) -> None:
    """Stops a tool step that runs a durable agent. Its calls would bypass their policies, and repeat in a retry."""
    if tool := current_tool.get():
        message = f"the tool {tool} is a step, so it cannot run the durable agent {agent}; add @pawl.in_function to it"
        raise Terminal(f"{message}, {IN_FUNCTION_CAVEAT}", type=NEEDS_IN_FUNCTION)


def runs_in_function(tool: Any) -> bool:
    """Reports whether a tool makes its own durable calls, and therefore needs no inline step."""
    return isinstance(tool, Target) or is_in_function(tool)


async def call_step(step: InlineStep[Any], closure: Callable[[], Awaitable[Record]], input: Record) -> Record:
    """Calls a step, unless the execution has been canceled."""
    waits = is_forward_only() and not raises_errors(step)

    async def run() -> Record:
        _mcp_calls.set(Counter())
        try:
            return await closure()
        except Rejected as error:
            if not waits:
                raise
            raise Failure(str(error), type=error.type, data=error.data) from error.__cause__
        except Exception as error:
            if _WRONG_THREAD not in (message := message_of(error)):
                raise
            advice = "A tool runs on another thread than its agent, so connect with check_same_thread=False."
            raise Failure(f"{message} {advice}", type=type(error).__name__) from error

    raise_if_canceled()
    try:
        record: Record = await step.call_async(run, input=input)
    except StepFailed as failure:
        raise_if_canceled()
        if failure.type == NEEDS_IN_FUNCTION:
            branch = invocation_of("an agent")[0]
            branch.machine.abort(branch, failure.message, mismatch=True)
        raise
    return record


@contextlib.contextmanager
def tool_scope() -> Iterator[None]:
    """Lets a tool get the result of its running step when the framework cancels the tool's task.

    A framework does that when a parallel tool fails. Without the result, the tool could not register a compensation.
    """
    raise_if_canceled()
    branch = current_branch.get()
    assert isinstance(branch, TaskBranch)
    previous, branch.in_failing_group = branch.in_failing_group, True
    nested = inside_function_tool.get()
    try:
        yield
    finally:
        branch.in_failing_group = previous
        inside_function_tool.set(nested)
    if branch.winding_down and branch.must_stop():
        branch.quit()


def context_lock(*contexts: Any) -> contextlib.AbstractAsyncContextManager[None]:
    """Returns a lock that runs the tool steps of a mutable context one at a time.

    Each step gets a copy of the context, so parallel steps could both pass a check such as "not refunded yet".
    """
    if not (mutable := list(filter(is_mutable, contexts))):
        return contextlib.nullcontext()
    if enter("an agent").machine.strict:
        return _lock_objects({key: value for context in mutable for key, value in mutable_objects(context).items()})
    context = mutable[0]
    locks: dict[int, tuple[Any, asyncio.Lock]] = invocation_of("an agent")[1].adapters.setdefault(context_lock, {})
    return locks.setdefault(id(context), (context, asyncio.Lock()))[1]  # Keeping the context keeps its id unique.


@contextlib.asynccontextmanager
async def _lock_objects(objects: dict[int, Any]) -> AsyncIterator[None]:
    """Waits for the earlier tool steps that can reach one of the objects, even through another context."""
    holders: dict[asyncio.Event, dict[int, Any]] = invocation_of("an agent")[1].adapters.setdefault(_lock_objects, {})
    earlier = [event for event, held in holders.items() if not held.keys().isdisjoint(objects)]
    holders[released := asyncio.Event()] = objects
    try:
        for event in reversed(earlier):
            await event.wait()
        yield
    finally:
        del holders[released]
        released.set()


def check_context(agent: str, context: Any, label: str = "context") -> None:
    """Stalls a forward-only function if a replay could lose a change to the context. A classic one gets a warning."""
    if problem := context_problem(context, label):
        refuse_in_forward_only(f"in the agent {agent}, {problem}")


def refuse_in_forward_only(problem: str) -> None:
    """Stalls a forward-only function. In a classic function, it logs one warning for each process."""
    if (branch := enter("an agent")).machine.forward_only:
        branch.machine.abort(branch, problem)
    warn_once(problem)


def snapshot_context(steps: AgentSteps, context: Any, tool: str, label: str = "context") -> ContextSnapshot:
    if is_forward_only():
        check_context(steps.name, context, label)  # Function code may have changed it since the start of the run.
        return DeclaredSnapshot(context, tool, strict=True)
    module = invocation_of("an agent")[1].code.body.__module__
    return ContextSnapshot(context, tool, package=module.partition(".")[0], strict=enter("an agent").machine.strict)


def stop_if_cancel_requested() -> None:
    """Ends a step that would otherwise use more tokens for a canceled execution."""
    if attempt().cancel_requested:
        raise Terminal("the execution was canceled", type="Canceled")


async def emit_delta(kind: str, delta: str) -> None:
    stop_if_cancel_requested()
    for start in range(0, len(delta), _MAX_DELTA_CHARACTERS):
        await emit_async({"type": kind, "delta": delta[start : start + _MAX_DELTA_CHARACTERS]})


def warn_or_refuse(feature: str, advice: str) -> None:
    """Stalls a strict function. In any other function, it logs one warning for each process."""
    branch = enter("an agent")
    if branch.machine.strict:
        branch.machine.abort(branch, f"a strict function does not support {feature}; {advice}")
    warn_once(f"a durable agent uses {feature}; {advice}")


def mcp_metadata(tool: str, arguments: Any, explicit: Record | None) -> Record:
    """Returns the _meta of an MCP call. In an agent's step, it adds a key that is the same in every attempt."""
    if (calls := _mcp_calls.get(None)) is None:
        return dict(explicit or {})
    # If the step is this MCP tool, a hook may add varying arguments. Any other step may reorder its calls in a retry.
    call = tool if tool == current_tool.get() else f"{tool}:{digest_value(arguments, to_json(arguments))}"
    calls[call] += 1
    key = hashlib.sha256(f"{step_key()}:{call}:{calls[call]}".encode()).hexdigest()[:32]
    return {MCP_KEY: key, **(explicit or {})}


def usage_record(input: int, output: int) -> Record:
    """Returns no counts if the provider has reported none, so that a rate limit keeps its reservation."""
    return {"input": input, "output": output, "total": input + output} if input or output else {}
