"""A program of 0.4.0, in which a rerun discards every call that was made after the result of its task."""

import pytest

import pawl
from pawl.testing import Sandbox


def test_a_rerun_repeats_the_later_items_of_a_batch() -> None:
    table, charged = {"cents": 10_000}, []

    @pawl.step
    def price(item: int) -> int:
        return table["cents"]

    @pawl.step
    def charge(cents: int) -> None:
        charged.append(cents)

    @pawl.function
    def basket() -> None:
        total = sum(pawl.each(price, [1, 2, 3], limit=1))
        if total > 25_000:
            raise pawl.Terminal("the total is too high")
        charge(total)

    with Sandbox(basket, price, charge):
        run = basket.start()
        with pytest.raises(pawl.ExecutionFailed, match="too high"):
            run.result()
        table["cents"] = 100
        run.rerun(from_task="price")
        run.result()
    assert charged == [300], f"the rerun charged {charged}"
