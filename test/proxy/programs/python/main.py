"""The Python worker and client of the nginx test. program_test.go describes the steps."""

import asyncio
import http.client
import os
from contextlib import closing

import pawl
from pawl.api.v1.cluster_pb2 import ClusterStatusRequest
from pawl.api.v1.task_pb2 import PollTasksRequest


def record(entry: str, value: str = "") -> None:
    with closing(http.client.HTTPConnection(os.environ["LEDGER"])) as connection:
        connection.request("POST", f"/{entry}", value)
        connection.getresponse().read()


@pawl.step(name="book_python")
def book(entry: str) -> None:
    record(entry, pawl.attempt().idempotency_key)


def transfer(order: str) -> str:
    book(f"{order}/debit")
    book(f"{order}/credit")
    return order


FUNCTIONS = pawl.function(name="transfer_python")(transfer), pawl.durable(name="durable_transfer_python")(transfer)


async def run_phase(client: pawl.AsyncClient, phase: str) -> None:
    prefix = f"{phase}/python"

    async def poll(queue: str) -> int:
        response = await client.call(PollTasksRequest(worker="python", types=[queue], timeout_millis=55_000))
        return len(response.tasks)

    async def flood() -> None:
        for _ in range(275):
            await client.call(ClusterStatusRequest())

    async def run_transfer(number: int) -> None:
        order = f"{prefix}/{number}"
        await asyncio.to_thread(record, f"{order}/result", await client.run(FUNCTIONS[number % 2], order))

    await client.call(ClusterStatusRequest())
    held = asyncio.create_task(poll(f"{phase}_python")) if phase != "restart" else None
    early = asyncio.gather(*map(run_transfer, range(4)))
    if phase == "requests":
        await asyncio.gather(*(flood() for _ in range(4)))
    await asyncio.to_thread(record, f"{prefix}/ready")
    await asyncio.gather(early, *map(run_transfer, range(4, 8)))
    await asyncio.to_thread(record, f"{prefix}/polled", str(await held if held else 0))


async def main() -> None:
    async with pawl.AsyncClient(timeout=120) as client, pawl.Worker(book, *FUNCTIONS, concurrency=16):
        for phase in ("requests", "reload", "restart"):
            await asyncio.to_thread(record, f"{phase}/python/begin")
            await run_phase(client, phase)


asyncio.run(main())
