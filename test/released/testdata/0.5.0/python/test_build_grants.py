"""Workers of 0.5.0 that have only the grant that builds.md advises."""

import json
import os
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass

import pytest

import pawl


@pytest.fixture
def admin() -> Iterator[dict[str, str]]:
    """Returns the environment of an administrator of a secure cluster, which runs until its input closes."""
    report = "import json, os, sys; print(json.dumps(dict(os.environ)), flush=True); sys.stdin.read()"
    command = [
        os.environ["PAWL_BINARY"],
        "sandbox",
        "--secure",
        "--nodes",
        "1",
        "--profile",
        "wan",
        "--",
        sys.executable,
        "-c",
        report,
    ]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        yield json.loads(process.stdout.readline())


def cli(admin: dict[str, str], *arguments: str) -> str:
    result = subprocess.run(
        [os.environ["PAWL_BINARY"], *arguments], env=admin, capture_output=True, text=True, timeout=120
    )
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


def connect(admin: dict[str, str], token: str) -> pawl.Client:
    return pawl.Client(admin["PAWL_ADDR"], token=token, ca_file=admin["PAWL_CA_FILE"])


def test_a_restricted_worker_runs_every_kind_of_work_of_its_build(admin: dict[str, str]) -> None:
    """builds.md: "A restricted worker also needs the pattern `shop/*:*`"."""
    effects: list[str] = []

    @pawl.step
    def refund(cents: int) -> None:
        effects.append("refund")

    @pawl.step(compensation=refund)
    def charge(cents: int) -> None:
        effects.append("charge")

    note = pawl.inline_step("note", None)

    @pawl.entity
    @dataclass
    class Account:
        cents: int = 0

        def deposit(self, cents: int) -> int:
            self.cents += cents
            return self.cents

    @pawl.function
    def ping() -> None:
        pass

    @pawl.function
    def checkout(cents: int) -> None:
        charge(cents)
        pawl.ref(Account, "ada").deposit(cents)
        note(lambda: effects.append("note"))
        pawl.wait_for("go")
        raise pawl.Terminal("sold out")

    code = (checkout, ping, Account, charge, refund, note)
    patterns = "checkout.v*,ping.v*,Account.*,charge,refund,note,shop/*:*"
    token = (
        cli(admin, "account", "create", "shop", "--role", "worker", "--only", patterns)
        .split()[0]
        .removeprefix("PAWL_TOKEN=")
    )
    with connect(admin, admin["PAWL_TOKEN"]) as operator, connect(admin, token) as client:

        def worker(build: str) -> pawl.Worker:
            # With a step domain, the worker also serves queues such as shop/1@host-1:charge.
            return pawl.Worker(*code, client=client, build=build, step_domain="host-1")

        def release(build: str) -> None:
            operator.start(ping.options(build=build)).result(60)
            cli(admin, "build", "promote", build)

        with worker("shop/1"), worker("shop/2"):
            release("shop/1")
            run = operator.start(checkout, 500)
            next(change for change in run.watch() if any(task.ref == "go" for task in run.tasks()))
            release("shop/2")
            plan = json.loads(cli(admin, "build", "drain", "shop/1", "--dry-run", "--output", "json"))
            cli(admin, "build", "drain", "shop/1", "--confirm", plan["digest"])
            run.signal("go", True)
            with pytest.raises(pawl.ExecutionFailed, match="sold out"):
                run.result(60)
    assert effects == ["charge", "note", "refund"]


def test_the_pattern_for_builds_alone_grants_every_step_of_a_domain(admin: dict[str, str]) -> None:
    """access.md: `eu:*` matches "every task type in the domain `eu`"."""
    token = cli(admin, "account", "create", "team", "--role", "worker", "--only", "team/*:*").split()[0]
    worker = admin | {"PAWL_TOKEN": token.removeprefix("PAWL_TOKEN=")}
    cli(worker, "can", "task.work", "team/eu:charge")
