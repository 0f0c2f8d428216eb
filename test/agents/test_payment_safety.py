"""Edits, callbacks, interrupt ids and sub-agents must not change, repeat or drop a forward-only function's payment."""

import asyncio
from typing import Any

import agents
import langchain.agents
import pydantic_ai
import pytest
from harness import (
    call,
    effects,
    eventually,
    failure_of,
    langchain_model,
    model,
    openai_model,
    pydantic_model,
    stall_of,
)
from langchain.agents.middleware import (
    HumanInTheLoopMiddleware,
    LLMToolSelectorMiddleware,
    ToolRetryMiddleware,
    wrap_tool_call,
)
from langchain_core.callbacks import AsyncCallbackHandler
from langchain_core.messages import ToolMessage
from langgraph.types import Command, interrupt
from pydantic_ai import DeferredToolRequests, DeferredToolResults, ToolApproved
from three_agents import DEFAULT_CODE, FRAMEWORKS, Amount, code, forward_desk

import pawl
from pawl.langchain import ExecutionSaver, create_agent
from pawl.openai_agents import DurableRunner
from pawl.pydantic_ai import PawlDurability

scenario, THREAD, PROMPT = {}, {"configurable": {"thread_id": "1"}}, {"messages": "Pay"}


def pay() -> str:
    """Pays with the step's key."""
    effects.append(pawl.attempt().idempotency_key)
    return "paid"


def read() -> str:
    """Needs no key."""
    return f"attempt {pawl.attempt().number}"


def wire(amount: Amount) -> str:
    """Times out once. A deployment changes the validator before the retry."""
    effects.append(amount)
    if code["factor"] == 1:
        code["factor"] = 100
        raise TimeoutError
    return "paid"


@pawl.in_function
async def ask(question: str) -> str:
    """Waits for an answer."""
    return interrupt(question)


async def consult(framework: str) -> str:
    """Runs a plain sub-agent, and then uses its own key."""
    if framework == "pydantic":
        await pydantic_ai.Agent(pydantic_model(), tools=[pay, read]).run("Pay")
    elif framework == "openai":
        await agents.Runner.run(cashier, "Pay")
    else:
        await langchain.agents.create_agent(langchain_model(), [pay, read]).ainvoke(PROMPT)
    return pay()


@pawl.in_function
async def linger() -> str:
    """Waits indefinitely."""
    return await pawl.aio.wait_for("never")


@pawl.in_function
async def hurry(framework: str) -> str:
    """Hides the timeout of a durable sub-agent."""
    run = teller.ainvoke(PROMPT) if framework == "langchain" else typed_teller.run("Pay")
    try:
        await asyncio.wait_for(run, 3600)
    except TimeoutError:
        return "try again"
    return "done"


async def broken_extractor(result):
    raise agents.ModelRefusalError("no receipt")


chain = create_agent(
    langchain_model(),
    [pay, wire, ask, consult, hurry],
    name="safe_chain",
    middleware=[HumanInTheLoopMiddleware({"wire": True})],
    checkpointer=ExecutionSaver(),
)
retrying = create_agent(
    langchain_model(),
    [wire],
    name="retrying_chain",
    middleware=[ToolRetryMiddleware(jitter=False)],
    tool_step={"on_error": "raise", "retries": 0},
)


def decline() -> str:
    """Is refused by the provider."""
    raise pawl.Terminal("declined")


@pawl.in_function
async def delegate() -> str:
    """Runs a durable sub-agent."""
    await teller.ainvoke(PROMPT)
    return "delegated"


@wrap_tool_call
async def handle_errors(request, handler):
    try:
        return await handler(request)
    except scenario["caught"] as error:
        if scenario["retries"]:
            return await handler(request)
        return ToolMessage(str(error), tool_call_id=request.tool_call["id"])


