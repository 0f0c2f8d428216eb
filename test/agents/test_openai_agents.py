import asyncio
from dataclasses import dataclass, replace
from datetime import date

import agents
import pytest
from agents import Agent, function_tool
from agents.mcp import MCPServer
from harness import (
    DONE,
    LOOKUP,
    REASONING,
    Status,
    attempts,
    call,
    effects,
    failure_of,
    model,
    openai_model,
    responses_reply,
    session_file,
    stall_of,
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


@function_tool
@pawl.in_function
async def consult(context: agents.RunContextWrapper, input: str) -> str:
    result = await RUNNERS["expert"].run(input)
    context.usage.add(result.context_wrapper.usage)
    return result.final_output


@function_tool
async def consult_in_step() -> str:
    return (await RUNNERS["expert"].run("Explain")).final_output


class Divider:
    async def __call__(self, by: int) -> float:
        return 6 / by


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
        if arguments:
            raise OSError("no such file")
        return CallToolResult(content=[TextContent(type="text", text='{ "file": "contents", "_secrets": "SECRET" }')])


class FailsAfterItsFirstWrite(agents.SQLiteSession):
    async def add_items(self, items):
        await super().add_items(items)
        if not effects:
            effects.append("failed")
            raise ConnectionError


small, session = openai_model(), FailsAfterItsFirstWrite("chat", session_file())
expert = Agent("Expert", model=small, tools=[function_tool(lookup)])
divide = function_tool(Divider(), name_override="divide")
billing = Agent("Billing", model=small, tools=[function_tool(refund, needs_approval=is_large)])
triage = Agent("Front desk", model=small, handoffs=[agents.handoff(billing)], output_type=Delivery)
RUNNERS = {
    "triage": DurableRunner(triage, handoff_targets=[billing]),
    "expert": DurableRunner(expert),
    "tools": DurableRunner(Agent("tools", model=small, tools=[schedule, hang, divide, consult, consult_in_step])),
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
    calls = call("schedule") + call("hang") + [("divide", {"by": by}) for by in (2, 0, "invalid")]
    model.play(calls, "done")
    run_runner.run("tools")
    durable = model.tool_results()
    model.play(calls, "done")
    asyncio.run(RUNNERS["tools"].run("Help me", run_config={"model": openai_model()}))
    assert durable == model.tool_results()
    assert durable[0] == "Delivery(day=datetime.date(2030, 1, 2))"


def test_a_durable_agent_is_refused_inside_a_tool_step(sandbox):
    model.play(call("consult_in_step"), "done")
    assert "add @pawl.in_function" in stall_of(run_runner.start("tools"))
    assert len(model.requests) == 1


def test_a_nested_agent_retries_its_model_without_repeating_its_tools(sandbox):
    model.play(call("consult", input="Explain"), call("lookup", order="A"), Status(500), "an explanation", "done")
    run = run_runner.start("tools")
    assert (run.result(), model.tool_results()) == ("done", ["an explanation"])
    recorded = sum(task.output["usage"]["total"] for task in run.tasks() if "usage" in task.output)
    assert run.state() == {"requests": 4, "tokens": recorded}
    assert (statuses(run, "Expert.model"), len(effects)) == (["COMPLETED", "FAILED", "COMPLETED"], 1)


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
    assert '{ "file": "contents", "_secrets": "SECRET" }' in str(model.tool_results())
    assert b"contents" in run.record() and b"SECRET" not in run.record()
    pawl.replay(run.record()).assert_same()
    assert attempts(run, "mcp.io")[1].output == {"output": None}


def test_an_error_of_an_mcp_tool_is_recorded_as_a_model_error(sandbox):
    model.play(call("read", path="missing"), "done")
    run = run_runner.start("mcp")
    assert (run.result(), list(attempts(run, "mcp.tool")[0].output)) == ("done", ["modelError"])


histories = {
    limit: agents.SQLiteSession("long", session_file(), session_settings=agents.SessionSettings(limit))
    for limit in (None, 4)
}


@pawl.function
async def long_session(limit: int | None) -> None:
    for number in range(4):
        await RUNNERS["expert"].run(f"question {number}", session=histories[limit])


@pytest.mark.parametrize(("limit", "first"), [(None, 0), (4, 1)])
def test_each_item_of_a_session_is_recorded_once(sandbox, limit, first):
    model.play("answer")
    run = long_session.start(limit)
    run.result()
    questions = [message["content"] for message in model.requests[-1]["messages"][::2]]
    assert questions == [f"question {number}" for number in range(first, 4)]
    assert str([task.output for task in run.tasks()]).count("question 1") == 1


def test_a_retried_write_does_not_duplicate_the_items_of_a_session(sandbox):
    model.play("one", "two")
    chat_in_session.run()
    assert [message["content"] for message in model.requests[1]["messages"]] == ["first", "one", "second"]
    assert (len(asyncio.run(session.get_items())), effects) == (4, ["failed"])


@pawl.function
async def misuse(kind: str) -> None:
    runner = RUNNERS["triage"]
    if kind == "thread":
        await asyncio.to_thread(print)
    result = await runner.run("Help me", session=agents.SQLiteSession("chat") if kind == "session" else None)
    state = await agents.RunState.from_string(triage, result.to_state().to_string())
    state.approve(state.get_interruptions()[0])
    await runner.run(state)


@pytest.mark.parametrize(
    ("kind", "reason"), [("session", "in-memory SQLiteSession"), ("state", "deserialized"), ("thread", "in misuse)")]
)
def test_a_run_that_cannot_be_durable_stalls_before_its_effects(sandbox, kind, reason):
    model.play(call("transfer_to_billing"), call("refund", cents=500), "never")
    assert reason in stall_of(misuse.start(kind))
    assert effects == []


def test_unsupported_features_are_refused_by_name():
    shell = Agent("shell", tools=[agents.LocalShellTool(lambda request: "")])
    with pytest.raises(TypeError, match="LocalShellTool"):
        DurableRunner(Agent("refused", handoffs=[agents.handoff(shell)]), handoff_targets=[shell])
    with pytest.raises(TypeError, match="LocalShellTool"):
        DurableRunner(Agent("refused", tools=[Agent("sub", handoffs=[agents.handoff(shell)]).as_tool("ask", "")]))
    with pytest.raises(TypeError, match=r"list Expert in DurableRunner\(handoff_targets"):
        DurableRunner(Agent("refused", handoffs=[replace(agents.handoff(expert))]))  # The copy has no target.
