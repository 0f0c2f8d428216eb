"""A program of 0.4.0 that falls back to another keyed child, and is then restarted."""

import pytest

import pawl
from pawl.testing import Sandbox


def test_a_restart_does_not_charge_the_card_of_an_invoiced_order() -> None:
    """functions.md: "If an execution already has that key, the call uses it"."""
    effects: list[str] = []
    broken = {"card", "ship"}

    @pawl.step
    def perform(action: str) -> None:
        if action in broken:
            raise pawl.Terminal(f"{action} has failed")
        effects.append(action)

    @pawl.function
    def by_card() -> None:
        perform("card")

    @pawl.function
    def by_invoice() -> None:
        perform("invoice")

    @pawl.function
    def checkout(order: str) -> None:
        try:
            by_card.options(key=order)()
        except pawl.StepFailed:
            by_invoice.options(key=order)()
        perform("ship")

    with Sandbox(checkout, by_card, by_invoice, perform):
        run = checkout.start("order-7")
        for remaining in ({"ship"}, set()):
            with pytest.raises(pawl.ExecutionFailed, match="ship has failed"):
                run.result()
            broken.intersection_update(remaining)
            run.restart()
        run.result()
    assert effects == ["invoice", "ship"]
