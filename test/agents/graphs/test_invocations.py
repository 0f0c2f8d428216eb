"""Errors, conflicts, keys and stored data of pawl.langgraph, with a real SQLite checkpointer."""

import asyncio
import contextlib
import functools
import json
import sqlite3
import threading
import uuid
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from decimal import Decimal
from pathlib import Path
from typing import Annotated, Any, TypedDict

import pytest
from langchain.agents import create_agent
from langchain_core.exceptions import ContextOverflowError
from langchain_core.messages import AIMessage, HumanMessage
from langchain_core.tools import tool
from langgraph.channels import UntrackedValue
from langgraph.checkpoint.memory import InMemorySaver
from langgraph.checkpoint.postgres.aio import AsyncPostgresSaver
from langgraph.checkpoint.sqlite import SqliteSaver
from langgraph.checkpoint.sqlite.aio import AsyncSqliteSaver
from langgraph.func import entrypoint, task
from langgraph.graph import END, START, MessagesState, StateGraph
from langgraph.prebuilt import ToolNode
from langgraph.types import Command, RetryPolicy, Send, interrupt
from pydantic import BaseModel

import pawl
from examples import EMPTY, QUESTION, Log, Model, chain, effect, ledger, pay, refund, requests, tool_loop
from pawl.langgraph import DurableGraph
from pawl.testing import Sandbox, SandboxError, StepEnvironment

DEADLINE = 60
THREAD = {"configurable": {"thread_id": "t"}}
RAISE = {"on_error": "raise"}
current: dict[str, Any] = {}


def open_saver() -> Any:
    return SqliteSaver.from_conn_string(current["database"])


def durable(graph: Any, **options: Any) -> DurableGraph:
    return DurableGraph(graph, name=f"graph{len(options)}", checkpointer=open_saver, **options)


def plain(graph: DurableGraph, method: str, *arguments: Any) -> Any:
    with open_saver() as saver:
        return getattr(graph.graph.copy({"checkpointer": saver}), method)(*arguments)


@pawl.durable(masked_fields=["iban"])
def scripted(name: str) -> Any:
    return current[name]()


@pawl.durable
async def scripted_async(name: str) -> Any:
    return await current[name]()


@pawl.function
def classic(name: str) -> Any:
    return current[name]()


def start(body: Callable[[], Any], function: Any = scripted) -> Any:
    current[name := uuid.uuid4().hex] = body
    return function.start(name)


def failing_once(error: Exception) -> Callable[..., None]:
    errors = [error]

    def fail(*_: Any) -> None:
        if errors:
            raise errors.pop()

    return fail


@pytest.fixture(scope="module")
def sandbox() -> Iterator[Sandbox]:
    with Sandbox(share_loop=False) as running:
        yield running


@pytest.fixture(autouse=True)
def database(sandbox: Sandbox, tmp_path: Path) -> Iterator[None]:
    current["database"] = str(tmp_path / "threads.db")
    yield
    for found in sandbox.client.search("status = RUNNING"):
        with contextlib.suppress(pawl.Conflict):
            sandbox.client.execution(found.id).terminate()


def stall(sandbox: Sandbox, run: Any, text: str, parked: bool = False) -> str:
    """Returns the id of the call that has stalled with the text."""
    (reason,) = sandbox.wait_stalled(run)
    assert text in reason.remedy.error["message"]
    assert bool(run.info().parked_calls) == parked
    return reason.remedy.call_id


def reports_effects(run: Any) -> bool:
    return "would repeat the effects that remain" in str(run.why())


def ask(_: Log) -> Any:
    return {"log": [interrupt("approve?")]}


def test_another_execution_resumes_the_interrupt() -> None:
    graph = durable(chain(ask, pay("refund")))
    assert start(lambda: graph.invoke(EMPTY, THREAD)["__interrupt__"][0].value).result() == "approve?"
    assert start(lambda: graph.invoke(Command(resume=False), THREAD)).result() == {"log": [False, "refund"]}


@pytest.mark.parametrize("input", [Command(resume="yes"), Command(resume={"0" * 32: "yes"}), None])
@pytest.mark.parametrize("has_finished", [False, True])
def test_a_resume_without_an_interrupt_is_parked(sandbox: Sandbox, input: Any, has_finished: bool) -> None:
    graph = durable(chain(pay("refund")))
    if has_finished:
        plain(graph, "invoke", EMPTY, THREAD)
    stall(sandbox, start(lambda: graph.invoke(input, THREAD)), "has no interrupt", parked=True)
    assert len(requests("t")) == has_finished


