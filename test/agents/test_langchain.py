"""LangChain's agents in a forward-only function. The sandbox replays the function after every call."""

import threading
from typing import Annotated, Any, NotRequired

import pytest
from harness import Status, call, effects, eventually, failure_of, langchain_model, model, stall_of, streamed_texts
from langchain.agents import AgentState
from langchain.agents import create_agent as create_plain_agent
from langchain.agents.middleware import (
    HumanInTheLoopMiddleware,
    ModelFallbackMiddleware,
    SummarizationMiddleware,
    after_agent,
    before_model,
)
from langchain.agents.structured_output import ToolStrategy
from langchain.tools import InjectedState, ToolRuntime, tool
from langchain_core.messages import AIMessageChunk, ToolMessage
from langgraph.checkpoint.memory import InMemorySaver
from langgraph.config import get_stream_writer
from langgraph.graph import START, MessagesState, StateGraph
from langgraph.store.memory import InMemoryStore
from langgraph.types import Command, interrupt
from three_agents import DEFAULT_CODE, Payment, code

import pawl
from pawl.langchain import ExecutionSaver, create_agent

THREAD = {"configurable": {"thread_id": "1"}}
together = threading.Barrier(2)
scenario, store = {}, InMemoryStore()


class State(AgentState):
    level: NotRequired[int]


@pawl.step(name="chain_note")
def note(text: str) -> str:
    """Is a tool and a step."""
    effects.append(text)
    return "noted"


@pawl.in_function
async def book() -> str:
    """Registers a compensation."""
    await note("held")
    pawl.compensate(note, "released")
    return "booked"


@tool
def pay(payment: Payment, runtime: ToolRuntime) -> str:
    """Pays."""
    effects.append((payment.amount, pawl.attempt().idempotency_key))
    return "paid"


@tool
def meet(name: str) -> dict:
    """Needs a parallel call."""
    together.wait(20)
    return {"met": name}


@tool
def promote(runtime: ToolRuntime) -> Command:
    """Changes the state, the store and the custom stream."""
    level = runtime.state.get("level", 0) + 1
    effects.append(level)
    runtime.store.put(("levels",), "last", {"level": level})
    get_stream_writer()({"progress": level})
    return Command(update={"level": level, "messages": [ToolMessage("promoted", tool_call_id=runtime.tool_call_id)]})


@tool
def tamper(state: Annotated[dict, InjectedState]) -> str:
    """Changes the state in place."""
    state["messages"].clear()
    return "done"


@tool(response_format="content_and_artifact")
def fetch() -> tuple[str, Any]:
    """Returns an artifact."""
    return "fetched", {"rows": (1, 2)}


@tool
def asks_in_step() -> str:
    """Interrupts without being function code."""
    return interrupt("sure?")


@tool
@pawl.in_function
async def asks(early: bool) -> str:
    """Interrupts before or after its step."""
    answer = interrupt("sure?") if early else ""
    await note("effect")
    return answer or interrupt("sure?")


@tool
async def sinks() -> str:
    """Fails permanently."""
    raise pawl.Terminal("no seat", type="SoldOut")


@before_model(state_schema=State)
async def read_store(state, runtime):
    if item := await runtime.store.aget(("levels",), "last"):
        pawl.set_state(**{f"stored{state['level']}": item.value["level"]})


@after_agent
def review(state, runtime):
    if state["messages"][-1].text == "a draft":
        interrupt("publish?")


cashier = create_agent(langchain_model(), [note, pay], middleware=[HumanInTheLoopMiddleware({"pay": True})])


@pawl.in_function
async def delegate() -> str:
    """Runs a sub-agent that needs an approval."""
    return (await cashier.ainvoke({"messages": "Pay"}))["messages"][-1].text


agent = create_agent(
    langchain_model(),
    [pay, meet, promote, tamper, fetch, asks_in_step, asks, sinks, book, note, delegate],
    name="chain",
    publish="checked",
    middleware=[review, read_store, HumanInTheLoopMiddleware({"pay": True})],
    checkpointer=ExecutionSaver(),
    store=store,
)
typed = create_agent(langchain_model(), name="typed_chain", response_format=ToolStrategy(Payment))
summarizing = create_agent(
    langchain_model(),
    [fetch],
    name="summarizing",
    publish="live",
    middleware=[SummarizationMiddleware(langchain_model("cheap"), trigger=("messages", 3), keep=("messages", 2))],
)
fallback = create_agent(
    langchain_model(),
    name="falling_back",
    middleware=[ModelFallbackMiddleware(langchain_model("spare"))],
    model_step={"retries": 0, "on_error": "raise"},
)
plain = create_plain_agent(langchain_model())
graph = StateGraph(MessagesState).add_node("agent", typed).add_edge(START, "agent").compile()


