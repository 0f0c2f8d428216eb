"""The snippets of docs/forward-only.md."""

from datetime import timedelta

import pawl
from pawl.testing import Sandbox

FLAT_RATE = 900
transfers: dict[str, str] = {}  # the purpose of each idempotency key
closed_accounts = {"bob"}


@pawl.step
def live_rate(address: str) -> int:
    if address == "Atlantis":
        raise ConnectionError("the carrier is unavailable")
    return 450


@pawl.durable(time_limit=timedelta(hours=1), masked_fields=["address"], description="Quotes postage")
def postage(address: str) -> int:
    try:
        return live_rate.options(on_error="raise")(address)
    except (pawl.StepFailed, pawl.TimedOut):
        return FLAT_RATE


def test_on_error_selects_the_fallback() -> None:
    with Sandbox(postage, live_rate):
        assert postage.run("Paris") == 450
        assert postage.run("Atlantis") == FLAT_RATE


@pawl.durable
def exact_postage(address: str) -> int:
    return live_rate(address)


def test_a_call_without_on_error_waits() -> None:
    with Sandbox(exact_postage, live_rate) as pawl_sandbox:
        run = exact_postage.start("Atlantis")
        stalls = pawl_sandbox.wait_stalled(run)
        run.resolve(stalls[0].remedy.call_id, result=700)
        assert [stall.ref for stall in stalls] == ["live_rate"]
        assert run.result() == 700


@pawl.step
def reverse_transfer(purpose: str) -> None:
    transfers.pop(pawl.attempt().compensated_key, None)


@pawl.step(compensation=reverse_transfer)
def send_transfer(purpose: str) -> None:
    if purpose in closed_accounts:
        raise pawl.Terminal("the account is closed")
    transfers[pawl.attempt().idempotency_key] = purpose


@pawl.durable
def fund_payouts(month: str) -> None:
    send_transfer(f"funding {month}")


@pawl.durable
def pay_seller(seller: str) -> None:
    send_transfer(f"fee {seller}")
    send_transfer(seller)


@pawl.durable
def pay_sellers(month: str, sellers: list[str]) -> list[str]:
    def attempt(seller: str) -> str | None:
        try:
            pay_seller.options(key=f"{month}/{seller}")(seller)
        except pawl.StepFailed as error:
            return f"{seller}: {error.message}"
        return None

    fund_payouts.options(key=month)(month)
    return [error for error in pawl.each(attempt, sellers) if error]


def test_a_second_batch_pays_only_the_refused_seller() -> None:
    with Sandbox(pay_sellers, pay_seller, fund_payouts, send_transfer, reverse_transfer):
        assert pay_sellers.run("May", ["ada", "bob"]) == ["bob: send_transfer__2 failed: the account is closed"]
        assert sorted(transfers.values()) == ["ada", "fee ada", "funding May"]

        closed_accounts.clear()
        assert pay_sellers.run("May", ["ada", "bob"]) == []
    assert sorted(transfers.values()) == ["ada", "bob", "fee ada", "fee bob", "funding May"]
