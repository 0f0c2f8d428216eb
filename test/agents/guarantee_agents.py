"""The same agent in each Python adapter, for the scenarios of guarantees.json.

A driver is an async function that runs the agent, and answers its requests for approval with the signal "decision".
"""

import asyncio
import functools
import threading
from dataclasses import dataclass
from datetime import date
from decimal import Decimal
from typing import Annotated, Any

import agents
import openai
import pydantic_ai
from agents.mcp import MCPServerStreamableHttp
from harness import DEADLINE, effects, langchain_model, model, openai_model, pydantic_model, session_file
from langchain.agents import create_agent as create_plain_agent
from langchain.agents.middleware import HumanInTheLoopMiddleware, wrap_tool_call
from langchain.mcp import MCPAdapter
from langchain_core.exceptions import ContextOverflowError
from langchain_core.messages import ToolMessage
from langchain_core.tools import tool
from langchain_openai import ChatOpenAI
from langgraph.checkpoint.sqlite.aio import AsyncSqliteSaver
from langgraph.types import Command
from pydantic import AfterValidator, BaseModel
from pydantic_ai.capabilities import Hooks
from pydantic_ai.mcp import MCPToolset

import pawl
from pawl.langchain import ExecutionSaver, create_agent
from pawl.langgraph import DurableGraph
from pawl.openai_agents import DurableRunner
from pawl.pydantic_ai import PawlDurability

IBAN = "SECRET"
code = {"factor": 1}
released = threading.Event()


@dataclass
class Account:
    iban: str


class AccountModel(BaseModel):
    iban: str


SHAPES = {
    "object": {"iban": IBAN},
    "list": [{"iban": IBAN}],
    "dated": {"iban": IBAN, "opened": date(2020, 1, 2), "balance": Decimal("1.50")},
    "instance": Account(IBAN),
    "model": AccountModel(iban=IBAN),
}


def find(shape: str) -> Any:
    """Returns an account."""
    return SHAPES[shape]


@pawl.raises(LookupError)
def charge(error: str) -> str:
    """Fails in its first attempt, or with "always" in every attempt."""
    effects.append(pawl.attempt().idempotency_key)
    if pawl.attempt().number == 1 or error == "always":
        if error == "validation":
            AccountModel.model_validate({})
        raise LookupError("no such card") if error == "declared" else ConnectionError("the bank has not answered")
    return "charged"


def order_parcel(order: str) -> str:
    """Notes its key."""
    effects.append(pawl.attempt().idempotency_key)
    return "ordered"


async def hang(order: str) -> str:
    """Does not finish its first call until the test releases it."""
    effects.append(order)
    if len(effects) == 1:
        await asyncio.to_thread(released.wait, DEADLINE)
    return "paid"


@pawl.raises(TimeoutError)
async def hang_safely(order: str) -> str:
    """Is safe to repeat."""
    return await hang(order)


def pay(amount: Annotated[int, AfterValidator(lambda amount: amount * code["factor"])]) -> str:
    """Needs an approval."""
    effects.append(amount)
    return "paid"


TOOLS = [find, charge, order_parcel, hang, hang_safely]


async def decision() -> bool:
    pawl.set_state(waiting=True)
    return await pawl.aio.wait_for("decision", bool)


async def pydantic_driver(name: str, mcp_url: str, **options: Any) -> Any:
    async def show_error(ctx: Any, *, error: Exception, **_: Any) -> str:
        return str(error)

    agent = pydantic_ai.Agent(
        pydantic_model(),
        name=name,
        tools=[*TOOLS, pydantic_ai.Tool(pay, requires_approval=True)],
        toolsets=[MCPToolset(mcp_url, id="pawl")] if mcp_url else [],
        output_type=[str, pydantic_ai.DeferredToolRequests],
        capabilities=[Hooks(tool_execute_error=show_error), PawlDurability(**options)],
    )

    async def run() -> None:
        result = await agent.run("Help")
        for request in getattr(result.output, "approvals", ()):
            results = pydantic_ai.DeferredToolResults(approvals={request.tool_call_id: await decision()})
            await agent.run(message_history=result.all_messages(), deferred_tool_results=results)

    return run


async def openai_driver(name: str, mcp_url: str, **options: Any) -> Any:
    tools = [*map(agents.function_tool, TOOLS), agents.function_tool(pay, needs_approval=True)]
    agent = agents.Agent(name, model=openai_model(), tools=tools)
    if mcp_url:
        agent.mcp_servers = [MCPServerStreamableHttp({"url": mcp_url}, client_session_timeout_seconds=DEADLINE)]
        await agent.mcp_servers[0].connect()
    runner = DurableRunner(agent, **options)

    async def run() -> None:
        result = await runner.run("Help")
        for request in result.interruptions:
            state = result.to_state()
            (state.approve if await decision() else state.reject)(request)
            await runner.run(state)

    run.close = [server.cleanup for server in agent.mcp_servers]
    return run


async def langchain_driver(name: str, mcp_url: str, as_graph: bool = False, **options: Any) -> Any:
    @wrap_tool_call
    async def show_error(request: Any, handler: Any) -> Any:
        try:
            return await handler(request)
        except LookupError as error:
            return ToolMessage(str(error), tool_call_id=request.tool_call["id"])

    tools = [tool(body).model_copy(update={"handle_validation_error": True}) for body in (*TOOLS, pay)]
    tools += await MCPAdapter(mcp_url).list_tools() if mcp_url else []
    chat = ChatOpenAI(model="small", base_url=model.url, api_key="unused")  # It keeps the client's default retries.
    middleware = [show_error, HumanInTheLoopMiddleware({"pay": True})]
    if as_graph:
        opener = functools.partial(AsyncSqliteSaver.from_conn_string, session_file())
        graph = create_plain_agent(langchain_model(), tools, middleware=middleware)
        agent = DurableGraph(graph, name=name, checkpointer=opener)
    else:
        agent = create_agent(chat, tools, name=name, middleware=middleware, checkpointer=ExecutionSaver(), **options)

    async def run() -> None:
        thread = {"configurable": {"thread_id": str(pawl.uuid())}}
        if "__interrupt__" in await agent.ainvoke({"messages": "Help"}, thread):
            verdict = "approve" if await decision() else "reject"
            await agent.ainvoke(Command(resume={"decisions": [{"type": verdict}]}), thread)

    return run


# For each adapter, the function that creates its driver, and the framework's class for an overlong context.
ADAPTERS = {
    "pydantic_ai": (pydantic_driver, pydantic_ai.exceptions.ModelContextWindowExceededError),
    "openai_agents": (openai_driver, openai.BadRequestError),
    "langchain": (langchain_driver, ContextOverflowError),
    "langgraph": (functools.partial(langchain_driver, as_graph=True), ContextOverflowError),
}
