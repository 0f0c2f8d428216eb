"""LangChain's features that need special handling in a function, and agents that run in an ordinary step."""

import asyncio
import json
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from fastmcp import Client
from fastmcp.client.transports import StdioTransport
from harness import DEADLINE, Events, Status, call, effects, eventually, langchain_model, model, stall_of
from langchain.agents import create_agent as create_plain_agent
from langchain.agents.middleware import (
    HumanInTheLoopMiddleware,
    ShellToolMiddleware,
    SummarizationMiddleware,
    after_agent,
    wrap_model_call,
)
from langchain.mcp import as_langchain_tool
from langchain_core.callbacks import get_usage_metadata_callback
from langchain_core.exceptions import ContextOverflowError
from langchain_core.messages import AIMessage, HumanMessage
from langchain_core.tools import BaseTool
from langgraph.graph import START, MessagesState, StateGraph
from langgraph.types import Command
from mcp.types import Tool
from pydantic import BaseModel, Field

import pawl
from pawl._agents import records
from pawl._agents.steps import warn_once
from pawl.langchain import ExecutionSaver, create_agent, steps
from pawl.testing import Sandbox

PROMPT, THREAD = {"messages": "Help"}, {"configurable": {"thread_id": "1"}}
APPROVE = Command(resume={"decisions": [{"type": "approve"}]})
LARGE = json.dumps([{"note": "x" * 5_500_000}], indent=1)
scenario: dict[str, Any] = {}
plain = create_plain_agent(langchain_model())


class Card(BaseModel):
    holder: str
    number: str = Field(repr=False)


class Tip(BaseTool):
    name: str = "tip"
    description: str = "Has a default that a deployment changes."

    def _run(self, order: str, amount: int = 10) -> str:
        effects.append(amount)
        return "paid"


def card() -> Card:
    """Returns a field that the model does not see."""
    return Card(holder="Ann", number="SECRET")


async def consult() -> str:
    """Asks a plain sub-agent."""
    return (await plain.ainvoke({"messages": "Advise"}))["messages"][-1].text


def refund(order: str) -> str:
    """Passes its key to a provider."""
    effects.append(scenario["key"](pawl.attempt().idempotency_key, order))
    return "refunded"


@after_agent
def sign(state: Any, runtime: Any) -> Any:
    return {"messages": [AIMessage("Regards"), ("ai", "Goodbye"), {"role": "ai", "content": "PS"}]}


@wrap_model_call
async def shorten(request: Any, handler: Any) -> Any:
    try:
        return await handler(request)
    except ContextOverflowError:
        return await handler(request.override(messages=request.messages[-1:]))
    except pawl.StepFailed as failure:
        return AIMessage(failure.type)


def agent_of(name: str, *middleware: Any, **options: Any) -> Any:
    tools = options.pop("tools", [])
    return create_agent(langchain_model(), tools, name=f"limits_{name}", middleware=middleware, **options)


review = HumanInTheLoopMiddleware({"tip": True})
desk = agent_of("desk", review, sign, tools=[Tip(), card, consult], checkpointer=ExecutionSaver())
summary = SummarizationMiddleware(langchain_model(), trigger=("messages", 3), keep=("messages", 2))
summarizing = agent_of("summarizing", summary, tools=[card])
shell = agent_of("shell", ShellToolMiddleware(startup_commands=["true"]))
shortening = agent_of("shortening", shorten, model_step={"on_error": "raise"})
streaming = agent_of("streaming", publish="off")
refunding = agent_of("refunding", tools=[refund])
graph = StateGraph(MessagesState).add_node("agent", refunding).add_edge(START, "agent").compile()


@pawl.step
def save(value: Any) -> None:
    """Stalls the function if a replay passes another value."""


@pawl.step
def whole_graph() -> None:
    graph.invoke(PROMPT)


@pawl.step
async def whole_agent() -> None:
    await refunding.ainvoke(PROMPT)


@pawl.durable
async def limited() -> Any:
    await save(outcome := await scenario["run"]())
    return outcome


@pawl.function
async def classic_limited() -> None:
    await whole_agent()