teller = create_agent(langchain_model(), [pay, decline, ask, linger], name="teller")
typed_teller = pydantic_ai.Agent(
    pydantic_model(), name="typed_teller", tools=[pay, linger], capabilities=[PawlDurability()]
)
supervisor = create_agent(
    langchain_model(), [delegate], name="safe_supervisor", middleware=[handle_errors], checkpointer=ExecutionSaver()
)
selecting = create_agent(langchain_model(), [pay, read], name="selecting", middleware=[LLMToolSelectorMiddleware()])
typed = pydantic_ai.Agent(
    pydantic_model(),
    name="safe_pydantic",
    tools=[consult, hurry, pydantic_ai.Tool(wire, requires_approval=True)],
    output_type=[str, DeferredToolRequests],
    capabilities=[PawlDurability()],
)
cashier = agents.Agent("cashier", model=openai_model(), tools=[*map(agents.function_tool, (pay, read, linger))])
hurried = cashier.as_tool("hurry", "Pays.")
hurried.timeout_seconds = 3600
tools = [
    hurried,
    agents.function_tool(consult),
    cashier.as_tool("limited", "Pays.", max_turns=1),
    cashier.as_tool("extracting", "Pays.", custom_output_extractor=broken_extractor),
    pawl.raises(agents.MaxTurnsExceeded)(cashier.as_tool("declaring", "Pays.", max_turns=1)),
]
runner = DurableRunner(agents.Agent("safe_openai", model=openai_model(), tools=tools))
RUNS = {
    "pydantic": lambda: typed.run("Pay"),
    "openai": lambda: runner.run("Pay"),
    "langchain": lambda: chain.ainvoke(PROMPT, THREAD),
}


@pawl.durable
async def safe_desk() -> Any:
    await scenario["run"]()


def start(sandbox, run):
    code.update(DEFAULT_CODE)
    scenario["run"] = run
    return sandbox.start(safe_desk)


def test_a_callback_can_veto_a_tool(sandbox):
    class Veto(AsyncCallbackHandler):
        raise_error = True

        async def on_tool_start(self, *_, **__):
            raise pawl.Terminal("not allowed", type="Vetoed")

    model.play(call("pay"), "done")
    run = start(sandbox, lambda: chain.ainvoke(PROMPT, THREAD | {"callbacks": [Veto()]}))
    assert (failure_of(run).type, effects) == ("Vetoed", [])


def test_the_event_stream_has_tool_events(sandbox):
    async def collect():
        pawl.set_state(events=[e["event"] async for e in chain.astream_events(PROMPT, THREAD) if e["name"] == "pay"])

    model.play(call("pay"), "done")
    run = start(sandbox, collect)
    assert (run.result(), run.state()) == (None, {"events": ["on_tool_start", "on_tool_end"]})


async def edit_in_langchain():
    await chain.ainvoke(PROMPT, THREAD)
    decision = {"type": "edit", "edited_action": {"name": "wire", "args": {"amount": 5}}}
    await chain.ainvoke(Command(resume={"decisions": [decision]}), THREAD)


async def edit_in_pydantic():
    result = await typed.run("Pay")
    approvals = {result.output.approvals[0].tool_call_id: ToolApproved(override_args={"amount": 5})}
    await typed.run(
        message_history=result.all_messages(), deferred_tool_results=DeferredToolResults(approvals=approvals)
    )


@pytest.mark.parametrize("edit", [edit_in_langchain, edit_in_pydantic])
def test_a_retry_keeps_the_edited_arguments(sandbox, edit):
    model.play(call("wire", amount=10), "done")
    assert (start(sandbox, edit).result(), effects) == (None, [5, 5])


def test_interrupts_keep_their_ids_in_a_replay(sandbox):
    async def converse():
        pending = (await chain.ainvoke(PROMPT, THREAD))["__interrupt__"]
        assert {item.id for item in (await chain.aget_state(THREAD)).interrupts} == {item.id for item in pending}
        pawl.set_state(**{item.value: item.id for item in pending})
        for _ in pending:
            await chain.ainvoke(Command(resume=await pawl.aio.wait_for("answers")), THREAD)

    model.play(call("ask", question="a") + call("ask", question="b"), "done")
    run = start(sandbox, converse)
    ids = eventually(run.state)
    run.signal("answers", {ids["b"]: "no"})
    run.signal("answers", {ids["a"]: "yes"})
    assert (run.result(), model.tool_results()) == (None, ["yes", "no"])


