"""The function whose charts pictures.ts shows."""

import pawl


@pawl.step
def charge(declined: bool) -> None:
    if declined:
        raise pawl.Terminal("card declined")


@pawl.step
def ship() -> None: ...


@pawl.durable
def checkout(declined: bool, packing_seconds: int) -> None:
    charge(declined)
    pawl.sleep(packing_seconds)
    ship()


pawl.serve(name="shop-1")
