"""The forward-only functions of recovery.test.ts."""

import asyncio
import contextlib

from pydantic import BaseModel

import pawl

reply = pawl.Signal("reply", int)
uploads = 0


class Tariff(BaseModel):
    total: int
    discount: int


@pawl.step
async def upload_archive() -> None:
    global uploads
    uploads += 1
    if uploads == 1:
        await asyncio.Event().wait()


@pawl.step
def pay_second_provider() -> None: ...


@pawl.step
def read_price() -> int:
    return 900


@pawl.step
def debit_card(cents: int, declined: bool) -> None:
    if declined:
        raise pawl.Terminal("the card was declined")


@pawl.step(retries=0)
def read_tariff() -> Tariff:
    raise ConnectionError("the service is down")


@pawl.durable
def nightly_archive() -> None:
    upload_archive()


@pawl.durable
def stubborn_payment() -> None:
    for _ in range(2):
        with contextlib.suppress(pawl.Canceled):
            reply.wait()
    pay_second_provider()


@pawl.durable
def collect_fee(declined: bool) -> None:
    debit_card(read_price(), declined)


@pawl.durable
def monthly_fee(key: str, declined: bool) -> None:
    collect_fee.options(key=key)(declined)


@pawl.durable
def apply_tariff() -> int:
    tariff = read_tariff()
    return tariff.total - tariff.discount


@pawl.durable
def await_reply() -> int:
    return reply.wait()


pawl.serve()
