"""Forward-only functions on a real node: waiting calls, the operator's commands, settings and the test kit."""

import asyncio
import contextlib
import enum
import json
from dataclasses import dataclass
from datetime import date
from typing import Annotated, Literal

import pytest
from pydantic import BaseModel, BeforeValidator, Field
from support import DEADLINE, eventually, failure_of

import pawl
from pawl.api.v1.build_pb2 import GetBuildRequest, PromoteBuildRequest
from pawl.api.v1.definition_pb2 import GetDefinitionRequest
from pawl.api.v1.drain_pb2 import DrainItem, ReplayOnBuildRequest
from pawl.testing import Sandbox, SandboxError

effects: dict[str, str] = {}  # by idempotency key
broken: set[str] = set()


@pytest.fixture(autouse=True)
def reset():
    effects.clear()
    broken.clear()


def perform(name):
    if name in broken:
        raise NameError(f"typo in {name}")
    effects[pawl.attempt().idempotency_key] = name
    return name


@pawl.step
def return_money() -> None:
    perform("refund")


@pawl.step(compensation=return_money, retries=0)
def take_money() -> None:
    perform("charge")


@pawl.step(timeout=60)
def send_parcel() -> str:
    return perform("ship")


@pawl.durable
def pay_item() -> str:
    take_money()
    return send_parcel()


@pawl.durable
async def purchase_or_collect() -> str:
    try:
        return await send_parcel.options(on_error="raise").call_async()
    except pawl.StepFailed as error:
        return error.type


@pawl.entity(rules="0.6")
@dataclass
class Basket:
    def buy(self) -> str:
        return pay_item()

    def loop(self) -> None:
        pawl.continue_with()


@pawl.durable(time_limit=3600, masked_fields=["card"], description="Holds an order.")
def limited_purchase(card: str, count: int = 1) -> None:
    take_money()
    pawl.wait_for("never")


@pawl.step
def bad_result() -> object:
    return object()


oversized = pawl.inline_step("oversized")


@pawl.durable
def store_result(inline: bool) -> object:
    return oversized(lambda: "x" * (11 << 20)) if inline else bad_result()


@pytest.mark.parametrize("wait", [lambda _, order: order.result(), lambda sandbox, _: sandbox.advance(120)])
def test_the_kit_fails_with_the_error_of_a_waiting_step(shared_sandbox, wait):
    broken.add("ship")
    order = shared_sandbox.start(pay_item)
    with pytest.raises(SandboxError, match=r'(?s)typo in ship.*in send_parcel.*on_error="raise"'):
        wait(shared_sandbox, order)
    assert list(effects.values()) == ["charge"]
    order.terminate()


def test_the_kit_reports_a_waiting_call_that_the_test_ignores():
    broken.add("charge")
    with pytest.raises(SandboxError, match="typo in charge"), Sandbox(pay_item, take_money) as sandbox:
        order = sandbox.start(pay_item)
        eventually(lambda: order.info().stalled)


def test_retry_continues_a_step_of_a_descendant(shared_sandbox):
    broken.add("ship")
    order = shared_sandbox.start(pawl.ref(Basket, "k").buy)
    (stall,) = shared_sandbox.wait_stalled(order)
    assert (stall.remedy.name, stall.remedy.error["type"], stall.remedy.retry) == ("send_parcel", "NameError", True)
    shared_sandbox.advance(600)
    broken.clear()
    assert (order.retry_stalled(), order.result(), order.info().forward_only) == ([], "ship", True)
    assert list(effects.values()) == ["charge", "ship"] and stall.remedy.idempotency_key in effects
    with pytest.raises(SandboxError, match="expected a call to stall"):
        shared_sandbox.wait_stalled(order)


