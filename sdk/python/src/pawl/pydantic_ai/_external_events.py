"""Implements the framework's waits for external events with callbacks. The resume token is the callback's URL."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from datetime import timedelta
from typing import Annotated, Any, cast

from pydantic import AfterValidator, JsonValue, TypeAdapter
from pydantic_ai import DeferredToolResults
from pydantic_ai.capabilities import HandleDeferredToolCalls
from pydantic_ai.external_events import ExternalEventError, ExternalEventWaiter

from pawl._agents.context import context_digest
from pawl._agents.steps import Record, call_step
from pawl._callbacks import callback
from pawl._errors import DefectAfterEffect, TimedOut
from pawl.pydantic_ai._failures import step_closure
from pawl.pydantic_ai._runs import active_run
from pawl.pydantic_ai._settings import capabilities_of
from pawl.pydantic_ai._step_context import lock_of

_RESULTS = TypeAdapter(DeferredToolResults)


class CallbackWaiter(ExternalEventWaiter):
    """Calls the application's handler in a step, and then waits for a POST to the URL that the handler has sent."""

    async def wait(
        self, name: str, *, ask: Callable[[str], Awaitable[JsonValue]], timeout: timedelta | None
    ) -> JsonValue:
        run = active_run.get()
        decides = any(isinstance(c, HandleDeferredToolCalls) and c.name == name for c in capabilities_of(run.ctx))
        body_type: Any = Annotated[Record, AfterValidator(_Decision(run.deferred_calls))] if decides else Any
        answer = callback(body_type, timeout=timeout)

        async def send() -> Record:
            # The handler has captured the run's own context, so it cannot get a copy.
            before = context_digest([run.ctx.deps, run.ctx.metadata]), context_digest(run.ctx.deps)
            payload = await ask(await answer.handle.url_async())
            if before != (context_digest([run.ctx.deps, run.ctx.metadata]), context_digest(run.ctx.deps)):
                problem = f"the handler of the wait {name} has run, but a replay could not restore its change to ctx"
                raise DefectAfterEffect(f"{problem}; change the context in a tool or a hook", type="InvalidContext")
            return {"output": payload}

        async with lock_of(run.ctx, is_tool=True):
            record = await call_step(run.steps.io, step_closure(send), {"operation": "ask", "wait": name})
        payload: JsonValue = record.get("output")
        if payload is not None:
            answer.cancel()
            return payload
        try:
            return cast(JsonValue, await answer)
        except TimedOut:
            raise ExternalEventError(f"No resolution arrived within {timeout}.") from None


@dataclass
class _Decision:
    """Rejects a body that the framework would refuse, so that the callback stays open. It is not hashable or cached."""

    pending: dict[str, list[str]]  # the ids of the calls, by the member of the body that decides them

    def __call__(self, body: Record) -> Record:
        results = _RESULTS.validate_python(body)
        known = {id for ids in self.pending.values() for id in ids}
        fits = all(getattr(results, member).keys() <= set(ids) for member, ids in self.pending.items())
        if not (fits and (results.approvals or results.calls) and {*results.metadata, *results.answered_by} <= known):
            example = ", ".join(f'"{member}": {{"{ids[0]}": VALUE}}' for member, ids in self.pending.items() if ids)
            raise ValueError(f"the body must decide pending tool calls, as in {{{example}}}")
        return body
