"""Programs of 0.5.0 that send an outdated input to a strict function after a deployment."""

import json
import os
import subprocess
import time
from collections.abc import Iterator
from dataclasses import dataclass

import pytest

import pawl


@pytest.fixture
def address() -> Iterator[str]:
    """A server with a data directory and a real clock. It runs until its input closes."""
    command = [os.environ["PAWL_BINARY"], "sandbox", "--nodes", "1", "--profile", "wan"]
    command += ["--", "sh", "-c", "echo $PAWL_ADDR; cat"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        yield process.stdout.readline().strip()


@pytest.fixture
def client(address: str) -> Iterator[pawl.Client]:
    with pawl.Client(address) as client:
        yield client


def cli(address: str, *arguments: str) -> subprocess.CompletedProcess[str]:
    command = [os.environ["PAWL_BINARY"], *arguments, "--address", address]
    return subprocess.run(command, capture_output=True, text=True, timeout=120)


def eventually(condition):
    deadline = time.monotonic() + 60
    while not (result := condition()):
        assert time.monotonic() < deadline
        time.sleep(0.1)
    return result


def outcome(address: str, definition: str) -> str:
    """Waits until the newest execution of a definition has finished, or any execution has stalled."""

    def read() -> str:
        executions = json.loads(cli(address, "execution", "list", "-o", "json").stdout)["executions"]
        if any(execution.get("stalled") for execution in executions):
            return "STALLED"
        status = next((e["status"] for e in executions if e["definition"] == definition), "RUNNING")
        return "" if status == "RUNNING" else status

    return eventually(read)


def in_euros(cents: int) -> str:
    return f"{cents} EUR"


def in_any_currency(cents: int, currency: str) -> str:
    return f"{cents} {currency}"


def book(body):
    return pawl.function(name="book", strict=True)(body)


def deploy_and_stop(client: pawl.Client, function) -> None:
    with pawl.Worker(function, client=client):
        client.start(function, 1).result(60)


def schedule(client: pawl.Client, address: str, input: dict) -> None:
    start = {"name": "book", "input": input}
    client.apply({"name": "yearly", "cronExpression": "0 0 0 29 2 *", "startWorkflowRequest": start})
    assert cli(address, "schedule", "run", "yearly").returncode == 0


def account(body):
    return pawl.entity(name="Account", strict=True)(dataclass(type("Account", (), {"book": body})))


def old_method(self, cents: int) -> str:
    return f"{cents} EUR"


def new_method(self, cents: int, currency: str) -> str:
    return f"{cents} {currency}"


def with_price(price: int, currency: str) -> str:
    return f"{price} {currency}"


@pytest.mark.parametrize(("body", "field"), [(in_any_currency, "cents"), (with_price, "price")])
def test_an_import_reports_its_invalid_row(client: pawl.Client, address: str, body, field: str) -> None:
    @pawl.function
    def import_rows() -> list[str]:
        results = []
        for row in ({field: 1, "currency": "USD"}, {"cents": 2}, {field: 3, "currency": "CHF"}):
            try:
                results.append(pawl.remote_function("book")(**row))
            except pawl.StepFailed:
                results.append("invalid")
        return results

    deploy_and_stop(client, book(in_euros))
    with pawl.Worker(book(body), import_rows, client=client):
        run = client.start(import_rows)
        assert outcome(address, "import_rows") == "COMPLETED"
        assert run.result(60) == ["1 USD", "invalid", "3 CHF"]


def test_an_optional_sub_workflow_fails(client: pawl.Client, address: str) -> None:
    step = {"name": "call", "taskReferenceName": "call", "type": "SUB_WORKFLOW", "optional": True}
    step |= {"subWorkflowParam": {"name": "book"}, "inputParameters": {"cents": 2}}
    deploy_and_stop(client, book(in_euros))
    with pawl.Worker(new := book(in_any_currency), client=client):
        client.start(new, 1, "USD").result(60)
        client.apply([{"name": "call", "retryCount": 1, "retryDelaySeconds": 0}, {"name": "nightly", "tasks": [step]}])
        client.start("nightly")
        assert outcome(address, "nightly") == "COMPLETED"


def test_an_invalid_call_releases_the_lock_of_its_entity(client: pawl.Client, address: str) -> None:
    old, new = account(old_method), account(new_method)

    @pawl.function
    def outdated() -> str:
        return pawl.ref(old, "a").book(2)

    with pawl.Worker(old, client=client):
        client.start(pawl.ref(old, "a").book, 1).result(60)
    with pawl.Worker(new, outdated, client=client):
        client.start(outdated)
        assert outcome(address, "outdated") == "FAILED"
        assert client.start(pawl.ref(new, "a").book, 3, "CHF").result(60) == "3 CHF"


def test_an_input_from_before_the_deployment_fails(client: pawl.Client, address: str) -> None:
    deploy_and_stop(client, book(in_euros))
    client.start("book", {"cents": 2})
    with pawl.Worker(book(in_any_currency), client=client):
        assert outcome(address, "book") == "FAILED", "the older input has stalled"


def with_coupon(cents: int, coupon: str = "") -> None: ...
def with_region(cents: int, region: str = "eu") -> None: ...
def with_both(cents: int, coupon: str = "", region: str = "eu") -> None: ...


@pytest.mark.parametrize("body", [with_region, with_both], ids=["default", "remedy"])
def test_a_schedule_sends_a_replaced_optional_field(client: pawl.Client, address: str, body) -> None:
    deploy_and_stop(client, book(with_coupon))
    schedule(client, address, {"cents": 2, "coupon": "spring"})
    eventually(lambda: "RUNNING" in cli(address, "execution", "list").stdout)
    with pawl.Worker(book(body), client=client):
        assert outcome(address, "book") == "COMPLETED", "the scheduled run has stalled"
