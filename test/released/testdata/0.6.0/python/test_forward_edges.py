"""Forward-only programs of 0.6.0 that rely on deadlines, caught cancellations, old errors and unchecked payloads."""

import contextlib
import json
import os
import subprocess
import threading
import time
from dataclasses import dataclass
from datetime import timedelta
from types import SimpleNamespace

import pytest

import pawl
from pawl.testing import Sandbox, SandboxError


@pytest.fixture
def server():
    command = [os.environ["PAWL_BINARY"], "sandbox", "--nodes", "1", "--", "sh", "-c", "echo $PAWL_ADDR; cat"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        yield SimpleNamespace(address=process.stdout.readline().strip())


@pytest.fixture
def client(server):
    with pawl.Client(server.address) as client:
        yield client


def cli(server, *arguments):
    command = [os.environ["PAWL_BINARY"], "--address", server.address, *arguments]
    return subprocess.run(command, capture_output=True, text=True, stdin=subprocess.DEVNULL, timeout=60)


def eventually(condition):
    deadline = time.monotonic() + 30
    while not (result := condition()):
        assert time.monotonic() < deadline
        time.sleep(0.05)
    return result


def wait_for_task(run, ref):
    eventually(lambda: any(task.ref == ref for task in run.tasks()))


@pawl.step(retries=0)
def send_link(answer: pawl.Callback, fails: bool) -> None:
    if fails:
        raise ConnectionError("the mail server is down")
    answer.url()


def test_a_callback_times_out_after_a_sender_that_has_ended():
    @pawl.durable
    def review(fails: bool) -> str:
        answer = pawl.callback(timeout=timedelta(hours=1))
        with contextlib.suppress(pawl.StepFailed):
            send_link.options(on_error="raise")(answer.handle, fails)
        try:
            return str(answer.result())
        except pawl.TimedOut:
            return "nobody answered"

    with Sandbox(review, send_link) as sandbox:
        for fails in (False, True):
            run = sandbox.start(review, fails)
            sandbox.advance(timedelta(minutes=61))
            assert run.info().status == "COMPLETED"


def test_a_callback_times_out_while_its_sender_fails():
    @pawl.step
    def keep_sending(answer: pawl.Callback) -> None:
        raise ConnectionError("the mail server is down")

    @pawl.durable
    def review() -> str:
        answer = pawl.callback(timeout=timedelta(seconds=20))
        sending = pawl.spawn(keep_sending, answer.handle)
        try:
            return str(answer.result())
        except pawl.TimedOut:
            sending.cancel()
            return "nobody answered"

    with Sandbox(review, keep_sending) as sandbox:
        run = sandbox.start(review)
        sandbox.advance(timedelta(seconds=25))
        assert run.info().status == "COMPLETED", "the callback still waits"


def test_a_caught_cancellation_runs_an_unshielded_step():
    @pawl.step
    def final_invoice() -> str:
        return "invoiced"

    @pawl.durable
    def subscription() -> str:
        try:
            pawl.sleep(timedelta(days=30))
        except Exception:
            return final_invoice()
        return "renewed"

    with Sandbox(subscription, final_invoice) as sandbox:
        run = sandbox.start(subscription)
        eventually(lambda: any(reason.kind == "timer" for reason in run.why()))
        out = cli(sandbox, "execution", "cancel", run.id)
        assert (out.returncode, out.stdout) == (0, "canceled\n")
        assert run.result() == "invoiced"


def test_a_batch_compares_an_old_error_and_deletes_the_child():
    paid = []

    @pawl.step
    def pay(seller: str) -> None:
        paid.append(seller)

    @pawl.durable
    def pay_seller(seller: str) -> None:
        pay.options(strict=False)(seller)
        raise pawl.Terminal("declined")

    @pawl.durable
    def batch() -> list[str]:
        try:
            pay_seller.options(key="march/a")("a")
        except pawl.StepFailed as error:
            return [error.message, str(error)]
        return []

    with Sandbox(batch, pay_seller, pay) as sandbox:
        assert sandbox.run(batch) == sandbox.run(batch)
        assert paid == ["a"]
        (child,) = json.loads(cli(sandbox, "execution", "list", "def = pay_seller", "-o", "json").stdout)["executions"]
        assert cli(sandbox, "execution", "delete", child["id"]).returncode == 0
        sandbox.run(batch)
        assert paid == ["a", "a"]


def test_a_script_cannot_run_a_running_step_again():
    attempts, released = [], []

    @pawl.step
    def charge() -> None:
        attempts.append(1)
        eventually(lambda: released)

    @pawl.durable
    def order() -> None:
        charge()

    with Sandbox(order, charge) as sandbox:
        run = sandbox.start(order)
        eventually(lambda: attempts)
        assert cli(sandbox, "execution", "retry", run.id).returncode == 0
        assert cli(sandbox, "execution", "resolve", run.id, "--call", "charge", "--again").returncode != 0
        released.append(1)
        run.result()
        assert attempts == [1]


@pytest.mark.parametrize("hours", [22, 23.5])
def test_a_step_recovers_from_an_outage(hours):
    down = [True]

    @pawl.step
    def ship() -> None:
        if down:
            raise ConnectionError("the carrier is down")

    @pawl.durable
    def order() -> None:
        ship()

    with Sandbox(order, ship, timeout=120) as sandbox:
        run = sandbox.start(order)
        sandbox.wait_stalled(run)
        with contextlib.suppress(SandboxError):
            sandbox.advance(timedelta(hours=hours))
        assert not run.info().parked_calls, "the step is parked"
        down.clear()
        sandbox.advance(timedelta(minutes=15))
        assert run.info().status == "COMPLETED"


def test_a_model_default_reads_the_clock():
    pydantic = pytest.importorskip("pydantic")
    from datetime import datetime

    class Event(pydantic.BaseModel):
        name: str
        at: datetime = pydantic.Field(default_factory=datetime.now)

    @pawl.durable
    def greet() -> str:
        return Event(name="hello").name

    with Sandbox(greet) as sandbox:
        assert sandbox.run(greet) == "hello"


@dataclass
class Quote:
    total: int
    legacy_code: str = ""


@dataclass
class NewQuote:
    total: int
    note: str = ""


def outcome(run):
    def read():
        info = run.info()
        return "STALLED" if info.stalled else info.status != "RUNNING" and info.status

    return eventually(read)


def quoting(result_type):
    def quote():
        return result_type(500, "x")

    quote.__annotations__ = {"return": result_type}
    step = pawl.step(name="quote")(quote)

    @pawl.durable(name="order")
    def order() -> int:
        total = step().total
        pawl.wait_for("go")
        return total

    return order, step


def test_a_deployment_removes_one_field_and_adds_another(client):
    with pawl.Worker(*(old := quoting(Quote)), client=client):
        run = client.start(old[0])
        wait_for_task(run, "go")
    with pawl.Worker(*quoting(NewQuote), client=client):
        run.signal("go")
        assert outcome(run) == "COMPLETED"


def test_a_wait_times_out_after_an_invalid_signal(client):
    @pawl.durable
    def order() -> int:
        return pawl.wait_for("shipped", Quote, timeout=timedelta(seconds=2)).total

    with pawl.Worker(order, client=client):
        run = client.start(order)
        run.signal("shipped", {"total": "many"})
        assert outcome(run) == "FAILED"


def test_an_operator_supplies_a_result_of_another_type(client, server):
    @pawl.step(retries=0)
    def notify() -> str:
        raise ConnectionError("down")

    @pawl.durable
    def order() -> None:
        notify()

    with pawl.Worker(order, notify, client=client):
        run = client.start(order)
        assert outcome(run) == "STALLED"
        out = cli(server, "execution", "resolve", run.id, "--call", "notify", "--result", '{"sent": true}')
        assert out.returncode == 0, out.stderr


def test_a_signal_times_out_after_a_short_pause_of_all_queues():
    @pawl.durable
    def review() -> str:
        try:
            return pawl.wait_for("approved", str, timeout=timedelta(minutes=1))
        except pawl.TimedOut:
            return "nobody answered"

    with Sandbox(review) as sandbox:
        run = sandbox.start(review)
        wait_for_task(run, "approved")
        assert cli(sandbox, "queue", "pause", "*").returncode == 0
        assert cli(sandbox, "queue", "resume", "*").returncode == 0
        sandbox.advance(timedelta(minutes=2))
        assert run.info().status == "COMPLETED", "the signal's wait is still open"


@dataclass
class ShortQuote:
    total: int


def test_one_deployment_removes_a_field_and_a_later_one_adds_another(client):
    with pawl.Worker(*(old := quoting(Quote)), client=client):
        run = client.start(old[0])
        wait_for_task(run, "go")
    with pawl.Worker(*(between := quoting(ShortQuote)), client=client):
        client.start(between[0]).cancel()
    with pawl.Worker(*quoting(NewQuote), client=client):
        run.signal("go")
        assert outcome(run) == "COMPLETED"


def booking(new):
    def release_seat(quote): ...

    release_seat.__annotations__ = {"quote": NewQuote if new else ShortQuote}
    step = pawl.step(name="release_seat")(release_seat)

    @pawl.durable(name="book")
    def book() -> None:
        pawl.compensate(step, NewQuote(500, "by email") if new else ShortQuote(500))
        pawl.wait_for("go")

    return book, step


def test_a_compensation_drops_a_new_argument_after_a_rollback(client):
    with pawl.Worker(*booking(new=False), client=client):
        client.start(booking(new=False)[0]).cancel()
    with pawl.Worker(*(new := booking(new=True)), client=client):
        run = client.start(new[0])
        wait_for_task(run, "go")
    with pawl.Worker(*booking(new=False), client=client):
        run.cancel(force=True)
        assert outcome(run) == "TERMINATED"


def test_the_check_accepts_a_removed_call_that_no_call_follows(client):
    @pawl.step
    def notify() -> None: ...

    def release(notifies):
        @pawl.durable(name="order")
        def order() -> None:
            if notifies:
                notify()
            pawl.wait_for("go")

        return order, notify

    with pawl.Worker(*(old := release(True)), client=client):
        run = client.start(old[0])
        wait_for_task(run, "go")
    assert not pawl.check(*release(False), client=client)
    with pawl.Worker(*release(False), client=client):
        run.signal("go")
        assert outcome(run) == "COMPLETED"


def test_the_next_round_pays_after_a_keyed_payment_has_lost_two_races(client):
    months, started, interrupted = [], threading.Event(), threading.Event()

    @pawl.step
    def pay(month: int) -> None:
        months.append(month)
        started.set()
        interrupted.wait(30)

    @pawl.durable
    def subscription(month: int) -> None:
        if month == 2:
            return pay.options(key="fee")(month)
        for _ in range(2):
            pawl.race(lambda: pawl.wait_for("stop"), lambda: pay.options(key="fee")(month))
            pawl.wait_for("resume")
        pawl.continue_with(2)

    with pawl.Worker(subscription, pay, client=client):
        run = client.start(subscription, 1)
        assert started.wait(30)
        run.signal("stop")
        run.signal("stop")
        eventually(lambda: any("resume" in task.ref for task in run.tasks()))
        interrupted.set()
        eventually(lambda: any(task.ref == "pay" and task.status == "COMPLETED" for task in run.tasks()))
        run.signal("resume")
        run.signal("resume")
        run.result(timeout=15)
    assert months == [1, 2]
