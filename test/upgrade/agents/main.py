"""Serves one agent for each Python adapter. The argument is the URL of the test's model and payment service."""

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
    with urllib.request.urlopen(f"{URL}/pay/{order}", b"") as response:
        return str(response.read().decode())


@pawl.in_function
async def approve(order: str) -> str:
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


pawl.serve()
