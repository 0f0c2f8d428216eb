"""The worker process that real_model.py kills. Its arguments are the framework and the model's URL."""

import sys
from typing import Literal

import pawl

framework, url = sys.argv[1:]
PROMPT = "Look up the weather in Paris. Then describe the city in several sentences."


def weather(city: Literal["Paris"]) -> str:
    """Returns the weather in a city."""
    return "sunny"


if framework == "pydantic":
    from pydantic_ai import Agent
    from pydantic_ai.models.openai import OpenAIChatModel
    from pydantic_ai.providers.openai import OpenAIProvider

    from pawl.pydantic_ai import PawlDurability

    model = OpenAIChatModel("small", provider=OpenAIProvider(base_url=url, api_key="unused"))
    agent = Agent(model, name="killed_pydantic", tools=[weather], capabilities=[PawlDurability(stream=True)])

    @pawl.function
    async def killed_pydantic() -> str:
        return (await agent.run(PROMPT)).output

else:
    from agents import Agent, OpenAIChatCompletionsModel, function_tool
    from openai import AsyncOpenAI

    from pawl.openai_agents import DurableRunner

    model = OpenAIChatCompletionsModel("small", AsyncOpenAI(base_url=url, api_key="unused"))
    runner = DurableRunner(Agent("killed_openai", model=model, tools=[function_tool(weather)]))

    @pawl.function
    async def killed_openai() -> str:
        result = runner.run_streamed(PROMPT)
        async for _ in result.stream_events():
            pass
        return result.final_output


pawl.register()
print("ready", flush=True)
pawl.Worker(lease_time=5).run()
