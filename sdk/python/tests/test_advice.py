"""The advice of wait reasons and errors, the ids of calls, and the flag of a canceled execution."""

import dataclasses
import pickle

import pytest
from support import eventually

import pawl
from pawl.api.v1 import common_pb2, execution_pb2
from pawl.testing import Sandbox


@pawl.step(retries=0)
def bill(month: int) -> str:
    raise ConnectionError("the bank is down")


@pawl.durable
def monthly_plan(month: int, last: int) -> str:
    receipt = bill(month)
    if month < last:
        pawl.continue_with(month + 1, last)
    return receipt


def stalled_call(sandbox: Sandbox, run: pawl.Execution[str]) -> pawl.Remedy:
    (stall,) = sandbox.wait_stalled(run)
    assert stall.remedy is not None
    return stall.remedy


def test_a_stall_has_its_commands_as_data(shared_sandbox: Sandbox) -> None:
    run = shared_sandbox.start(monthly_plan, 1, 1)
    call = stalled_call(shared_sandbox, run).call_id
    (stall,) = (reason for reason in run.why() if reason.kind == "stalled")
    (supply,) = (advice for advice in stall.advice if "result" in advice.arguments)
    assert (supply.operation, supply.target) == ("execution resolve", run.id)
    assert supply.arguments == {"call": call, "result": None}
    assert supply.command == f"pawl execution resolve {run.id} --call {call} --result JSON"
    assert supply.condition and supply.condition in stall.text
    assert {"call": call, "again": True} in [advice.arguments for advice in stall.advice]
    run.terminate()


def test_an_error_has_its_commands_as_data(shared_sandbox: Sandbox) -> None:
    run = shared_sandbox.start(monthly_plan, 1, 1)
    stalled_call(shared_sandbox, run)
    with pytest.raises(pawl.Conflict) as raised:
        run.restart()
    why = pawl.Advice("", "execution why", run.id, {}, f"pawl execution why {run.id}")
    assert raised.value.advice == pickle.loads(pickle.dumps(raised.value)).advice == (why,)
    run.terminate()


def test_a_call_id_does_not_select_the_call_of_the_next_round(
    shared_sandbox: Sandbox, caplog: pytest.LogCaptureFixture
) -> None:
    run = shared_sandbox.start(monthly_plan, 1, 2)
    first = stalled_call(shared_sandbox, run)
    run.resolve(first.call_id, result="receipt 1")
    second = stalled_call(shared_sandbox, run)
    assert first.call == second.call == "bill" and first.call_id != second.call_id
    with pytest.raises((pawl.Conflict, pawl.NotFound)):
        run.resolve(first.call_id, result="receipt 1")
    assert "earlier round" not in caplog.text
    run.resolve(second.call, result="receipt 2")
    assert f'execution {run.id}: "bill" selects the call of the current round' in caplog.text
    assert run.result() == "receipt 2"


@pytest.mark.parametrize(("operation", "canceled"), [("cancel", True), ("terminate", False)])
def test_a_canceled_execution_differs_from_a_terminated_one(
    shared_sandbox: Sandbox, operation: str, canceled: bool
) -> None:
    run = shared_sandbox.start(monthly_plan, 1, 1)
    stalled_call(shared_sandbox, run)
    getattr(run, operation)()
    eventually(lambda: run.info().status == "TERMINATED")
    assert run.info().canceled is canceled


def test_the_call_id_of_an_older_server_is_the_reference_name() -> None:
    assert pawl.Remedy._of(execution_pb2.Remedy(call="bill")).call_id == "bill"


def test_an_empty_value_differs_from_a_switch_and_from_a_placeholder() -> None:
    message = common_pb2.Advice()
    message.arguments.add(placeholder="ID")
    message.arguments.add(name="error", value="")
    message.arguments.add(name="force")
    message.arguments.add(name="result", placeholder="JSON")
    assert pawl.Advice._of(message).arguments == {"error": "", "force": True, "result": None}


def test_records_equal_those_that_are_built_from_the_released_fields() -> None:
    remedy = execution_pb2.Remedy(execution_id="e", call="bill", call_id="e.2", name="bill")
    message = execution_pb2.WaitReason(kind="stalled", remedy=remedy, advice=[common_pb2.Advice(operation="top")])
    released = pawl.WaitReason("stalled", "", "", None, pawl.Remedy("e", "bill", "bill", False, (), "", {}))
    assert {pawl.WaitReason._of(message)} == {released}
    info = pawl.ExecutionInfo._of(execution_pb2.Execution(canceled=True))
    assert info.canceled and info == pawl.ExecutionInfo(*dataclasses.astuple(info)[:-1])
