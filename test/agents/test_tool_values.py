"""Tool results and context values keep their types, and a reused tool call id is a new call."""

import asyncio
import copy
import enum
import json
from collections import Counter, namedtuple
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from typing import Any
from uuid import UUID
from zoneinfo import ZoneInfo

import agents
import pydantic_ai
import pytest
from harness import Events, call, effects, model, openai_model, pydantic_model, stall_of
from pydantic import BaseModel
from test_context import run_in_parallel

import pawl
from pawl.openai_agents import DurableRunner
from pawl.pydantic_ai import PawlDurability

Color, Size = enum.Enum("Color", "red"), enum.StrEnum("Size", "large")
Point = namedtuple("Point", "x y")


@dataclass
class Wallet:
    balance: float = 0
    data: dict[str, Any] = field(default_factory=dict)


class State(BaseModel):
    data: dict[str, Any] = {}


VALUES = [
    Decimal("1.50"),
    {"amount": Decimal("1.50"), "day": date(2030, 1, 2), "rate": 2.0, "large": 2**62 + 1},
    (1, Color.red, UUID(int=1), timedelta(hours=1), None),
    {Size.large: Size.large},
    {7: "a", date(2030, 1, 2): Point(Decimal(1), 2)},
    [datetime(2030, 1, 2, tzinfo=zone) for zone in (None, UTC, ZoneInfo("Europe/Paris"))],
    [Wallet(5, {"fee": Decimal(1)}), State(data={"pair": (1, 2)})],
    Counter("aab"),
]


def assert_same_as_without_pawl(context, *tools):
    plain = copy.deepcopy(context)
    for tool in tools:
        tool(plain)
        assert repr(run_in_parallel(context, tool)) == repr(plain)


@pytest.mark.parametrize("value", [*VALUES, {Decimal(1)}])
def test_an_unannotated_context_value_keeps_its_type(value):
    assert_same_as_without_pawl({}, lambda c: c.update(a=value), lambda c: c.update(a=date(2031, 1, 1)))
    assert_same_as_without_pawl([0], lambda c: c.append(value))
    assert_same_as_without_pawl(State(), lambda c: c.data.update(a=value), lambda c: c.data.update(b="1.50"))
    run_in_parallel({"queue": [removed := {"n": 1}]}, lambda c: c["queue"].pop().update(a=value))
    assert repr(removed["a"]) == repr(value)


@pytest.mark.parametrize("amount", [5, 5.0, Decimal("1.10"), Decimal("1.50")])
def test_a_number_in_a_float_field_keeps_its_type(amount):
    def deposit(wallet):
        wallet.balance += amount

    assert_same_as_without_pawl(Wallet(), deposit, deposit)
    assert_same_as_without_pawl({"wallet": Wallet()}, lambda c: deposit(c["wallet"]))


def look_up(index: int):
    return VALUES[index]


async def count() -> None:
    effects.append(pawl.attempt().idempotency_key)


@pawl.in_function
async def delegate(framework: str, prompt: str) -> None:
    if prompt:
        await RUN[framework](prompt)


TOOLS = [look_up, count, delegate]
agent = pydantic_ai.Agent(pydantic_model(), name="pydantic_values", tools=TOOLS, capabilities=[PawlDurability()])
runner = DurableRunner(agents.Agent("openai_values", model=openai_model(), tools=[*map(agents.function_tool, TOOLS)]))
RUN = {"pydantic": agent.run, "openai": runner.run}


@pawl.function(strict=True)
async def typed_results() -> str:
    result = await runner.run("Look up")
    await pawl.aio.sleep(3600)
    return repr([item.output for item in result.new_items if isinstance(item, agents.ToolCallOutputItem)])


def test_an_openai_tool_result_keeps_its_types_and_its_text(sandbox):
    model.play([("look_up", {"index": index}) for index in range(len(VALUES))], "done")
    assert typed_results.run() == repr(VALUES)
    assert model.tool_results() == [str(value) for value in VALUES]


def test_a_missing_class_stalls_the_function(sandbox, monkeypatch):
    model.play(call("look_up", index=2), "done")
    run = typed_results.start()
    sandbox.advance()
    with monkeypatch.context() as patch:
        patch.delitem(globals(), "Color")
        (finding,) = pawl.check(typed_results)
    assert finding.stalls and "Color was not found" in finding.reason
    run.result()


async def read_stream(framework, prompt):
    if framework == "openai":
        async for _ in runner.run_streamed(prompt, publish="live").stream_events():
            pass
    else:
        async with agent.run_stream(prompt) as result:
            await result.get_output()


async def count_twice(framework: str, mode: str) -> None:
    if mode == "sequential":
        for prompt in "ab":
            await RUN[framework](prompt)
    elif mode == "streamed":
        for prompt in "ab":
            await read_stream(framework, prompt)
    elif mode == "tasks":
        for task in [asyncio.create_task(RUN[framework](prompt)) for prompt in "ab"]:
            await task
    elif mode == "abandoned":
        tasks = [asyncio.create_task(work) for work in (RUN[framework]("a"), asyncio.sleep(0))]
        await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        await pawl.aio.sleep(3600)
        await RUN[framework]("b")
    else:
        await RUN[framework](framework)


COUNT_TWICE = {flag: pawl.function(name=f"count_twice_{flag}", strict=flag)(count_twice) for flag in (False, True)}


def reuse_call_id(request):
    last = request["messages"][-1]
    if last["role"] == "tool":
        return "done"
    if last["content"] in RUN:
        return [("delegate", {"framework": last["content"], "prompt": prompt}) for prompt in ("", "a", "b")]
    tool_call = {"index": 0, "id": "call_0", "type": "function", "function": {"name": "count", "arguments": "{}"}}
    message = {"role": "assistant", "tool_calls": [tool_call]}
    choice = {"index": 0, "finish_reason": "tool_calls", "delta" if request.get("stream") else "message": message}
    reply = {"id": "1", "object": "chat.completion", "created": 1, "model": "small", "choices": [choice]}
    reply["usage"] = {"prompt_tokens": 1, "completion_tokens": 1, "total_tokens": 2}
    return Events([json.dumps(reply | {"object": "chat.completion.chunk"})]) if request.get("stream") else reply


@pytest.mark.parametrize("framework", RUN)
@pytest.mark.parametrize(
    ("mode", "strict"),
    [("sequential", False), ("sequential", True), ("streamed", True), ("tasks", True), ("sub-agents", True)],
)
def test_calls_with_one_id_have_different_idempotency_keys(sandbox, framework, mode, strict):
    model.play(reuse_call_id)
    COUNT_TWICE[strict].run(framework, mode)
    assert (len(effects), len(set(effects))) == (2, 2)


def test_repeating_a_call_of_an_abandoned_run_stalls(sandbox):
    model.play(reuse_call_id)
    assert "whose outcome is unknown" in stall_of(COUNT_TWICE[True].start("pydantic", "abandoned"))
