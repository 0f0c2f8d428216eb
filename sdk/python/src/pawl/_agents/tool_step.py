"""Runs a tool in its step, and applies the step's record in the function."""

import contextlib
import functools
import inspect
from collections import Counter
from collections.abc import Awaitable, Callable, Iterator
from typing import Any

from pawl._agents.billing import Bill
from pawl._agents.records import as_tool_record
from pawl._agents.runs import charge_delegated
from pawl._agents.single_run import allow_repeat
from pawl._agents.steps import AgentSteps, Record, call_step, is_forward_only, usage_record
from pawl._agents.sub_agent_keys import refuse_shared_key
from pawl._agents.tool_errors import Classes, declared_errors, is_repeatable
from pawl._context import current_tool
from pawl._errors import Defect, Failure, Snooze, StepFailed, Terminal
from pawl._inline import with_work_digest
from pawl._payload import digest_value, message_of, to_json

_USAGE = "delegatedUsage"

# Runs one attempt, and returns its record. It stores the tokens of sub-agents in its argument, even if it fails.
Attempt = Callable[[Counter[str]], Awaitable[Record]]


def as_coroutine_function(target: Any) -> Any:
    """Wraps a step or a function, so that a framework accepts it as an async tool."""

    @functools.wraps(target, updated=())
    async def call(*args: Any, **kwargs: Any) -> Any:
        return await result if inspect.isawaitable(result := target(*args, **kwargs)) else result

    return call


async def call_tool_step(steps: AgentSteps, input: Record, declared: Classes, run: Attempt) -> Record:
    """Calls the step of a tool that has declared some error classes, and returns its record."""
    name, forward_only = input["name"], is_forward_only()

    async def closure() -> Record:
        current_tool.set(name)
        declared_errors.set(declared if forward_only else None)
        tokens: Counter[str] = Counter()
        if forward_only:
            bill = Bill(steps.tools_are_unlimited, is_model_call=False)
            with bill.count_failures(), _add_tokens(bill, tokens, steps.tools_raise), refuse_shared_key(name):
                record = await run(tokens)
            tokens = bill.tokens
        else:
            record = await run(tokens)
        return record | {_USAGE: usage_record(tokens["input"], tokens["output"])} if tokens.total() else record

    step = steps.tool(name)
    if forward_only and not issubclass(TimeoutError, declared):  # A model gives a repeated call a new id.
        step = with_work_digest(step, digest_value(work := [name, input["arguments"]], to_json(work)))
    try:
        record = await call_step(step, closure, input)
    except StepFailed as failure:
        if is_repeatable(failure, declared):
            allow_repeat()
        if forward_only and isinstance(failure.data, dict):
            await charge_delegated(steps, failure.data, input["id"])
        raise
    return await receive_tool_record(steps, input, record)


async def receive_tool_record(steps: AgentSteps, input: Record, record: Record) -> Record:
    """Checks the record of a tool step, and charges the tokens of its sub-agents."""
    record = as_tool_record(input["name"], record)
    if "output" not in record:
        allow_repeat()
    await charge_delegated(steps, record, input["id"])
    return record


@contextlib.contextmanager
def _add_tokens(bill: Bill, tokens: Counter[str], raises: bool) -> Iterator[None]:
    """Adds an attempt's tokens to the bill. An error that the function may receive carries the total."""
    try:
        try:
            yield
        finally:
            bill.tokens.update(tokens)
    except Exception as error:
        if not (bill.tokens.total() and (raises or isinstance(error, Terminal))) or isinstance(error, Snooze | Defect):
            raise
        failure = error if isinstance(error, Failure) else Failure(message_of(error), type=type(error).__name__)
        if isinstance(failure.data, dict | None):
            failure.data = {**(failure.data or {}), _USAGE: usage_record(bill.tokens["input"], bill.tokens["output"])}
        if failure is error:
            raise
        raise failure from error
