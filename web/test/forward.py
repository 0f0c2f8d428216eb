"""The forward-only functions of forward.test.ts. Shipping fails unless FIXED is set."""

import asyncio
import contextlib
import os
from typing import Literal

from pydantic import BaseModel, Field

import pawl

answer = pawl.Signal("answer", str)


class Address(BaseModel):
    street: str
    postcode: str = Field(description="Five digits")


class Order(BaseModel):
    cents: int = Field(gt=0)
    address: Address
    speed: Literal["standard", "express"] = "standard"
    insured: bool = True
    tags: list[str] | None = None


@pawl.step
def charge(cents: int) -> None: ...


@pawl.step(retries=1)
def ship() -> None:
    if not os.environ["FIXED"]:
        raise NameError("name 'adress' is not defined")


@pawl.step(retries=0)
def wire(cents: int) -> str:
    raise TimeoutError("the bank did not respond")


@pawl.step
def notify() -> None:
    raise pawl.RetryAfter(600)


@pawl.durable(description="Quotes the delivery of an order.")
def quote(order: Order) -> str:
    return f"{order.speed} to {order.address.postcode}: {answer.wait()}"


@pawl.durable
async def checkout(cents: int, by_wire: bool = False) -> None:
    async def pay_later() -> None:
        await answer.wait_async()
        await wire.call_async(cents)

    if by_wire:
        await asyncio.gather(pay_later(), ship.call_async())
    else:
        await charge.call_async(cents)
        await ship.call_async()


@pawl.durable
def payout(cents: int) -> str:
    return wire(cents)


@pawl.durable
def payroll(cents: int) -> str:
    return payout(cents)


@pawl.durable
def reminder(cents: int) -> None:
    charge(cents)
    with contextlib.suppress(pawl.StepFailed):
        wire.options(on_error="raise")(cents)
    notify()


pawl.serve()