@pytest.mark.parametrize(
    ("action", "expected"),
    [({"again": True}, ["charge", "ship"]), ({"result": None}, ["ship"]), ({"error": "declined"}, ["refund"])],
)
def test_retry_skips_a_call_that_needs_resolve(shared_sandbox, action, expected):
    broken.add("charge")
    order = shared_sandbox.start(pay_item)
    shared_sandbox.wait_stalled(order)
    broken.clear()
    (skipped,) = order.retry_stalled()
    assert set(skipped.remedy.actions) == {"result", "error", "again", "not_happened"}
    with pytest.raises(ValueError, match="exactly one of"):
        order.resolve("take_money", happened=True, **action)
    order.resolve(skipped.remedy.call_id, **action)
    with pytest.raises(pawl.ExecutionFailed, match="declined") if "error" in action else contextlib.nullcontext():
        order.result()
    assert list(effects.values()) == expected


@pytest.mark.parametrize("inline", [False, True])
def test_a_result_that_cannot_be_stored_parks_the_call(shared_sandbox, inline):
    async def test():
        execution = await shared_sandbox._async_client.start(store_result, inline)
        (stall,) = await shared_sandbox.wait_stalled_async(execution)
        await execution.resolve(stall.remedy.call, result=7)
        return stall.remedy.retry, await execution.result()

    assert asyncio.run(test()) == (False, 7)


def test_on_error_delivers_the_error(shared_sandbox):
    broken.add("ship")
    assert shared_sandbox.run(purchase_or_collect) == "NameError"


def test_misuse_of_the_sdk_stalls_a_method(shared_sandbox):
    with pytest.raises(SandboxError, match=r"cannot use pawl\.continue_with"):
        shared_sandbox.run(pawl.ref(Basket, "loop").loop)


def test_a_remote_child_that_rejects_its_input_does_not_refund_the_caller():
    @pawl.durable
    def schedule_delivery(day: date) -> None: ...

    @pawl.durable
    def order_delivery() -> None:
        take_money()
        pawl.remote_function("schedule_delivery")(day="soon")

    with Sandbox(order_delivery, schedule_delivery, take_money, return_money) as sandbox:
        order = sandbox.start(order_delivery)
        with pytest.raises(SandboxError, match="field day"):
            sandbox.advance()
        eventually(lambda: order.info().parked_calls)
    assert list(effects.values()) == ["charge"]


def test_a_child_can_be_mocked():
    with Sandbox(Basket) as sandbox:
        sandbox.mock(pay_item, "mocked")
        assert sandbox.run(pawl.ref(Basket, "k").buy) == "mocked"


def test_explore_tries_every_fault(shared_sandbox):
    outcomes = {}

    def check(outcome):
        outcomes[outcome.faults] = list(effects.values())

    shared_sandbox.explore(pay_item, setup=effects.clear, check=check)
    for fault in "crash after take_money", "outage after take_money", "outage after send_parcel":
        assert outcomes[fault,] == ["charge", "ship"]
    assert outcomes["timeout during send_parcel",] == ["charge", "ship"]
    assert outcomes["fail before send_parcel",] == ["charge", "refund"]


def test_the_declared_settings_apply(shared_sandbox):
    order = shared_sandbox.start(limited_purchase, "4242")
    shared_sandbox.advance(3601)
    assert (failure_of(order.result).status, order.info().input) == ("TIMED_OUT", {"card": "***"})
    assert list(effects.values()) == ["charge", "refund"]
    source = shared_sandbox.client.call(GetDefinitionRequest(name="limited_purchase")).definition.source
    assert json.loads(source)["description"] == "Holds an order."
    with pytest.raises(pawl.PayloadError, match="field card"):
        shared_sandbox.start(limited_purchase, None)
    for input in {}, {"card": None}, {"card": "4242", "count": "many"}:
        with pytest.raises(pawl.ClusterError, match=r"card|count"):
            shared_sandbox.start("limited_purchase", **input)


class Size(enum.Enum):
    SMALL = "s"


class Colour(enum.Enum):
    YES = "YES"

    @classmethod
    def _missing_(cls, value):
        return cls.__members__.get(str(value).upper())


