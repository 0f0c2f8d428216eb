"""The named applications of deployments.test.ts. store calls a step of payments without its compensation."""

import os

import pawl

shipped = pawl.Signal("shipped", str)


@pawl.step
def update_status(status: str) -> None:
    pass


if os.environ["PAWL_BUILD"] == "payments":

    @pawl.step
    def refund(cents: int) -> None:
        pass

    @pawl.step(compensation=refund)
    def pay(cents: int) -> None:
        pass

else:
    remote_pay = pawl.remote_step("pay")

    @pawl.durable
    def order(cents: int) -> None:
        remote_pay(cents=cents)
        shipped.wait()


pawl.serve()
