"""The snippets of the guides to errors, parallel work, children, code changes and services."""

import asyncio
from dataclasses import dataclass
from datetime import timedelta

from guide import charge, checkout, lock, shipped, unlock
from pattern_fakes import exports, mailbox, upload_row

import pawl


@pawl.durable
def issue_ticket() -> list[str]:
    return [pawl.uuid(), pawl.now().isoformat(), str(pawl.random()), pawl.execution_id()]


@pawl.durable
def membership(month: int) -> None:
    charge(900)
    pawl.set_state(paid=month)
    pawl.sleep(timedelta(days=30))
    pawl.continue_with(month + 1)


@pawl.step(total_timeout=3600)
def await_export(name: str) -> None:
    if not exports.ready(name):
        raise pawl.Snooze(30)


@pawl.step
def authorize_card(cents: int) -> None:
    if cents > 1000:
        raise pawl.Terminal("over the limit", type="Declined")


@pawl.durable
def choose_payment(cents: int) -> str:
    try:
        authorize_card(cents)
    except pawl.StepFailed as error:
        if error.type == "Declined":
            return "invoice"
        raise
    return "card"


@pawl.step(timeout=30)
def email_customer(text: str) -> None:
    mailbox.append(text)


@pawl.durable
def track_parcel() -> str:
    try:
        parcel = shipped.wait(timeout=timedelta(days=3))
    except pawl.TimedOut:
        return "overdue"
    email_customer(parcel)
    return parcel


@pawl.durable
def close_account(account: str) -> None:
    lock(account)
    pawl.compensate(unlock, account)
    authorize_card(5000)


@pawl.step
def upload_rows(rows: int) -> None:
    for row in range(rows):
        if pawl.attempt().cancel_requested:
            raise RuntimeError("upload canceled")
        upload_row(row)


@pawl.durable
def upload_table(rows: int) -> None:
    upload_rows(rows)


@pawl.step(shared=True)
def get_rate(carrier: str) -> int:
    return 100 * len(carrier)


@pawl.durable
def list_rates(carriers: list[str]) -> list[int]:
    rates = pawl.each(get_rate, carriers, limit=5)
    return sorted(rates)


@pawl.durable
def lowest_rate() -> int:
    air = pawl.spawn(get_rate, "air")
    rail = get_rate("rail")
    return min(air.result(), rail)


@pawl.durable
async def compare_rates() -> int:
    await asyncio.sleep(60)
    return min(await asyncio.gather(get_rate.call_async("air"), get_rate.call_async("rail")))


@pawl.durable
def first_rate() -> int:
    return pawl.race(lambda: get_rate("air"), lambda: get_rate("rail"))


@pawl.durable
def report_delay() -> str:
    parcel = shipped.receive()
    late = pawl.after(timedelta(days=1))
    if pawl.select(parcel, late) is late:
        email_customer("delayed")
    return parcel.result()


@pawl.durable
def buy_gift() -> None:
    parcel = checkout(500)
    email_customer(parcel)


@pawl.durable
def refresh_rates(carriers: list[str]) -> list[int]:
    return list_rates.options(key="rates", on_conflict="fail_if_running")(carriers)


@pawl.entity(rules="0.6")
@dataclass
class Sensor:
    timer: int = 0

    def ping(self) -> None:
        self.timer += 1
        sensor = pawl.ref(Sensor, pawl.entity_key())
        sensor.expire.options(delay=3600).detach(self.timer)

    def expire(self, timer: int) -> None:
        if timer == self.timer:
            email_customer("offline")


remote_rate = pawl.remote_step("get_rate", int)
remote_rates = pawl.remote_function("list_rates", list[int])


@pawl.durable
def ask_shipping() -> list[int]:
    return [remote_rate(carrier="air"), *remote_rates(carriers=["rail"])]


@pawl.step(retries=pawl.Retries(delay=2, max_delay=300))
def screen_user(user: str) -> None:
    mailbox.append(f"screened {user}")


@pawl.step(was="send_letter")
def send_greeting(user: str) -> None:
    mailbox.append(f"greeted {user}")


@pawl.durable(dropped="send_fax")
def enroll(user: str) -> None:
    if pawl.since("screening"):
        screen_user(user)
    send_greeting(user)
    pawl.sleep(timedelta(days=7))
    email_customer(user)
