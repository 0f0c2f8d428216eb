"""Tool results and context values keep their types, and a reused tool call id is a new call."""

import asyncio
import copy
import enum
import json
from collections import Counter, OrderedDict, defaultdict, deque, namedtuple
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
from pawl._agents.context import ContextSnapshot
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
    OrderedDict(b=1, a=2),
    defaultdict(list, {0: [1]}),
    [defaultdict(dict), defaultdict(Decimal, a=Decimal(1)), defaultdict(None)],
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


@pytest.mark.parametrize("value", [defaultdict(list), Counter(), OrderedDict()])
def test_a_dict_subclass_replaces_an_equal_dict(value):
    assert_same_as_without_pawl({"a": {}}, lambda c: c.update(a=value))


@pytest.mark.parametrize("value", [defaultdict(lambda: 1), deque([1])])
def test_an_unsupported_collection_is_refused_by_name(value):
    snapshot = ContextSnapshot({"existing": defaultdict(lambda: 1)}, "tool", strict=True)
    own = snapshot.for_attempt()
    own["existing"]["a"] += 1
    own["new"] = value
    with pytest.raises(pawl.Terminal, match=f"{type(value).__name__} in the context field new"):
        snapshot.changes(own)


@pytest.mark.parametrize("cls", [dict, OrderedDict])
def test_reordered_keys_keep_their_order(cls):
    def touch(cache):
        cache["a"] = cache.pop("a")

    assert_same_as_without_pawl(cls(a=1, b=2), touch, lambda c: (c.update(c=3), touch(c)))
    assert_same_as_without_pawl({"cache": cls(a=1, b=2)}, lambda c: touch(c["cache"]))
    assert_same_as_without_pawl(Wallet(data=cls(a=1, b=2)), lambda c: touch(c.data))
    assert_same_as_without_pawl([cls(a=1, b=2)], lambda c: (touch(c[0]), c.append(1)))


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


def test_a_result_that_is_stored_as_its_repr_is_masked(sandbox, monkeypatch):
    monkeypatch.setitem(globals(), "VALUES", [{"ssn": "SECRET", "limit": float("inf")}])
    model.play(call("look_up", index=0), "done")
    run = typed_results.start()
    run.result()
    assert model.tool_results() == [str(VALUES[0])]
    (task,) = (task for task in run.tasks() if task.name.endswith("look_up"))
    assert "SECRET" not in str(task.output)


class Offer(BaseModel):
    cents: int


class OfferV2(Offer):
    note: str = "new"


offer_model = openai_model()


def offer_type():
    return Offer


@pawl.step
async def send_offer(offer: Offer | OfferV2) -> None:
    effects.append(offer.model_dump())


@pawl.function(strict=True)
async def make_offer(framework: str) -> None:
    if framework == "openai":
        seller = agents.Agent("openai_values", model=offer_model, output_type=offer_type())
        offer = (await runner.run(seller, "Offer")).final_output
    else:
        offer = (await agent.run("Offer", output_type=pydantic_ai.PromptedOutput(offer_type()))).output
    await send_offer(offer)
    await pawl.aio.sleep(3600)


@pytest.mark.parametrize("framework", RUN)
@pytest.mark.parametrize("fix", [offer_type, lambda: OfferV2 if pawl.since("note") else Offer])
def test_the_advice_for_a_new_output_field_repeats_no_effect(sandbox, monkeypatch, framework, fix):
    model.play('{"cents": 5}')
    run = make_offer.start(framework)
    sandbox.advance()
    monkeypatch.setitem(globals(), "offer_type", lambda: OfferV2)
    (finding,) = pawl.check(make_offer)
    assert finding.stalls and "pawl.since" in finding.reason and "dropped" not in finding.reason
    monkeypatch.setitem(globals(), "offer_type", fix)
    run.result()
    assert effects == [{"cents": 5}]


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
