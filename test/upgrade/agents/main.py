"""Serves agents for each Python adapter. The argument is the URL of the test's model and payment service.

Recorded executions replay this code, so do not change its calls.
"""

import sys
import urllib.request

import agents
import openai
import pydantic_ai
from pydantic_ai.models.openai import OpenAIChatModel
from pydantic_ai.providers.openai import OpenAIProvider

import pawl
from pawl.openai_agents import DurableRunner
from pawl.pydantic_ai import PawlDurability

URL = sys.argv[1]
agents.set_tracing_disabled(True)


def pay(order: str) -> str:
    """Pays for an order."""
    request = urllib.request.Request(f"{URL}/pay/{order}", b"", {"Idempotency-Key": pawl.attempt().idempotency_key})
    with urllib.request.urlopen(request) as response:
        return str(response.read().decode())


@pawl.in_function
async def approve(order: str) -> str:
    """Waits for the approval of an order."""
    return await pawl.aio.wait_for(order, str)


client = openai.AsyncOpenAI(base_url=URL, api_key="unused")
agent = pydantic_ai.Agent(
    OpenAIChatModel("scripted", provider=OpenAIProvider(openai_client=client)),
    name="pydantic",
    tools=[pay, approve],
    capabilities=[PawlDurability()],
)
runner = DurableRunner(
    agents.Agent(
        "openai",
        model=agents.OpenAIChatCompletionsModel("scripted", client),
        tools=[agents.function_tool(pay), agents.function_tool(approve)],
    )
)


@pawl.function
async def pydantic_agent(order: str) -> str:
    return (await agent.run(order)).output


@pawl.function
async def openai_agent(order: str) -> str:
    return str((await runner.run(order)).final_output)


def declare_forward_only_agents() -> None:
    import langsmith
    from langchain_openai import ChatOpenAI

    from pawl.langchain import StepOptions, create_agent

    langsmith.configure(enabled=False)
    tool_step = StepOptions(retries=1)
    forward_agent = pydantic_ai.Agent(
        OpenAIChatModel("scripted", provider=OpenAIProvider(openai_client=client)),
        name="forward_pydantic",
        tools=[pay, approve],
        capabilities=[PawlDurability(tool_step=tool_step)],
    )
    forward_runner = DurableRunner(
        agents.Agent(
            "forward_openai",
            model=agents.OpenAIChatCompletionsModel("scripted", client),
            tools=[agents.function_tool(pay), agents.function_tool(approve)],
        ),
        tool_step=tool_step,
    )
    chat_model = ChatOpenAI(model="scripted", base_url=URL, api_key="unused")
    graph = create_agent(chat_model, [pay, approve], name="forward_langchain", tool_step=tool_step)

    @pawl.durable
    async def forward_pydantic_agent(order: str) -> str:
        return (await forward_agent.run(order)).output

    @pawl.durable
    async def forward_openai_agent(order: str) -> str:
        return str((await forward_runner.run(order)).final_output)

    @pawl.durable
    async def forward_langchain_agent(order: str) -> str:
        state = await graph.ainvoke({"messages": [("user", order)]})
        return str(state["messages"][-1].content)


if hasattr(pawl, "durable"):  # since 0.6.0
    declare_forward_only_agents()
pawl.serve()
