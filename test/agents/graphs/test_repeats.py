"""Idempotency keys of pawl.langgraph when a node runs again after a retry, an edit or a declined request."""

import asyncio
import contextlib
import functools
import threading
from typing import Any

import pytest
from langchain.agents import create_agent
from langchain.agents.middleware import ToolRetryMiddleware
from langchain_core.messages import SystemMessage, ToolMessage
from langchain_core.tools import StructuredTool, tool
from langgraph.checkpoint.sqlite import SqliteSaver
from langgraph.checkpoint.sqlite.aio import AsyncSqliteSaver
from langgraph.func import entrypoint, task
from langgraph.graph import START, StateGraph
from langgraph.prebuilt import ToolNode
from langgraph.types import Command, RetryPolicy, interrupt
from test_invocations import (
    DEADLINE,
    THREAD,
    Declined,
    ask,
    current,
    durable,
    failing_once,
    plain,
    scripted,
    scripted_async,
    stall,
    start,
)
from test_invocations import database as database
from test_invocations import sandbox as sandbox

import pawl
from examples import EMPTY, QUESTION, Log, Model, chain, effect, ledger, pay, requests, tool_loop
from pawl._errors import Defect
from pawl.langgraph import DurableGraph
from pawl.testing import Sandbox


def retried(shape: str, inner: Any) -> Any:
    """Returns a graph that invokes a subgraph, and that LangGraph or LangChain retries in the same process."""
    policy = RetryPolicy(initial_interval=0, jitter=False)

    def call(_: Any) -> Any:
        return inner.invoke(EMPTY)

    if shape == "middleware":
        delegate = tool("refund", description="Delegates")(lambda order: call(order))
        return create_agent(Model(turns=[["A"]]), [delegate], middleware=[ToolRetryMiddleware(initial_delay=0)])
    if shape == "task":
        return entrypoint()(lambda _: task(call, retry_policy=policy)(1).result())
    if shape == "entrypoint":
        return entrypoint(retry_policy=policy)(lambda _: task(call)(1).result())
    if shape == "with_retry":
        return chain(lambda _: inner.with_retry(wait_exponential_jitter=False).invoke(EMPTY))
    builder = StateGraph(Log).add_node("a", inner if shape == "subgraph" else call, retry_policy=policy)
    return builder.add_edge(START, "a").compile()


@pytest.mark.parametrize("shape", ["subgraph", "node", "middleware", "task", "entrypoint", "with_retry"])
@pytest.mark.parametrize("fails_first", [False, True])
def test_a_retry_inside_the_graph_does_not_restart_a_subgraph(shape: str, fails_first: bool) -> None:
    first = failing_once(ConnectionError()) if fails_first else lambda _: None
    last = failing_once(ValueError() if fails_first else ConnectionError())  # RetryPolicy does not retry a ValueError.
    graph = durable(retried(shape, chain(first, pay("a"), last, pay("b"))))
    start(lambda: bool(graph.invoke(QUESTION | EMPTY, THREAD))).result()
    assert ledger("t") == ["a", "b"]


def test_an_async_retry_after_a_node_timeout_does_not_restart_a_subgraph() -> None:
    async def hang(_: Log) -> None:
        if not hangs:
            await hangs.setdefault("first", asyncio.Event()).wait()

    hangs, policy = dict[str, Any](), RetryPolicy(initial_interval=0, jitter=False)
    builder = StateGraph(Log).add_node("a", chain(pay("a"), hang), retry_policy=policy, timeout=2)
    opener = functools.partial(AsyncSqliteSaver.from_conn_string, current["database"])
    graph = DurableGraph(builder.add_edge(START, "a").compile(), name="node_timeout", checkpointer=opener)
    start(lambda: graph.ainvoke(EMPTY, THREAD), scripted_async).result()
    assert hangs and ledger("t") == ["a"]


def test_the_recursion_limit_of_a_retried_sub_agent_parks_the_call(sandbox: Sandbox) -> None:
    loop = StateGraph(Log).add_node("a", pay("a")).add_edge(START, "a").add_edge("a", "a").compile()
    graph = durable(retried("middleware", loop))
    stall(sandbox, start(lambda: graph.invoke(QUESTION, THREAD | {"recursion_limit": 3})), "Recursion", parked=True)
    assert ledger("t") == ["a"] * 3


def test_the_model_gets_the_terminal_error_of_a_retried_sub_agent() -> None:
    graph = durable(retried("middleware", chain(pay("a"), failing_once(pawl.Terminal("no funds")))))
    assert "no funds" in start(lambda: graph.invoke(QUESTION, THREAD)["messages"][2].text).result()
    assert ledger("t") == ["a"]


