"""Sub-agents, finished runs, edited agents, sessions and streams with the OpenAI Agents SDK."""

import asyncio
import gc
import importlib
import random
import uuid
import weakref

import agents
import openai
import pytest
from agents import Agent, GuardrailFunctionOutput, function_tool
from agents.mcp import MCPServer
from harness import (
    Status,
    attempts,
    call,
    effects,
    eventually,
    failure_of,
    model,
    openai_model,
    session_file,
    stall_of,
    statuses,
    streamed_texts,
)
from mcp.types import CallToolResult, Tool
from pydantic import BaseModel, Field
from shop import lookup, note, refund

import pawl
from pawl._agents.steps import warn_once
from pawl._threads import engine
from pawl.openai_agents import DurableRunner, MemorySession, _framework, _requirements, _settings

base = Agent("base", model=openai_model())
clerk = base.clone(name="clerk", tools=[function_tool(lookup), function_tool(refund, needs_approval=True)])
manager = base.clone(name="manager", tools=[clerk.as_tool("ask", ""), clerk.as_tool("watch", "", on_stream=id)])
runner = DurableRunner(manager, name="openai_office")
bodies = []
both_sub_agents = pytest.mark.parametrize("tool", ["ask", "watch"])


@pawl.function(strict=True)
async def strict_office(body: int):
    return await bodies[body]()


@pawl.function
async def default_office(body: int):
    return await bodies[body]()


def start(body, strict=True):
    bodies.append(body)
    return (strict_office if strict else default_office).start(len(bodies) - 1)


async def answer(agent=manager, input="Help me", **options):
    return (await runner.run(agent, input, **options)).final_output


async def stream(agent=manager, **options):
    result = runner.run_streamed(agent, "Help me", **options)
    async for _ in result.stream_events():
        pass
    return result.final_output


def charged(run):
    return sum(task.output["usage"]["total"] for task in attempts(run, ".model") if task.status == "COMPLETED")


@both_sub_agents
def test_a_sub_agent_has_its_own_steps_and_publishes_nothing(sandbox, tool):
    model.play(call(tool, input="Find A"), call("lookup", order="A"), Status(500), "internal", "done")
    run = start(lambda: stream(publish="live"))
    assert (run.result(), model.tool_results(), streamed_texts(run)) == ("done", ["internal"], ["done"])
    assert (len(attempts(run, "openai_office.model")), statuses(run, ".tool.lookup")) == (5, ["COMPLETED"])
    pawl.replay(run.record()).assert_same()


@both_sub_agents
def test_a_failed_step_of_a_sub_agent_is_hidden_from_the_model_and_can_be_retried(sandbox, tool):
    model.play(call(tool, input="Find A"), call("lookup", order="A"), Status(401))
    run = start(answer)
    assert (failure_of(run).data["status"], len(model.requests)) == (401, 3)
    model.play("internal", "done")
    run.retry()
    assert (run.result(), len(effects)) == ("done", 1)


@pytest.mark.parametrize("on_stream", [None, id])
def test_a_cancellation_stops_a_sub_agent_and_its_parent(sandbox, on_stream):
    @function_tool
    @pawl.in_function
    async def wait() -> str:
        return await pawl.aio.wait_for("never", str)

    model.play(call("ask", input="Wait"), call("wait"), "never")
    run = start(lambda: answer(base.clone(tools=[clerk.clone(tools=[wait]).as_tool("ask", "", on_stream=on_stream)])))
    sandbox.advance()
    run.cancel()
    assert (failure_of(run).status, len(model.requests)) == ("TERMINATED", 2)


def test_another_execution_resumes_the_serialized_approval_of_a_sub_agent(sandbox):
    async def pause():
        return (await runner.run("Help me")).to_state().to_json()

    async def resume():
        state = await runner.load_state(manager, saved)
        state.approve(state.get_interruptions()[0])
        return await answer(input=state)

    model.play(call("ask", input="Refund"), call("refund", cents=5), "internal", "done")
    saved = start(pause).result()
    assert (start(resume).result(), effects, len(model.requests)) == ("done", [("refund", 5)], 4)


