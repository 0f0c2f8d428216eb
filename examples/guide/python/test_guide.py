import asyncio
from datetime import datetime, timedelta
from pathlib import Path

import pytest
from guide import (
    Account,
    Catalog,
    Wallet,
    add_item,
    charge,
    checkout,
    collect,
    copy_pages,
    freeze,
    interview,
    publish,
    quote,
    refund,
    renew,
    report_errors,
    review,
    shipped,
    transfer,
)
from services import bank, locks, reported, warehouse

import pawl
from pawl.api.v1.entity_pb2 import SetEntityRequest
from pawl.testing import Outcome, Sandbox

pytestmark = pytest.mark.pawl(resources=[Catalog({})])


def test_unshipped_order_is_refunded(pawl_sandbox: Sandbox) -> None:
    refunds = pawl_sandbox.mock(refund)
    pawl_sandbox.crash_after(charge)
    with pytest.raises(pawl.ExecutionFailed, match="timed out"):
        checkout.run(500)  # skips three days
    assert len(refunds.calls) == 1


def test_checkout_outlasts_an_outage_of_the_bank(pawl_sandbox: Sandbox, monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(cents: int, key: str) -> None:
        raise ConnectionError("the bank is down")

    bank.reset()
    with monkeypatch.context() as outage:
        outage.setattr(bank, "charge", refuse)
        run = checkout.start(500)
        run.signal(shipped, "P7")
        pawl_sandbox.wait_stalled(run)
        pawl_sandbox.advance(timedelta(hours=2))
    pawl_sandbox.advance(timedelta(minutes=11))
    assert (run.result(), bank.total()) == ("P7", 500)


def test_checkout_charges_only_shipped_orders(pawl_sandbox: Sandbox) -> None:
    run = checkout.options(key="order-7", context={"tenant": "acme"}).start(500)
    run.signal(shipped, "P7")
    parcel = run.result()

    assert parcel == "P7"

    def check(outcome: Outcome[str]) -> None:
        assert bank.total() == (0 if outcome.error else 500)

    pawl_sandbox.explore(checkout, 500, signals={"shipped": ["P7"]}, setup=bank.reset, check=check)


def test_async_code_starts_an_execution(pawl_sandbox: Sandbox) -> None:
    async def place_order() -> str:
        run = await checkout.options(key="order-6").start_async(500)
        return run.id

    assert asyncio.run(place_order()) == checkout.find("order-6").id


def test_canceled_function_unlocks(pawl_sandbox: Sandbox) -> None:
    run = freeze.start("ada")
    pawl_sandbox.advance()
    assert locks == {"ada"}
    run.cancel()
    pawl_sandbox.advance()
    assert not locks


def test_steps_use_resources_middleware_and_checkpoints(pawl_sandbox: Sandbox) -> None:
    worker = pawl.Worker(resources=[Catalog({"tea": 300})], middleware=[report_errors])

    with worker:
        assert quote.run("tea") == 300
        copy_pages.options(context={"tenant": "acme"}).run(4)
    assert warehouse.requests == [0, 1, 2, 2, 3]
    assert reported == [("the warehouse is unavailable", "acme")]


@pytest.mark.pawl(resources=[Catalog({})], triggers=True)
def test_trigger_passes_its_scheduled_time(pawl_sandbox: Sandbox) -> None:
    pawl_sandbox.advance()
    pawl_sandbox.client.run_schedule("close_day.nightly")
    run = next(iter(pawl_sandbox.client.search("workflowType = close_day")))
    assert datetime.fromisoformat(pawl_sandbox.client.execution(run.id).result()).tzinfo


def test_delayed_starts_keep_their_signals(pawl_sandbox: Sandbox) -> None:
    bank.reset()
    run = checkout.options(key="order-8", delay=timedelta(hours=2)).start(500)
    again = checkout.options(key="order-8", on_conflict="return_existing").start(500)
    assert again.id == run.id
    checkout.find("order-8").signal(shipped, "P8", key="scan-1")
    renew.run("order-9")
    pawl_sandbox.advance(timedelta(hours=1))
    assert bank.total() == 0
    assert run.result() == "P8"
    assert checkout.find("order-9").result() == "P7"


def test_cart_replies_once_and_rejects(pawl_sandbox: Sandbox) -> None:
    for _ in range(2):
        count = add_item.to(key="ada", start={}).options(key="click-1").run("tea")
        assert count == 1
    with pytest.raises(pawl.ExecutionFailed, match="sold out"):
        add_item.to(key="ada").run("caviar")


def test_transfer_moves_only_available_money(pawl_sandbox: Sandbox) -> None:
    account = pawl.ref(Account, "ada")
    balance = account.deposit.options(key="payment-1").run(500)
    state = account.state()
    assert balance == state.cents == 500
    transfer.run("ada", "bob", 300)
    with pytest.raises(pawl.ExecutionFailed, match="insufficient funds"):
        transfer.run("ada", "bob", 300)
    assert (account.state().cents, pawl.ref(Account, "bob").state().cents) == (200, 300)


def test_wallet_is_migrated(pawl_sandbox: Sandbox) -> None:
    pawl_sandbox.serve()
    pawl_sandbox.client.call(SetEntityRequest(type="Wallet", key="ada", state='{"balance":100}'))
    assert pawl.ref(Wallet, "ada").read.run() == 100


def test_early_callback_is_received(pawl_sandbox: Sandbox) -> None:
    assert review.run() is True


@pytest.mark.pawl(resources=[Catalog({})], step_domain="host-7")
def test_step_runs_in_the_returned_domain(pawl_sandbox: Sandbox) -> None:
    assert publish.run("intro") == "host-7/intro"


def test_recorded_interview_replays(pawl_sandbox: Sandbox, tmp_path: Path) -> None:
    run, path = interview.start(["Why?", "How?"]), tmp_path / "run.json"
    assert run.result() == ["Why?", "1 read", "How?", "3 read"]
    run.record(path)

    pawl.replay(path).assert_same()

    outcome = pawl.replay(path, results={"ask": "No."})
    assert outcome.new_calls[0].name == "ask"


def test_a_charge_with_a_key_is_not_repeated(pawl_sandbox: Sandbox) -> None:
    faults = ["timeout during charge"]
    pawl_sandbox.explore(collect, "inv-7", 500, faults=faults, setup=bank.reset, check=lambda _: bank.total() == 500)