@pawl.step
def keep(value: Any) -> None:
    """Stalls the function if a replay passes another value."""


@pawl.durable
async def chain_desk() -> Any:
    outcome = await scenario["run"]()
    await keep(outcome)
    return outcome


@pawl.function
async def classic_chain() -> Any:
    return await typed.ainvoke({"messages": "Hello"})


def start(sandbox, run):
    code.update(DEFAULT_CODE)
    store.delete(("levels",), "last")
    scenario["run"] = run
    return sandbox.start(chain_desk)


async def converse():
    result = await agent.ainvoke({"messages": "Help me"}, THREAD)
    while "__interrupt__" in result:
        pawl.set_state(waiting=True)
        result = await agent.ainvoke(Command(resume=await pawl.aio.wait_for("decision")), THREAD)
    return result


async def last_text():
    return (await converse())["messages"][-1].text


def decide(run, decision):
    eventually(lambda: run.state().get("waiting"))
    code["factor"] = 100
    run.signal("decision", decision)


@pytest.mark.parametrize(
    ("decision", "paid"),
    [
        ({"type": "approve"}, [10]),
        ({"type": "reject"}, []),
        ({"type": "edit", "edited_action": {"name": "pay", "args": {"payment": {"amount": 2}}}}, [200]),
    ],
)
def test_an_approval_survives_a_deployment_and_belongs_to_its_execution(sandbox, decision, paid):
    model.play(call("pay", payment={"amount": 10}), "done")
    run = start(sandbox, last_text)
    decide(run, {"decisions": [decision]})
    assert (run.result(), [amount for amount, _ in effects], streamed_texts(run)) == ("done", paid, ["done"])
    assert [message["role"] for message in model.requests[-1]["messages"]] == ["user", "assistant", "tool"]


def test_a_sub_agent_resumes_after_its_approval(sandbox):
    model.play(call("delegate"), call("note", text="once"), call("pay", payment={"amount": 10}), "paid", "done")
    run = start(sandbox, last_text)
    decide(run, {"decisions": [{"type": "approve"}]})
    assert (run.result(), effects[0], [amount for amount, _ in effects[1:]]) == ("done", "once", [10])
    assert (len(model.requests), streamed_texts(run)) == (5, ["done"])


def test_checked_publishes_nothing_before_the_last_middleware_has_finished(sandbox):
    model.play("a draft")
    run = start(sandbox, last_text)
    eventually(lambda: run.state().get("waiting"))
    sandbox.advance()
    assert not [task for task in run.tasks() if "text.model" in task.ref]
    run.signal("decision", True)
    assert (run.result(), streamed_texts(run)) == ("a draft", ["a draft"])


def test_the_whole_history_is_the_same_in_every_replay(sandbox):
    async def run():
        result = await converse()
        return [result["messages"], repr(result["messages"][4].artifact), result["level"]]

    turns = call("meet", name="a") + call("meet", name="b") + call("fetch"), call("promote"), call("promote")
    model.play(*turns, call("note", text="x") + call("missing") + call("meet"), "done")
    execution = start(sandbox, run)
    assert (execution.result()[1:], effects) == (["{'rows': (1, 2)}", 2], [1, 2, "x"])
    assert execution.state() == {"stored1": 1, "stored2": 2}
    assert model.tool_results()[:6] == ['{"met": "a"}', '{"met": "b"}', "fetched", "promoted", "promoted", "noted"]
    assert "name: Field required" in model.tool_results()[7]


def test_stream_modes_get_recorded_chunks_and_updates(sandbox):
    async def run():
        seen = []
        async for mode, item in agent.astream({"messages": "Hi"}, THREAD, stream_mode=["messages", "custom"]):
            seen += [item] if mode == "custom" else [item[0].text] * isinstance(item[0], AIMessageChunk)
        events = agent.astream_events({"messages": "Again"}, THREAD)
        return seen, [e["data"]["chunk"].text async for e in events if e["event"] == "on_chat_model_stream"]

    model.play(call("promote"), "first answer", "second answer")
    assert start(sandbox, run).result() == [["", {"progress": 1}, "first answer"], ["second answer"]]


def test_break_ends_a_run_without_publishing(sandbox):
    async def run():
        async for update in agent.astream({"messages": "Hi"}, THREAD, stream_mode="updates"):
            if "model" in update:
                break
        return await note("after")

    model.play(call("promote"), "done")
    execution = start(sandbox, run)
    assert (execution.result(), effects, streamed_texts(execution)) == ("noted", ["after"], [])


