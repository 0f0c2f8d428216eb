"""Requests and callbacks, with a replay after every result."""

import asyncio
import uuid
from dataclasses import dataclass, field
from datetime import datetime
from decimal import Decimal
from typing import Any
from zoneinfo import ZoneInfo

import pytest
from support import failure_of

import pawl
from pawl.api.v1.execution_pb2 import StartExecutionRequest
from pawl.testing import SandboxError

pytestmark = pytest.mark.usefixtures("shared_sandbox")
urls: list[str] = []


@dataclass
class Bid:
    amount: Decimal = Decimal(1)
    at: datetime | None = None
    id: uuid.UUID = field(default_factory=uuid.uuid4)

    def __post_init__(self):
        if self.amount == 13:
            raise KeyError("a validator has a bug")


bid = pawl.request("auction", "bid", Bid, returns=Bid, starts=True)
close = pawl.request("auction", "close", None)
echo = pawl.request("mirror", "echo", returns=Any, starts=True)


@pawl.Function
def auction(minimum: int = 0) -> list[Bid]:
    bids = []
    while True:
        offer, end = bid.receive(timeout=3600), close.receive()
        if pawl.select(offer, end) is end:
            return bids
        request = offer.result()
        if request.value.amount < minimum:
            request.reject("too low", type="Low", data={"minimum": minimum})
        else:
            bids.append(request.value)
            request.reply(request.value)


@pawl.Function
async def mirror() -> None:
    while True:
        try:
            async with asyncio.timeout(86400):
                request = await echo.wait_async()
        except TimeoutError:
            continue
        if request.value == "ignore":
            return
        request.reply(request.value)
        if request.value == "twice":
            request.reply(None)


@pawl.Function
async def bidder(key: str, amount: int) -> str:
    try:
        return str((await bid.to(key=key, start={"minimum": 5}).call_async(Bid(amount, id=pawl.uuid()))).amount)
    except pawl.StepFailed as error:
        return error.type


def test_a_request_starts_its_function_and_is_deduplicated():
    first = Bid(Decimal(7), datetime(2026, 1, 2, tzinfo=ZoneInfo("Europe/Paris")))
    target = bid.to(key="a1", start={"minimum": 5})
    assert target.options(key="click").run(first).at.tzinfo == first.at.tzinfo
    assert target.options(key="click").run(Bid(Decimal(9))) == target.find("click").result() == first
    error = failure_of(target.run, Bid())
    assert (error.type, error.message, error.data) == ("Low", "too low", {"minimum": 5})
    assert close.to(key="a1").run(None) is None
    assert auction.find("a1").result() == [first]
    assert failure_of(bid.to(key="a1").run, first).type == "NotRunning"


def test_a_function_receives_replies_and_rejections():
    assert (bidder.run("a2", 6), bidder.run("a2", 4)) == ("6", "Low")


def test_invalid_payloads_are_rejected_and_keep_the_deadline(shared_sandbox):
    run = auction.start()
    shared_sandbox.advance(3000)
    for payload, problem in ({"amount": "x"}, "field amount"), (5, "object"), ({"amount": 13}, "KeyError"):
        error = failure_of(shared_sandbox.run, "auction.bid", id=run.id, payload=payload)
        assert error.type == "BadRequest" and problem in error.message
    shared_sandbox.advance(700)
    assert run.info().status == "FAILED"
    assert failure_of(run.result).type == "TimedOut"


def test_a_payload_keeps_its_digits_and_generated_defaults(shared_sandbox):
    run, digits = auction.start(), "1.23456789012345678901234567"
    start = StartExecutionRequest(name="auction.bid", input=f'{{"id":"{run.id}", "payload": {{"amount":{digits}}}}}')
    reply = shared_sandbox.client.execution(shared_sandbox.client.call(start).execution_id, bid.to(id=run.id)).result()
    close.to(id=run.id).run(None)
    assert run.result() == [reply] and reply.amount == Decimal(digits)


def test_every_json_value_arrives_after_a_dropped_wait(shared_sandbox):
    target = echo.to(id=mirror.start().id)
    shared_sandbox.advance(86401)
    for value in None, {}, {"result": 1}, {"result": {"a": 1}}, [1], 'a"}', "x" * 100_000:
        assert target.run(value) == value
    error = failure_of(target.run, "ignore")
    assert (error.type, error.data["read"]) == ("Unanswered", True)


def test_a_schedule_sends_a_request(shared_sandbox):
    client = shared_sandbox.client
    client.put_schedule("echo", "0 0 1 1 *", echo.to(id=mirror.start().id), 4)
    assert client.execution(client.run_schedule("echo")).result() == 4


def test_a_second_reply_stalls_and_discards_the_first():
    request = echo.to(key="twice", start={}).start("twice")
    with pytest.raises(SandboxError, match="already has a reply"):
        request.result()
    assert failure_of(request.result).type == "Unanswered"


@pytest.mark.parametrize(
    ("use", "problem"),
    [
        (lambda: pawl.request("auction", "a.b"), r"test_requests.py:\d+.*letters"),
        (lambda: pawl.request("auction", "lock", asyncio.Lock), "JSON types"),
        (lambda: pawl.request("auction", "bid"), "starts=True"),
        (lambda: bid.to(), "exactly one"),
        (lambda: close.to(key="k", start={}), "starts=True"),
        (lambda: bid.to(key="k").start({"amount": "x"}), "field amount"),
        (lambda: bid.to(key="k").options(compensation=auction), "only to a child or a method"),
    ],
)
def test_misuse_is_explained(use, problem):
    with pytest.raises((TypeError, ValueError), match=problem):
        use()


@pawl.Step
async def send_link(handle: pawl.Callback, prefix: str) -> str:
    urls.append(await handle.url_async())
    return prefix + handle.url()


@pawl.Function
async def appraise(prefix: str = "sent ") -> tuple[str, Decimal]:
    done = pawl.callback(Bid, timeout=60)
    return await send_link(done.handle, prefix), (await done).amount


def test_a_callback_is_validated_and_its_token_is_masked(shared_sandbox):
    shared_sandbox.crash_after(send_link)
    run = appraise.start()
    shared_sandbox.advance(30)
    old, new = urls[-2:]
    assert [shared_sandbox.post_callback(old, {"amount": amount}) for amount in ("x", 2, 3)] == [400, 204, 204]
    assert run.result() == (f"sent {new.rpartition('.')[0]}.***", 2)


def test_a_callback_ends_with_its_function(shared_sandbox):
    assert failure_of(appraise.run).type == "TimedOut"
    assert "pass the handle" in failure_of(appraise.run, "").message
    assert [shared_sandbox.post_callback(url, {}) for url in urls[-2:]] == [410, 410]


def test_explore_sends_requests_and_callbacks(shared_sandbox):
    outcomes, offer = [], Bid()
    shared_sandbox.explore(auction, requests={"bid": [offer], "close": [None]}, check=outcomes.append)
    assert outcomes[0].output == [offer] and outcomes[0].requests[0].result()["id"] == str(offer.id)
    assert ("cancel during bid",) in [outcome.faults for outcome in outcomes]
    assert shared_sandbox.explore(appraise, callbacks=[offer], faults=[], check=lambda run: run.output[1] == 1) == 1