def test_a_parked_resume_does_not_answer_a_later_interrupt(sandbox: Sandbox) -> None:
    graph = durable(chain(ask, pay("refund")))
    stall(sandbox, run := start(lambda: graph.invoke(Command(resume="yes"), THREAD)), "no interrupt", parked=True)
    plain(graph, "invoke", EMPTY, THREAD)
    run.retry()
    run.resolve(stall(sandbox, run, "another invocation", parked=True), error="too late")
    with pytest.raises(pawl.ExecutionFailed, match="too late"):
        run.result()
    assert ledger("t") == []


def approval(shape: str, saver: Any = open_saver) -> DurableGraph:
    """Returns a graph that asks for an approval, and then refunds the order that is last in its log."""

    def refund_last(state: Log) -> Any:
        return pay(state["log"][-1])(state)

    def ask_and_refund(state: Log) -> Any:
        interrupt("approve?")
        return refund_last(state)

    graphs = {
        "interrupt": chain(ask_and_refund),
        "subgraph": chain(chain(ask_and_refund)),
        "entrypoint": entrypoint()(ask_and_refund),
        "breakpoint": chain(refund_last, interrupt_before=["node0"]),
    }
    return DurableGraph(graphs[shape], name="approval", checkpointer=saver)


def start_and_wait(first: Callable[[], Any], then: Callable[[], Any]) -> Any:
    """Starts an execution that waits for the signal `decision` between two calls, and waits for the first one."""
    has_returned = threading.Event()

    def body() -> Any:
        first()
        has_returned.set()
        pawl.wait_for("decision")
        return then()

    run = start(body)
    assert has_returned.wait(DEADLINE)
    return run


@pytest.mark.parametrize("is_edited", [False, True])
@pytest.mark.parametrize("shape", ["interrupt", "subgraph", "entrypoint", "breakpoint"])
def test_an_approval_does_not_apply_to_the_work_of_another_execution(sandbox, shape: str, is_edited: bool) -> None:
    graph, decision = approval(shape), None if shape == "breakpoint" else Command(resume="yes")
    a = start_and_wait(lambda: graph.invoke({"log": ["A"]}, THREAD), lambda: graph.invoke(decision, THREAD))
    b = start_and_wait(lambda: graph.invoke({"log": ["B"]}, THREAD), lambda: graph.invoke(decision, THREAD))
    if is_edited and shape == "breakpoint":
        plain(graph, "update_state", THREAD, EMPTY)
    a.signal("decision")
    stall(sandbox, a, "since this execution's last call", parked=True)
    if is_edited:
        a.retry()
        stall(sandbox, a, "since this execution's last call", parked=True)
    assert ledger("t") == []
    b.signal("decision")
    b.result()
    assert ledger("t") == ["B"]


def test_an_async_approval_does_not_apply_to_other_work_in_postgres(sandbox: Sandbox, postgres: str) -> None:
    graph = approval("breakpoint", functools.partial(AsyncPostgresSaver.from_conn_string, postgres))
    config, has_returned = {"configurable": {"thread_id": "shared"}}, threading.Semaphore(0)

    async def body(order: str) -> None:
        await graph.ainvoke({"log": [order]}, config)
        has_returned.release()
        await pawl.aio.wait_for("decision")
        await graph.ainvoke(None, config)

    a = start(lambda: body("A"), scripted_async)
    assert has_returned.acquire(timeout=DEADLINE)
    start(lambda: graph.ainvoke({"log": ["B"]}, config), scripted_async).result()
    a.signal("decision")
    stall(sandbox, a, "since this execution's last call", parked=True)
    assert ledger("shared") == []


def test_an_approval_does_not_apply_to_work_that_starts_while_the_call_returns(sandbox: Sandbox) -> None:
    interferences = [{"log": ["B"]}]

    class RacingSaver(SqliteSaver):
        def get_tuple(self, config: Any) -> Any:
            saved = super().get_tuple(config)
            if saved and saved.pending_writes and not hasattr(self, "run") and interferences:
                (other := threading.Thread(target=plain, args=(graph, "invoke", interferences.pop(), THREAD))).start()
                other.join(DEADLINE)
            return super().get_tuple(config)

    graph = approval("interrupt", functools.partial(RacingSaver.from_conn_string, current["database"]))
    run = start(lambda: graph.invoke({"log": ["A"]}, THREAD) and graph.invoke(Command(resume="yes"), THREAD))
    stall(sandbox, run, "since this execution's last call", parked=True)
    assert interferences == ledger("t") == []


