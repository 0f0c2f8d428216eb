"""The application that deployments.test.ts deploys. The build shop/4f2a fails for large amounts."""

import os

import pawl

shipped = pawl.Signal("shipped", str)


@pawl.step(retries=0)
def charge(cents: int) -> None:
    if cents > 100 and os.environ["PAWL_BUILD"] == "shop/4f2a":
        raise ValueError("the amount is too large")


@pawl.function
def checkout(cents: int, parcels: int = 0) -> None:
    charge(cents)
    if parcels:
        shipped.wait()


pawl.serve()
