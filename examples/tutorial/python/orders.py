import time
from pathlib import Path

import pawl

COUNTRIES = ["US"]


@pawl.durable
def order(customer: str, country: str) -> None:
    charge(customer)
    pawl.wait_for("packed", dict)
    ship(customer, country)


@pawl.step
def charge(customer: str) -> None:
    call_provider(f"charge {customer}")


@pawl.step
def ship(customer: str, country: str) -> None:
    if country not in COUNTRIES:
        raise ValueError(f"cannot ship to {country}")
    call_provider(f"ship {customer}")


def call_provider(request: str) -> None:
    """Simulates a bank or a carrier that ignores a repeated idempotency key."""
    key = pawl.attempt().idempotency_key
    ledger = Path("ledger.txt")
    with ledger.open("a") as file:
        outcome = "ignored" if key in ledger.read_text().split() else "done"
        print(key, request, outcome, file=file)
    while Path("hang").exists():
        time.sleep(1)


if __name__ == "__main__":
    pawl.serve()
