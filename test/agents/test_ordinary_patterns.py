"""Patterns from the frameworks' own manuals, in classic and forward-only functions."""

import asyncio
from dataclasses import dataclass, field
from datetime import timedelta
from types import SimpleNamespace
from typing import Any

import agents
import pydantic_ai
import pytest
from harness import call, effects, eventually, model, openai_model, pydantic_model, stall_of, streamed_texts
from pydantic_ai import DeferredToolRequests, RunContext
from pydantic_ai.capabilities import HandleDeferredToolCalls, Hooks
from pydantic_ai.messages import FunctionToolCallEvent, PartStartEvent
from shop import note
from three_agents import DEFAULT_CODE, Payment, code

import pawl
from pawl._agents.steps import warn_once
from pawl.openai_agents import DurableRunner
from pawl.pydantic_ai import PawlDurability

scenario, links = {}, []


async def play() -> Any:
    outcome = await scenario["run"]()
    await pawl.aio.sleep(1)  # Only a replay reaches the return.
    return outcome


forward, classic = pawl.durable(name="forward_pattern")(play), pawl.function(name="classic_pattern")(play)
both_rules = pytest.mark.parametrize("function", [forward, classic], ids=["forward", "classic"])


def start(sandbox, function, run):
    code.update(DEFAULT_CODE)
    warn_once.cache_clear()
    links.clear()
    scenario["run"] = run
    return sandbox.start(function)


@dataclass
class Meter:
    events: list[str] = field(default_factory=list)


async def count_events(ctx: RunContext[Meter], events):
    async for event in events:
        if isinstance(event, FunctionToolCallEvent | PartStartEvent):
            ctx.deps.events.append(type(event).__name__)


def flag(ctx: RunContext[Meter]) -> str:
    ctx.metadata["fraud"] = True
    return "flagged"


def pay(payment: Payment) -> str:
    effects.append(payment.amount)
    return "paid"


async def send_link(ctx, requests: DeferredToolRequests, token: str):
    links.append((token, requests.approvals[0].tool_call_id))
    return requests.build_results(approve_all=True) if ctx.prompt == "trusted" else None


async def redact(ctx, *, response, **_):
    for part in response.parts:
        part.content = part.content.replace("SECRET", "***")
    return response


def pydantic_agent(name, *capabilities, tools=(), **options):
    return pydantic_ai.Agent(
        pydantic_model(), name=name, tools=tools, capabilities=[*capabilities, PawlDurability(**options)]
    )


metered = pydantic_agent("metered", tools=[flag], publish="off", event_stream_handler=count_events)
streaming = pydantic_agent("streaming", publish="live")
redacting = pydantic_agent("redacting", Hooks(after_model_request=redact), publish="checked")
deferring = pydantic_agent(
    "deferring",
    HandleDeferredToolCalls(send_link, timeout=timedelta(days=1)),
    tools=[pydantic_ai.Tool(pay, requires_approval=True)],
)
clerk = agents.Agent("clerk", model=openai_model())
manager = agents.Agent(
    "manager", model=openai_model(), tools=[clerk.as_tool("file", "Files.", parameters=Payment, needs_approval=True)]
)
runner = DurableRunner(manager)


async def run_metered():
    meter = Meter()
    result = await metered.run("Check", deps=meter, metadata={"fraud": False})
    return meter.events, result.metadata


def test_handlers_and_metadata_are_recorded(sandbox):
    model.play(call("flag"), "done")
    events = ["PartStartEvent", "FunctionToolCallEvent", "PartStartEvent"]
    assert start(sandbox, forward, run_metered).result() == [events, {"fraud": True}]


def test_a_classic_function_gets_a_warning_about_handlers_and_metadata(sandbox, caplog):
    model.play(call("flag"), "done")
    start(sandbox, classic, run_metered).result()
    assert "flag changes ctx.metadata" in caplog.text
    assert "event_stream_handler changes ctx.deps" in caplog.text


@both_rules
def test_checked_publishes_the_output_after_a_hook_on_the_response(sandbox, function):
    async def run():
        async with redacting.run_stream("Tell") as result:
            await result.get_output()
        return (await redacting.run("Tell")).output

    model.play("a SECRET b")
    execution = start(sandbox, function, run)
    assert (execution.result(), streamed_texts(execution)) == ("a *** b", ["a *** b", "a *** b"])


@both_rules
@pytest.mark.parametrize("cancels", [False, True])
def test_break_in_a_stream(sandbox, caplog, function, cancels):
    async def run():
        async with streaming.run_stream("Tell") as result:
            async for text in result.stream_text():
                if cancels:
                    await result.cancel()
                first = text
                break
        return first, await note("after")

    model.play("one two")
    assert (start(sandbox, function, run).result(), effects) == (["one two", "noted"], ["after"])
    assert "GeneratorExit" not in caplog.text


@both_rules
def test_a_resume_token_is_a_callback_url(sandbox, function):
    model.play(call("pay", payment={"amount": 10}), "done")
    execution = start(sandbox, function, lambda: output_of(deferring.run("Pay")))
    ((url, id),) = eventually(lambda: links)
    code["factor"] = 100
    bodies = [{"approved": True}, {"approvals": {"other": True}}, {"approvals": {id: True}}]
    assert [sandbox.post_callback(url, body) for body in bodies] == [400, 400, 204]
    assert (execution.result(), effects, len(links)) == ("done", [10], 1)


@pytest.mark.parametrize(("prompt", "paid"), [("trusted", [10]), ("unanswered", [])])
def test_a_handler_decides_at_once_or_times_out(sandbox, prompt, paid):
    model.play(call("pay", payment={"amount": 10}), "done")
    assert (start(sandbox, forward, lambda: output_of(deferring.run(prompt))).result(), effects) == ("done", paid)


async def output_of(run):
    return (await run).output


@both_rules
@pytest.mark.parametrize("factor", [1, 100])
def test_an_approved_sub_agent_gets_the_approved_arguments_or_stalls(sandbox, function, factor):
    async def run():
        result = await runner.run("File it")
        pawl.set_state(waiting=True)
        await pawl.aio.wait_for("approve")
        (state := result.to_state()).approve(result.interruptions[0])
        return (await runner.run(state)).final_output

    model.play(call("file", amount=10), "filed", "done")
    execution = start(sandbox, function, run)
    eventually(execution.state)
    code["factor"] = factor
    execution.signal("approve")
    if factor == 1:
        assert (execution.result(), '"amount": 10,' in model.requests[1]["messages"][0]["content"]) == ("done", True)
    else:
        assert ("would get different arguments" in stall_of(execution), len(model.requests)) == (True, 1)


def test_a_session_on_an_in_memory_database_is_reported(sandbox, caplog):
    class SQLAlchemySession(agents.SQLiteSession):
        engine = SimpleNamespace(url=SimpleNamespace(drivername="sqlite+aiosqlite", database=":memory:", query={}))

    async def run():
        return runner.session(session).session_id

    session = SQLAlchemySession("chat")
    del session.db_path  # SQLAlchemy's session has only an engine.
    assert "SQLAlchemySession on an in-memory SQLite database" in stall_of(start(sandbox, forward, run))
    assert start(sandbox, classic, run).result() == "chat"


@both_rules
def test_a_wait_for_an_object_outside_the_function_names_its_line(sandbox, function):
    async def run():
        await asyncio.wait([foreign])

    loop = asyncio.new_event_loop()
    foreign = loop.create_future()
    reason = stall_of(start(sandbox, function, run))
    assert f"test_ordinary_patterns.py:{run.__code__.co_firstlineno + 1} in run" in reason
    assert "outside the function" in reason
    loop.close()
