"""Serves a three-step function, runs a fixed number of executions, and checks their results.

Usage: main.py def|async ADDRESS IN_FLIGHT EXECUTIONS. It must run with every SDK since release 0.3.0.
The function is classic, unless the environment variable FORWARD_ONLY is set.
"""

import asyncio
import os
import sys
from typing import Any, TypeAlias

import pawl

Payload = dict[str, str]
Chain: TypeAlias = "pawl.Function[[Payload], Any, Payload]"

WIDTH = 248  # makes the JSON of a payload 256 bytes long
TIMEOUT_SECONDS = 300  # keeps leases and calls from expiring under valgrind

style, address = sys.argv[1:3]
in_flight, executions = map(int, sys.argv[3:])
declare = pawl.durable if os.environ.get("FORWARD_ONLY") else pawl.function


def mark(payload: Payload, name: str) -> Payload:
    """Drops the first character and appends the name of a step, so a result shows which steps ran."""
    return {"p": payload["p"][1:] + name}


def declare_def() -> Chain:
    @pawl.step
    def a(payload: Payload) -> Payload:
        return mark(payload, "a")

    @pawl.step
    def b(payload: Payload) -> Payload:
        return mark(payload, "b")

    @pawl.step
    def c(payload: Payload) -> Payload:
        return mark(payload, "c")

    @declare
    def chain(payload: Payload) -> Payload:
        return c(b(a(payload)))

    return chain


def declare_async() -> Chain:
    @pawl.step
    async def a(payload: Payload) -> Payload:
        return mark(payload, "a")

    @pawl.step
    async def b(payload: Payload) -> Payload:
        return mark(payload, "b")

    @pawl.step
    async def c(payload: Payload) -> Payload:
        return mark(payload, "c")

    @declare
    async def chain(payload: Payload) -> Payload:
        return await c(await b(await a(payload)))

    return chain


chain = declare_def() if style == "def" else declare_async()


async def call(client: pawl.AsyncClient, numbers: range) -> None:
    for n in numbers:
        text = str(n).zfill(WIDTH)
        result, expected = await client.run(chain, {"p": text}), {"p": text[3:] + "abc"}
        if result != expected:
            raise AssertionError(f"wrong result {result!r}, expected {expected!r}")


async def main() -> None:
    client = pawl.AsyncClient(address, timeout=TIMEOUT_SECONDS)
    async with pawl.Worker(client=client, lease_time=TIMEOUT_SECONDS, keep_time=TIMEOUT_SECONDS):
        await asyncio.gather(*(call(client, range(caller, executions, in_flight)) for caller in range(in_flight)))
        os._exit(0)  # The shutdown of the worker and the interpreter is not part of the workload.


if interval := os.environ.get("SWITCH_INTERVAL_SECONDS"):
    sys.setswitchinterval(float(interval))
asyncio.run(main())