@pytest.mark.parametrize("is_async", [False, True])
def test_parallel_sub_agents_can_start_in_any_order(is_async: bool) -> None:
    inner = {"A": chain(pay("A"), ask, pay("A approved")), "B": chain(pay("B"))}
    turns: dict[str, Any] = {}

    def delegate(order: str) -> Any:
        """Runs a sub-agent. The other call waits for the first one."""
        assert order == turns["first"] or turns["has_ended"].wait(DEADLINE)
        try:
            return inner[order].invoke(EMPTY)
        finally:
            turns["has_ended"].set()

    async def delegate_async(order: str) -> Any:
        assert order == turns["first"] or await asyncio.to_thread(turns["has_ended"].wait, DEADLINE)
        try:
            return await inner[order].ainvoke(EMPTY)
        finally:
            turns["has_ended"].set()

    saver = functools.partial((AsyncSqliteSaver if is_async else SqliteSaver).from_conn_string, current["database"])
    tools = ToolNode([StructuredTool.from_function(delegate, delegate_async, "refund")])
    graph = DurableGraph(tool_loop(tools, ["A", "B"]), name="parallel", checkpointer=saver)

    def invoke(input: Any) -> None:
        call = functools.partial(graph.ainvoke if is_async else graph.invoke, input, THREAD, output_keys=[])
        start(call, scripted_async if is_async else scripted).result()

    for first, input in [("B", QUESTION), ("A", Command(resume="yes"))]:
        turns.update(first=first, has_ended=threading.Event())
        invoke(input)
    assert ledger("t") == ["A", "A approved", "B"]


def test_a_sub_agent_that_the_plain_framework_has_started_continues() -> None:
    inner = chain(pay("a"), ask, pay("b"))
    graph = durable(tool_loop(ToolNode([tool("refund", description="Asks")(lambda order: inner.invoke(EMPTY))]), ["A"]))
    plain(graph, "invoke", QUESTION, THREAD)
    start(lambda: bool(graph.invoke(Command(resume="yes"), THREAD))).result()
    assert ledger("t") == ["a", "b"]


@tool("refund")
def refund_after_approval(order: str) -> str:
    """Needs an approval for the order B."""
    return effect(f"{order} {interrupt('approve?')}" if order == "B" else order)


@pytest.mark.parametrize("input", [None, Command(resume="yes")])
@pytest.mark.parametrize("is_agent", [False, True])
def test_an_edit_of_a_started_node_parks_the_call(sandbox: Sandbox, input: Any, is_agent: bool) -> None:
    tools, turn = [refund_after_approval], ["A", "B"]
    graph = durable(create_agent(Model(turns=[turn]), tools) if is_agent else tool_loop(ToolNode(tools), turn))
    start(lambda: bool(graph.invoke(QUESTION, THREAD))).result()
    for _ in range(2):
        plain(graph, "update_state", THREAD, {"messages": []}, "model")
    run = start(lambda: graph.invoke(input, THREAD)["messages"][-1].text)
    stall(sandbox, run, "update_state after the node tools had started", parked=True)
    calls = plain(graph, "get_state", THREAD).values["messages"][1].tool_calls
    results = [ToolMessage("done", tool_call_id=call["id"]) for call in calls]
    plain(graph, "update_state", THREAD, {"messages": results}, "tools")
    if input:
        run.retry()
        stall(sandbox, run, "invoke with None", parked=True)
        run = start(lambda: graph.invoke(None, THREAD)["messages"][-1].text)
    else:
        run.retry()
    assert (run.result(), ledger("t")) == ("seen 4", ["A"])


def test_an_edit_of_a_node_that_has_stored_nothing_parks_the_call(sandbox: Sandbox) -> None:
    graph = durable(chain(pay("a"), lambda _: effect("b") and pawl.checkpoint(1)))
    stall(sandbox, run := start(lambda: graph.invoke(EMPTY, THREAD)), "cannot save a value")
    run.terminate()
    plain(graph, "update_state", THREAD, EMPTY)
    stall(sandbox, start(lambda: graph.invoke(None, THREAD)), "the node node1 had started", parked=True)
    assert ledger("t") == ["a", "b"]


def test_an_edit_of_a_subgraph_parks_the_call(sandbox: Sandbox) -> None:
    graph = durable(chain(chain(lambda state: effect("a") and ask(state)), pay("b")))
    start(lambda: bool(graph.invoke(EMPTY, THREAD))).result()
    plain(graph, "update_state", plain(graph, "get_state", THREAD).tasks[0].state, EMPTY)
    stall(sandbox, start(lambda: graph.invoke(None, THREAD)), "in a subgraph of the node node0", parked=True)
    plain(graph, "update_state", THREAD, EMPTY, "node0")
    start(lambda: graph.invoke(None, THREAD)).result()
    assert ledger("t") == ["a", "b"]


