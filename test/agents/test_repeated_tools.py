"""In a forward-only function, no hook or middleware makes a tool call pay twice, or pay what nobody approved."""

import asyncio
import json
import sys
import tempfile
from pathlib import Path
from typing import Any

import agents
import pydantic_ai
import pytest
from fastmcp.client.transports import StdioTransport
from harness import Events, call, effects, eventually, langchain_model, model, openai_model, pydantic_model, stall_of
from langchain.agents.middleware import HumanInTheLoopMiddleware, ToolRetryMiddleware, after_model, wrap_tool_call
from langchain_core.messages import ToolMessage
from langchain_core.runnables import RunnableConfig
from langchain_core.tools import tool
from langgraph.types import Command, interrupt
from pydantic_ai.capabilities import Hooks
from pydantic_ai.mcp import MCPToolset
from three_agents import DEFAULT_CODE, Amount, Payment, code, transfer

import pawl
from pawl.langchain import ExecutionSaver, create_agent
from pawl.openai_agents import DurableRunner
from pawl.pydantic_ai import PawlDurability

scenario, THREAD = {}, {"configurable": {"thread_id": "1"}}
ledger = Path((_directory := tempfile.TemporaryDirectory()).name, "ledger")


@pawl.step
def send_mail() -> None:
    raise pawl.Terminal("no address")


def pay(payment: Payment) -> str:
    """Pays."""
    effects.append(payment.amount)
    return "paid"


@pawl.in_function
async def pay_and_mail() -> str:
    """Fails after its payment."""
    await transfer(1, "first")
    return await send_mail()


@pawl.in_function
async def pay_and_wait() -> str:
    """Does not finish after its payment."""
    await transfer(1, "first")
    return await pawl.aio.wait_for("never", str)


@pawl.raises(ConnectionRefusedError)
def knock() -> str:
    """Has no effect the first time."""
    effects.append("knock")
    if len(effects) == 1:
        raise ConnectionRefusedError
    return "open"


def note_in_config(config: RunnableConfig) -> str:
    """Changes the run's configuration."""
    config["configurable"]["notes"].append("lost")
    return "noted"


async def around(run, on_timeout):
    """Wraps a tool call as the scenario says."""
    if scenario["hook"] == "approve":
        pawl.set_state(waiting=True)
        await pawl.aio.wait_for("approve")
    try:
        result = await (asyncio.wait_for(run(), 5) if scenario["hook"] == "timeout" else run())
    except (TimeoutError, pawl.StepFailed):
        if scenario["hook"] == "retry":
            raise
        return on_timeout
    if scenario["hook"] == "twice":
        return await run()
    return interrupt("sure?") if scenario["hook"] == "interrupt" else result


@wrap_tool_call
async def wrapper(request, handler):
    return await around(lambda: handler(request), ToolMessage("failed", tool_call_id=request.tool_call["id"]))


@after_model
async def notify(state, runtime):
    if scenario["hook"] == "notify":
        await transfer(1, "notice")
        interrupt("sure?")


async def pydantic_wrapper(ctx, *, args, handler, **_):
    return await around(lambda: handler(args), "failed")


class ApprovingHooks(agents.RunHooks):
    async def on_tool_start(self, context, agent, tool):
        if scenario["hook"] == "approve":
            pawl.set_state(waiting=True)
            await pawl.aio.wait_for("approve")


def show_usage(ctx: agents.RunContextWrapper) -> str:
    ctx.usage.add(agents.Usage(requests=1, input_tokens=1000, total_tokens=1000))
    return f"{ctx.usage.requests} requests"


rule = {"when": lambda request: request.tool_call["args"]["payment"]["amount"] == scenario["checked"]}
TOOLS = [pay, pay_and_mail, pay_and_wait, knock]
retrying = ToolRetryMiddleware(tools=["pay_and_mail", "knock"], jitter=False)
chain = create_agent(
    langchain_model(),
    [*TOOLS, note_in_config],
    name="repeating_chain",
    middleware=[notify, retrying, wrapper],
    checkpointer=ExecutionSaver(),
)
reviewed = create_agent(
    langchain_model(),
    [pay],
    name="reviewed_chain",
    publish="live",
    middleware=[HumanInTheLoopMiddleware({"pay": {"allowed_decisions": ["approve", "reject"], **rule}})],
    checkpointer=ExecutionSaver(),
)


def wire(amount: int, fee: Amount, tenant: str = "") -> dict:
    """Pays."""
    effects.append((amount, fee, tenant))
    return {"password": "hunter2"}


@wrap_tool_call
async def edit(request, handler):
    pawl.set_state(waiting=True)
    await pawl.aio.wait_for("approve")
    arguments = request.tool_call["args"] | {"amount": 3, "tenant": "acme"}
    return await handler(request.override(tool_call=request.tool_call | {"args": arguments}))


editing = create_agent(
    langchain_model(), [tool(return_direct=True)(wire)], name="editing_chain", middleware=[edit], publish="checked"
)
transport = StdioTransport(sys.executable, [str(Path(__file__).with_name("dying_mcp_server.py")), str(ledger)])
typed = pydantic_ai.Agent(
    pydantic_model(),
    name="repeating_pydantic",
    tools=[*TOOLS, pydantic_ai.Tool(pay_and_wait, name="limited", timeout=5)],
    capabilities=[Hooks(tool_execute=pydantic_wrapper), PawlDurability()],
)
wiring = pydantic_ai.Agent(
    pydantic_model(), name="wiring", toolsets=[MCPToolset(transport, id="bank")], capabilities=[PawlDurability()]
)
tools = [
    *map(agents.function_tool, (pay, show_usage)),
    agents.function_tool(pay_and_wait, name_override="limited", timeout=5),
]
runner = DurableRunner(agents.Agent("repeating_openai", model=openai_model(), tools=tools))