def test_an_approval_does_not_answer_the_next_question_of_its_node(sandbox: Sandbox) -> None:
    graph = durable(chain(lambda _: {"log": [interrupt("first"), interrupt("second")]}))
    run = start_and_wait(lambda: graph.invoke(EMPTY, THREAD), lambda: graph.invoke(Command(resume="yes"), THREAD))
    plain(graph, "invoke", Command(resume="no"), THREAD)
    run.signal("decision")
    stall(sandbox, run, "since this execution's last call", parked=True)


def test_an_execution_can_answer_all_questions_of_a_node_that_another_has_started() -> None:
    graph = durable(chain(lambda _: {"log": [interrupt({"first", 1}), interrupt(("second", 2))]}))
    plain(graph, "invoke", EMPTY, THREAD)
    run = start(lambda: [graph.invoke(Command(resume=answer), THREAD) for answer in "ab"][-1])
    assert run.result() == {"log": ["a", "b"]}


def test_an_execution_can_continue_after_its_own_edit_or_error() -> None:
    graph = durable(chain(pay("a"), failing_once(Declined("no")), pay("b"), interrupt_before=["node0"]))
    edit = pawl.inline_step("edit")

    def body() -> Any:
        graph.invoke(EMPTY, THREAD)
        edit(lambda: plain(graph, "update_state", THREAD, {"log": ["edited"]}) and None)
        with contextlib.suppress(Declined):
            graph.invoke(None, THREAD)
        return graph.invoke(None, THREAD)

    assert start(body).result() == {"log": ["edited", "a", "b"]}


@pytest.mark.parametrize("is_nested", [False, True])
def test_an_operator_can_correct_a_resume_that_the_node_rejects(sandbox: Sandbox, is_nested: bool) -> None:
    inner = chain(lambda state: pay({"yes": "refund"}[interrupt("approve?")])(state))
    graph, decision = durable(chain(inner) if is_nested else inner), ["typo"]
    run = start(lambda: graph.invoke(EMPTY, THREAD) and graph.invoke(Command(resume=decision[0]), THREAD))
    call = stall(sandbox, run, "typo")
    assert "typo" not in repr([item.input for item in run.tasks() if "thread_id" in str(item.input)])
    decision[0] = "yes"
    run.resolve(call, not_happened=True)
    assert (run.result(), ledger("t")) == ({"log": ["refund"]}, ["refund"])


def test_a_resume_can_be_a_message_and_the_state_can_hold_its_text() -> None:
    graph = durable(chain(lambda _: {"log": [interrupt("reply?").text]}))

    def body() -> Any:
        graph.invoke(EMPTY, THREAD)
        return graph.invoke(Command(resume=HumanMessage("yes")), THREAD)

    run = start(body)
    assert run.result() == {"log": ["yes"]}
    pawl.replay(run.record()).assert_same()


def test_a_plain_resume_of_parallel_interrupts_is_parked(sandbox: Sandbox) -> None:
    builder = StateGraph(Log).add_node("a", ask).add_node("b", ask)
    graph = durable(builder.add_edge(START, "a").add_edge(START, "b").compile())
    plain(graph, "invoke", EMPTY, THREAD)
    stall(sandbox, start(lambda: graph.invoke(Command(resume="yes"), THREAD)), "pending: 2", parked=True)


@pytest.mark.parametrize("is_nested", [False, True])
def test_an_error_after_a_resume_does_not_answer_the_next_interrupt(is_nested: bool) -> None:
    fail = failing_once(ConnectionError())
    inner = chain(lambda _: {"log": [interrupt("first"), fail(), interrupt("second")]})
    graph = durable(chain(inner) if is_nested else inner)
    plain(graph, "invoke", EMPTY, THREAD)
    run = start(lambda: graph.invoke(Command(resume="yes"), THREAD)["__interrupt__"][0].value)
    assert run.result() == "second"


@pytest.mark.parametrize("change", [("invoke", EMPTY, THREAD), ("update_state", THREAD, EMPTY)])
@pytest.mark.parametrize("fails", [False, True])
def test_a_call_is_parked_if_its_thread_advances(sandbox: Sandbox, change: Any, fails: bool) -> None:
    def interfere(_: Log) -> None:
        if not requests("t"):
            effect("interference")
            (other := threading.Thread(target=plain, args=(graph, *change))).start()
            other.join(DEADLINE)
            assert not fails

    graph = durable(chain(lambda _: None, interfere, pay("refund")))
    run = start(lambda: graph.invoke(EMPTY, THREAD))
    run.resolve(stall(sandbox, run, "another invocation", parked=True), result={"log": ["by hand"]})
    assert run.result() == {"log": ["by hand"]}
    assert ledger("t").count("refund") == (change[0] == "invoke")