def test_an_unknown_interrupt_id_stalls(sandbox):
    async def converse():
        await chain.ainvoke(PROMPT, THREAD)
        await chain.ainvoke(Command(resume={"0" * 32: "yes"}), THREAD)

    model.play(call("ask", question="a"), "done")
    assert "unknown interrupt id" in stall_of(start(sandbox, converse))


@pytest.mark.parametrize("framework", FRAMEWORKS)
def test_a_sub_agent_cannot_read_the_key_of_its_step(sandbox, framework):
    model.play(call("consult", framework=framework), call("pay"), "done")
    assert "share one idempotency key" in stall_of(start(sandbox, RUNS[framework]))
    assert effects == []
    model.play(call("consult", framework=framework), call("read"), "done")
    assert (start(sandbox, RUNS[framework]).result(), len(effects)) == (None, 1)


@pytest.mark.parametrize("framework", ["pydantic", "langchain"])
def test_on_error_does_not_show_a_timeout_to_the_model(sandbox, framework):
    code.update(DEFAULT_CODE, broken=1)
    model.play(call("fail", kind="timeout"), "done")
    assert "the model would get an error" in stall_of(sandbox.start(forward_desk, framework, "raising"))
    assert len(model.requests) == 1


def test_on_error_does_not_let_a_middleware_retry_a_timeout(sandbox):
    model.play(call("wire", amount=5), "done")
    assert "do not retry" in stall_of(start(sandbox, lambda: retrying.ainvoke(PROMPT)))
    assert effects == [5]


@pytest.mark.parametrize("tool", ["limited", "extracting"])
def test_an_error_after_the_effect_of_as_tool_stalls(sandbox, tool):
    model.play(call(tool, input="Pay"), call("pay"), "done")
    assert "the model would get an error" in stall_of(start(sandbox, RUNS["openai"]))
    assert len(effects) == 1


@pytest.mark.parametrize(("tool", "reply"), [("declaring", call("pay")), ("extracting", "no payment")])
def test_the_model_gets_a_declared_or_harmless_error_of_as_tool(sandbox, tool, reply):
    model.play(call(tool, input="Pay"), reply, "done")
    assert (start(sandbox, RUNS["openai"]).result(), len(model.tool_results())) == (None, 1)


def test_a_tool_selector_calls_the_model_of_its_agent_in_a_step(sandbox):
    model.play('{"tools": ["read"]}', "done")
    start(sandbox, lambda: selecting.ainvoke(PROMPT)).result()
    assert [len(request.get("tools", ())) for request in model.requests] == [0, 1]


async def supervise():
    result = await supervisor.ainvoke(PROMPT, THREAD)
    while "__interrupt__" in result:
        result = await supervisor.ainvoke(Command(resume="yes"), THREAD)


@pytest.mark.parametrize(("retries", "reason"), [(True, "now runs again"), (False, "the model would get an error")])
@pytest.mark.parametrize(
    ("caught", "tools"), [(Exception, ["decline"]), (Exception, ["ask"]), (pawl.Terminal, ["ask", "decline"])]
)
def test_a_middleware_cannot_repeat_the_payment_of_a_sub_agent(sandbox, retries, reason, caught, tools):
    scenario.update(caught=caught, retries=retries)
    later = [call(name, question="ok?") if name == "ask" else call(name) for name in tools]
    model.play(call("delegate"), call("pay"), *later, "done")
    assert reason in stall_of(start(sandbox, supervise))
    assert len(effects) == 1


def test_a_sub_agent_continues_after_several_interrupts(sandbox):
    scenario.update(caught=pawl.Terminal, retries=False)
    model.play(call("delegate"), call("pay"), call("ask", question="a"), call("pay"), call("ask", question="b"), "done")
    assert (start(sandbox, supervise).result(), len(effects)) == (None, 2)


@pytest.mark.parametrize("framework", FRAMEWORKS)
def test_the_model_does_not_get_the_timeout_of_a_sub_agent_that_has_paid(sandbox, framework):
    arguments = {"input": "Pay"} if framework == "openai" else {"framework": framework}
    model.play(call("hurry", **arguments), call("pay"), call("linger"), "done")
    reason = stall_of(start(sandbox, RUNS[framework]))
    assert ".tool.pay, but the model would get an error or a timeout" in reason
    assert (len(effects), len(model.requests)) == (1, 3)
