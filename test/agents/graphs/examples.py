"""Graphs in the style of LangGraph's tutorials. Each effect is appended to a ledger file with its idempotency key."""

import json
import operator
import os
import uuid
from collections.abc import Callable
from typing import Annotated, Any, TypedDict

from langchain.agents import create_agent
from langchain.agents.middleware import HumanInTheLoopMiddleware
from langchain_core.language_models import BaseChatModel
from langchain_core.messages import AIMessage, BaseMessage, ToolMessage
from langchain_core.outputs import ChatGeneration, ChatResult
from langchain_core.runnables import ensure_config
from langchain_core.tools import tool
from langgraph.func import entrypoint, task
from langgraph.graph import END, START, MessagesState, StateGraph
from langgraph.prebuilt import ToolNode, tools_condition
from langgraph.types import Command, Send, interrupt

import pawl
import pawl.langchain


class Log(TypedDict):
    log: Annotated[list[Any], operator.add]


def effect(what: str) -> str:
    try:
        key = pawl.attempt().idempotency_key
    except LookupError:  # The plain framework runs the graph.
        key = str(uuid.uuid4())
    with open(os.environ["LEDGER"], "a") as file:
        file.write(json.dumps([ensure_config()["configurable"].get("thread_id"), key, what]) + "\n")
    return what


def requests(thread: str) -> list[tuple[str, str]]:
    """Returns the key and the description of each request for an effect."""
    with open(os.environ["LEDGER"]) as file:
        return [(key, what) for owner, key, what in map(json.loads, file) if owner == thread]


def ledger(thread: str) -> list[str]:
    """Returns the effects of a provider that ignores a request with a known key."""
    return sorted(dict(reversed(requests(thread))).values())


class Model(BaseChatModel):
    """Requests one list of refunds in each turn after the user's message. Like a real model, it invents call ids."""

    turns: list[list[str]]
    _llm_type = "scripted"

    def bind_tools(self, tools: Any, **_: Any) -> Any:
        return self

    def _generate(self, messages: list[BaseMessage], *_: Any, **__: Any) -> ChatResult:
        question = max(index for index, message in enumerate(messages) if message.type == "human")
        turn = sum(message.type == "ai" for message in messages[question:])
        orders = self.turns[turn] if turn < len(self.turns) else []
        calls = [{"name": "refund", "args": {"order": order}, "id": uuid.uuid4().hex} for order in orders]
        return ChatResult(generations=[ChatGeneration(message=AIMessage(f"seen {len(messages)}", tool_calls=calls))])


@tool
def refund(order: str) -> str:
    """Refunds an order."""
    return effect(f"refund {order}")


def chain(*nodes: Callable[..., Any], **options: Any) -> Any:
    builder = StateGraph(Log).add_sequence([(f"node{index}", node) for index, node in enumerate(nodes)])
    return builder.add_edge(START, "node0").compile(**options)


def pay(what: str) -> Callable[[Any], Any]:
    return lambda _: {"log": [effect(what)]}


def tool_loop(tools: Any, *turns: list[str]) -> Any:
    builder = StateGraph(MessagesState).add_node("tools", tools)
    builder.add_node("model", lambda state: {"messages": Model(turns=list(turns)).invoke(state["messages"])})
    builder.add_edge(START, "model").add_conditional_edges("model", tools_condition).add_edge("tools", "model")
    return builder.compile()


def call_tools(state: MessagesState) -> Any:
    """Passes only the arguments, as the quickstart does, so the tools do not get the ids of their calls."""
    calls = state["messages"][-1].tool_calls
    return {"messages": [ToolMessage(refund.invoke(call["args"]), tool_call_id=call["id"]) for call in calls]}


def review(_: Log) -> Any:
    effect("ask the reviewers")
    return {"log": [interrupt("first"), interrupt("second")]}


def map_reduce() -> Any:
    def ship(item: str) -> Any:
        return {"log": [effect(f"ship {item} after {interrupt(item) if item != 'c' else 'no approval'}")]}

    builder = StateGraph(Log).add_node("ship", ship).add_node("bill", pay("bill"))
    builder.add_conditional_edges(START, lambda _: [Send("ship", item) for item in "abc"])
    return builder.add_edge("ship", "bill").add_edge("bill", END).compile()


def functional(is_async: bool) -> Any:
    @task
    def book(what: str) -> str:
        return effect(what)

    @task
    async def book_async(what: str) -> str:
        return effect(what)

    def trip(_: Any) -> Any:
        bookings = [future.result() for future in [book("flight"), book("flight")]]
        return {"log": [*bookings, book(f"hotel after {interrupt('hotel')}").result()]}

    async def trip_async(_: Any) -> Any:
        bookings = [await future for future in [book_async("flight"), book_async("flight")]]
        return {"log": [*bookings, await book_async(f"hotel after {interrupt('hotel')}")]}

    return entrypoint()(trip_async if is_async else trip)


def two_agents() -> Any:
    approval = HumanInTheLoopMiddleware({"refund": {"allowed_decisions": ["approve"]}})
    builder = StateGraph(MessagesState)
    builder.add_node("plain", create_agent(Model(turns=[["A"]]), [refund], middleware=[approval]))
    builder.add_node("pawl", pawl.langchain.create_agent(Model(turns=[[], [], ["B", "C"]]), [refund], name="inner"))
    return builder.add_edge(START, "plain").add_edge("plain", "pawl").compile()


QUESTION, EMPTY = {"messages": "Refund my orders."}, {"log": []}
# For each example, a function of is_async that returns its graph, and its inputs. The driver answers the interrupts.
EXAMPLES: dict[str, tuple[Callable[[bool], Any], list[Any]]] = {
    "parallel_tools": (lambda _: tool_loop(ToolNode([refund]), ["A", "A", "B"], ["A"]), [QUESTION]),
    "chat": (lambda _: tool_loop(call_tools, ["A", "A", "B"]), [QUESTION, QUESTION]),
    "subgraph": (lambda _: chain(chain(review, pay("publish"))), [EMPTY]),
    "map_reduce": (lambda _: map_reduce(), [EMPTY]),
    "functional": (functional, [EMPTY]),
    "agents": (lambda _: two_agents(), [QUESTION]),
    "breakpoints": (
        lambda _: chain(pay("draft"), pay("send"), pay("file"), interrupt_before=["node1"], interrupt_after=["node1"]),
        [EMPTY, Command(update={"log": ["edited"]}), None],
    ),
}


def answer(state: Any) -> Command[Any] | None:
    """Returns the command that answers all interrupts of an output, or None if it has none."""
    approval = {"decisions": [{"type": "approve"}]}
    found = state.get("__interrupt__", ())
    answers = {item.id: f"yes to {item.value}" if isinstance(item.value, str) else approval for item in found}
    return Command(resume=answers if len(answers) > 1 else answers.popitem()[1]) if answers else None


def summary(state: Any) -> list[Any]:
    """Returns an output without its random ids."""
    messages = [[type(message).__name__, message.text] for message in state.get("messages", ())]
    return [state.get("log"), messages, sorted(str(item.value) for item in state.get("__interrupt__", ()))]
