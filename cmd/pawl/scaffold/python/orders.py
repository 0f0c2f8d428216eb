"""A durable function and its steps."""

from datetime import timedelta

import pawl


@pawl.step
def charge(cents: int) -> str:
    # A step can run more than once. Pass pawl.attempt().idempotency_key to your payment provider.
    print(f"charged {cents} cents", flush=True)
    return f"receipt-{cents}"


@pawl.durable
def process_order(cents: int) -> dict[str, str]:
    # Pawl replays this function after a crash, so side effects, clocks and random numbers belong in steps.
    receipt = charge(cents)
    parcel = pawl.wait_for("shipped", dict[str, str], timeout=timedelta(days=14))
    return {"receipt": receipt, "parcel": parcel["id"]}
