"""Tools that wait for an approval or handle masked data, across deployments, failures and reruns."""

import json
from types import MappingProxyType
from typing import Annotated

import agents
import pydantic_ai
import pytest
from harness import call, effects, eventually, failure_of, model, openai_model, pydantic_model
from pydantic import Field

import pawl
from pawl.api.v1.definition_pb2 import GetDefinitionRequest
from pawl.api.v1.function_pb2 import ListCallsRequest, RecordedCall
from pawl.openai_agents import DurableRunner
from pawl.pydantic_ai import PawlDurability

both_frameworks = pytest.mark.parametrize("framework", ["pydantic", "openai"])
desk = {}


@pawl.step
def ask_supervisor(id: str) -> None:
    desk["ids"].append(id)


@pawl.step
def pay_out() -> None:
    effects.append("paid")


@pawl.in_function
async def repay(wait: str) -> str:
    if desk["needs_approval"]:
        id = f"ok-{pawl.uuid()}" if wait == "signal" else wait
        answer = pawl.callback(bool) if wait == "callback" else pawl.receive(id, bool)
        await ask_supervisor(answer.handle.id if wait == "callback" else id)
        if not await answer:
            return "declined"
    await pay_out()
    return "paid"


def audit() -> str:
    if desk["broken"]:
        raise pawl.Terminal("broken")
    return "ok"


def outlast() -> str:
    """Delays the function's failure until the server has recorded the drop of the callback."""
    eventually(lambda: not desk["broken"] or desk["dropped"](pawl.attempt().execution_id))
    return "ok"


def credit(iban: str) -> str:
    return "ok"


def debit(iban: Annotated[str, Field(min_length=5)]) -> str:
    return "ok"


def rows():
    return [MappingProxyType({"iban": "SECRET", "photo": b"\xff"})]


TOOLS = [repay, audit, outlast, credit, debit, rows]
AGENTS = {
    "pydantic": pydantic_ai.Agent(pydantic_model(), name="pydantic_desk", tools=TOOLS, capabilities=[PawlDurability()]),
    "openai": DurableRunner(
        agents.Agent("openai_desk", model=openai_model(), tools=[*map(agents.function_tool, TOOLS)])
    ),
}


@pawl.function
async def help_desk(framework: str, catches: bool = True) -> None:
    try:
        await AGENTS[framework].run("Help me")
    except pawl.StepFailed:
        if not catches:
            raise
    await pawl.aio.wait_for("end", bool)


@pytest.fixture
def start(sandbox):
    def start(*arguments):
        run = help_desk.start(*arguments)
        sandbox.advance()
        return run

    desk.update(needs_approval=True, broken=True, ids=[])
    pawl.register()
    definition = json.loads(sandbox.client.call(GetDefinitionRequest(name="help_desk")).definition.source)
    sandbox.client.apply({**definition, "maskedFields": ["iban"]}, overwrite=True)
    yield start
    if ids := [found.id for found in sandbox.client.search("status = RUNNING")]:
        sandbox.client.bulk("terminate", ids)


def callback_outcomes(sandbox, id):
    calls = sandbox.client.call(ListCallsRequest(execution_id=id)).journal.calls
    return [record.outcome for record in calls if record.name == "callback"]


@both_frameworks
@pytest.mark.parametrize("wait", ["callback", "signal"])
def test_removing_an_approval_from_a_tool_stalls(start, framework, wait):
    model.play(call("repay", wait=wait), "done")
    start(framework)
    desk["needs_approval"] = False
    (finding,) = pawl.check()
    assert finding.stalls and "may forbid it" in finding.reason


@both_frameworks
@pytest.mark.parametrize("wait", ["callback", "signal"])
def test_a_rerun_needs_a_new_approval(sandbox, start, framework, wait):
    model.play(call("repay", wait=wait), "done")
    run = start(framework)
    if wait == "signal":
        run.signal(desk["ids"][0], True)
        sandbox.advance()
        assert effects.pop() == "paid"
    run.terminate()
    model.play(call("repay", wait=wait), "done")
    run.rerun(from_task=f"{framework}_desk.model")
    sandbox.advance()
    assert (len(set(desk["ids"])), effects) == (2, [])


@both_frameworks
def test_a_rerun_discards_an_approval_with_a_fixed_name(sandbox, start, framework):
    model.play(call("repay", wait="approval"), "done")
    run = start(framework)
    run.signal("approval", True)
    sandbox.advance()
    run.terminate()
    model.play(call("repay", wait="approval"), "done")
    run.rerun(from_task=f"{framework}_desk.model")
    sandbox.advance()
    assert effects == ["paid"]
    run.signal("approval", True)
    sandbox.advance()
    assert effects == ["paid", "paid"]


approve_offer = pawl.request("settle_claim", "approve", bool)


@pawl.function
async def draft_offer(framework: str) -> None:
    await AGENTS[framework].run("Make an offer")


@pawl.function
async def settle_claim(framework: str) -> None:
    await draft_offer(framework)
    if (await approve_offer.wait_async()).value:
        await pay_out()


@both_frameworks
def test_a_rerun_of_an_archived_child_agent_discards_the_approval_request(sandbox, framework):
    model.play("20 euros", "90 euros")
    run = settle_claim.start(framework)
    approve_offer.to(id=run.id).run(True)
    sandbox.advance(3600)
    run.rerun(from_task="draft_offer")
    sandbox.advance()
    assert effects == ["paid"]
    approve_offer.to(id=run.id).run(True)
    run.result()
    assert effects == ["paid", "paid"]


@both_frameworks
def test_a_failed_tool_drops_the_callback_of_a_parallel_tool(sandbox, start, framework):
    model.play(call("repay", wait="callback") + call("audit"), "done")
    assert callback_outcomes(sandbox, start(framework).id) == [RecordedCall.DROPPED]


@both_frameworks
def test_a_retry_reopens_the_callback_of_a_parallel_tool(sandbox, start, framework):
    model.play(call("repay", wait="callback") + call("audit") + call("outlast"), "done")
    desk["dropped"] = lambda id: RecordedCall.DROPPED in callback_outcomes(sandbox, id)
    failure_of(run := start(framework, False))
    desk["broken"] = False
    run.retry()
    sandbox.advance()
    assert (callback_outcomes(sandbox, run.id), pawl.check()) == ([RecordedCall.OPEN], [])


@both_frameworks
def test_check_reports_no_change_or_stall_for_masked_arguments(start, framework):
    model.play(call("credit", iban="SECRET"), "done")
    start(framework)
    assert pawl.check() == []
    model.play(call("debit", iban="SECRET"), "done")
    start(framework)
    findings = [(finding.stalls, "masked" in finding.reason) for finding in pawl.check()]
    assert findings == ([(False, True)] if framework == "pydantic" else [])


def test_database_rows_are_masked(start):
    model.play(call("rows"), "done")
    assert b"SECRET" not in start("openai").record()
    assert "SECRET" in model.tool_results()[0]
