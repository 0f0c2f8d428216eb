"""The records of both adapters with masked fields, deployments and supplied results."""

import asyncio
import json
from dataclasses import dataclass
from typing import Annotated

import agents
import pydantic_ai
import pytest
from harness import call, effects, eventually, failure_of, model, openai_model, pydantic_model, session_file
from pydantic import AfterValidator

import pawl
from pawl.api.v1.definition_pb2 import GetDefinitionRequest
from pawl.openai_agents import DurableRunner
from pawl.pydantic_ai import PawlDurability, steps

pytestmark = pytest.mark.parametrize("framework", ["pydantic", "openai"])
deployment = {}


@dataclass
class Customer:
    card: str = ""
    age: int = 0


def pydantic_pay(ctx: pydantic_ai.RunContext, card: str):
    return pay(ctx.deps, card)


def openai_pay(ctx: agents.RunContextWrapper, card: str):
    return pay(ctx.context, card)


def pay(customer, card):
    if not card:
        raise pawl.Terminal("no card")
    customer.card = card
    return [customer]


@pawl.step
async def transfer() -> str:
    effects.append(pawl.attempt().step)
    return "sent"


async def wire(cents: Annotated[int, AfterValidator(lambda cents: check_limit(cents))]) -> str:
    return await transfer()


def check_limit(cents):
    if cents > deployment["limit"]:
        raise ValueError("too much")
    return cents


agent = pydantic_ai.Agent(
    pydantic_model(),
    name="pydantic_bank",
    output_type=pydantic_ai.PromptedOutput(Customer),
    tools=[pydantic_ai.Tool(pydantic_pay, name="pay", prepare=lambda _, tool: tool if deployment["pay"] else None)],
    capabilities=[PawlDurability()],
)
agent.tool_plain(pawl.in_function(wire))
tool = agents.function_tool(openai_pay, name_override="pay", is_enabled=lambda *_: deployment["pay"])
runner = DurableRunner(
    agents.Agent("openai_bank", model=openai_model(), tools=[tool, agents.function_tool(wire)], output_type=Customer)
)


def answer(framework, card):
    return json.dumps({"card": card} if framework == "pydantic" else {"response": {"card": card}})


@pawl.function
async def bank(framework: str) -> dict[str, Customer]:
    async def ask(name):
        if framework == "pydantic":
            result = await agent.run(name, deps=Customer())
            pawl.set_state(arguments=[call.args for call in result.all_messages()[1].tool_calls])
            return name, result.output
        return name, (await runner.run(name, context=Customer(), session=deployment["session"])).final_output

    answers = dict(await asyncio.gather(*map(ask, deployment["names"])))
    await pawl.aio.sleep(3600)
    return answers


@pytest.fixture(autouse=True)
def first_deployment():
    deployment.update(pay=True, limit=100, names=["alice"], session=None)


def test_reordered_runs_keep_their_own_responses(sandbox, framework):
    model.play(lambda request: answer(framework, request["messages"][-1]["content"]))
    deployment["names"] = ["alice", "bob"]
    run = bank.start(framework)
    sandbox.advance()
    deployment["names"].reverse()
    assert (run.result(), len(model.requests)) == ({"alice": Customer("alice"), "bob": Customer("bob")}, 2)


def test_a_changed_prompt_keeps_its_recorded_responses(sandbox, framework):
    model.play(call("pay", card="1"), answer(framework, "1"))
    run = bank.start(framework)
    sandbox.advance()
    deployment["names"] = ["Alice"]
    assert (run.result(), len(model.requests)) == ({"Alice": Customer("1")}, 2)


def test_check_reports_the_removal_of_a_tool_that_has_run(sandbox, framework):
    model.play(call("pay", card="1"), answer(framework, "1"))
    run = bank.start(framework)
    sandbox.advance()
    deployment["pay"] = False
    (finding,) = pawl.check()
    assert finding.stalls and "restore the tool pay" in finding.reason
    deployment["pay"] = True
    run.result()


