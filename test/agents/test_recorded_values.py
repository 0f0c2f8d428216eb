"""A deployment cannot change approved arguments, or the parts of an output that its JSON omits."""

import json
import uuid
from dataclasses import dataclass
from typing import Annotated

import agents
import pydantic_ai
import pytest
from harness import call, effects, model, openai_model, pydantic_model, stall_of
from pydantic import AfterValidator, BaseModel, Field, PlainSerializer, PrivateAttr, SecretStr, create_model
from pydantic_ai import DeferredToolRequests, DeferredToolResults, ToolApproved
from shop import note

import pawl
from pawl._agents.approved_arguments import ApprovedArguments
from pawl._agents.outputs import ChangedOutput, output_record, restore_output
from pawl.openai_agents import DurableRunner
from pawl.pydantic_ai import PawlDurability

code = {}
both_frameworks = pytest.mark.parametrize("framework", ["pydantic", "openai"])
Amount = Annotated[int, AfterValidator(lambda amount: amount * code["factor"])]


class Refund(BaseModel):
    amount: Amount


class Charge(BaseModel):
    amount: Amount


class Hidden(BaseModel):
    amount: Amount = Field(exclude=True)
    _fee: int = PrivateAttr(0)
    _id: uuid.UUID = PrivateAttr(default_factory=uuid.uuid4)

    def model_post_init(self, _):
        self._fee = self.amount


@dataclass
class Derived:
    amount: int

    def __post_init__(self):
        self.cents = self.amount * code["factor"]


toolset = pydantic_ai.FunctionToolset(id="payments")
teller = pydantic_ai.Agent(pydantic_model(), name="value_teller", toolsets=[toolset], capabilities=[PawlDurability()])
openai_teller = agents.Agent("openai_value_teller", model=openai_model())
runner = DurableRunner(openai_teller)


def deploy(factor=1, default="USD", kind=Refund, in_function=False):
    async def pay(action: kind, fee: Amount, currency: str = default) -> None:
        text = f"{action!r} {fee} {currency}"
        await note(text) if in_function else effects.append(text)

    code["factor"], body = factor, pawl.in_function(pay) if in_function else pay
    toolset.tools.clear()
    toolset.add_function(body, requires_approval=True)
    openai_teller.tools = [agents.function_tool(body, needs_approval=True)]


@pytest.fixture(autouse=True)
def first_deployment():
    deploy()


async def pay_if_approved(framework: str, override: dict | None = None) -> None:
    if framework == "openai":
        state = (await runner.run("Pay")).to_state()
        (state.approve if await pawl.aio.wait_for("approval", bool) else state.reject)(state.get_interruptions()[0])
        await runner.run(state)
        return
    result = await teller.run("Pay", output_type=[str, DeferredToolRequests])
    decision = await pawl.aio.wait_for("approval", bool) and ToolApproved(override_args=override)
    results = DeferredToolResults(approvals={result.output.approvals[0].tool_call_id: decision})
    await teller.run(message_history=result.all_messages(), deferred_tool_results=results)


payment = pawl.function(name="recorded_payment", strict=True)(pay_if_approved)
unchecked_payment = pawl.function(name="unchecked_payment", dropped=["arguments.pay"])(pay_if_approved)


def request_approval(sandbox, *arguments, function=payment):
    model.play(call("pay", action={"amount": 5}, fee=1), "done")
    run = function.start(*arguments)
    sandbox.advance()
    return run


def decide(run, approved=True):
    run.signal("approval", approved)
    run.result()
    return effects


@both_frameworks
@pytest.mark.parametrize("in_function", [False, True])
def test_an_approved_call_keeps_its_arguments(sandbox, framework, in_function):
    deploy(in_function=in_function)
    run = request_approval(sandbox, framework)
    deploy(100, "EUR", in_function=in_function)
    assert decide(run) == ["Refund(amount=5) 1 USD"]


@both_frameworks
def test_arguments_of_another_class_stall_only_an_approved_call(sandbox, framework):
    approved, rejected = request_approval(sandbox, framework), request_approval(sandbox, framework)
    deploy(kind=Charge | Refund)
    decide(rejected, False)
    approved.signal("approval", True)
    assert ("action has the class Charge instead of Refund" in stall_of(approved), effects) == (True, [])


def test_dropped_accepts_the_new_arguments(sandbox):
    run = request_approval(sandbox, "openai", function=unchecked_payment)
    deploy(kind=Charge)
    assert decide(run) == ["Charge(amount=5) 1 USD"]


def test_an_approver_can_override_the_arguments(sandbox):
    run = request_approval(sandbox, "pydantic", {"action": {"amount": 3}, "fee": 0})
    assert decide(run) == ["Refund(amount=3) 0 USD"]


@both_frameworks
def test_an_approval_without_recorded_arguments_finishes(sandbox, monkeypatch, framework):
    with monkeypatch.context() as patch:
        patch.setattr(ApprovedArguments, "record", lambda *_: None)
        run = request_approval(sandbox, framework)
    assert decide(run) == ["Refund(amount=5) 1 USD"]


@pawl.function(strict=True)
async def recorded_decision(framework: str) -> list[int]:
    kind = create_model("Decision", action=code["action"], hidden=Hidden)
    if framework == "openai":
        output = (await runner.run(openai_teller.clone(output_type=kind), "Decide")).final_output
    else:
        output = (await teller.run("Decide", output_type=kind)).output
    await note(str(output.hidden._id))
    await pawl.aio.wait_for("approval", bool)
    return [output.hidden.amount, output.hidden._fee]


@both_frameworks
def test_an_output_keeps_its_classes_and_omitted_fields(sandbox, framework):
    answer = {"action": {"amount": 5}, "hidden": {"amount": 7}}
    model.play(json.dumps(answer) if framework == "openai" else call("final_result", **answer))
    code["action"] = Refund
    run = recorded_decision.start(framework)
    sandbox.advance()
    code["action"] = Charge | Refund
    (finding,) = pawl.check(recorded_decision, note)
    assert finding.stalls and "output.action has the class Charge instead of Refund" in finding.reason
    code.update(action=Refund | Charge, factor=100)
    run.signal("approval", True)
    assert run.result() == [7, 7]


@pytest.mark.parametrize("wrap", [lambda item: [item], lambda item: {"a": (1, item)}])
def test_the_items_of_a_collection_are_restored_or_rejected(wrap):
    with pytest.raises(ChangedOutput, match="Charge instead of Refund"):
        restore_output(wrap(Charge(amount=5)), output_record(wrap(Refund(amount=5)), ""))
    record = output_record(original := wrap(Hidden(amount=5)), "")
    code["factor"] = 100
    assert restore_output(wrap(Hidden(amount=5)), record) == original


def test_a_newly_excluded_field_is_restored():
    assert restore_output(Hidden(amount=500), output_record({"amount": 5}, "")).amount == 5


def test_an_attribute_from_post_init_is_restored():
    record = output_record(Derived(5), "")
    code["factor"] = 100
    assert restore_output(Derived(5), record).cents == 5


@pytest.mark.parametrize("kind", [SecretStr, Annotated[str, PlainSerializer(lambda _: "hidden")]])
def test_a_secret_is_compared_but_not_stored(kind):
    account = create_model("Account", iban=kind)
    record = output_record(account(iban="first"), "")
    assert "first" not in json.dumps(record)
    assert restore_output(account(iban="first"), record) == account(iban="first")
    with pytest.raises(ChangedOutput, match="iban has changed"):
        restore_output(account(iban="second"), record)