class Line(BaseModel, populate_by_name=True):
    count: int = Field(gt=0)
    sku: str = Field("", alias="SKU")
    parts: list["Line"] = []


@dataclass
class Box:
    value: int


class Label(BaseModel, coerce_numbers_to_str=True):
    count: str


TYPES = [int, float, bool, date, Size | None, Colour, Literal["s"] | int, set[int], Line, Box, Label]
VALUES = [None, True, 0, 1.0, " 1", "inf", "yes", "s", [1, "1"], {"value": 1}, {"count": 1, "parts": [{"count": "2"}]}]


@pytest.mark.parametrize(("number", "annotation"), list(enumerate([*TYPES, Annotated[str, BeforeValidator(str)]])))
def test_the_schema_accepts_every_input_that_the_function_accepts(client, number, annotation):
    def body(value: annotation) -> None: ...

    function, accepted = pawl.Function(body, f"schema_{number}", rules="0.6"), 0
    pawl.register(function, client=client)
    target = pawl.workflow(function.name)
    for input in [form for v in VALUES for form in ({"value": v, "extra": 1}, {"result": v}, v) if type(form) is dict]:
        if not function._input_problem(json.dumps(input)):
            client.start(target, input).terminate()
            accepted += 1
    assert accepted
    if annotation is not Label:  # Its configuration leaves the schema unconstrained.
        with pytest.raises(pawl.ClusterError, match="input"):
            client.start(target, {})


def test_a_string_that_is_no_number_is_refused_with_the_declared_type(client: pawl.Client) -> None:
    def body(cents: int, rate: float | None) -> None: ...

    pawl.register(pawl.Function(body, "typed_numbers", rules="0.6"), client=client)
    with pytest.raises(pawl.ClusterError, match="cents must be an integer; rate must be a number"):
        client.start(pawl.workflow("typed_numbers"), {"cents": "abc", "rate": "abc"})


@pytest.mark.parametrize(("old", "new"), [(None, "0.6"), ("0.6", None)])
def test_an_open_execution_keeps_its_rules(client, old, new):
    reads_clock = False

    def body() -> str:
        pawl.set_state(waiting=True)
        pawl.wait_for("go")
        if reads_clock:
            date.today()
        return send_parcel()

    before, after = (pawl.Function(body, f"redeployed_{bool(old)}", rules=rules) for rules in (old, new))
    with pawl.Worker(before, client=client):
        execution = client.start(before)
        eventually(execution.state)
    assert pawl.check(before, client=client) == []
    (finding,) = pawl.check(after, client=client)
    assert not finding.stalls and ("stays forward-only" if old else "keeps its classic rules") in finding.reason
    with pawl.Worker(after, send_parcel, client=client):
        execution.signal("go")
        assert (execution.result(DEADLINE), execution.info().forward_only) == ("ship", bool(old))
    reads_clock = True
    assert pawl.replay(execution.record(), after, send_parcel).status == ("stalled" if old else "completed")


def test_a_drain_replays_under_the_rules_of_the_execution(client):
    reads_clock = False

    def drained_rental() -> None:
        if reads_clock:
            date.today()
        pawl.sleep(3600)

    old, new = pawl.Function(drained_rental, rules="0.6"), pawl.Function(drained_rental)
    pawl.register(old, client=client, build="rentals/a")
    pawl.register(new, client=client, build="rentals/b")
    with pawl.Worker(old, client=client, build="rentals/a"), pawl.Worker(new, client=client, build="rentals/b"):
        execution = client.start(old.options(build="rentals/a"))
        eventually(lambda: any(task.ref == "sleep" for task in execution.tasks()))
        eventually(lambda: client.call(GetBuildRequest(name="rentals/b")).build.workers)
        client.call(PromoteBuildRequest(name="rentals/b"))
        request = ReplayOnBuildRequest(execution_id=execution.id, target="rentals/b")
        assert client.call(request).item.status == DrainItem.MOVABLE
        reads_clock = True
        assert client.call(request).item.status == DrainItem.DIFFERENT
        execution.terminate()
