"""Programs that follow the manual of 0.3.0. Each docstring quotes the rule that the test relies on."""

import asyncio
import json
import os
import subprocess
import threading
from collections.abc import Iterator
from contextlib import closing
from datetime import UTC, datetime, timedelta
from http.client import HTTPConnection
from typing import Any
from zoneinfo import ZoneInfo

import pytest
from pydantic import BaseModel, Field, field_serializer

import pawl
from pawl.testing import Sandbox


class RoundedReceipt(BaseModel):
    sent: datetime

    @field_serializer("sent")
    def whole_seconds(self, value: datetime) -> str:
        return value.isoformat(timespec="seconds")


class FilteredReceipt(BaseModel):
    response: str = Field(default="", exclude=True)


class Meeting(BaseModel):
    start: datetime


@pytest.fixture
def server() -> Iterator[dict[str, str]]:
    """A server without the test kit, which terminates a stalled execution and would therefore hide a repeated step."""
    command = [os.environ["PAWL_BINARY"], "sandbox", "--skip-time", "--nodes", "1"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        try:
            yield json.loads(process.stdout.readline())
        finally:
            process.terminate()


def skip_a_minute(server: dict[str, str]) -> None:
    with closing(HTTPConnection(server["control"].removeprefix("http://"))) as connection:
        connection.request("POST", "/skip?by=1m")
        assert connection.getresponse().status == 200


@pytest.mark.parametrize(
    "receipt",
    [RoundedReceipt(sent=datetime(2026, 1, 1, microsecond=5, tzinfo=UTC)), FilteredReceipt(response="250 OK")],
    ids=["serializer", "excluded"],
)
def test_a_step_that_returns_a_model_runs_once(server: dict[str, str], receipt: BaseModel) -> None:
    """python.md: annotations "may be any type that pydantic supports"."""
    mails: list[str] = []
    started = threading.Event()

    @pawl.step
    def send_mail(to: str) -> type(receipt):
        mails.append(to)
        started.set()
        return receipt

    @pawl.function
    def notify(to: str) -> str:
        send_mail(to)
        return "sent"

    with pawl.Client(server["addr"]) as client, pawl.Worker(notify, send_mail, client=client):
        client.apply({"name": "send_mail", "retryCount": 0})
        run = client.start(notify, "ada")
        assert started.wait(60)
        skip_a_minute(server)
        assert mails == ["ada"], "the step was repeated"
        assert run.result(60) == "sent"


def test_a_return_cancels_an_open_child() -> None:
    """functions.md: "Calls that are still open when the function ends are canceled"."""
    voided: list[str] = []

    @pawl.step
    def void(order: str) -> None:
        voided.append(order)

    @pawl.function
    def expire(order: str) -> None:
        pawl.sleep(timedelta(hours=1))
        void(order)

    @pawl.function
    def checkout(order: str) -> str:
        pawl.spawn(expire, order)
        pawl.wait_for("paid")
        return "paid"

    with Sandbox(checkout, expire, void) as sandbox:
        run = checkout.start("order-1")
        sandbox.advance(timedelta(minutes=1))
        run.signal("paid", True)
        assert run.result() == "paid"
        sandbox.advance(timedelta(hours=2))
    assert voided == [], "the paid order was voided"


def test_a_result_with_a_time_zone_has_only_its_own_fields() -> None:
    """functions.md: "Inputs and results are JSON"."""

    @pawl.function
    def plan() -> Meeting:
        return Meeting(start=datetime(2026, 1, 1, tzinfo=ZoneInfo("Europe/Paris")))

    with Sandbox(plan):
        run = plan.start()
        run.result()
        assert list(run.info().output) == ["start"]


def test_a_step_ignores_unknown_arguments() -> None:
    """python.md: "Unknown keys are ignored"."""

    @pawl.step
    def charge(cents: int) -> int:
        return cents

    @pawl.function
    def pay() -> Any:
        return pawl.remote_step("charge", int)(cents=5, note="gift")

    with Sandbox(pay, charge):
        assert pay.run() == 5


def test_an_async_test_can_skip_time() -> None:
    """python.md: `advance(duration)` "skips time", and steps "may be `def` or `async def`"."""
    reminders: list[str] = []

    @pawl.step
    async def remind() -> None:
        reminders.append("sent")

    @pawl.function
    async def follow_up() -> None:
        await pawl.aio.sleep(timedelta(hours=1))
        await remind()

    async def scenario(sandbox: Sandbox) -> None:
        await follow_up.start_async()
        sandbox.advance(timedelta(hours=2))

    with Sandbox(follow_up, remind) as sandbox:
        asyncio.run(scenario(sandbox))
    assert reminders == ["sent"]


def test_a_call_after_a_lost_race_is_new_work(server: dict[str, str]) -> None:
    """python.md: `race` "stops the other callables". The next call of the step is a second reminder."""
    keys: list[str] = []
    started, repeated = threading.Event(), threading.Event()

    @pawl.step
    def remind() -> None:
        keys.append(pawl.attempt().idempotency_key)
        (repeated if started.is_set() else started).set()
        repeated.wait(60)

    @pawl.function
    def follow_up() -> None:
        pawl.race(remind, lambda: pawl.wait_for("urgent"))
        remind()

    with pawl.Client(server["addr"]) as client, pawl.Worker(follow_up, remind, client=client):
        run = client.start(follow_up)
        assert started.wait(60)
        run.signal("urgent", True)
        run.result(60)
    assert len(set(keys)) == 2, "the second reminder had the key of the first"


def test_a_scheduled_function_keeps_the_default_of_its_parameter() -> None:
    """python.md: "Unknown keys are ignored"."""

    @pawl.function
    def report(period: str = "daily") -> str:
        return period

    with Sandbox(report) as sandbox:
        sandbox.advance(timedelta(0))
        sandbox.client.put_schedule("nightly", "0 3 * * *", report, {"result": "passed"})
        run = sandbox.client.execution(sandbox.client.run_schedule("nightly"))
        assert run.result() in ("daily", {"result": "daily"}), "the input replaced the default"