def test_a_crash_after_the_graph_has_finished_repeats_nothing(sandbox: Sandbox) -> None:
    graph = durable(chain(pay("refund")))
    sandbox.crash_after(graph.step)
    assert start(lambda: graph.invoke({"log": ["input"]}, THREAD)).result() == {"log": ["input", "refund"]}
    assert len(requests("t")) == 1


def test_a_failing_router_does_not_end_the_graph() -> None:
    fail, builder = failing_once(KeyError()), StateGraph(Log).add_node("a", pay("a")).add_node("b", pay("b"))
    graph = durable(builder.add_edge(START, "a").add_conditional_edges("a", lambda _: fail() or "b").compile())
    assert start(lambda: graph.invoke(EMPTY, THREAD)).result() == {"log": ["a", "b"]}
    assert ledger("t") == ["a", "b"]


@pytest.mark.parametrize(
    ("error", "options"), [(pawl.Terminal("no"), {}), (KeyError("no"), RAISE), (ContextOverflowError("no"), RAISE)]
)
def test_the_function_gets_a_terminal_error_or_one_that_it_asks_for(error: Exception, options: Any) -> None:
    def fail(_: Log) -> None:
        raise error

    graph = durable(chain(pay("first"), fail), **options)
    with pytest.raises(pawl.ExecutionFailed, match="no"):
        (run := start(lambda: graph.invoke(EMPTY, THREAD))).result()
    assert len(requests("t")) == 1 and reports_effects(run)


class Declined(pawl.Terminal):
    pass


def test_a_terminal_error_keeps_its_class_and_data() -> None:
    def decline(_: Log) -> None:
        raise Declined("no", data={"code": 51})

    opener = functools.partial(AsyncSqliteSaver.from_conn_string, current["database"])
    graph = DurableGraph(chain(pay("a"), decline), name="declined", checkpointer=opener)

    async def body() -> Any:
        try:
            await graph.ainvoke(EMPTY, THREAD)
        except Declined as error:
            return error.data

    assert start(body, scripted_async).result() == {"code": 51}


def test_a_cancellation_of_a_waiting_call_reports_its_effects(sandbox: Sandbox) -> None:
    graph = durable(chain(pay("a"), lambda _: {}["bug"]))
    stall(sandbox, run := start(lambda: graph.invoke(EMPTY, THREAD)), "bug")
    run.cancel()
    with pytest.raises(pawl.ExecutionFailed):
        run.result()
    assert reports_effects(run)


def with_node(shape: str, name: str, node: Callable[..., Any]) -> Any:
    """Returns a graph that reaches the named node in one of several ways."""
    if shape == "entrypoint":
        (renamed := lambda state: node(state)).__name__ = name
        return entrypoint()(renamed)
    if shape in ("subgraph", "hidden_subgraph"):
        inner = {"graph": with_node("edge", name, node)}
        return chain(inner["graph"] if shape == "subgraph" else lambda state: inner["graph"].invoke(state))
    builder = StateGraph(Log).add_node(name, node, defer=shape == "deferred")
    if shape == "send":
        return builder.add_conditional_edges(START, lambda state: [Send(name, state)]).compile()
    for first in "ab":
        builder.add_node(first, lambda _: None).add_edge(START, first)
    return builder.add_edge(["a", "b"] if shape == "join" else "a", name).compile()


@pytest.mark.parametrize("is_resume", [False, True])
@pytest.mark.parametrize("shape", ["edge", "send", "join", "deferred", "subgraph", "hidden_subgraph", "entrypoint"])
def test_work_for_a_renamed_node_waits_for_the_old_code(sandbox: Sandbox, shape: str, is_resume: bool) -> None:
    def node(_: Log) -> Any:
        effect("refund")
        if is_resume:
            interrupt("approve?")
        elif len(requests("t")) == 1:
            graph.graph = new
            raise ConnectionError
        return {"log": ["paid"]}

    def stored_rows() -> Any:
        with open_saver() as saver:
            return [(item.config, item.pending_writes) for item in saver.list(THREAD)]

    old, new = with_node(shape, "old", node), with_node(shape, "new", node)
    graph, input = durable(old), Command(resume="yes") if is_resume else EMPTY
    if is_resume:
        start(lambda: bool(graph.invoke(EMPTY, THREAD))).result()
        graph.graph, stored = new, stored_rows()
    stall(sandbox, run := start(lambda: graph.invoke(input, THREAD)), "old, which the deployed graph lacks", True)
    assert not is_resume or stored_rows() == stored
    graph.graph = old
    run.retry()
    assert (run.result(), len(requests("t")), ledger("t")) == ({"log": ["paid"]}, 2, ["refund"])


