"""Classic programs of 0.6.0 that are repaired after a deployment has renumbered their branches."""

import os
import subprocess

import pytest

import pawl


@pytest.fixture
def client():
    command = [os.environ["PAWL_BINARY"], "sandbox", "--nodes", "1", "--", "sh", "-c", "echo $PAWL_ADDR; cat"]
    with (
        subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process,
        pawl.Client(process.stdout.readline().strip()) as client,
    ):
        yield client


def test_a_rerun_in_a_moved_branch_keeps_the_uuid_of_its_payment(client):
    keys = []

    @pawl.step
    def charge(key: str) -> None:
        keys.append(key)

    @pawl.step
    def receipt(number: str) -> None:
        pass

    @pawl.step
    def pack() -> None:
        pass

    @pawl.step
    def notify() -> None:
        pass

    def pay():
        charge(str(pawl.uuid()))
        receipt(str(pawl.uuid()))

    def ship():
        pack()

    def inform():
        notify()

    def release(fixed):
        @pawl.function(name="order")
        def order() -> None:
            branches = [pawl.spawn(work) for work in ([inform] if fixed else []) + [pay, ship]]
            for branch in branches:
                branch.result()
            if not fixed:
                raise pawl.Terminal("the customer was not notified")

        return order, charge, receipt, pack, notify

    with pawl.Worker(*(old := release(False)), client=client):
        run = client.start(old[0])
        with pytest.raises(pawl.ExecutionFailed, match="not notified"):
            run.result(timeout=30)
    with pawl.Worker(*release(True), client=client):
        run.rerun(from_task="charge")
        run.result(timeout=30)
    assert keys == [keys[0]] * 2


def test_a_retry_in_a_moved_branch_keeps_the_uuid_of_its_payment(client):
    keys, fixed = [], False

    @pawl.step(retries=0)
    def book() -> None:
        if not fixed:
            raise pawl.Terminal("the hotel is unknown")

    @pawl.step
    def charge(key: str) -> None:
        keys.append(key)

    @pawl.step
    def quote() -> None:
        pass

    def pay(price):
        pawl.sleep(1)
        key = str(pawl.uuid())
        price.result()
        charge(key)

    @pawl.function
    def trip() -> None:
        if fixed:
            pawl.spawn(lambda: None).result()
        booking = pawl.spawn(book)
        pawl.spawn(pay, pawl.spawn(lambda: quote())).result()
        booking.result()

    with pawl.Worker(trip, book, charge, quote, client=client):
        run = client.start(trip)
        with pytest.raises(pawl.ExecutionFailed, match="unknown"):
            run.result(timeout=30)
        fixed = True
        run.retry(confirm=run.plan_retry().digest)
        run.result(timeout=30)
    assert len(keys) == 1
