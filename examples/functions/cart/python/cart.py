"""Keeps a shopping cart that answers requests until its checkout."""

import logging
from dataclasses import dataclass
from datetime import timedelta

import pawl

log = logging.getLogger(__name__)


@dataclass
class Item:
    sku: str
    count: int


add_item = pawl.request("cart", "add_item", Item, returns=int, starts=True)
checkout = pawl.request("cart", "checkout", None, returns=list[Item])


# This step is a placeholder for a call to another service.
@pawl.step
def place_order(customer: str, items: list[Item]) -> None:
    log.info("%s ordered %s", customer, items)


@pawl.durable
def cart(customer: str) -> list[Item]:
    """Returns the ordered items, or an empty list if the cart is idle for a day."""
    items: list[Item] = []
    closing = checkout.receive()
    while True:
        adding = add_item.receive(timeout=timedelta(days=1))
        if pawl.select(adding, closing) is closing:
            break
        try:
            request = adding.result()
        except pawl.TimedOut:
            return []
        if request.value.count < 1:
            request.reject("count must be positive", type="Invalid")
        else:
            items.append(request.value)
            request.reply(len(items))

    order = closing.result()
    place_order(customer, items)  # An item that is sent with `start` from now on goes to a new cart.
    order.reply(items)
    return items


if __name__ == "__main__":
    pawl.serve()
