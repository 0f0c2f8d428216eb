"""Deployments of 0.5.0 in which several programs or builds declare one name."""

import json
import os
import subprocess
import threading
import time
import urllib.request
from collections.abc import Iterator

import pytest

import pawl


@pytest.fixture
def address() -> Iterator[str]:
    """A server for one test, because names keep their owners. It runs until its input closes."""
    command = [os.environ["PAWL_BINARY"], "sandbox", "--nodes", "1", "--profile", "wan"]
    command += ["--", "sh", "-c", "echo $PAWL_ADDR; cat"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        yield process.stdout.readline().strip()


def cli(address: str, *arguments: str) -> str:
    command = [os.environ["PAWL_BINARY"], *arguments, "--address", address]
    result = subprocess.run(command, capture_output=True, text=True, timeout=120)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout + result.stderr


def reporting(name: str, code: str):
    """Returns a step that reports which code has run."""

    def body() -> str:
        return code

    return pawl.step(name=name)(body)


def calling(name: str, step):
    def body() -> str:
        return step()

    return pawl.function(name=name)(body)


def test_the_first_build_adopts_its_stopped_workers(address: str) -> None:
    """builds.md: "Include all your functions in the first build"."""
    old, new = reporting("notify", "old"), reporting("notify", "shop/1")
    with pawl.Client(address) as client:
        for functions in (["checkout", "preorder"], ["checkout"]):
            with pawl.Worker(*[calling(name, old) for name in functions], old, client=client):
                assert client.start(old).result(60) == "old"
        with pawl.Worker(calling("checkout", new), new, client=client, build="shop/1"):
            cli(address, "build", "promote", "shop/1", "--force")
            assert client.start(new).result(60) == "shop/1"


def test_a_build_takes_the_step_of_a_stopped_worker(address: str) -> None:
    old, new = reporting("notify", "old"), reporting("notify", "shop/1")
    with pawl.Client(address) as client:
        with pawl.Worker(calling("digest", old), old, client=client):
            assert client.start(old).result(60) == "old"
        with pawl.Worker(calling("checkout", new), new, client=client, build="shop/1"):
            assert "other workers keep" not in cli(address, "build", "promote", "shop/1", "--force")
            assert client.start(new).result(60) == "shop/1"


def test_a_saga_keeps_the_build_of_its_first_remote_call(address: str) -> None:
    reserve, reserved = pawl.remote_step("reserve", str), threading.Event()

    @pawl.step
    def refund() -> None:
        pass

    @pawl.step(compensation=refund)
    def charge() -> None:
        pass

    @pawl.step
    def report() -> None:
        reserved.set()

    @pawl.function
    def checkout() -> list[str]:
        charge()
        first = reserve()
        report()
        pawl.wait_for("go")
        return [first, reserve()]

    with (
        pawl.Client(address) as client,
        pawl.Worker(checkout, charge, refund, report, client=client),
        pawl.Worker(reporting("reserve", "stock/1"), client=client, build="stock/1"),
        pawl.Worker(reporting("reserve", "stock/2"), client=client, build="stock/2"),
    ):
        cli(address, "build", "promote", "stock/1", "--force")
        run = client.start(checkout)
        assert reserved.wait(60)
        cli(address, "build", "promote", "stock/2", "--force")
        run.signal("go")
        first, second = run.result(60)
        assert first == second, f"the second call ran on {second}"


def test_a_worker_with_a_domain_adds_a_trigger(address: str) -> None:
    """functions.md: "A new trigger starts executions without a domain"."""

    def report(**options):
        def body() -> None:
            pass

        return pawl.function(name="report", **options)(body)

    with pawl.Client(address) as client, pawl.Worker(report(), client=client):
        client.start(report()).result(60)
        with pawl.Worker(report(triggers=[pawl.Cron("trial", "0 3 * * *")]), client=client, domain="laptop"):
            client.start(report().options(domains={"*": "laptop"})).result(60)
        assert "report" in cli(address, "schedule", "list", "-o", "json"), "the trigger was skipped"


def test_a_strict_round_replaces_an_optional_parameter(address: str) -> None:
    @pawl.function(name="membership", strict=True)
    def before(month: int, coupon: str = "") -> int:
        if month == 1:
            pawl.wait_for("go")
            pawl.continue_with(month=2, coupon=coupon)
        return month

    @pawl.function(name="membership", strict=True)
    def after(month: int, region: str = "eu") -> int:
        return month

    with (
        pawl.Client(address) as client,
        pawl.Worker(before, client=client, build="club/1"),
        pawl.Worker(after, client=client, build="club/2"),
    ):
        cli(address, "build", "promote", "club/1", "--force")
        run = client.start(before, 1, "spring")
        cli(address, "build", "promote", "club/2", "--force")
        run.signal("go")
        deadline = time.monotonic() + 60
        while '"COMPLETED"' not in cli(address, "execution", "list", "-o", "json"):
            assert not run.info().stalled, "the round has stalled"
            assert time.monotonic() < deadline
        assert run.result(60) == 2


def test_the_queue_of_an_idle_domain_can_be_paused() -> None:
    command = [os.environ["PAWL_BINARY"], "sandbox", "--nodes", "1", "--skip-time"]
    step = reporting("notify", "eu")
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        sandbox = json.loads(process.stdout.readline())
        address, control = sandbox["addr"], sandbox["control"]
        with pawl.Client(address) as client:
            with pawl.Worker(step, client=client, domain="eu"):
                client.start(step.options(domains={"*": "eu"})).result(60)
            with pawl.Worker(step, client=client):
                for _ in range(3):
                    urllib.request.urlopen(f"{control}/skip?by=240h", data=b"", timeout=60).close()
                    client.start(step).result(60)
        cli(address, "queue", "pause", "eu:notify")


@pytest.mark.parametrize("flags", [[], ["--worker-timeout", "0"]], ids=["default", "remedy"])
def test_a_drain_without_a_worker_is_refused_at_once(address: str, flags: list[str]) -> None:
    """0.5.0 does not have the flag of the remedy."""

    @pawl.function
    def order() -> None:
        pawl.wait_for("go")

    with pawl.Client(address) as client, pawl.Worker(order, client=client, build="shop/1"):
        cli(address, "build", "promote", "shop/1", "--force")
        run = client.start(order)
        deadline = time.monotonic() + 60
        while not any(task.ref == "go" for task in run.tasks()):
            assert time.monotonic() < deadline
        with pawl.Worker(order, client=client, build="shop/2"):
            cli(address, "build", "promote", "shop/2", "--force")
        while "shop/2" in cli(address, "worker", "list"):
            assert time.monotonic() < deadline
        command = [os.environ["PAWL_BINARY"], "build", "drain", "shop/1", *flags, "--address", address]
        result = subprocess.run(command, capture_output=True, text=True, timeout=10)
        assert result.returncode == 4 and "has no worker" in result.stderr, result.stderr