@pytest.mark.parametrize("shape", ["edge", "hidden_subgraph"])
def test_an_async_resume_detects_a_renamed_node_in_postgres(sandbox: Sandbox, postgres: str, shape: str) -> None:
    def build(name: str) -> Any:
        inner = {"graph": with_node("edge", name, ask)}

        async def hidden(state: Log) -> Any:
            return await inner["graph"].ainvoke(state)

        return inner["graph"] if shape == "edge" else chain(hidden)

    opener = functools.partial(AsyncPostgresSaver.from_conn_string, postgres)
    graph, config = DurableGraph(build("old"), name="pg", checkpointer=opener), {"configurable": {"thread_id": shape}}
    start(lambda: graph.ainvoke(EMPTY, config, output_keys="log"), scripted_async).result()
    graph.graph = build("new")
    stall(sandbox, run := start(lambda: graph.ainvoke(Command(resume=1), config), scripted_async), "node old", True)
    graph.graph = build("old")
    run.retry()
    assert run.result() == {"log": [1]}


@pytest.mark.parametrize("shape", ["edge", "send", "join", "deferred"])
def test_a_finished_node_can_be_renamed(shape: str) -> None:
    def build(name: str) -> Any:
        return with_node(shape, name, pay("a")).builder.add_node(ask).add_edge(name, "ask").compile()

    plain(durable(build("old")), "invoke", EMPTY, THREAD)
    graph = durable(build("new"))
    assert start(lambda: graph.invoke(Command(resume="yes"), THREAD)).result() == {"log": ["a", "yes"]}


def test_a_new_input_discards_the_work_of_a_renamed_node() -> None:
    plain(durable(with_node("edge", "old", ask)), "invoke", EMPTY, THREAD)
    graph = durable(with_node("edge", "new", pay("a")))
    assert start(lambda: graph.invoke(EMPTY, THREAD)).result() == {"log": ["a"]}


def test_an_operator_can_fail_a_call_that_has_had_effects(sandbox: Sandbox) -> None:
    graph = durable(chain(pay("a"), lambda _: {}["bug"]))
    run = start(lambda: graph.invoke(EMPTY, THREAD))
    run.resolve(stall(sandbox, run, "bug"), result={"$error": "given up"})
    with pytest.raises(pawl.ExecutionFailed, match="given up"):
        run.result()
    assert reports_effects(run)


def test_the_example_in_the_advice_resolves_a_call(sandbox: Sandbox) -> None:
    graph = durable(tool_loop(ToolNode([refund])))
    (reason,) = sandbox.wait_stalled(run := start(lambda: graph.invoke(None, THREAD)["messages"][-1].text))
    run.resolve(reason.remedy.call_id, result=json.loads(reason.remedy.error["message"].partition("like ")[2]))
    assert run.result() == "OK"


def test_the_recursion_limit_parks_the_call(sandbox: Sandbox) -> None:
    graph = durable(StateGraph(Log).add_node("a", pay("a")).add_edge(START, "a").add_edge("a", "a").compile())
    stall(sandbox, start(lambda: graph.invoke(EMPTY, THREAD | {"recursion_limit": 3})), "Recursion", parked=True)
    assert ledger("t") == ["a"] * 3


def test_an_overlong_context_parks_the_call(sandbox: Sandbox) -> None:
    graph = durable(chain(failing_once(ContextOverflowError("too long")), pay("a")))
    stall(sandbox, run := start(lambda: graph.invoke(EMPTY, THREAD)), "too long", parked=True)
    run.retry()
    assert run.result() == {"log": ["a"]}


class Account(BaseModel):
    iban: str


@pytest.mark.parametrize("error", ["undeclared", "validation"])
def test_an_error_after_an_effect_is_retried_with_its_key(error: str) -> None:
    @tool("refund")
    def flaky(order: str) -> str:
        """Fails in its first attempt."""
        effect(order)
        if len(requests("t")) == 1:
            Account.model_validate({}) if error == "validation" else {}[order]
        return "paid"

    graph = durable(tool_loop(ToolNode([flaky]), ["A"]))
    assert start(lambda: graph.invoke(QUESTION, THREAD)["messages"][2].text).result() == "paid"
    assert (len(requests("t")), ledger("t")) == (2, ["A"])


