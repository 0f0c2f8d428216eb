"""The application that deployments.test.ts deploys. shop/4f2a fails for large amounts, and negative ones stall."""

import os

import pawl

shipped = pawl.Signal("shipped", str)


@pawl.step(retries=0)
def charge(cents: int) -> None:
    if cents > 100 and os.environ["PAWL_BUILD"] == "shop/4f2a":
        raise ValueError("the amount is too large")


@pawl.function
def checkout(cents: int, parcels: int = 0) -> None:
    if cents < 0:
        raise ValueError("a bug")
    charge(cents)
    if parcels:
        shipped.wait()


pawl.serve()