@pytest.mark.parametrize(("cents", "limit", "reason"), [(200, 500, "now accepts"), (50, 10, "now rejects")])
def test_a_deployment_cannot_change_whether_an_earlier_call_runs(sandbox, framework, cents, limit, reason):
    model.play(call("wire", cents=cents), answer(framework, "1"))
    run = bank.start(framework)
    sandbox.advance()
    deployment["limit"] = limit
    (finding,) = pawl.check()
    assert finding.stalls and reason in finding.reason
    deployment["limit"] = 100
    run.result()


def test_adding_in_function_resumes_a_tool_that_called_a_step(client, framework, monkeypatch):
    model.play(call("wire", cents=1), answer(framework, "1"))
    stalls, declarations = [], (bank, transfer, *steps(agent), *runner.steps())
    with pawl.Worker(*declarations, client=client, on_stall=stalls.append):
        monkeypatch.delattr(wire, "_pawl_in_function")
        run = client.start(bank, framework)
        assert "add @pawl.in_function" in eventually(lambda: stalls)[0].message
    monkeypatch.undo()
    with pawl.Worker(*declarations, client=client):
        eventually(lambda: len(model.requests) == 2)
        run.terminate()
    assert (model.tool_results(), effects) == (["sent"], ["transfer"])


@pytest.mark.parametrize("result", ["paid", {"receipt": "r1"}])
def test_a_supplied_result_in_the_wrong_format_stalls(sandbox, framework, result):
    model.play(call("pay", card=""))
    failure_of(run := bank.start(framework))
    replay = pawl.replay(run.record(), results={f"{framework}_bank.tool.pay": result})
    assert replay.status == "stalled" and '{"output": VALUE}' in replay.reason


def mask_cards(sandbox):
    pawl.register()
    definition = json.loads(sandbox.client.call(GetDefinitionRequest(name="bank")).definition.source)
    sandbox.client.apply({**definition, "maskedFields": ["card"]}, overwrite=True)


def test_masking_covers_arguments_results_context_and_structured_output(sandbox, framework):
    mask_cards(sandbox)
    model.play(call("pay", card="SECRET"), answer(framework, "SECRET"))
    run = bank.start(framework)
    run.result()
    assert "SECRET" in model.tool_results()[0]
    assert b"SECRET" not in run.record()
    pawl.replay(run.record()).assert_same()


def truncated_call():
    function = {"name": "pay", "arguments": '{"card":"SECRET",'}
    message = {"role": "assistant", "tool_calls": [{"id": "call_1", "type": "function", "function": function}]}
    choice = {"index": 0, "finish_reason": "tool_calls", "message": message}
    return {"id": "1", "object": "chat.completion", "created": 1, "model": "small", "choices": [choice]}


@pytest.mark.parametrize(
    "output", ['{"card":["SECRET"],"age":"x"}', '{"card":"SECRET",', '```json\n{"card":["SECRET"],"age":"x"}\n```']
)
def test_masking_covers_invalid_arguments_and_invalid_output(sandbox, framework, output):
    mask_cards(sandbox)
    model.play(truncated_call(), output)
    run = bank.start(framework)
    assert "SECRET" not in str(failure_of(run))
    assert b"SECRET" not in run.record()
    pawl.replay(run.record()).assert_same()


def test_masked_parallel_runs_with_a_session_replay_from_a_recording(sandbox, framework):
    mask_cards(sandbox)
    deployment["session"] = agents.SQLiteSession("bank", session_file())
    model.play(call("pay", card="SECRET"), answer(framework, "SECRET"))
    bank.run(framework)
    history = model.requests[-1]["messages"]
    deployment["names"] = ["alice", "bob"]
    (run := bank.start(framework)).result()
    assert framework == "pydantic" or model.requests[-1]["messages"][: len(history)] == history
    assert b"SECRET" not in run.record()
    pawl.replay(run.record()).assert_same()
