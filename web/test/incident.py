"""The forward-only functions of incident.test.ts. Most of them stall."""

import pawl

answer = pawl.Signal("answer", str)


@pawl.step
def refund(cents: int) -> None: ...


@pawl.step(compensation=refund)
def charge(cents: int) -> None: ...


@pawl.step
def unlock() -> None: ...


@pawl.step(retries=0)
def wire(cents: int) -> str:
    raise TimeoutError("the bank did not respond")


@pawl.step(retries=0)
def example_book_courier() -> None:
    raise ConnectionError("the courier is down")


@pawl.durable
def order(cents: int) -> None:
    charge(cents)
    answer.wait()


@pawl.durable
def basket(cents: int) -> None:
    pawl.compensate(unlock)
    order(cents)


@pawl.durable
def invoice(address: dict[str, str]) -> str:
    return address["city"]


@pawl.durable
def payout(cents: int) -> str:
    return wire(cents)


@pawl.durable
def salary(month: int) -> None:
    wire(month)
    pawl.continue_with(month + 1)


@pawl.durable
def example_purchase() -> None:
    example_book_courier()


pawl.serve()
