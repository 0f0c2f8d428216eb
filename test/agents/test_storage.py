"""Stored bytes grow with the conversation, and not with the sum of its prompts."""

import itertools
import json

import agents
import pydantic_ai
import pytest
from harness import DONE, LOOKUP
from pydantic_ai.models.function import FunctionModel

import pawl
from pawl.openai_agents import DurableRunner
from pawl.pydantic_ai import PawlDurability, steps

TURNS, PAGE = 500, "x" * 1000
turns = {"pydantic": itertools.count(1), "openai": itertools.count(1)}


async def lookup(order: str) -> str:
    return PAGE


async def respond(messages, info):
    last = next(turns["pydantic"]) == TURNS
    part = pydantic_ai.TextPart("done") if last else pydantic_ai.ToolCallPart("lookup", {"order": "A"})
    return pydantic_ai.ModelResponse([part], usage=pydantic_ai.RequestUsage(input_tokens=1, output_tokens=1))


class Counting(agents.Model):
    stream_response = None

    async def get_response(self, *args, **kwargs):
        turn = next(turns["openai"])
        item = DONE if turn == TURNS else {**LOOKUP, "id": f"fc_{turn}", "call_id": f"call_{turn}"}
        return agents.ModelResponse([item], agents.Usage(requests=1, input_tokens=1, output_tokens=1), None)


durability = PawlDurability(record_prompts=True)
agent = pydantic_ai.Agent(FunctionModel(respond), name="long_pydantic", tools=[lookup], capabilities=[durability])
long_agent = agents.Agent("long_openai", model=Counting(), tools=[agents.function_tool(lookup)])
runner = DurableRunner(long_agent, record_prompts=True)


@pawl.function
async def long_conversation(framework: str) -> int:
    if framework == "openai":
        return (await runner.run("Read", max_turns=TURNS)).context_wrapper.usage.requests
    return (await agent.run("Read", usage_limits=pydantic_ai.UsageLimits(request_limit=None))).usage.requests


@pytest.mark.parametrize("framework", turns)
def test_500_turns_store_at_most_three_times_the_text_of_the_conversation(client, framework):
    with pawl.Worker(long_conversation, *steps(agent), *runner.steps(), client=client):
        run = client.start(long_conversation, framework)
        assert run.result(timeout=300) == TURNS
    stored = sum(len(json.dumps([task.input, task.output], separators=(",", ":"))) for task in run.tasks())
    ratio = stored / ((TURNS - 1) * len(PAGE))
    print(f"{framework}: {stored} bytes, {ratio:.2f} times the text")
    assert 1 < ratio <= 3