def test_a_resume_with_an_update_keeps_the_keys() -> None:
    graph = durable(tool_loop(ToolNode([refund_after_approval]), ["A", "B"]))
    command = Command(update={"messages": [SystemMessage("edited")]}, resume="yes")
    start(lambda: graph.invoke(QUESTION, THREAD) and bool(graph.invoke(command, THREAD))).result()
    assert ledger("t") == ["A", "B yes"]


@pytest.mark.parametrize("option", [{"interrupt_before": ["node1"]}, {"interrupt_after": ["node0"]}])
def test_a_resume_of_an_edited_breakpoint_advises_none(sandbox: Sandbox, option: Any) -> None:
    graph = durable(chain(pay("a"), pay("b")))
    start(lambda: graph.invoke(EMPTY, THREAD, **option)).result()
    plain(graph, "update_state", THREAD, {"log": ["edited"]})
    stall(sandbox, start(lambda: graph.invoke(Command(resume="yes"), THREAD)), "invoke with None", parked=True)
    assert start(lambda: graph.invoke(None, THREAD)).result() == {"log": ["a", "edited", "b"]}


def charge_card(card: str) -> Any:
    """Declines the card `bad`, and the first request for the card `empty`."""
    if effect(card) == "bad" or [what for _, what in requests("t")] == ["empty"]:
        raise Declined(card)
    return {"log": [card]}


def checkout(shape: str) -> Any:
    def node(_: Any) -> Any:
        return charge_card(interrupt("card?"))

    graphs = {
        "node": chain(node),
        "tool": tool_loop(ToolNode([tool("refund", description="Charges")(lambda order: node(order))]), ["A"]),
        "task": entrypoint()(lambda _: task(charge_card)(interrupt("card?")).result()),
        "subgraph": chain(chain(ask, lambda state: charge_card(state["log"][-1]))),
        "retried": retried("subgraph", chain(node)),
    }
    return durable(graphs[shape])


def try_cards(graph: DurableGraph, *inputs: Any) -> Any:
    def body() -> None:
        for input in (QUESTION | EMPTY, *inputs):
            with contextlib.suppress(Declined):
                graph.invoke(input, THREAD)

    return start(body)


@pytest.mark.parametrize("shape", ["node", "tool", "task", "subgraph", "retried"])
def test_another_answer_does_not_reuse_the_key_of_a_declined_call(sandbox: Sandbox, shape: str) -> None:
    graph = checkout(shape)
    run = try_cards(graph, Command(resume="bad"), None, Command(resume="good"))
    stall(sandbox, run, "raised Terminal", parked=True)
    run.retry()
    stall(sandbox, run, "raised Terminal", parked=True)
    assert {what for _, what in requests("t")} == {"bad"}
    try_cards(graph, Command(resume="good")).result()
    assert ledger("t") == ["bad", "good"]


def test_the_same_answer_can_repeat_a_declined_call() -> None:
    try_cards(checkout("node"), Command(resume="empty"), Command(resume="empty")).result()
    assert (len(requests("t")), ledger("t")) == (2, ["empty"])


@pytest.mark.parametrize("is_functional", [False, True])
def test_a_graph_that_catches_a_decline_can_ask_again(is_functional: bool) -> None:
    def node(_: Log) -> Any:
        try:
            return charge_card(interrupt("card?"))
        except Declined:
            return Command(goto="node0")

    def loop(_: Any) -> Any:
        while True:
            with contextlib.suppress(Declined):
                return task(charge_card)(interrupt("card?")).result()

    graph = durable(entrypoint()(loop) if is_functional else chain(node))
    try_cards(graph, Command(resume="bad"), Command(resume="good")).result()
    assert ledger("t") == ["bad", "good"]


@pytest.mark.parametrize("error", [KeyError("typo"), Defect("typo")])
def test_an_operator_can_correct_a_resume_after_its_key_was_read(sandbox: Sandbox, error: Exception) -> None:
    decision = ["typo"]

    def node(_: Log) -> Any:
        if (card := effect(interrupt("card?"))) == "typo":
            raise error
        return {"log": [card]}

    graph = durable(chain(node))
    run = start(lambda: graph.invoke(EMPTY, THREAD) and graph.invoke(Command(resume=decision[0]), THREAD))
    call, decision[0] = stall(sandbox, run, "typo"), "good"
    run.resolve(call, not_happened=True)
    assert (run.result(), len(ledger("t"))) == ({"log": ["good"]}, 1)
