import asyncio
from datetime import date

import pytest
from harness import (
    DONE,
    LOOKUP,
    REASONING,
    Status,
    attempts,
    call,
    effects,
    model,
    pydantic_model,
    responses_reply,
    stall_of,
    statuses,
    streamed_texts,
)
from pydantic import BaseModel
from pydantic_ai import (
    Agent,
    ApprovalRequired,
    BinaryContent,
    DeferredToolRequests,
    PromptedOutput,
    RunContext,
    TextOutput,
    ToolOutput,
    capabilities,
)
from pydantic_ai.messages import ModelMessagesTypeAdapter
from pydantic_ai.toolsets import AbstractToolset, DynamicToolset, FunctionToolset
from shop import lookup, note

import pawl
from pawl.pydantic_ai import PawlDurability


class Delivery(BaseModel):
    day: date


def durable(name, model=None, extra=(), durability=None, **options):
    return Agent(model or pydantic_model(), name=name, capabilities=[*extra, durability or PawlDurability()], **options)


async def delegate(ctx: RunContext) -> str:
    return (await plain.run("Explain", usage=ctx.usage)).output


@pawl.in_function
async def hand_off(ctx: RunContext) -> str:
    return await consult(ctx)


async def consult(ctx: RunContext) -> str:
    return (await expert.run("Explain", usage=ctx.usage)).output


def photo() -> BinaryContent:
    return BinaryContent(b"\xff\x00\xfe", media_type="image/png")


def sensitive() -> str:
    raise ApprovalRequired


async def handle_events(ctx, events):
    effects.extend([type(event).__name__ async for event in events])


expert, plain = durable("expert"), Agent(pydantic_model())
dynamic = DynamicToolset(lambda ctx: FunctionToolset([lookup]), id="found", per_run_step=False)
with_backup = PawlDurability(models={"backup": pydantic_model("backup")})
AGENTS = {
    "lead": durable(
        "lead", tools=[delegate, hand_off, consult, photo, sensitive], output_type=[str, DeferredToolRequests]
    ),
    "typed": durable("typed", output_type=Delivery, durability=PawlDurability(stream=True)),
    "reasoning": durable("reasoning", "openai-responses:gpt-5", tools=[lookup]),
    "dynamic": durable("dynamic", toolsets=[dynamic]),
    "fallback": durable("fallback", extra=[capabilities.ModelFallback("backup")], durability=with_backup),
    "observed": durable("observed", tools=[lookup], durability=PawlDurability(event_stream_handler=handle_events)),
}


@pawl.function
async def run_agent(name: str) -> str:
    result = await AGENTS[name].run("Help me")
    pawl.set_state(requests=result.usage.requests, tokens=result.usage.total_tokens, id=result.run_id)
    await pawl.aio.sleep(1)  # Another replay must set the same state.
    return str(result.output)


@pawl.function
async def stream_agent() -> str:
    async with expert.run_stream("Explain") as result:
        return "".join([delta async for delta in result.stream_text(delta=True)])


@pytest.mark.parametrize(("tool", "expert_steps"), [("delegate", 0), ("hand_off", 1)])
def test_the_usage_of_a_delegate_survives_a_replay(sandbox, tool, expert_steps):
    model.play(call(tool), "an explanation", "done")
    run = run_agent.start("lead")
    assert (run.result(), len(model.requests), len(attempts(run, "expert.model"))) == ("done", 3, expert_steps)
    recorded = sum(task.output["usage"]["total"] for task in run.tasks() if "usage" in task.output)
    assert (run.state()["requests"], run.state()["tokens"]) == (3, recorded)


def test_a_durable_agent_is_refused_inside_a_tool_step(sandbox):
    model.play(call("consult"), "done")
    assert "add @pawl.in_function" in stall_of(run_agent.start("lead"))
    assert len(model.requests) == 1


snapshots = {}


def snapshot(messages, place="processor"):
    snapshots.setdefault((place, len(messages)), set()).add(ModelMessagesTypeAdapter.dump_json(messages))
    return messages


processor = capabilities.ProcessHistory(lambda messages: snapshot(messages))
historian = durable("historian", extra=[processor], tools=[lookup], output_type=Delivery, system_prompt="Be brief.")


@pawl.function
async def keep_history(stream: bool) -> int:
    history = []
    for text in ("first", "second"):
        if stream:
            async with historian.run_stream(text, message_history=history, output_type=str) as result:
                await result.get_output()
                snapshot(result.all_messages(), "stream")
        else:
            result = await historian.run(text, message_history=history)
        history = snapshot(result.all_messages(), "result")
    await pawl.aio.sleep(1)
    return len(result.new_messages())


