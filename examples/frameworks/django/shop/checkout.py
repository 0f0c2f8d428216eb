from dataclasses import dataclass
from datetime import timedelta

import pawl
from shop.models import Payment


@dataclass
class Parcel:
    tracking: str


shipped = pawl.Signal("shipped", Parcel)


@pawl.step(timeout=30)
def charge(cents: int) -> str:
    # The primary key makes the insert idempotent.
    values = {"tenant": pawl.context()["tenant"], "cents": cents}
    payment, _ = Payment.objects.get_or_create(key=pawl.attempt().idempotency_key, defaults=values)
    return f"charged {payment.tenant} {payment.cents}"


@pawl.durable
def checkout(cents: int) -> dict[str, str]:
    payment = charge(cents)
    parcel = shipped.wait(timeout=timedelta(days=3))
    return {"payment": payment, "tracking": parcel.tracking}
