"""The Python snippets of docs/agents.md."""

import asyncio
import json
import sqlite3

import agents
import harness
import pytest
from langgraph.checkpoint.sqlite import SqliteSaver
from langgraph.graph import START, MessagesState, StateGraph
from langgraph.types import Command, interrupt
from pydantic_ai import Agent
from pydantic_ai.ui.vercel_ai import VercelAIAdapter
from starlette.requests import Request
from starlette.responses import Response

import pawl
from pawl.langchain import create_agent
from pawl.langgraph import DurableGraph
from pawl.openai_agents import DurableRunner
from pawl.pydantic_ai import PawlDurability

# The manual shows the previous import on its own line.
# isort: split
from pawl.pydantic_ai import UIRequest, ui_response

model, chat_model, chain_model = harness.pydantic_model(), harness.openai_model(), harness.langchain_model()


def look_up(order: str) -> str:
    """Returns the status of an order."""
    return f"{order} has shipped"


@pawl.step
async def pay_back(order: str) -> str:
    return f"{order} is refunded"


@pawl.in_function
async def refund(order: str) -> str:
    """Refunds an order if a manager approves."""
    if not await pawl.aio.wait_for(f"approve-{order}", bool):
        return "The manager has declined."
    return await pay_back(order)  # a step


agent = Agent(model, name="helpdesk", tools=[look_up, refund], capabilities=[PawlDurability()])


@pawl.durable
async def helpdesk(question: str) -> str:
    return (await agent.run(question)).output


runner = DurableRunner(agents.Agent(name="triage", model=chat_model, tools=[agents.function_tool(look_up)]))


@pawl.durable
async def triage(question: str) -> str:
    return (await runner.run(question)).final_output


clerk = create_agent(chain_model, [look_up, refund], name="clerk")


@pawl.durable
async def counter(question: str) -> str:
    return (await clerk.ainvoke({"messages": question}))["messages"][-1].text


builder = StateGraph(MessagesState).add_node("ask", lambda _: {"messages": [interrupt("Refund?")]})
builder.add_edge(START, "ask")
saver = SqliteSaver(sqlite3.connect(harness.session_file(), check_same_thread=False))

support = DurableGraph(builder.compile(checkpointer=saver), name="support")


@pawl.durable
def support_turn(thread: str, question: str) -> str:
    config = {"configurable": {"thread_id": thread}}
    state = support.invoke({"messages": [question]}, config)
    while "__interrupt__" in state:
        state = support.invoke(Command(resume=pawl.wait_for("decision", str)), config)
    return state["messages"][-1].text


@pawl.durable
async def chat_turn(request: UIRequest) -> None:
    await request.dispatch(VercelAIAdapter, agent=agent)


@pawl.function(strict=True)
async def classic_turn(request: UIRequest) -> None:
    await request.dispatch(VercelAIAdapter, agent=agent)


async def chat_route(request: Request) -> Response:
    return await ui_response(chat_turn, request)


async def post(body, route=chat_route):
    async def receive():
        return {"type": "http.request", "body": json.dumps(body).encode()}

    response = await route(Request({"type": "http", "headers": [(b"content-type", b"application/json")]}, receive))
    return response, "".join([text async for text in response.body_iterator])


def test_a_frontend_gets_each_event_once_after_a_crash(sandbox):
    message = {"id": "1", "role": "user", "parts": [{"type": "text", "text": "Where is A1?"}]}
    body = {"trigger": "submit-message", "id": "1", "messages": [message]}
    # The crash may also interrupt a model call, so the reply depends on the request.
    harness.model.play(lambda request: "Soon." if request["messages"][1:] else harness.call("look_up", order="A1"))
    sandbox.crash_after("helpdesk.io")
    _, text = asyncio.run(post(body))
    assert [text.count(part) for part in ('"type":"start"', "A1 has shipped", "Soon.", "[DONE]")] == [1] * 4, text
    assert asyncio.run(post({}))[0].status_code == 422
    harness.model.play(harness.Status(401))
    response, text = asyncio.run(post(body, lambda request: ui_response(classic_turn, request)))
    assert '"type":"error"' in text
    assert harness.failure_of(sandbox.client.execution(response.headers["Pawl-Execution-Id"])).data["status"] == 401


def test_only_the_approved_order_is_refunded(sandbox):
    harness.model.play(harness.call("refund", order="A1") + harness.call("refund", order="A2"), "Done.")
    run = helpdesk.start("Refund both orders.")
    run.signal("approve-A2", True)
    run.signal("approve-A1", False)
    assert run.result() == "Done."
    assert harness.model.tool_results() == ["The manager has declined.", "A2 is refunded"]


@pytest.mark.parametrize("function", [triage, counter])
def test_the_other_adapters_call_their_tool(sandbox, function):
    harness.model.play(harness.call("look_up", order="A1"), "Soon.")
    assert function.run("Where is A1?") == "Soon."
    assert harness.model.tool_results() == ["A1 has shipped"]


def test_a_graph_continues_after_its_decision(sandbox) -> None:
    run = support_turn.start("ticket-1", "Refund A1.")
    run.signal("decision", "approved")
    assert run.result() == "approved"
