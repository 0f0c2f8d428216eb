"""The inline steps of an agent, and the rules for calling them."""

import asyncio
import contextlib
import contextvars
import functools
import hashlib
import re
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Sequence
from typing import Any, Literal, TypedDict

from pawl._agents.context import ContextSnapshot, is_mutable, mutable_objects
from pawl._calls import invocation_of
from pawl._context import NEEDS_IN_FUNCTION, current_tool, inside_function_tool
from pawl._duration import Duration
from pawl._errors import Defect, Failure, PawlError, RetryAfter, StepFailed, Terminal
from pawl._in_function import is_in_function, raise_if_canceled
from pawl._inline import InlineStep, inline_step, set_on_error, with_ref_tag
from pawl._payload import digest_value, message_of, to_json
from pawl._replay.branches import current_branch
from pawl._replay.event_loop import TaskBranch
from pawl._replay.future import enter
from pawl._step_defaults import Retries
from pawl._targets import Target
from pawl._threads import log
from pawl._worker.attempt import attempt, emit_async

Record = dict[str, Any]

# These errors affect every execution until someone fixes the API key, the quota or the configuration.
_CONFIGURATION_ERRORS = ("ModelAuthenticationError", "ModelNotFoundError", "ModelQuotaExceededError", "UserError")
_CONFIGURATION_STATUSES = (401, 402, 403, 404)
_DEFAULT_RETRY_AFTER_SECONDS = 1
_MAX_DELTA_CHARACTERS = 32 << 10  # Even with JSON escapes, a chunk stays below its limit of 256 KiB.
_MCP_KEY = "pawl/idempotencyKey"
_TEXT_TAG = "text.model"  # Older clients show only the chunks whose reference name ends with ".model".
_WRONG_THREAD = "SQLite objects created in a thread"

_mcp_calls: contextvars.ContextVar[Counter[str]] = contextvars.ContextVar("pawl.mcp_calls")  # of the current attempt


class StepOptions(TypedDict, total=False):
    """The retries, timeouts and parking of an agent's steps, as in `pawl.step`.

    In a forward-only function, a failing call waits for a fix. Set on_error to "raise" if a fallback model or an error
    handler must receive the error instead.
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
        allowed = StepOptions.__annotations__
        for field, options in (("model_step", model_step), ("tool_step", tool_step)):
            if unknown := sorted(set(options or ()) - set(allowed)):
                raise TypeError(f"{field} has the option {unknown[0]}; the allowed options are {', '.join(allowed)}")
        self.name, self._tool_options = identifier(name), tool_step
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


def identifier(name: str) -> str:
    return re.sub(r"[^A-Za-z0-9_-]", "_", name)


def in_function_code() -> bool:
    return current_branch.get() is not None


def require_async_function() -> None:
    if not isinstance(current_branch.get(), TaskBranch):
        raise Unsupported("a def function", "declare the function with async def, and await the agent")


def refuse_inside_tool_step(agent: str) -> None:
    """Stops a tool step that runs a durable agent. Its calls would bypass their policies, and repeat in a retry."""
    if tool := current_tool.get():
        message = f"the tool {tool} is a step, so it cannot run the durable agent {agent}; add @pawl.in_function to it"
        raise Terminal(message, type=NEEDS_IN_FUNCTION)


def runs_in_function(tool: Any) -> bool:
    """Reports whether a tool makes its own durable calls, and therefore needs no inline step."""
    return isinstance(tool, Target) or is_in_function(tool)


async def call_step(step: InlineStep[Any], closure: Callable[[], Awaitable[Record]], input: Record) -> Record:
    """Calls a step, unless the execution has been canceled."""

    async def run() -> Record:
        _mcp_calls.set(Counter())
        try:
            return await closure()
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


def context_lock(context: Any) -> contextlib.AbstractAsyncContextManager[None]:
    """Returns a lock that runs the tool steps of a mutable context one at a time.

    Each step gets a copy of the context, so parallel steps could both pass a check such as "not refunded yet".
    """
    if not is_mutable(context):
        return contextlib.nullcontext()
    if enter("an agent").machine.strict:
        return _lock_objects(mutable_objects(context))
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


def snapshot_context(context: Any, tool: str) -> ContextSnapshot:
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


async def publish(steps: AgentSteps, ref: str, deltas: Sequence[tuple[str, str]]) -> None:
    """Emits the text that the model call ref has withheld. Each delta is a chunk type and a text."""

    async def closure() -> Record:
        for kind, delta in deltas:
            await emit_delta(kind, delta)
        return {}

    await call_step(with_ref_tag(steps.io, _TEXT_TAG), closure, {"operation": "publish", "call": ref})


def warn_or_refuse(feature: str, advice: str) -> None:
    """Stalls a strict function. In any other function, it logs one warning for each process."""
    branch = enter("an agent")
    if branch.machine.strict:
        branch.machine.abort(branch, f"a strict function does not support {feature}; {advice}")
    warn_once(f"a durable agent uses {feature}; {advice}")


@functools.lru_cache(1024)
def warn_once(message: str) -> None:
    contextvars.Context().run(log.warning, "%s", message)  # A replay discards the logs of its own context.


def mcp_metadata(tool: str, arguments: Any, explicit: Record | None) -> Record:
    """Returns the _meta of an MCP call. In an agent's step, it adds a key that is the same in every attempt."""
    if (calls := _mcp_calls.get(None)) is None:
        return dict(explicit or {})
    # If the step is this MCP tool, a hook may add varying arguments. Any other step may reorder its calls in a retry.
    call = tool if tool == current_tool.get() else f"{tool}:{digest_value(arguments, to_json(arguments))}"
    calls[call] += 1
    key = hashlib.sha256(f"{attempt().idempotency_key}:{call}:{calls[call]}".encode()).hexdigest()[:32]
    return {_MCP_KEY: key, **(explicit or {})}


def usage_record(input: int, output: int) -> Record:
    """Returns no counts if the provider has reported none, so that a rate limit keeps its reservation."""
    return {"input": input, "output": output, "total": input + output} if input or output else {}


def step_failure(error: Exception, kind: str, data: Record, retry_after: float | None, terminal: bool) -> Failure:
    """Converts the error of a framework or a provider. data["status"] is its HTTP status, if it has one."""
    status, message = data.get("status") or 0, message_of(error)
    if status in _CONFIGURATION_STATUSES or (terminal and kind in _CONFIGURATION_ERRORS):
        return Defect(message, type=kind, data=data)
    if terminal or (400 <= status < 500 and status not in (408, 409, 429)):
        return Terminal(message, type=kind, data=data)
    if status == 429 or retry_after:
        return RetryAfter(retry_after or _DEFAULT_RETRY_AFTER_SECONDS, message, type=kind, data=data)
    return Failure(message, type=kind, data=data)
