"""The Python worker of the liveness tests. worker_test.go describes its functions."""

import base64
import http.client
import os
from contextlib import closing

import pawl


def record(entry: str) -> None:
    with closing(http.client.HTTPConnection(os.environ["LEDGER"])) as connection:
        connection.request("POST", f"/{entry}", os.environ["WORKER"])
        connection.getresponse().read()


@pawl.step
def render(page: int) -> str:
    record(f"pages/{page}")
    return base64.b64encode(os.urandom(1_500_000)).decode()


@pawl.step(retries=0)
def pay(entry: str) -> None:
    record(entry)


def batch(first: int, pages: int) -> int:
    return sum(map(len, pawl.each(render, range(first, first + pages))))


def payment(entry: str) -> None:
    pay(entry)


pawl.function(batch)
pawl.function(payment)
pawl.durable(name="durable_batch")(batch)
pawl.durable(name="durable_payment")(payment)
pawl.serve()
