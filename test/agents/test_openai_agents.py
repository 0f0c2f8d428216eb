import asyncio
from dataclasses import dataclass
from datetime import date

import agents
import pytest
from agents import Agent, function_tool
from agents.mcp import MCPServer
from harness import (
    DONE,
    LOOKUP,
    REASONING,
    attempts,
    call,
    effects,
    failure_of,
    model,
    openai_model,
    responses_reply,
    statuses,
)
from mcp.types import CallToolResult, TextContent, Tool
from shop import lookup, refund

import pawl
from pawl.openai_agents import DurableRunner


@dataclass
class Delivery:
    day: date


@function_tool
def schedule() -> Delivery:
    return Delivery(date(2030, 1, 2))


@function_tool
def photo():
    return agents.ToolOutputImage(image_url="data:image/png;base64,/wD+")


@function_tool(timeout=0.01)
async def hang() -> None:
    await asyncio.Event().wait()


@agents.input_guardrail(run_in_parallel=False)
async def on_topic(context, agent, input):
    verdict = await RUNNERS["guarded"].run(input, starting_agent=expert)
    return agents.GuardrailFunctionOutput(None, verdict.final_output == "off topic")


async def is_large(context, arguments, call_id):
    return isinstance(arguments["cents"], int) and arguments["cents"] > 100


class Server(MCPServer):
    name = "files"
    connect = cleanup = list_prompts = get_prompt = None

    async def list_tools(self, run_context=None, agent=None):
        effects.append(pawl.attempt().step)
        return [Tool.model_validate({"name": "read", "inputSchema": {"type": "object"}})]

    async def call_tool(self, tool_name, arguments, meta=None):
        effects.append(pawl.attempt().step)
        return CallToolResult(content=[TextContent(type="text", text="contents")])


class FailsAfterItsFirstWrite(agents.SQLiteSession):
    async def add_items(self, items):
        await super().add_items(items)
        if not effects:
            effects.append("failed")
            raise ConnectionError


small, session = openai_model(), FailsAfterItsFirstWrite("chat")
expert = Agent("Expert", model=small)
billing = Agent("Billing", model=small, tools=[function_tool(refund, needs_approval=is_large)])
triage = Agent("Front desk", model=small, handoffs=[agents.handoff(billing)], output_type=Delivery)
RUNNERS = {
    "triage": DurableRunner(triage),
    "tools": DurableRunner(Agent("tools", model=small, tools=[schedule, hang, expert.as_tool("consult", "")])),
    "responses": DurableRunner(Agent("responses", model="gpt-5", tools=[function_tool(lookup), photo])),
    "guarded": DurableRunner(Agent("guarded", model=small, input_guardrails=[on_topic])),
    "mcp": DurableRunner(Agent("mcp", model=small, mcp_servers=[Server()])),
}
billing.handoffs.append(triage)


@pawl.function
async def run_runner(name: str, stream: bool = False) -> str:
    if stream:
        result = RUNNERS[name].run_streamed("Help me")
        raw = [event.data async for event in result.stream_events() if event.type == "raw_response_event"]
        assert [event.delta for event in raw if event.type == "response.output_text.delta"] == [result.final_output]
    else:
        result = await RUNNERS[name].run("Help me")
    while result.interruptions:
        state = result.to_state()
        pawl.set_state(approved=result.interruptions[0].arguments)
        state.approve(result.interruptions[0])
        result = await RUNNERS[name].run(state)
    pawl.set_state(requests=result.context_wrapper.usage.requests, tokens=result.context_wrapper.usage.total_tokens)
    return str(result.final_output)


@pawl.function
async def chat_in_session() -> None:
    for text in ("first", "second"):
        await RUNNERS["tools"].run(text, session=session)


@pytest.mark.parametrize(("cents", "needs_approval"), [(5, False), (500, True), ("500", True)])
def test_handoffs_with_a_conditional_approval_and_structured_output(sandbox, cents, needs_approval):
    answer = '{"response": {"day": "2030-01-02"}}'
    model.play(call("transfer_to_billing"), call("refund", cents=cents), call("transfer_to_front_desk"), answer)
    run = run_runner.start("triage")
    assert (run.result(), effects) == (str(Delivery(date(2030, 1, 2))), [("refund", int(cents))])
    assert ("approved" in run.state(), statuses(run, "Front_desk.tool.refund")) == (needs_approval, ["COMPLETED"])


def test_the_model_gets_the_same_tool_results_as_without_pawl(sandbox):
    model.play(call("schedule") + call("hang"), "done")
    run_runner.run("tools")
    durable = model.tool_results()
    model.play(call("schedule") + call("hang"), "done")
    asyncio.run(RUNNERS["tools"].run("Help me", run_config={"model": openai_model()}))
    assert durable == model.tool_results()
    assert durable[0] == "Delivery(day=datetime.date(2030, 1, 2))"


def test_the_usage_of_an_agent_as_a_tool_survives_a_replay(sandbox):
    model.play(call("consult", input="Explain"), "an explanation", "done")
    run = run_runner.start("tools")
    assert (run.result(), model.tool_results()) == ("done", ["an explanation"])
    recorded = sum(task.output["usage"]["total"] for task in run.tasks() if "usage" in task.output)
    assert run.state() == {"requests": 3, "tokens": recorded}


@pytest.mark.parametrize("stream", [False, True])
def test_provider_metadata_and_images_reach_the_next_request_after_a_crash(sandbox, stream):
    picture = {**LOOKUP, "id": "fc_2", "call_id": "call_2", "name": "photo", "arguments": "{}"}
    model.play(responses_reply(REASONING, LOOKUP, picture), responses_reply(DONE))
    sandbox.crash_after("responses.tool.lookup")
    run = run_runner.start("responses", stream)
    assert (run.result(), run.state()) == ("done", {"requests": 2, "tokens": 20})
    _, second = model.requests
    assert (second["input"][1], second["input"][-1]["output"][0]["type"]) == (REASONING, "input_image")
    assert "an echo of the request" not in str(run.tasks())


def test_a_guardrail_runs_another_agent_and_fails_the_execution(sandbox):
    model.play("off topic")
    assert (failure_of(run_runner.start("guarded")).type, len(model.requests)) == ("InputGuardrailTripwireTriggered", 1)


def test_an_mcp_server_is_used_only_in_steps_and_its_listing_is_stored_once(sandbox):
    model.play(call("read"), "done")
    run = run_runner.start("mcp")
    assert (run.result(), effects) == ("done", ["mcp.io", "mcp.tool", "mcp.io"])
    assert "contents" in str(model.tool_results())
    assert attempts(run, "mcp.io")[1].output == {"output": None}


def test_a_retried_write_does_not_duplicate_the_items_of_a_session(sandbox):
    model.play("one", "two")
    chat_in_session.run()
    assert [message["content"] for message in model.requests[1]["messages"]] == ["first", "one", "second"]
    assert (len(asyncio.run(session.get_items())), effects) == (4, ["failed"])


def test_unsupported_features_are_refused_by_name():
    shell = Agent("shell", tools=[agents.LocalShellTool(lambda request: "")])
    with pytest.raises(TypeError, match="LocalShellTool"):
        DurableRunner(Agent("refused", handoffs=[agents.handoff(shell)]))
    with pytest.raises(TypeError, match=r"refund inside Agent\.as_tool"):
        DurableRunner(Agent("refused", tools=[triage.as_tool("ask", "")]))