def test_retries_inside_the_graph_keep_the_keys() -> None:
    fail_tool, fail_node = failing_once(ConnectionError()), failing_once(ConnectionError())

    @tool
    def charge(order: str) -> None:
        """Fails once."""
        fail_tool(effect(order))

    def node(_: Log) -> None:
        fail_node(charge.with_retry(wait_exponential_jitter=False).invoke({"order": "A"}))

    builder = StateGraph(Log).add_node(node, retry_policy=RetryPolicy(initial_interval=0, jitter=False))
    graph = durable(builder.add_edge(START, "node").compile())
    start(lambda: graph.invoke(EMPTY, THREAD)).result()
    assert (len(requests("t")), ledger("t")) == (3, ["A"])


def test_equal_thread_ids_in_two_databases_have_different_keys() -> None:
    graph = durable(chain(pay("refund")))
    for suffix in "ab":
        current["database"] += suffix
        start(lambda: graph.invoke(EMPTY, THREAD)).result()
    assert ledger("t") == ["refund", "refund"]


def test_each_call_without_a_thread_id_has_its_own_thread() -> None:
    graph = durable(chain(pay("a")))
    assert start(lambda: [graph.invoke(EMPTY), graph.invoke(EMPTY)]).result() == [{"log": ["a"]}] * 2


def test_a_task_waits_for_the_first_checkpoint() -> None:
    has_started, seen = threading.Event(), []

    class SlowSaver(SqliteSaver):
        def put(self, *arguments: Any) -> Any:
            seen.append(has_started.wait(0.3))  # Without the guard, the task starts during this wait.
            return super().put(*arguments)

    book = task(lambda: has_started.set() or effect("flight"), name="book")
    opener = functools.partial(SlowSaver.from_conn_string, current["database"])
    graph = DurableGraph(entrypoint()(lambda _: book().result()), name="slow", checkpointer=opener)
    assert start(lambda: graph.invoke(1, THREAD)).result() == "flight"
    assert seen == [False, True]


def same_ids(_: MessagesState) -> Any:
    calls = [{"name": "refund", "args": {"order": order}, "id": "call_0"} for order in "AB"]
    return ToolNode([refund], handle_tool_errors=True).invoke({"messages": [AIMessage("", tool_calls=calls)]}) and None


def swallow(node: Callable[..., Any]) -> Callable[..., Any]:
    def run(state: Log) -> None:
        with contextlib.suppress(Exception):
            node(state)

    return run


@pytest.mark.parametrize(
    ("node", "text"),
    [
        (chain(pay("a"), checkpointer=False), "checkpointer=False"),
        (swallow(lambda _: chain(pay("a")).invoke(EMPTY, THREAD)), "a retry would change its key"),
        (chain(pay("a"), checkpointer=True), "checkpointer=True"),
        (lambda _: pawl.checkpoint(1), "cannot save a value"),
        (same_ids, "have one id"),
    ],
)
def test_an_unsafe_node_stalls_the_call(sandbox: Sandbox, node: Any, text: str) -> None:
    graph = durable(chain(node, pay("later")))
    stall(sandbox, start(lambda: graph.invoke(EMPTY, THREAD)), text)
    assert not {"a", "later"} & set(ledger("t"))


def test_a_subgraph_does_not_continue_the_work_of_another_tool_call() -> None:
    fail, inner = failing_once(ConnectionError()), durable(chain(lambda state: pay(state["log"][0])(state)))
    orders = iter(["AB", "BA", "AB"])

    def node(_: Log) -> Any:
        logs = [inner.invoke({"log": [id]}, {"metadata": {"lc_tool_call_id": id}})["log"] for id in next(orders)]
        return fail() or {"log": logs}

    graph = durable(chain(node))
    assert start(lambda: graph.invoke(EMPTY, THREAD)).result() == {"log": [["A", "A"], ["B", "B"]]}
    assert next(orders, None) is None


