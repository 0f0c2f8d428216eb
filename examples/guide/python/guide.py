"""The Python snippets of the manual."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import timedelta
from typing import Any

from services import bank, complete, locks, report, send_link, warehouse

import pawl

shipped = pawl.Signal("shipped", str)


@pawl.step
def refund(cents: int) -> None:
    bank.refund_if_charged(pawl.attempt().compensated_key)


@pawl.step(timeout=30, compensation=refund)
def charge(cents: int) -> None:
    bank.charge(cents, pawl.attempt().idempotency_key)


@pawl.durable
def checkout(cents: int) -> str:
    charge(cents)
    return shipped.wait(timeout=timedelta(days=3))


@pawl.step
def lock(account: str) -> None:
    locks.add(account)


@pawl.step
def unlock(account: str) -> None:
    locks.discard(account)


@pawl.durable
def freeze(account: str) -> None:
    lock(account)
    try:
        pawl.sleep(3600)
    finally:
        with pawl.shield():
            unlock(account)


@pawl.step(progress_timeout=60)
def copy_pages(pages: int) -> None:
    for page in range(pawl.last_checkpoint(int) or 0, pages):
        warehouse.copy(page)
        pawl.checkpoint(page + 1)


class Catalog:
    def __init__(self, prices: dict[str, int]) -> None:
        self.prices = prices

    @pawl.step
    def price(self, item: str) -> int:
        return self.prices[item]


@pawl.durable
def quote(item: str) -> int:
    return Catalog.price(item)  # The worker supplies self.


@contextmanager
def report_errors(attempt: pawl.Attempt) -> Iterator[None]:
    try:
        yield
    except Exception as error:
        report(error, attempt.context.get("tenant"))
        raise


@pawl.durable(triggers=[pawl.Cron("nightly", "0 2 * * *", zone="Europe/Paris")])
def close_day() -> str:
    return pawl.context()["pawl.scheduledTime"]


add_item = pawl.request("cart", "add_item", str, returns=int, starts=True)


@pawl.durable
def cart() -> list[str]:
    items: list[str] = []
    while len(items) < 3:
        request = add_item.wait()
        if request.value == "caviar":
            request.reject("caviar is sold out", type="SoldOut")
            continue
        items.append(request.value)
        request.reply(len(items))
    return items


@pawl.entity(rules="0.6")
@dataclass
class Account:
    cents: int = 0

    def deposit(self, cents: int) -> int:
        self.cents += cents
        return self.cents

    def withdraw(self, cents: int) -> int:
        if cents > self.cents:
            raise pawl.Terminal("insufficient funds")
        self.cents -= cents
        return self.cents


@pawl.durable
def transfer(sender: str, receiver: str, cents: int) -> None:
    source, target = pawl.ref(Account, sender), pawl.ref(Account, receiver)
    source.withdraw.options(compensation=source.deposit)(cents)
    target.deposit.options(compensation=target.withdraw)(cents)


def migrate_wallet(state: dict[str, Any], version: int) -> dict[str, Any]:
    if version < 2:
        state["cents"] = state.pop("balance", 0)
    return state


@pawl.entity(rules="0.6", state_version=2, migrate=migrate_wallet)
@dataclass
class Wallet:
    cents: int = 0

    def read(self) -> int:
        return self.cents


@dataclass
class Decision:
    approved: bool


@pawl.step
def ask_reviewer(answer: pawl.Callback) -> None:
    send_link(answer.url())


@pawl.durable
def review() -> bool:
    answer = pawl.callback(Decision, timeout=timedelta(days=1))
    ask_reviewer(answer.handle)
    return answer.result().approved


@pawl.durable
def renew(order: str) -> None:
    checkout.options(key=order, delay=timedelta(days=30)).detach(500)
    shipped.to(checkout, key=order)("P7")  # or to(id=...)


@pawl.step
def download(video: str) -> str:
    return pawl.attempt().step_domain


@pawl.step
def encode(video: str) -> str:
    return f"{pawl.attempt().step_domain}/{video}"


@pawl.durable
def publish(video: str) -> str:
    host = download(video)  # returns pawl.attempt().step_domain
    return encode.options(domain=host)(video)


ask = pawl.inline_step("ask", str, timeout=60)


@pawl.durable
def interview(questions: list[str]) -> list[str]:
    history: list[str] = []
    for turn, question in enumerate(questions):
        history.append(question)
        history.append(ask(lambda: complete(history), input={"turn": turn}))
    return history


@pawl.durable
def collect(invoice: str, cents: int) -> None:
    for _ in range(3):
        try:
            return charge.options(key=invoice, on_error="raise")(cents)
        except pawl.TimedOut:
            pawl.sleep(timedelta(hours=1))
    raise pawl.Terminal("the bank does not respond")
