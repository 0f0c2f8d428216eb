import pytest
from cart import Item, add_item, cart, checkout, place_order

import pawl
from pawl.testing import Sandbox


@pytest.mark.pawl(cart, place_order)
def test_every_item_gets_a_reply_even_during_the_checkout(pawl_sandbox: Sandbox) -> None:
    add = add_item.to(key="ada", start={"customer": "Ada"})
    assert [add.options(key="click-1").run(Item("tea", 2)) for _ in range(2)] == [1, 1]
    with pytest.raises(pawl.ExecutionFailed, match="count must be positive"):
        add.run(Item("cup", 0))

    pawl_sandbox.mock(place_order, pawl.Snooze(600), None)
    order = checkout.to(key="ada").start(None)
    pawl_sandbox.advance()
    late = add.start(Item("pot", 1))
    assert order.result() == [Item("tea", 2)]
    assert late.result() == 1
    assert checkout.to(key="ada").run(None) == [Item("pot", 1)]


@pytest.mark.pawl(cart, place_order)
def test_the_checkout_does_not_overtake_a_backlog(pawl_sandbox: Sandbox) -> None:
    items = [Item("tea", count) for count in range(1, 5)]
    run = cart.start("Ada")
    run.pause()
    for item in items:
        add_item.to(id=run.id).start(item)
    order = checkout.to(id=run.id).start(None)
    run.resume()
    assert order.result() == items