@pytest.mark.parametrize("flag", ["cancel_requested", "stopping"])
def test_no_node_starts_after_a_cancellation_or_a_lost_lease(sandbox: Sandbox, flag: str) -> None:
    has_started, has_ended, seen = threading.Event(), threading.Event(), []

    def wait(_: Log) -> Any:
        if has_started.is_set():
            return {"log": ["second attempt"]}
        attempt = pawl.attempt()
        has_started.set()
        for _ in range(DEADLINE * 50):
            if getattr(attempt, flag) or has_ended.wait(0.02):
                break
        seen.append(getattr(attempt, flag))
        return {"log": ["first attempt"]}

    @contextlib.contextmanager
    def opener() -> Iterator[Any]:
        with contextlib.ExitStack() as stack:
            if not has_started.is_set():
                stack.callback(has_ended.set)
            yield stack.enter_context(open_saver())

    graph = DurableGraph(chain(wait, pay("later")), name="stopped", checkpointer=opener)
    with pawl.Worker(scripted, graph.step, lease_time=1):
        run = start(lambda: graph.invoke(EMPTY, THREAD))
        assert has_started.wait(DEADLINE)
        run.cancel() if flag == "cancel_requested" else run.resolve("stopped.graph", abandon=True)
        assert has_ended.wait(DEADLINE) and seen == [True]
        if flag == "stopping":
            assert run.result()["log"][-1] == "later"
        else:
            with pytest.raises(pawl.ExecutionFailed):
                run.result()
            assert reports_effects(run)
    assert len(requests("t")) == (flag == "stopping")
    stored = plain(graph, "get_state", THREAD).values["log"][0]
    assert stored == ("second attempt" if flag == "stopping" else "first attempt")


def test_a_timeout_continues_from_the_last_checkpoint() -> None:
    async def hang(_: Log) -> None:
        if pawl.attempt().number == 1:
            await asyncio.Event().wait()

    opener = functools.partial(AsyncSqliteSaver.from_conn_string, current["database"])
    graph = DurableGraph(chain(pay("a"), hang, pay("b")), name="timed", checkpointer=opener, timeout=2)
    assert start(lambda: graph.ainvoke(EMPTY, THREAD), scripted_async).result() == {"log": ["a", "b"]}
    assert len(requests("t")) == 2


def test_a_timeout_in_the_function_does_not_repeat_the_invocation() -> None:
    has_started, released = threading.Event(), threading.Event()
    opener = functools.partial(AsyncSqliteSaver.from_conn_string, current["database"])
    slow = chain(pay("a"), lambda _: has_started.set() or (released.wait(DEADLINE) and None))
    graph = DurableGraph(slow, name="impatient", checkpointer=opener)

    async def body() -> None:
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(None) as timeout:
                asyncio.create_task(pawl.aio.wait_for("expire")).add_done_callback(lambda _: timeout.reschedule(0))
                await graph.ainvoke(EMPTY, THREAD)
        await graph.ainvoke(EMPTY, THREAD)

    run = start(body, scripted_async)
    assert has_started.wait(DEADLINE)
    run.signal("expire")
    released.set()
    with pytest.raises(SandboxError, match="whose outcome is unknown; remove this repeat"):
        run.result()
    assert ledger("t") == ["a"]


@dataclass
class Card:
    iban: str


@pytest.mark.parametrize("result", [{"iban": "SECRET"}, [{"iban": "SECRET"}], Card("SECRET"), Account(iban="SECRET")])
def test_readers_see_no_masked_field(result: Any) -> None:
    graph = durable(create_agent(Model(turns=[["A"]]), [tool("refund", description="Finds")(lambda order: result)]))

    def body() -> bool:
        question = HumanMessage(json.dumps({"iban": "SECRET"}), artifact=result)
        return "SECRET" in graph.invoke({"messages": [question]}, THREAD)["messages"][2].text

    run = start(body)
    assert run.result() is True
    shown = repr([(item.input, item.output) for item in run.tasks()])
    assert "seen 3" in shown and "SECRET" not in shown and b"SECRET" not in run.record()


def test_a_node_cannot_modify_the_variables_of_the_function() -> None:
    graph, input = durable(entrypoint()(lambda items: items.append(1))), []
    start(lambda: graph.invoke(input, THREAD)).result()
    assert input == []


@pytest.mark.parametrize("version", ["v1", "v2"])
def test_the_output_keeps_its_types(version: str) -> None:
    values = [Decimal("1.50"), Card("x"), Account(iban="{y}"), {1}, AIMessage("a", id="1"), "x" * (1 << 20)]
    graph = durable(chain(lambda _: {"log": values}))

    def body() -> bool:
        output = graph.invoke(EMPTY, THREAD, version=version)
        return (output.value if version == "v2" else output) == {"log": values}

    assert start(body).result() is True


@pytest.mark.parametrize(
    ("value", "text"),
    [("x" * (11 << 20), "too large"), ([1, {"a": b""}], "output.value.1.a has the type bytes")],
    ids=["large", "bytes"],
)
def test_an_output_that_cannot_be_stored_parks_the_call(sandbox: Sandbox, value: Any, text: str) -> None:
    builder = StateGraph(TypedDict("State", {"value": Annotated[Any, UntrackedValue]}))
    graph = durable(builder.add_node("a", lambda _: {"value": value}).add_edge(START, "a").add_edge("a", END).compile())
    run = start(lambda: graph.invoke({"value": 0}, THREAD))
    run.resolve(stall(sandbox, run, text, parked=True), result={"value": 1})
    assert run.result() == {"value": 1}