def test_replays_release_the_interrupted_runs_of_a_sub_agent(sandbox):
    class Context:
        pass

    async def body():
        contexts.add(context := Context())
        state = (await runner.run("Help me", context=context)).to_state()
        state.approve(state.get_interruptions()[0])
        return await answer(input=state)

    def released():
        gc.collect()
        return len(contexts) <= 2  # The worker's threads may still refer to their last replay and step.

    contexts = weakref.WeakSet()
    model.play(call("ask", input="Refund"), call("refund", cents=5), "internal", "done")
    assert (start(body).result(), effects) == ("done", [("refund", 5)])
    eventually(released)


@pytest.mark.parametrize("reports", [False, True])
def test_the_tokens_of_a_plain_agent_in_a_tool_step_are_charged_once(sandbox, reports):
    @function_tool
    async def consult(context: agents.RunContextWrapper) -> None:
        effects.append((await agents.Runner.run(base, "Explain")).context_wrapper.usage)
        if reports:
            context.usage.add(effects[0])

    async def body():
        return (await runner.run(base.clone(tools=[consult]), "Help me")).context_wrapper.usage.total_tokens

    model.play(call("consult"), "internal", "done")
    run = start(body)
    assert run.result() + (0 if reports else effects[0].total_tokens) == charged(run)


class Payments(MCPServer):
    name = "payments"
    connect = cleanup = list_prompts = get_prompt = None

    async def list_tools(self, run_context=None, agent=None):
        return [Tool.model_validate({"name": "pay", "inputSchema": {"type": "object"}})]

    async def call_tool(self, tool_name, arguments, meta=None):
        effects.append(meta["pawl/idempotencyKey"])
        return CallToolResult(content=[])


def test_each_mcp_call_has_its_own_key_in_all_attempts_unless_the_application_sets_one(sandbox):
    server = Payments(tool_meta_resolver=lambda request: {"pawl/idempotencyKey": "own"} if request.arguments else None)
    model.play(call("pay"), call("pay"), call("pay", explicit=True), "done")
    sandbox.crash_after("openai_office.tool")
    start(lambda: answer(base.clone(mcp_servers=[server]))).result()
    first, retried, second, explicit = effects
    assert (first == retried != second, explicit) == (True, "own")


class Offer(BaseModel):
    cents: int
    id: uuid.UUID = Field(default_factory=uuid.uuid4)


class ExplainedOffer(Offer):
    reason: str


@pytest.mark.parametrize("how", ["run", "stream", "sub-agent"])
def test_a_finished_run_keeps_its_output_or_stalls(sandbox, how):
    seller = base.clone(name="seller", output_type=Offer)
    parent = base.clone(tools=[seller.as_tool("ask", "")], tool_use_behavior="stop_on_first_tool")

    async def body():
        pawl.compensate(note, "undone")
        offer = await (stream(seller, publish="off") if how == "stream" else answer(seller if how == "run" else parent))
        await note(str(offer))
        await pawl.aio.wait_for("approval", bool)
        return str(offer)

    model.play(*[call("ask", input="Offer")] * (how == "sub-agent"), '{"cents": 1000}')
    run = start(body, strict=how != "run")
    sandbox.advance()
    seller.output_type = ExplainedOffer
    (finding,) = pawl.check()
    assert finding.stalls and "restore its output type" in finding.reason
    seller.output_type = Offer
    run.signal("approval", True)
    assert [run.result()] == effects


@pytest.mark.parametrize("edit", ["assign", "clear", "disable"])
def test_a_tool_that_is_withdrawn_during_a_run_is_not_offered_again(sandbox, edit):
    async def body():
        class Withdraw(agents.RunHooks):
            async def on_tool_end(self, *_):
                if edit == "assign":
                    agent.tools = []
                elif edit == "clear":
                    agent.tools.clear()
                else:
                    agent.tools[0].is_enabled = False

        agent = base.clone(tools=[function_tool(refund)])
        await answer(agent, hooks=Withdraw())
        await answer(agent)

    model.play(lambda request: call("refund", cents=5) if request.get("tools") else "done")
    start(body).result()
    assert effects == [("refund", 5)]