@pytest.mark.parametrize("stream", [False, True])
def test_the_message_history_is_the_same_in_every_replay(sandbox, stream):
    snapshots.clear()
    model.play(call("lookup", order="A") + call("lookup"), "done" if stream else call("final_result", day="2030-01-02"))
    assert keep_history.run(stream) == (2 if stream else 3)
    assert [place for place, versions in snapshots.items() if len(versions) > 1] == []


def test_structured_output_is_validated_again_after_an_invalid_answer(sandbox):
    model.play(call("final_result", day="soon"), call("final_result", day="2030-01-02"))
    assert run_agent.run("typed") == "day=datetime.date(2030, 1, 2)"


def test_provider_metadata_reaches_the_next_request_after_a_crash(sandbox):
    model.play(responses_reply(REASONING, LOOKUP), responses_reply(DONE))
    sandbox.crash_after("reasoning.tool.lookup")
    assert (run_agent.run("reasoning"), len(model.requests)) == ("done", 2)
    assert "opaque state" in [item.get("encrypted_content") for item in model.requests[1]["input"]]


def test_a_binary_result_reaches_the_model(sandbox):
    model.play(call("photo"), "done")
    assert run_agent.run("lead") == "done"
    assert "data:image/png;base64,/wD+" in str(model.requests[1])


def test_a_tool_that_asks_for_approval_uses_no_retry(sandbox):
    model.play(call("sensitive"))
    run = run_agent.start("lead")
    assert "DeferredToolRequests" in run.result()
    assert statuses(run, ".tool.sensitive") == ["COMPLETED"]


def test_tools_that_are_found_at_run_time_share_one_step(sandbox):
    model.play(call("lookup", order="A"), "done")
    run = run_agent.start("dynamic")
    assert (run.result(), statuses(run, "dynamic.tool"), len(effects)) == ("done", ["COMPLETED"], 1)


def test_a_failed_model_step_selects_the_fallback(sandbox):
    model.play(Status(404), "done")
    assert run_agent.run("fallback") == "done"
    assert [request["model"] for request in model.requests] == ["small", "backup"]


def test_an_event_handler_gets_each_event_once(sandbox):
    model.play(call("lookup", order="A"), "one two")
    assert run_agent.run("observed") == "one two"
    assert (effects.count("FunctionToolCallEvent"), effects.count("PartDeltaEvent")) == (1, 1)


def test_run_stream_gives_the_function_and_the_stream_the_same_text(sandbox):
    model.play("one two three")
    run = stream_agent.start()
    assert [run.result()] == streamed_texts(run) == ["one two three"]


def test_outside_a_function_the_agent_runs_as_usual():
    model.play(call("photo"), "done")
    assert asyncio.run(durable("outside", tools=[photo]).run("Help me")).output == "done"


def test_unsupported_features_are_refused_by_name():
    class Custom(AbstractToolset):
        id = get_tools = call_tool = None

    with pytest.raises(TypeError, match="the toolset class Custom"):
        durable("refused", toolsets=[Custom()])
    with pytest.raises(TypeError, match="max_concurrency"):
        durable("refused", max_concurrency=1)
    with pytest.raises(TypeError, match="model_step has the option retry; the allowed options are retries"):
        durable("refused", durability=PawlDurability(model_step={"retry": 1}))


@pawl.in_function
async def settle(order: str) -> str:
    return await note(order)


def unmarked(order: str) -> None:
    effects.append(order)


def parse_day() -> Delivery:
    return Delivery(day="SECRET")


AGENTS["settler"] = durable("settler", output_type=settle, tools=[parse_day])


@pawl.function
async def override_output() -> None:
    await AGENTS["settler"].run("Help me", output_type=unmarked)


def test_an_output_function_must_be_marked_as_function_code(sandbox):
    for output in (unmarked, [str, ToolOutput(unmarked)], TextOutput(unmarked), PromptedOutput([Delivery, unmarked])):
        with pytest.raises(TypeError, match=r"output function unmarked.*pawl\.in_function"):
            durable("refused", output_type=output)
    model.play(call("final_result", order="A"))
    assert run_agent.run("settler") == "noted"
    assert "output function unmarked" in stall_of(override_output.start())
    assert effects == ["A"]


def test_a_validation_error_in_a_tool_masks_the_rejected_value(sandbox):
    model.play(call("parse_day"), call("final_result", order="A"))
    (run := run_agent.start("settler")).result()
    assert "SECRET" in model.tool_results()[0]
    assert b"SECRET" not in run.record()
