"""A deployment cannot change whether an earlier tool call needed approval."""

import agents
import pydantic_ai
import pytest
from harness import call, effects, model, openai_model, pydantic_model
from pydantic_ai import DeferredToolRequests, DeferredToolResults, FunctionToolset
from pydantic_ai.capabilities import HandleDeferredToolCalls
from shop import refund

import pawl
from pawl.openai_agents import DurableRunner
from pawl.pydantic_ai import PawlDurability

rule = {}


def is_large(arguments):
    return arguments["cents"] > rule["threshold"]


async def decide():
    approved = await pawl.aio.wait_for("approval", bool)
    await pawl.aio.wait_for("resume", bool)
    return approved


async def answer(ctx, requests):
    return DeferredToolResults(approvals={item.tool_call_id: await decide() for item in requests.approvals})


def cashier(name, *capabilities):
    toolset = FunctionToolset([refund], id="refunds").approval_required(lambda ctx, tool, args: is_large(args))
    options = {"toolsets": [toolset], "output_type": [str, DeferredToolRequests]}
    return pydantic_ai.Agent(pydantic_model(), name=name, capabilities=[*capabilities, PawlDurability()], **options)


CASHIERS = {"deferred": cashier("deferred"), "handler": cashier("handler", HandleDeferredToolCalls(answer))}
tool = agents.function_tool(refund, needs_approval=lambda context, arguments, call_id: is_large(arguments))
runner = DurableRunner(agents.Agent("cashier", model=openai_model(), tools=[tool]))


@pawl.function
async def approve_refund(kind: str) -> None:
    if kind == "openai":
        if (result := await runner.run("Refund")).interruptions:
            state = result.to_state()
            (state.approve if await decide() else state.reject)(result.interruptions[0])
            await runner.run(state)
    elif isinstance((result := await CASHIERS[kind].run("Refund")).output, DeferredToolRequests):
        results = await answer(None, result.output)
        await CASHIERS[kind].run(message_history=result.all_messages(), deferred_tool_results=results)
    await pawl.aio.wait_for("end", bool)


@pytest.mark.parametrize("kind", [*CASHIERS, "openai"])
@pytest.mark.parametrize(("cents", "approved", "threshold"), [(500, False, 1000), (500, True, 1000), (50, True, 10)])
def test_a_changed_approval_rule_stalls(sandbox, kind, cents, approved, threshold):
    model.play(call("refund", cents=cents), "done")
    rule["threshold"] = 100
    run = approve_refund.start(kind)
    for signal in ("approval", "resume"):  # Check before and after the model has received the decision.
        run.signal(signal, approved)
        sandbox.advance()
        rule["threshold"] = threshold
        (finding,) = pawl.check()
        assert finding.stalls and "approval rule" in finding.reason
        rule["threshold"] = 100
    run.signal("end", True)
    run.result()
    assert effects == [("refund", cents)] * approved
    pawl.replay(run.record()).assert_same()
