"""The snippets of docs/from-temporal.md and docs/from-dbos.md."""

from datetime import timedelta

import pytest
from fastapi import FastAPI, HTTPException

import pawl
from pawl.testing import Sandbox

picked_up = pawl.Signal("picked_up", str)
delivered = pawl.Signal("delivered", str)


@pawl.durable(message_order="arrival")
def delivery() -> str:
    pickup, dropoff = picked_up.receive(), delivered.receive()
    while pawl.select(pickup, dropoff) is dropoff:
        dropoff = delivered.receive()  # Discard the early signal.
    if pawl.select(dropoff, pawl.after(timedelta(hours=1))) is not dropoff:
        raise pawl.Terminal("not delivered")
    return dropoff.result()


@pytest.mark.parametrize("buffered", [False, True])
def test_early_signals_are_discarded(buffered: bool) -> None:
    with Sandbox(delivery) as sandbox:
        missed, completed = (delivery.options(delay=60 if buffered else 0).start() for _ in range(2))
        for run in missed, completed:
            for signal in delivered, delivered, picked_up:
                run.signal(signal, "early")
                sandbox.advance()
        completed.signal(delivered, "on time")
        assert completed.result() == "on time"
        with pytest.raises(pawl.ExecutionFailed, match="not delivered"):
            missed.result()


app = FastAPI()
paid = pawl.Signal("paid", bool)


@pawl.step
def reserve(item: str) -> bool:
    return item != "caviar"


@pawl.durable
def purchase(item: str) -> bool:
    if not reserve(item):
        raise pawl.Terminal("sold out")
    pawl.set_state(payment_id=pawl.uuid())
    return paid.wait(timeout=600)


@app.post("/purchases/{key}")
def buy(key: str, item: str) -> str:
    run = purchase.options(key=key, on_conflict="return_existing").start(item)
    try:
        return run.wait_for_state("payment_id", timeout=30)
    except pawl.ExecutionFailed as error:
        raise HTTPException(400, error.message) from error


def test_handler_returns_the_state_value_or_an_http_error() -> None:
    with Sandbox(purchase, reserve):
        first, repeated = buy("1", "tea"), buy("1", "tea")
        run = purchase.find("1")
        assert first == repeated == run.state()["payment_id"]
        run.signal(paid, True)
        assert run.result()

        with pytest.raises(HTTPException) as refused:
            buy("2", "caviar")
        assert (refused.value.status_code, refused.value.detail) == (400, "sold out")


def test_http_exception_in_a_function_stalls() -> None:
    @pawl.durable
    def refuse() -> None:
        raise HTTPException(400)

    with Sandbox(refuse), pytest.raises(AssertionError, match=r"stalled(?s:.*)HTTPException"):
        refuse.run()


@pawl.step
def copy_file(path: str) -> str:
    return f"backup/{path}"


@pawl.durable
def mirror_file(path: str) -> str:
    return copy_file(path)


@pawl.durable
def mirror(batch: str, paths: list[str]) -> None:
    pawl.set_state(total=len(paths))
    for path in paths:
        mirror_file.options(key=f"{batch}/{path}").detach(path)


def test_detached_transfers_are_found_by_key() -> None:
    with Sandbox(mirror, mirror_file, copy_file):
        run = mirror.start("may", ["a.csv", "b.csv"])
        run.result()
        assert run.state()["total"] == 2
        assert mirror_file.find("may/b.csv").result() == "backup/b.csv"


def test_queue_limit_can_be_written_on_one_line() -> None:
    with Sandbox(copy_file) as sandbox:
        sandbox.client.apply("{policy: copies, taskTypes: [copy_file], rate: {limit: 1, seconds: 3600}}")
        assert copy_file.run("a.csv") == "backup/a.csv"
        second = copy_file.start("b.csv")
        sandbox.advance(60)
        assert second.info().status == "RUNNING"
        assert second.result() == "backup/b.csv"


def test_oversized_state_stalls() -> None:
    @pawl.durable
    def list_transfers() -> None:
        pawl.set_state(paths=["x" * 128] * 2200)

    with Sandbox(list_transfers), pytest.raises(AssertionError, match=r"stalled(?s:.*)262144"):
        list_transfers.run()


packed = pawl.Signal("packed", str)
corrected = pawl.Signal("corrected", str)


@pawl.durable(message_order="arrival")
def final_address(address: str) -> str:
    done = packed.receive()
    while pawl.select(done, change := corrected.receive()) is change:
        address = change.result()
    return address


@pytest.mark.parametrize("buffered", [False, True])
def test_the_newest_correction_wins(buffered: bool) -> None:
    with Sandbox(final_address) as sandbox:
        run = final_address.options(delay=60 if buffered else 0).start("first")
        for signal, value in (corrected, "second"), (corrected, "third"), (packed, ""):
            run.signal(signal, value)
            sandbox.advance()
        assert run.result() == "third"
