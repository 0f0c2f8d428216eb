"""A worker whose steps write a ledger. Its arguments are a directory, its name and its concurrency."""

import sys
import time
from pathlib import Path

import pawl

directory, name, concurrency = Path(sys.argv[1]), sys.argv[2], int(sys.argv[3])


def record(effect: str) -> None:
    with (directory / "ledger").open("a") as ledger:
        ledger.write(f"{effect} on {name}\n")


def block() -> None:
    record("block")
    while not (directory / "released").exists():
        time.sleep(0.02)


@pawl.step(retries=0, timeout=2)
async def hang_loop() -> None:
    block()


@pawl.step(retries=0, timeout=2)
def hang_thread() -> None:
    block()


@pawl.step(retries=0)
async def compute() -> None:
    block()


@pawl.step(retries=0, timeout=6)
async def pay(id: str) -> None:
    record(id)


@pawl.step(retries=0)
def mail(id: str) -> None:
    record(id)


@pawl.step(retries=0, timeout=2)
async def quick(id: str) -> None:
    record(id)


@pawl.function
def hurried(id: str) -> None:
    quick(id)


@pawl.function
def stuck() -> None:
    block()


@pawl.function
def order(id: str) -> None:
    pay(id)


pawl.serve(name=name, concurrency=concurrency, drain_timeout=0)
