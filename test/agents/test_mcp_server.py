"""Both adapters call the tools of a real Pawl server through /mcp."""

import asyncio

import agents
import pydantic_ai
import pytest
from agents.mcp import MCPServerStreamableHttp
from harness import DEADLINE, attempts, call, effects, model, openai_model, pydantic_model
from pydantic_ai.mcp import MCPToolset
from shop import note

import pawl
from pawl._threads import engine
from pawl.openai_agents import DurableRunner
from pawl.pydantic_ai import PawlDurability

shipper, runner, runs = agents.Agent("shipper", model=openai_model()), DurableRunner(name="mcp_openai"), {}


@pawl.function(tool=True)
async def ship_parcel(order: str) -> str:
    """Ships an order."""
    await note(order)
    return "shipped"


@agents.function_tool
async def delegate() -> str:
    return (await agents.Runner.run(shipper, "Ship")).final_output


@pawl.function(strict=True)
async def ship_through_mcp(kind: str) -> None:
    await runs[kind]("Ship")


@pytest.fixture(scope="module", autouse=True)
def connection(sandbox, address):
    """Serves the tool on a second server, so that the crash of the agent's worker does not affect it."""
    url, loop = f"http://{address.removeprefix('http://')}/mcp", engine().step_loop().loop
    toolsets = [MCPToolset(url, id="pawl")]
    agent = pydantic_ai.Agent(pydantic_model(), name="mcp_pydantic", toolsets=toolsets, capabilities=[PawlDurability()])
    parent = shipper.clone(tools=[delegate], mcp_servers=[])
    runs.update(pydantic=agent.run, openai=lambda text: runner.run(shipper, text))
    runs["nested"] = lambda text: runner.run(parent, text)
    connected, finished = asyncio.Event(), asyncio.Event()

    async def connect():
        options = {"url": url, "timeout": DEADLINE}
        async with MCPServerStreamableHttp(options, client_session_timeout_seconds=DEADLINE) as server:
            shipper.mcp_servers = [server]
            connected.set()
            await finished.wait()

    with pawl.Client(address) as client, pawl.Worker(ship_parcel, note, client=client):
        session = asyncio.run_coroutine_threadsafe(connect(), loop)
        asyncio.run_coroutine_threadsafe(connected.wait(), loop).result(DEADLINE)
        yield
        loop.call_soon_threadsafe(finished.set)
        session.result(DEADLINE)


@pytest.mark.parametrize("kind", ["pydantic", "openai", "nested"])
def test_a_lost_attempt_has_one_effect(sandbox, kind):
    def reply(request):
        if (last := request["messages"][-1])["role"] == "tool":
            return str(last["content"])
        delegates = request["tools"][0]["function"]["name"] == "delegate"
        return call("delegate") if delegates else call("ship_parcel", order="A")

    model.play(reply)
    sandbox.crash_after("mcp_pydantic.tool" if kind == "pydantic" else "mcp_openai.tool")
    (run := ship_through_mcp.start(kind)).result()
    assert (effects, len(attempts(run, ".tool"))) == (["A"], 2)
    assert "shipped" in str(model.tool_results())


@pytest.mark.parametrize("kind", ["pydantic", "openai"])
def test_an_explicit_key_overrides_the_key_of_each_call(sandbox, kind):
    model.play(*[call("ship_parcel", order="A", idempotencyKey=kind)] * 2, *[call("ship_parcel", order="B")] * 2, "ok")
    ship_through_mcp.run(kind)
    assert (effects, str(model.tool_results()).count("shipped")) == (["A", "B", "B"], 4)
