"""The load generator that the three Python programs share. It matches go/load."""

import asyncio
import itertools
import json
import sys
import time
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor

Payload = dict[str, str]

WIDTH = 248  # makes the JSON of a payload 256 bytes long

settings = json.loads(sys.argv[1])
IN_FLIGHT: int = settings["in_flight"]

_numbers = itertools.count(1)


def step(payload: Payload, mark: str) -> Payload:
    """Drops the first character and appends mark, so the result shows which steps ran, and in which order."""
    return {"p": payload["p"][1:] + mark}


def _new_input() -> Payload:
    return {"p": str(next(_numbers)).zfill(WIDTH)}


def _check(payload: Payload, result: Payload) -> None:
    expected = {"p": payload["p"][3:] + "abc"}
    if result != expected:
        raise AssertionError(f"wrong result {result!r}, expected {expected!r}")


class _Interval:
    """Counts each execution with the fraction of its time that lies between the warm-up and the end."""

    def __init__(self) -> None:
        self.start: float = time.perf_counter() + settings["warm_up"]
        self.end: float = self.start + settings["seconds"]
        self.shares: list[float] = []
        self.latencies: list[float] = []

    def record(self, began: float) -> None:
        now = time.perf_counter()
        if (inside := min(now, self.end) - max(began, self.start)) > 0:
            self.shares.append(inside / (now - began))
            self.latencies.append(now - began)

    def report(self) -> None:
        p50 = sorted(self.latencies)[len(self.latencies) // 2]
        print(json.dumps({"per_second": sum(self.shares) / settings["seconds"], "p50_ms": p50 * 1000}), flush=True)


def measure(execute: Callable[[Payload], Payload]) -> None:
    """Calls execute from one thread for each execution in flight, and prints the result."""
    first = _new_input()
    _check(first, execute(first))
    interval = _Interval()

    def caller() -> None:
        while (began := time.perf_counter()) < interval.end:
            payload = _new_input()
            _check(payload, execute(payload))
            interval.record(began)

    with ThreadPoolExecutor(IN_FLIGHT) as pool:
        for future in [pool.submit(caller) for _ in range(IN_FLIGHT)]:
            future.result()
    interval.report()


async def measure_async(execute: Callable[[Payload], Awaitable[Payload]]) -> None:
    """Calls execute from one task for each execution in flight, and prints the result."""
    first = _new_input()
    _check(first, await execute(first))
    interval = _Interval()

    async def caller() -> None:
        while (began := time.perf_counter()) < interval.end:
            payload = _new_input()
            _check(payload, await execute(payload))
            interval.record(began)

    await asyncio.gather(*(caller() for _ in range(IN_FLIGHT)))
    interval.report()