def start(sandbox: Sandbox, run: Callable[[], Any]) -> Any:
    warn_once.cache_clear()
    scenario["run"] = run
    return sandbox.start(limited)


async def history(agent: Any, input: Any = PROMPT) -> Any:
    return (await agent.ainvoke(input, THREAD))["messages"]


def test_resuming_a_thread_of_another_execution_stalls(sandbox: Sandbox) -> None:
    model.play(call("tip", order="A"), "done")
    start(sandbox, lambda: history(desk)).result()
    reason = stall_of(start(sandbox, lambda: history(desk, APPROVE)))
    assert ("finds no interrupt" in reason, "pawl.langgraph" in reason, len(model.requests)) == (True, True, 1)


def test_resuming_a_finished_run_only_warns(sandbox: Sandbox, caplog: pytest.LogCaptureFixture) -> None:
    async def run() -> bool:
        return await history(desk) == await history(desk, APPROVE)

    model.play("done")
    assert (start(sandbox, run).result(), "has ignored Command(resume=...)" in caplog.text) == (True, True)


def test_the_messages_of_middleware_keep_their_ids(sandbox: Sandbox) -> None:
    async def run() -> list[str]:
        messages = [*await history(summarizing), *await history(desk, {"messages": [HumanMessage("Pay")]})]
        messages += (await history(desk, Command(resume={"decisions": [{"type": "reject"}]})))[2:]
        return [message.id for message in messages]

    model.play(call("card"), "the summary", "done", call("tip", order="A"), "done")
    ids = start(sandbox, run).result()
    assert len(set(ids)) == len(ids) == 11


def test_aupdate_state_adds_messages_with_stable_ids(sandbox: Sandbox) -> None:
    async def run() -> Any:
        await desk.aupdate_state(THREAD, {"messages": [("user", "Earlier")]})
        return await history(desk)

    model.play("done")
    start(sandbox, run).result()
    assert [message["content"] for message in model.requests[0]["messages"]] == ["Earlier", "Help"]


def test_an_approved_call_keeps_the_default_of_a_tool_class(sandbox: Sandbox, monkeypatch: pytest.MonkeyPatch) -> None:
    async def run() -> None:
        await history(desk)
        pawl.set_state(waiting=True)
        await pawl.aio.wait_for("approve")
        await history(desk, APPROVE)

    model.play(call("tip", order="A"), "done")
    eventually((execution := start(sandbox, run)).state)
    monkeypatch.setattr(Tip._run, "__defaults__", (1000,))
    execution.signal("approve")
    assert (execution.result(), effects) == (None, [10])


