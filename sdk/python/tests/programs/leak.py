"""Runs executions in one process, and prints its memory use after a tenth of them and at the end."""

import asyncio
import gc
import json
import resource
import sys
import time

import pawl


@pawl.step
def leak_step(number: int) -> int:
    if number % 100 == 0:
        pawl.emit(number)
    return number + 1


@pawl.function
def leak_function(number: int) -> int:
    return leak_step(leak_step(leak_step(number)))


@pawl.function
async def leak_async_function(number: int) -> int:
    return max(await asyncio.gather(leak_step(number), leak_step(number + 2)))


async def run(count: int) -> dict[str, float]:
    numbers, began = iter(range(count)), time.monotonic()

    async def caller() -> None:
        for number in numbers:
            assert await (leak_function if number % 4 else leak_async_function).run_async(number) == number + 3

    await asyncio.gather(*(caller() for _ in range(64)))
    rate = count / (time.monotonic() - began)
    gc.collect()
    peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    return {"blocks": sys.getallocatedblocks(), "peak": peak, "per_second": round(rate)}


total = int(sys.argv[1])
with pawl.Worker():
    print(json.dumps([asyncio.run(run(total // 10)), asyncio.run(run(total - total // 10))]))