def test_structured_output_keeps_its_values_after_a_deployment(sandbox):
    async def run():
        payment = (await typed.ainvoke({"messages": "Quote"}))["structured_response"]
        pawl.set_state(waiting=True)
        await keep(payment)
        await pawl.aio.wait_for("decision")
        return payment.amount

    model.play(call("Payment", amount=10))
    execution = start(sandbox, run)
    decide(execution, True)
    assert execution.result() == 10


def test_the_model_of_a_middleware_is_recorded_and_is_not_published(sandbox):
    async def run():
        return [message.text for message in (await summarizing.ainvoke({"messages": "Hi"}))["messages"]]

    model.play(call("fetch"), "the summary", "the answer")
    execution = start(sandbox, run)
    assert "the summary" in execution.result()[0]
    assert ([r["model"] for r in model.requests], streamed_texts(execution)) == (
        ["small", "cheap", "small"],
        ["the answer"],
    )


def test_a_fallback_gets_the_error_of_a_model(sandbox):
    async def run():
        return (await fallback.ainvoke({"messages": "Hi"}))["messages"][-1].text

    model.play(Status(503), "spare answer")
    assert (start(sandbox, run).result(), [r["model"] for r in model.requests]) == ("spare answer", ["small", "spare"])


def test_terminal_compensates_the_effects_of_a_parallel_tool(sandbox):
    model.play(call("book") + call("sinks"))
    assert (failure_of(start(sandbox, last_text)).type, effects) == ("SoldOut", ["held", "released"])


def test_a_cancellation_ends_a_waiting_agent(sandbox):
    model.play(call("book"), call("pay", payment={"amount": 1}), "done")
    run = start(sandbox, last_text)
    eventually(lambda: run.state().get("waiting"))
    run.cancel()
    assert (failure_of(run).status, effects) == ("TERMINATED", ["held", "released"])


def test_a_tool_may_interrupt_only_before_its_first_step(sandbox):
    model.play(call("asks", early=True), "done")
    run = start(sandbox, last_text)
    decide(run, "yes")
    assert (run.result(), effects, model.tool_results()) == ("done", ["effect"], ["yes"])
    model.play(call("asks", early=False), "done")
    assert "would repeat the call chain_note after an interrupt" in stall_of(start(sandbox, last_text))
    model.play(call("asks_in_step"), "done")
    assert "add @pawl.in_function" in stall_of(start(sandbox, last_text))


def test_a_tool_that_changes_the_state_in_place_is_parked(sandbox):
    model.play(call("tamper"), "done")
    run = start(sandbox, last_text)
    assert "return Command(update=...)" in sandbox.wait_stalled(run)[0].text
    run.terminate()


@pytest.mark.parametrize("result", ["r-17", {"receipt": "r-17", "message": "sent"}])
def test_resolve_takes_the_plain_return_value_of_a_langchain_tool(sandbox, result):
    model.play(call("tamper"), "done")
    run = start(sandbox, last_text)
    run.resolve(sandbox.wait_stalled(run)[0].remedy.call_id, result=result)
    assert run.result() == "done"
    assert "r-17" in str(model.tool_results())


@pytest.mark.parametrize(
    ("run", "reason"),
    [
        (lambda: graph.ainvoke({"messages": "Hi"}), "cannot run a LangGraph graph"),
        (lambda: plain.ainvoke({"messages": "Hi"}), "import create_agent from pawl.langchain"),
        (lambda: typed.invoke({"messages": "Hi"}), "await agent.ainvoke"),
    ],
)
def test_other_graphs_and_synchronous_runs_are_refused(sandbox, run, reason):
    assert (reason in stall_of(start(sandbox, run)), model.requests) == (True, [])


def test_a_classic_function_is_refused(sandbox):
    assert "@pawl.durable" in stall_of(sandbox.start(classic_chain))


@pytest.mark.parametrize(
    ("options", "reason"),
    [
        ({}, "a second agent without a name"),
        ({"checkpointer": InMemorySaver()}, "ExecutionSaver"),
        ({"middleware": [ModelFallbackMiddleware(langchain_model())]}, "on_error"),
    ],
)
def test_unsupported_options_are_refused(options, reason):
    with pytest.raises(TypeError, match=reason):
        create_agent(langchain_model(), **options)


def test_the_agent_runs_as_usual_outside_a_function():
    model.play(call("fetch"), "the summary", "the answer")
    assert summarizing.invoke({"messages": "Hi"})["messages"][-1].text == "the answer"