def test_a_node_can_emit_chunks() -> None:
    graph = durable(chain(lambda _: pawl.emit("hello")))
    (run := start(lambda: graph.invoke(EMPTY, THREAD))).result()
    assert [chunk.data for chunk in run.stream()] == ["hello"]


def test_a_mock_returns_the_plain_output(sandbox: Sandbox) -> None:
    graph = DurableGraph(chain(pay("a")), name="mocked", checkpointer=open_saver)
    mock = sandbox.mock(graph.step, {"output": "mocked"})
    assert start(lambda: graph.invoke(EMPTY, THREAD)).result() == {"output": "mocked"}
    assert (mock.calls, ledger("t")) == ([{"thread_id": "t"}], [])


def test_a_direct_call_has_keys_only_in_a_test_kit(monkeypatch: pytest.MonkeyPatch) -> None:
    saver = SqliteSaver(sqlite3.connect(current["database"], check_same_thread=False))
    graph = DurableGraph(chain(lambda _: {"log": [pawl.attempt().idempotency_key]}, checkpointer=saver), name="direct")
    with StepEnvironment():
        assert len({graph.invoke(EMPTY, THREAD)["log"][-1] for _ in range(2)}) == 2
    monkeypatch.setattr(pawl.Step, "_direct_call", None)  # The module's sandbox is a test kit too.
    with pytest.raises(LookupError):
        graph.invoke(EMPTY, THREAD)
    assert durable(chain(pay("a"))).invoke(EMPTY, {"configurable": {"thread_id": "u"}}) == {"log": ["a"]}


def test_an_ordinary_step_cannot_run_the_graph(sandbox: Sandbox) -> None:
    graph, step = durable(chain(pay("a"))), pawl.inline_step("ordinary")
    stall(sandbox, start(lambda: step(lambda: graph.invoke(EMPTY, THREAD))), "invoke the graph in the function")


@pytest.mark.parametrize("saver", [None, True, InMemorySaver(), ":memory:", "", "file:a?mode=memory"])
def test_a_checkpointer_in_memory_is_refused(saver: Any) -> None:
    saver = SqliteSaver(sqlite3.connect(saver, uri=True)) if isinstance(saver, str) else saver
    with pytest.raises(TypeError, match="without a persistent checkpointer"):
        DurableGraph(chain(pay("a"), checkpointer=saver), name="refused")


def test_an_async_checkpointer_in_memory_is_refused(sandbox: Sandbox) -> None:
    graph = DurableGraph(
        chain(pay("a")), name="lost", checkpointer=lambda: AsyncSqliteSaver.from_conn_string(":memory:")
    )
    stall(sandbox, start(lambda: graph.ainvoke(EMPTY, THREAD), scripted_async), "without a persistent checkpointer")


def test_a_breakpoint_in_a_subgraph_is_refused() -> None:
    with pytest.raises(TypeError, match="a breakpoint in the subgraph node0"):
        durable(chain(chain(pay("a"), interrupt_before=["node0"])))


@pytest.mark.parametrize(
    ("function", "call", "text"),
    [
        (scripted, lambda graph: graph.stream(EMPTY, THREAD), "only invoke and ainvoke"),
        (scripted, lambda graph: graph.invoke(EMPTY, THREAD, stream_mode="updates"), "streaming"),
        (scripted, lambda graph: graph.invoke(None, {"configurable": {"checkpoint_id": "1"}}), "time travel"),
        (scripted, lambda graph: graph.invoke(Command(goto="node0"), THREAD, interrupt_after="*"), "goto"),
        (scripted, lambda graph: graph.invoke(EMPTY, THREAD, key="k"), "option key; the allowed options are context"),
        (scripted_async, lambda graph: graph.ainvoke(EMPTY, THREAD, key="k"), "has the option key"),
        (scripted_async, lambda graph: graph.invoke(EMPTY, THREAD), "await ainvoke"),
        (classic, lambda graph: graph.invoke(EMPTY, THREAD), "classic function"),
    ],
)
def test_an_unsupported_call_stalls_the_function(function: Any, call: Any, text: str) -> None:
    graph = durable(chain(pay("a")))
    with pytest.raises(SandboxError, match=text):
        start(lambda: call(graph), function).result()