def test_the_usage_callback_counts_each_model_call_once(sandbox: Sandbox) -> None:
    async def run() -> int:
        with get_usage_metadata_callback() as callback:
            await history(desk)
        return callback.usage_metadata["small"]["input_tokens"]

    model.play(call("consult"), "advice", "done")
    assert start(sandbox, run).result() == sum(len(json.dumps(r["messages"])) // 4 for r in model.requests)


def test_a_result_keeps_its_text_and_its_hidden_fields(sandbox: Sandbox) -> None:
    model.play(call("card"), "done")
    (run := start(sandbox, lambda: history(desk))).result()
    (output,) = (task.output["output"] for task in run.tasks() if task.name.endswith(".tool.card"))
    assert (output, model.tool_results()) == ("***", ["holder='Ann'"])


@pytest.mark.parametrize("text", [LARGE, '[{"a":' * 150 + "1" + "}]" * 150], ids=["large", "deep"])
def test_json_text_that_is_too_large_or_deep_to_parse_is_masked(text: str) -> None:
    record = records.text_record(text, arrays=True)
    assert (record["output"], records.recorded_text(record) == text) == ("***", True)


def test_the_shell_middleware_is_refused_in_a_function(sandbox: Sandbox) -> None:
    assert ("ShellToolMiddleware" in stall_of(start(sandbox, lambda: history(shell))), model.requests) == (True, [])


@pytest.mark.parametrize(("code", "answer"), [("context_length_exceeded", "done"), ("content_filter", "OpenAIInvalid")])
def test_middleware_catches_a_permanent_error_by_either_class(sandbox: Sandbox, code: str, answer: str) -> None:
    model.play(Status(400, error={"code": code, "message": code}), "done")
    assert start(sandbox, lambda: history(shortening)).result()[-1]["content"].startswith(answer)


def test_a_permanent_error_inside_a_stream_parks_the_call(sandbox: Sandbox) -> None:
    async def run() -> None:
        async for _ in streaming.astream(PROMPT, stream_mode="messages"):
            pass

    model.play(Events([json.dumps({"error": {"code": "context_length_exceeded", "message": "too long"}})]))
    sandbox.wait_stalled(execution := start(sandbox, run))
    assert len(model.requests) == 1
    execution.terminate()


def test_the_model_does_not_see_that_an_mcp_server_has_died(sandbox: Sandbox, tmp_path: Path) -> None:
    arguments = [str(Path(__file__).with_name("dying_mcp_server.py")), str(tmp_path / "ledger")]
    client = Client(StdioTransport(sys.executable, arguments, keep_alive=False))
    wire = asyncio.run(as_langchain_tool(Tool(name="wire", input_schema={"type": "object", "properties": {}}), client))
    wiring = agent_of("wiring", tools=[wire])
    model.play(call("wire"), "done")
    start(sandbox, lambda: history(wiring)).result()
    assert (len(model.tool_results()), "wired" in str(model.tool_results())) == (1, True)


@pytest.mark.parametrize("step", [whole_graph, whole_agent])
def test_a_step_warns_if_two_calls_read_its_key(sandbox: Sandbox, step: Any, caplog: pytest.LogCaptureFixture) -> None:
    scenario["key"] = lambda key, order: key
    model.play(call("refund", order="A"), call("refund", order="B"), "done")
    start(sandbox, step).result()
    assert ("share one idempotency key" in caplog.text, len(effects)) == (True, 2)


@pytest.mark.parametrize(
    ("function", "orders", "key", "distinct"),
    [
        (limited, "A", lambda key, order: key, 1),
        (limited, "AA", lambda key, order: key, 1),
        (limited, "AB", lambda key, order: f"{key}:{order}", 2),
        (limited, "AB", lambda key, order: order + key, 2),
        (limited, "AB", lambda key, order: ":".join([key, order]), 2),
        (limited, "AB", lambda key, order: "%s:%s" % (key, order), 2),  # noqa: UP031
        (limited, "AB", lambda key, order: f"{key!s}:{order}", 2),
        (limited, "AB", lambda key, order: f"{key[:16]}:{order}", 2),
        (limited, "AB", lambda key, order: key.encode() + order.encode(), 2),
        (limited, "AB", lambda key, order: (key, order), 2),
        (classic_limited, "AB", lambda key, order: key, 1),
    ],
)
def test_other_agents_in_a_step_keep_working(
    sandbox: Sandbox, function: Any, orders: str, key: Any, distinct: int
) -> None:
    scenario.update(key=key, run=whole_agent)
    model.play(*(call("refund", order=order) for order in orders), "done")
    sandbox.run(function)
    assert (len(effects), len(set(effects))) == (len(orders), distinct)


def test_an_execution_without_recorded_defaults_continues(client: pawl.Client, monkeypatch: pytest.MonkeyPatch) -> None:
    """Pawl 0.6.0 did not record the arguments of a tool class without a schema."""

    async def run() -> None:
        await history(desk)
        await history(desk, APPROVE)
        pawl.set_state(waiting=True)
        await pawl.aio.wait_for("approve")
        await history(desk, APPROVE)

    model.play(call("tip", order="A"), call("tip", order="B"), "done")
    scenario["run"] = run
    with monkeypatch.context() as old, pawl.Worker(limited, save, *steps(desk), client=client):
        for module in ("_model", "_tools"):
            old.setattr(f"pawl.langchain.{module}.validated_arguments", lambda *_, **__: None)
        eventually((execution := client.start(limited)).state)
    execution.signal("approve")
    with pawl.Worker(limited, save, *steps(desk), client=client):
        assert (execution.result(timeout=DEADLINE), effects) == (None, [10, 10])
