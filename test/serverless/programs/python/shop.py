"""The test application for awslambdaric and uvicorn. The Go program describes its behaviour."""

import os
import time
import urllib.request

import pawl

APP = os.environ["PAWL_BUILD"].partition("/")[0]


def record(order: str, effect: str) -> str:
    url = f"{os.environ['LEDGER']}/{order}/{effect}"
    with urllib.request.urlopen(url, pawl.attempt().idempotency_key.encode()) as response:
        return response.read().decode()


@pawl.step(name=f"{APP}_charge")
def charge(order: str) -> None:
    record(order, "charge")


@pawl.step(name=f"{APP}_ship", retries=pawl.Retries(5, delay=3, backoff="fixed"))
def ship(order: str) -> None:
    record(order, "ship")


@pawl.step(name=f"{APP}_undo")
async def undo(order: str) -> None:
    record(order, "undo")


@pawl.step(name=f"{APP}_work", retries=0, compensation=undo)
def work(order: str) -> None:
    record(order, "start")
    if pawl.last_checkpoint():
        return
    while record(order, "work") != "done":
        time.sleep(0.2)
        if order.endswith("checkpoint"):
            pawl.checkpoint(True)
        if order.endswith("cooperative") and pawl.attempt().stopping:
            raise InterruptedError


def place_order(order: str) -> None:
    charge(order)
    if order.endswith("waiting"):
        pawl.sleep(3)
    ship(order)
    if order.endswith("waiting"):
        pawl.wait_for("delivered", dict)


def export(order: str) -> None:
    work(order)


for name, body in {"order": place_order, "export": export}.items():
    pawl.function(name=f"{APP}_{name}")(body)
    pawl.durable(name=f"{APP}_durable_{name}")(body)

handler = pawl.lambda_handler(lease_time=5)
routes = {
    "/": pawl.asgi_handler(max_duration=8, lease_time=5),
    "/long": pawl.asgi_handler(max_duration=120, concurrency=1),
}


async def app(scope, receive, send):
    await routes[scope.get("path", "/")](scope, receive, send)
