"""Forward-only programs of 0.6.0 whose calls have optional arguments, or arguments that the receiver ignores."""

import os
import subprocess
import time
from dataclasses import dataclass

import pytest

import pawl
from pawl.api.v1.build_pb2 import ListBuildsRequest, PromoteBuildRequest


@pytest.fixture
def client():
    command = [os.environ["PAWL_BINARY"], "sandbox", "--nodes", "1", "--", "sh", "-c", "echo $PAWL_ADDR; cat"]
    with (
        subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process,
        pawl.Client(process.stdout.readline().strip()) as client,
    ):
        yield client


def eventually(condition):
    deadline = time.monotonic() + 30
    while not (result := condition()):
        assert time.monotonic() < deadline
        time.sleep(0.05)
    return result


def outcome(run):
    def read():
        info = run.info()
        return f"STALLED: {info.stall_reason}" if info.stalled else info.status != "RUNNING" and info.status

    return eventually(read)


def test_a_deployment_swaps_calls_that_differ_only_in_a_default(client):
    payments = []

    @pawl.step
    def pay(who: str, tip: int = 0) -> int:
        payments.append(who)
        return len(payments)

    def release(swapped):
        @pawl.durable(name="order")
        def order() -> list[int]:
            if swapped:
                tipped, plain = pay("ann", tip=0), pay("ann")
            else:
                plain, tipped = pay("ann"), pay("ann", tip=0)
            pawl.wait_for("go")
            return [plain, tipped]

        return order, pay

    with pawl.Worker(*(old := release(False)), client=client):
        run = client.start(old[0])
        eventually(lambda: any(task.ref == "go" for task in run.tasks()))
    assert not pawl.check(*release(True), client=client)
    with pawl.Worker(*release(True), client=client):
        run.signal("go")
        assert (run.result(timeout=30), len(payments)) == ([1, 2], 2)


@dataclass
class Notice:
    who: str


@dataclass
class TranslatedNotice:
    who: str
    language: str = "en"


@dataclass
class StaffNotice:
    who: str
    channel: str = ""


@pytest.mark.parametrize("notice_type", [Notice, TranslatedNotice])
def test_a_remote_step_ignores_a_field_of_another_program(client, notice_type):
    @pawl.step
    def notify(notice: notice_type) -> str:
        return "sent"

    @pawl.step(name="notify")
    def notify_staff(notice: StaffNotice) -> str:
        return "sent"

    @pawl.durable
    def roster() -> str:
        return notify_staff(StaffNotice("bob"))

    @pawl.durable
    def order() -> str:
        return pawl.remote_step("notify", str)(notice={"who": "ann", "channel": "mail"})

    with pawl.Worker(order, client=client), pawl.Worker(notify, client=client):
        assert client.start(order).result(timeout=30) == "sent"
        with pawl.Worker(roster, notify_staff, client=client):
            assert client.start(roster).result(timeout=30) == "sent"
        assert client.start(order).result(timeout=30) == "sent"


def test_an_old_worker_drops_a_field_after_a_newer_one_has_stopped(client):
    @pawl.step(name="notify")
    def old(notice: Notice) -> None: ...

    @pawl.step(name="notify")
    def new(notice: StaffNotice) -> None: ...

    @pawl.durable
    def order() -> None:
        pawl.remote_step("notify")(notice={"who": "ann", "channel": "mail"})

    with pawl.Worker(order, client=client), pawl.Worker(old, client=client):
        assert outcome(client.start(order)) == "COMPLETED"
        with pawl.Worker(new, client=client):
            pawl.register(new, client=client)
        assert outcome(client.start(order)) == "COMPLETED"


def test_the_current_build_drops_an_argument_of_a_canary(client):
    @pawl.durable(name="bill")
    def old(total: int) -> int:
        return total

    @pawl.durable(name="bill")
    def new(total: int, coupon: int = 0) -> int:
        return total - coupon

    @pawl.durable
    def order() -> None:  # Only the canary declares it, so it always runs there.
        for _ in range(5):
            new.detach(500, coupon=100)

    def promote(build, **options):
        eventually(lambda: any(b.name == build and b.workers for b in client.call(ListBuildsRequest()).builds))
        client.call(PromoteBuildRequest(name=build, **options))

    with pawl.Worker(old, client=client, build="shop/1"):
        promote("shop/1")
        with pawl.Worker(order, new, client=client, build="shop/2"):
            promote("shop/2", percent=1)
            client.start(order).result(timeout=30)
            children = eventually(lambda: len(found := list(client.search("def = bill"))) == 5 and found)
            assert {outcome(client.execution(child.id)) for child in children} == {"COMPLETED"}
