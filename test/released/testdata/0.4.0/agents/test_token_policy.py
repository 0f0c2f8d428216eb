"""An agent of 0.4.0 whose tool asks another model."""

import json
import os
import subprocess

from pydantic_ai import Agent, RunContext
from pydantic_ai.models.test import TestModel

import pawl
from pawl.pydantic_ai import PawlDurability
from pawl.testing import Sandbox

translator = Agent(TestModel())


async def translate(ctx: RunContext[None]) -> str:
    return (await translator.run("hello", usage=ctx.usage)).output


agent = Agent(TestModel(), name="helpdesk", tools=[translate], capabilities=[PawlDurability()])


@pawl.function
async def helpdesk() -> str:
    return (await agent.run("translate this")).output


def test_a_tool_step_reports_the_tokens_of_its_sub_agent():
    """policies.md: a rate's cost can be "${output.usage.total}" of any step."""
    with Sandbox() as sandbox:
        run = helpdesk.start()
        run.result()
        command = [
            os.environ["PAWL_BINARY"],
            "execution",
            "get",
            run.id,
            "--tasks",
            "--output=json",
            "--address",
            sandbox.address,
        ]
        tasks = json.loads(subprocess.run(command, check=True, capture_output=True).stdout)["tasks"]
    (output,) = [json.loads(task["output"]) for task in tasks if task["name"] == "helpdesk.tool.translate"]
    assert "usage" in output, "the tool step reported no tokens"
