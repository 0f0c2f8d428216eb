"""The Python snippets of docs/agents.md."""

import agents
import harness
from pydantic_ai import Agent

import pawl
from pawl.openai_agents import DurableRunner
from pawl.pydantic_ai import PawlDurability

model, chat_model = harness.pydantic_model(), harness.openai_model()


def look_up(order: str) -> str:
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


@pawl.function(strict=True)
async def helpdesk(question: str) -> str:
    return (await agent.run(question)).output


runner = DurableRunner(agents.Agent(name="triage", model=chat_model, tools=[agents.function_tool(look_up)]))


@pawl.function(strict=True)
async def triage(question: str) -> str:
    return (await runner.run(question)).final_output


def test_only_the_approved_order_is_refunded(sandbox):
    harness.model.play(harness.call("refund", order="A1") + harness.call("refund", order="A2"), "Done.")
    run = helpdesk.start("Refund both orders.")
    run.signal("approve-A2", True)
    run.signal("approve-A1", False)
    assert run.result() == "Done."
    assert harness.model.tool_results() == ["The manager has declined.", "A2 is refunded"]


def test_runner_calls_its_tool(sandbox):
    harness.model.play(harness.call("look_up", order="A1"), "Soon.")
    assert triage.run("Where is A1?") == "Soon."
    assert harness.model.tool_results() == ["A1 has shipped"]
