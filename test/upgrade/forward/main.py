"""Serves the functions of forward.go in Python. The argument is the provider's URL."""

import sys
import urllib.parse
import urllib.request
from dataclasses import dataclass

import pawl


def call_provider(step: str, order: str) -> str:
    attempt = pawl.attempt()
    form = urllib.parse.urlencode({"order": order, "key": attempt.idempotency_key, "undoes": attempt.compensated_key})
    with urllib.request.urlopen(f"{sys.argv[1]}/{step}", form.encode()) as response:
        return str(response.read().decode())


@pawl.step(name="python_release", retries=1)
def release(order: str) -> str:
    return call_provider("release", order)


@pawl.step(name="python_reserve", compensation=release)
def reserve(order: str) -> str:
    return call_provider("reserve", order)


@pawl.step(name="python_charge", retries=0)
def charge(order: str) -> str:
    return call_provider("charge", order)


@pawl.step(name="python_ship", retries=1)
def ship(order: str) -> str:
    return call_provider("ship", order)


@pawl.durable(name="python_payment")
def payment(order: str) -> str:
    return charge(order)


@pawl.entity(name="python_parcel", rules="0.6")
@dataclass
class Parcel:
    shipments: int = 0

    def dispatch(self, order: str) -> str:
        self.shipments += 1
        return f"{ship(order)} {self.shipments}"


@pawl.durable(name="python_checkout")
def checkout(order: str) -> str:
    reserve(order)
    receipt = payment.options(key=order)(order)
    pawl.wait_for("packed")
    return f"{receipt} {pawl.ref(Parcel, order).dispatch(order)}"


@pawl.durable(name="python_renewal")
def renewal(order: str) -> str:
    try:
        return charge.options(on_error="raise")(order)
    except pawl.StepFailed:
        pawl.continue_with(order)


pawl.serve()