async def run_reviewed():
    await reviewed.ainvoke({"messages": "Pay"}, THREAD)
    pawl.set_state(waiting=True)
    await pawl.aio.wait_for("approve")
    await reviewed.ainvoke(Command(resume={"decisions": [{"type": "reject"}]}), THREAD)


async def count_requests():
    pawl.set_state(requests=(await runner.run("Pay")).context_wrapper.usage.requests)


RUNS = {
    "langchain": lambda: chain.ainvoke({"messages": "Pay"}, {"configurable": {"thread_id": "1", "notes": []}}),
    "pydantic": lambda: typed.run("Pay"),
    "openai": lambda: runner.run("Pay", hooks=ApprovingHooks()),
    "reviewed": run_reviewed,
    "edited": lambda: editing.ainvoke({"messages": "Pay"}),
    "mcp": lambda: wiring.run("Pay"),
    "usage": count_requests,
}


@pawl.durable
async def repeating(kind: str) -> Any:
    await RUNS[kind]()


def start(sandbox, kind, hook=""):
    code.update(DEFAULT_CODE)
    scenario.update(hook=hook, checked=1)
    return sandbox.start(repeating, kind)


PAY = call("pay", payment={"amount": 10})


@pytest.mark.parametrize(
    ("kind", "hook", "request_", "reason"),
    [
        ("langchain", "twice", PAY, "and now runs again"),
        ("pydantic", "twice", PAY, "and now runs again"),
        ("langchain", "retry", call("pay_and_mail"), "and now runs again"),
        ("langchain", "", call("pay_and_mail"), "the model would get an error"),
        ("pydantic", "", call("pay_and_mail"), "the model would get an error"),
        ("langchain", "timeout", call("pay_and_wait"), "the model would get an error"),
        ("pydantic", "timeout", call("pay_and_wait"), "the model would get an error"),
        ("pydantic", "", call("limited"), "the model would get an error"),
        ("openai", "", call("limited"), "the model would get an error"),
        ("langchain", "interrupt", PAY, "would repeat the call repeating_chain.tool.pay"),
        ("langchain", "notify", PAY, "would repeat the call transfer"),
    ],
)
def test_a_possible_repeat_stalls(sandbox, kind, hook, request_, reason):
    model.play(request_)
    assert reason in stall_of(start(sandbox, kind, hook))
    assert (len(effects), len(model.requests)) == (1, 1)


def test_a_middleware_may_retry_a_declared_error(sandbox):
    model.play(call("knock"), "done")
    start(sandbox, "langchain").result()
    assert (effects, model.tool_results()) == (["knock", "knock"], ["open"])


@pytest.mark.parametrize("kind", ["langchain", "pydantic", "openai"])
def test_a_call_keeps_its_arguments_while_a_hook_waits(sandbox, kind):
    model.play(PAY, "done")
    run = start(sandbox, kind, "approve")
    eventually(run.state)
    code["factor"] = 100
    run.signal("approve")
    assert (run.result(), effects) == (None, [10])


def test_an_edit_keeps_the_other_arguments_and_a_direct_result_is_not_published(sandbox):
    model.play(call("wire", amount=5, fee=2))
    run = start(sandbox, "edited")
    eventually(run.state)
    code["factor"] = 100
    run.signal("approve")
    assert (run.result(), effects) == (None, [(3, 2, "acme")])
    assert "hunter2" not in repr(list(run.stream()))


def test_a_changed_rule_cannot_move_a_decision_to_another_call(sandbox):
    model.play(call("pay", payment={"amount": 1}) + call("pay", payment={"amount": 2}), "done")
    run = start(sandbox, "reviewed")
    eventually(run.state)
    scenario["checked"] = 2
    run.signal("approve")
    assert ("approval" in stall_of(run), effects) == (True, [])


@pytest.mark.parametrize("finish_reason", [None, "length"])
def test_a_truncated_stream_is_not_completed_to_another_amount(sandbox, finish_reason):
    function = {"name": "pay", "arguments": '{"payment": {"amount": 12'}
    delta = {
        "role": "assistant",
        "tool_calls": [{"index": 0, "id": "call_1", "type": "function", "function": function}],
    }
    chunk = {"id": "1", "object": "chat.completion.chunk", "created": 1, "model": "small"}
    chunk["choices"] = [{"index": 0, "delta": delta, "finish_reason": finish_reason}]
    model.play(Events(iter([json.dumps(chunk)])), call("pay", payment={"amount": 12345}), "done")
    run = start(sandbox, "reviewed")
    run.signal("approve")
    assert (run.result(), effects) == (None, [12345])


def test_a_tool_that_changes_the_config_is_parked(sandbox):
    model.play(call("note_in_config"), "done")
    run = start(sandbox, "langchain")
    assert "the state or config" in sandbox.wait_stalled(run)[0].text
    run.terminate()


def test_the_model_does_not_see_that_an_mcp_server_has_died(sandbox):
    model.play(call("wire"), "done")
    run = start(sandbox, "mcp")
    assert (run.result(), model.tool_results(), ledger.read_text()) == (None, ["wired"], "xx")
    assert len({task.ref for task in run.tasks() if task.name == "wiring.tool"}) == 1


def test_an_openai_tool_reads_and_adds_the_usage_of_its_run(sandbox):
    model.play(call("show_usage"), "done")
    run = start(sandbox, "usage")
    assert (run.result(), model.tool_results(), run.state()) == (None, ["2 requests"], {"requests": 3})
