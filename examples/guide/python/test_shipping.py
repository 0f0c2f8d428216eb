"""The snippets for policies, events, MCP tools, repairs and serverless workers."""

import asyncio
import json
from typing import Any
from urllib.request import Request, urlopen

import pytest

import pawl
from pawl.api.v1.event_pb2 import PublishRequest
from pawl.testing import Sandbox


@pawl.step
def send_sms(customer: str) -> str:
    return f"sent to {customer}"


@pawl.durable(triggers=[pawl.Event("paid", "webhook:shop", key="paid-${order}")])
def confirm_payment(order: str) -> str:
    return f"{order} is paid"


@pawl.durable(tool=True)
def text_customer(customer: str) -> str:
    """Sends a reminder."""
    return send_sms(customer)


def test_policy_limits_each_customer() -> None:
    with Sandbox(text_customer, send_sms) as sandbox:
        client, sent = sandbox.client, sandbox.mock(send_sms, "sent")
        client.apply("""
        policy: customers
        taskTypes: [send_sms]
        key: ${workflow.input.customer}
        rate: {limit: 1, seconds: 60}
        """)
        runs = [text_customer.start(customer) for customer in ("ada", "ada", "bob")]
        sandbox.advance()
        assert sorted(call["customer"] for call in sent.calls) == ["ada", "bob"]
        assert [run.result() for run in runs] == ["sent"] * 3


def test_step_runs_as_a_job() -> None:
    with Sandbox(send_sms):
        job = send_sms.start("ada")
        assert job.result() == "sent to ada"


def test_event_starts_a_function() -> None:
    with Sandbox(confirm_payment, triggers=True) as sandbox:
        sandbox.advance()
        sandbox.client.call(PublishRequest(event="webhook:shop", payload='{"order": "A1"}'))
        sandbox.advance()
        assert confirm_payment.find("paid-A1").result() == "A1 is paid"


def test_function_is_a_tool() -> None:
    params = {"name": "text_customer", "arguments": {"customer": "ada"}}
    body = json.dumps({"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": params}).encode()
    headers = {"Content-Type": "application/json", "Accept": "application/json, text/event-stream"}
    with Sandbox(text_customer, send_sms) as sandbox:
        sandbox.advance()
        with urlopen(Request(f"http://{sandbox.address}/mcp", body, headers)) as response:
            assert b"sent to ada" in response.read()


@pawl.function(strict=True)
def classic_reminder(customer: str) -> str:
    return send_sms(customer)


def test_retry_continues_a_failed_execution() -> None:
    with Sandbox(classic_reminder, send_sms) as sandbox:
        sandbox.mock(send_sms, pawl.Terminal("no credit"), "sent")
        run = classic_reminder.start("ada")
        with pytest.raises(pawl.ExecutionFailed, match="no credit"):
            run.result()

        run.retry("the provider is back", require_confirmation=True)

        assert run.result() == "sent"


def test_handlers_refuse_unsigned_wakes(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PAWL_BUILD", "shop/4f2a")
    monkeypatch.setenv("PAWL_WAKE_SECRET", "the secret of this example")
    sent: list[Any] = []

    async def receive() -> Any:
        return {"type": "http.request", "body": b"{}"}

    async def send(message: Any) -> None:
        sent.append(message)

    async def post() -> None:
        await app({"type": "http", "method": "POST", "headers": []}, receive, send)

    class Invocation:
        def get_remaining_time_in_millis(self) -> int:
            return 300_000

    with Sandbox(send_sms):
        handler = pawl.lambda_handler(step_budget=60)  # AWS Lambda, with a function URL
        app = pawl.asgi_handler(max_duration=300, step_budget=60)  # any ASGI server

        asyncio.run(post())
        event = {"body": "{}", "headers": {}, "requestContext": {"http": {"method": "POST"}}}
        assert handler(event, Invocation())["statusCode"] == sent[0]["status"] == 401
