"""Generated agents of the OpenAI Agents SDK behave on Pawl as they do without it."""

from types import SimpleNamespace

import agents
import pytest
from differential import compare, seeds
from openai_generator import Program, script

from pawl.openai_agents import DurableRunner

runner = DurableRunner(agents.Agent("generated_openai"))


@pytest.mark.parametrize("seed", seeds(2))
def test_a_generated_agent_behaves_as_in_the_plain_framework(sandbox, client, seed):
    async def run(durable, seen):
        return await Program(seed, runner if durable else agents.Runner, seen).run()

    outcome = compare(sandbox, client, SimpleNamespace(script=script, steps=runner.steps(), run=run))
    print(f"seed {seed}: {len(outcome['requests'])} requests, {outcome['result']['features']}")
