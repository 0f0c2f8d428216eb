import pytest
from saga import book_trip, charge_card, refund_card

import pawl
from pawl.testing import Outcome, Sandbox


def test_only_a_failed_trip_is_compensated_newest_first(pawl_sandbox: Sandbox) -> None:
    assert book_trip.run("Ada", "Oslo") == {"flight": "flight to Oslo", "hotel": "hotel in Oslo"}
    assert not list(pawl_sandbox.client.search_tasks("taskType = cancel_flight"))

    trip = book_trip.start("Mallory", "Oslo")
    with pytest.raises(pawl.ExecutionFailed, match="declined"):
        trip.result()
    assert [task.name for task in trip.tasks()][-3:] == ["refund_card", "cancel_hotel", "cancel_flight"]


def test_only_a_completed_trip_is_charged_under_any_fault(pawl_sandbox: Sandbox) -> None:
    charges: set[str] = set()

    def charge(traveller: str) -> str:
        charges.add(pawl.attempt().idempotency_key)
        return "paid"

    def check(outcome: Outcome[dict[str, str]]) -> None:
        assert len(charges) == (0 if outcome.error else 1)

    pawl_sandbox.mock(charge_card, charge)
    pawl_sandbox.mock(refund_card, lambda traveller: charges.discard(pawl.attempt().compensated_key))
    pawl_sandbox.explore(book_trip, "Ada", "Oslo", setup=charges.clear, check=check)
