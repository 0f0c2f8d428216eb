"""Programs of 0.6.0 that rely on a stall to keep an outdated input until a rollback or a fix."""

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


def call_book(client: pawl.Client) -> None:
    step = {"name": "call", "taskReferenceName": "call", "type": "SUB_WORKFLOW"}
    step |= {"subWorkflowParam": {"name": "book"}, "inputParameters": {"cents": 2}}
    client.apply({"name": "nightly", "tasks": [step]})
    client.start("nightly")


def assert_stalls_until(client: pawl.Client, address: str, broken, fixed) -> None:
    def running() -> list[str]:
        executions = json.loads(cli(address, "execution", "list", "-o", "json").stdout)["executions"]
        return [e["id"] for e in executions if e["definition"] == "book" and e["status"] == "RUNNING"]

    run = client.execution(eventually(running)[0])
    with pawl.Worker(broken, client=client):
        assert outcome(address, "book") == "STALLED", "the input has not stalled"
    with pawl.Worker(fixed, client=client):
        assert "2 EUR" in str(run.result(60))


def deploy_both(client: pawl.Client, old, new) -> None:
    deploy_and_stop(client, old)
    with pawl.Worker(new, client=client):
        client.start(new, 1, "USD").result(60)


def with_default(cents: int, currency: str = "EUR") -> str:
    return f"{cents} {currency}"


def test_a_call_from_before_the_deployment_waits_for_a_fix(client: pawl.Client, address: str) -> None:
    deploy_both(client, book(in_euros), book(with_default))
    call_book(client)
    assert_stalls_until(client, address, book(in_any_currency), book(with_default))


def test_a_call_after_the_deployment_waits_for_a_rollback(client: pawl.Client, address: str) -> None:
    deploy_both(client, old := book(in_euros), new := book(in_any_currency))
    call_book(client)
    assert_stalls_until(client, address, new, old)


def test_a_call_of_a_forward_only_function_waits_for_a_rollback(client: pawl.Client, address: str) -> None:
    old, new = (pawl.durable(name="book")(body) for body in (in_euros, in_any_currency))
    deploy_both(client, old, new)
    call_book(client)
    assert_stalls_until(client, address, new, old)


def test_a_schedule_waits_for_a_rollback(client: pawl.Client, address: str) -> None:
    deploy_both(client, old := book(in_euros), new := book(in_any_currency))
    schedule(client, address, {"cents": 2})
    assert_stalls_until(client, address, new, old)


def test_a_new_input_waits_for_the_new_worker_of_a_rolling_restart(client: pawl.Client, address: str) -> None:
    with pawl.Worker(old := book(in_any_currency), client=client):
        client.start(old, 1, "USD").result(60)
    deploy_and_stop(client, new := book(in_euros))
    call_book(client)
    assert_stalls_until(client, address, old, new)


def test_a_new_input_survives_the_restart_of_an_old_worker(client: pawl.Client, address: str) -> None:
    with pawl.Worker(old := book(in_any_currency), client=client):
        client.start(old, 1, "USD").result(60)
    deploy_both(client, new := book(in_euros), old)
    call_book(client)
    assert_stalls_until(client, address, old, new)


def test_an_input_for_the_old_workers_survives_a_rolling_restart(client: pawl.Client, address: str) -> None:
    with pawl.Worker(old := book(in_euros), client=client):
        client.start(old, 1).result(60)
        with pawl.Worker(book(in_any_currency), client=client):
            for _ in range(10):
                call_book(client)
                assert finished(address, "nightly") == "COMPLETED"


def finished(address: str, definition: str) -> str:
    """Waits until the newest execution of a definition has finished, even if it stalls meanwhile."""

    def read() -> str:
        executions = json.loads(cli(address, "execution", "list", "-o", "json").stdout)["executions"]
        status = next(e["status"] for e in executions if e["definition"] == definition)
        return "" if status == "RUNNING" else status

    return eventually(read)


def test_a_new_call_never_gets_the_default_of_a_renamed_field(client: pawl.Client, address: str) -> None:
    def renamed(price: int = 900, currency: str = "EUR") -> str:
        return f"{price} {currency}"

    deploy_both(client, old := book(in_euros), new := book(renamed))
    call_book(client)
    assert_stalls_until(client, address, new, old)


def test_a_caller_on_the_previous_build_waits_for_a_rollback(client: pawl.Client, address: str) -> None:
    old = account(old_method)

    @pawl.function
    def order() -> str:
        pawl.wait_for("go")
        return pawl.ref(old, "a").book(2)

    with (
        pawl.Worker(order, old, client=client, build="shop/1"),
        pawl.Worker(order, account(new_method), client=client, build="shop/2"),
    ):
        cli(address, "build", "promote", "shop/1", "--force").check_returncode()
        run = client.start(order)
        eventually(lambda: any(task.ref == "go" for task in run.tasks()))
        cli(address, "build", "promote", "shop/2", "--force").check_returncode()
        run.signal("go")
        assert outcome(address, "order") == "STALLED"
        cli(address, "build", "promote", "shop/1", "--force").check_returncode()
        assert run.result(60) == "2 EUR"
