"""Services of 0.6.0 that rely on the build of a remote retry, removed triggers and uncompensated remote calls."""

import contextlib
import os
import subprocess
import threading
import time

import pytest

import pawl
from pawl.api.v1.build_pb2 import ListBuildsRequest, PromoteBuildRequest
from pawl.api.v1.function_pb2 import ListTriggersRequest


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


@contextlib.contextmanager
def promoted(client, build, *declarations):
    with pawl.Worker(*declarations, client=client, build=build):
        eventually(lambda: any(b.name == build and b.workers for b in client.call(ListBuildsRequest()).builds))
        client.call(PromoteBuildRequest(name=build))
        yield


@pytest.mark.parametrize("operator", ["none", "retry"])
def test_a_remote_step_recovers_on_its_build(client, operator):
    recovered, failed = threading.Event(), threading.Event()

    def courier(name):
        @pawl.step(name="ship", retries=pawl.Retries(100, delay=2, backoff="fixed"))
        def ship() -> str:
            if name == "old" and not recovered.is_set():
                failed.set()
                raise ConnectionError("the courier is down")
            return name

        return ship

    @pawl.durable(name=f"order_{operator}")
    def order() -> str:
        return pawl.remote_step("ship", str)()

    with promoted(client, "post/1", courier("old")), promoted(client, "shop/1", order):
        run = client.start(order)
        assert failed.wait(30)
        with promoted(client, "post/2", courier("new")):
            attempts = len(run.tasks())
            eventually(lambda: len(run.tasks()) > attempts)
            if operator == "retry":
                run.retry()
            recovered.set()
            assert run.result(timeout=30) == "old", "the call has left its build"


def test_an_unnamed_worker_removes_a_trigger(client):
    def deploy(*triggers):
        @pawl.durable(name="report", triggers=list(triggers))
        def report() -> None: ...

        pawl.register(report, client=client)
        return [t.name for t in client.call(ListTriggersRequest(name="report")).triggers]

    assert deploy(pawl.Cron("nightly", "0 2 * * *")) == ["nightly"]
    assert deploy(pawl.Cron("daily", "0 3 * * *")) == ["daily"]


def test_a_remote_call_does_not_get_the_compensation_of_its_owner(client):
    effects = []

    @pawl.step
    def release() -> None:
        effects.append("release")

    @pawl.step(compensation=release)
    def reserve() -> None:
        effects.append("reserve")

    @pawl.durable
    def keep_reservation() -> None:
        pawl.remote_step("reserve")()
        raise pawl.Terminal("declined")

    with pawl.Worker(reserve, release, client=client), pawl.Worker(keep_reservation, client=client):
        run = client.start(keep_reservation)
        eventually(lambda: run.info().status == "FAILED")
    assert effects == ["reserve"]