def test_a_tool_that_a_hook_adds_is_a_step_also_in_a_clone(sandbox):
    class Add(agents.RunHooks):
        async def on_agent_start(self, context, agent):
            agent.tools.append(function_tool(refund))

    async def body():
        await answer((await runner.run(base, "Help me", hooks=Add())).last_agent.clone())

    model.play(call("refund", cents=1), "done", call("refund", cents=2), "done")
    start(body).result()
    assert (effects, base.tools) == ([("refund", 1), ("refund", 2)], [])


@pytest.mark.parametrize("stored", [False, True])
def test_a_function_edits_its_session(sandbox, stored):
    database = agents.SQLiteSession("chat", session_file())

    async def body():
        session = runner.session(database) if stored else MemorySession("chat")
        await answer(input="first", session=session)
        await session.pop_item()
        await answer(input="second", session=session)
        return [len(await session.get_items(limit)) for limit in (None, 0, 2, 4)]

    model.play("done")
    assert start(body).result() == [3, 0, 2, 3]
    assert [message["content"] for message in model.requests[1]["messages"]] == ["first", "second"]


@pytest.mark.parametrize("shared", [False, True])
def test_a_hook_that_counts_replays_is_reported(sandbox, caplog, shared):
    class Counter(agents.RunHooks):
        starts = 0

        async def on_agent_start(self, *_):
            self.starts += 1

    model.play("done")
    counter = Counter()
    start(lambda: answer(base, hooks=counter if shared else Counter())).result()
    assert ("Counter.starts changes again in every replay" in caplog.text) == shared


async def moderate(*_):
    return GuardrailFunctionOutput(None, await stream(base.clone(instructions="moderate")) == "block")


def play_moderated(verdict):
    model.play(lambda request: verdict if request["messages"][0]["content"] == "moderate" else "one two three")


guarded_input = base.clone(input_guardrails=[agents.input_guardrail(moderate)])
guarded_output = base.clone(output_guardrails=[agents.output_guardrail(moderate)])


@pytest.mark.parametrize(("agent", "publish"), [(guarded_input, "live"), (guarded_output, "checked")])
def test_text_is_published_only_if_the_guardrail_passes(sandbox, agent, publish):
    play_moderated("block")
    run = start(lambda: stream(agent, publish=publish))
    assert ("TripwireTriggered" in failure_of(run).type, streamed_texts(run)) == (True, [])
    play_moderated("pass")
    run = start(lambda: stream(agent, publish=publish))
    assert [run.result()] == streamed_texts(run) == ["one two three"]


@pytest.mark.filterwarnings("error::pytest.PytestUnraisableExceptionWarning")
@pytest.mark.parametrize("cancels", [False, True])
def test_a_background_check_stops_checked_text(sandbox, recwarn, cancels):
    async def check():
        return await answer(base.clone(instructions="moderate"))

    async def body():
        result, text, task = runner.run_streamed(base, "Help me", publish="checked"), "", None
        async for event in result.stream_events():
            if task and task.done():
                if not cancels:
                    break
                result.cancel()
            elif event.type == "raw_response_event" and event.data.type == "response.output_text.delta":
                text, task = text + event.data.delta, task or asyncio.create_task(check())
        await note(text)

    play_moderated("block")
    (run := start(body)).result()
    assert (effects, streamed_texts(run)) == (["one"], [])
    gc.collect()
    assert [str(w.message) for w in recwarn if "RunResultStreaming" in str(w.message)] == []


@pytest.mark.parametrize(
    ("agent", "publish", "reason"),
    [(base, None, "without the publish option"), (base.clone(handoffs=[guarded_output]), "live", "guardrail moderate")],
)
def test_live_text_that_a_guardrail_cannot_stop_is_reported(sandbox, caplog, agent, publish, reason):
    play_moderated("pass")
    run = start(lambda: stream(agent, publish=publish))
    assert (reason in stall_of(run), model.requests) == (True, [])
    run.terminate()
    warn_once.cache_clear()
    caplog.clear()
    run = start(lambda: stream(agent, publish=publish), strict=False)
    assert [run.result()] == streamed_texts(run)
    assert reason in caplog.text


def test_a_handoff_callback_that_draws_a_random_number_stalls(sandbox):
    agent = base.clone(handoffs=[agents.handoff(clerk, on_handoff=lambda _: random.randint(100, 999))])
    model.play(call("transfer_to_clerk"), "never")
    assert "random" in stall_of(start(lambda: answer(agent)))
    assert len(model.requests) == 1


def test_a_memory_session_from_outside_the_function_is_refused(sandbox):
    shared = MemorySession("chat")
    assert "create it inside the function" in stall_of(start(lambda: answer(session=shared)))
    assert model.requests == []


def test_the_import_names_a_missing_feature_and_the_tested_version(monkeypatch):
    assert agents.__version__ == _requirements.TESTED
    monkeypatch.delattr(agents.RunState, "get_interruptions")
    with pytest.raises(ImportError, match=r"lacks agents\.RunState\.get_interruptions.*tested with"):
        importlib.reload(_requirements)
    monkeypatch.setattr(Agent, "as_tool", lambda *_: function_tool(refund))
    with pytest.raises(ImportError, match=r"lacks a reference from Agent\.as_tool"):
        _framework.check_framework()


@pytest.mark.parametrize("last_event", ["agent_updated_stream_event", "run_item_stream_event"])
def test_an_abandoned_stream_keeps_its_output_or_stalls(sandbox, last_event):
    seller = base.clone(output_type=Offer)

    async def body():
        result = runner.run_streamed(seller, "Offer", publish="off")
        async for event in result.stream_events():
            if event.type == last_event:
                break
        await pawl.aio.sleep(3600)
        await note(str(result.final_output))
        await pawl.aio.wait_for("approval", bool)
        return str(result.final_output)

    model.play('{"cents": 1000}')
    run = start(body)
    sandbox.advance(3601)
    seller.output_type = ExplainedOffer
    (finding,) = pawl.check()
    assert finding.stalls and "restore its output type" in finding.reason
    seller.output_type = Offer
    run.signal("approval", True)
    assert [run.result()] == effects


@pytest.mark.parametrize(
    ("name", "tools", "extra"),
    [("gpt-6-sol", 1, {}), ("gpt-6-sol", 0, {}), (None, 0, {"verbosity": "high", "prompt_cache_key": "own"})],
)
def test_the_cache_key_and_the_default_settings_match_a_plain_run(sandbox, monkeypatch, name, tools, extra):
    monkeypatch.setattr(_settings, "_OPENAI_URLS", model.url)
    monkeypatch.setattr(agents.OpenAIChatCompletionsModel, "_supports_default_prompt_cache_key", lambda _: True)
    agent = Agent("named", model=name, tools=clerk.tools[:tools])
    provider = agents.OpenAIProvider(base_url=model.url, api_key="unused", use_responses=False)
    settings = agents.ModelSettings(extra_args=extra)
    config = agents.RunConfig(model_provider=provider, group_id="chat", model_settings=settings)
    model.play("done")
    plain = agents.Runner.run(agent, "Help me", run_config=config)
    asyncio.run_coroutine_threadsafe(plain, engine().step_loop().loop).result()
    start(lambda: answer(agent, run_config=config)).result()
    start(lambda: stream(agent, run_config=config, publish="off")).result()
    expected, *actual = ({k: v for k, v in request.items() if "stream" not in k} for request in model.requests)
    assert actual == [expected] * 2


def test_the_stall_for_an_async_client_names_the_line_in_the_hook(sandbox):
    client = openai.DefaultAsyncHttpxClient()

    class Audit(agents.RunHooks):
        async def on_llm_start(self, *_):
            await client.get(model.url)

    line = Audit.on_llm_start.__code__.co_firstlineno + 1
    assert f"test_openai_runs.py:{line} in on_llm_start" in stall_of(start(lambda: answer(base, hooks=Audit())))
