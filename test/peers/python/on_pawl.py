"""Measures the three-step function on Pawl."""

import load
import uvloop
from load import Payload

import pawl


@pawl.step
async def a(payload: Payload) -> Payload:
    return load.step(payload, "a")


@pawl.step
async def b(payload: Payload) -> Payload:
    return load.step(payload, "b")


@pawl.step
async def c(payload: Payload) -> Payload:
    return load.step(payload, "c")


@pawl.durable
async def chain(payload: Payload) -> Payload:
    return await c(await b(await a(payload)))


async def main() -> None:
    client = pawl.AsyncClient(load.settings["address"])
    async with pawl.Worker(client=client):
        await load.measure_async(lambda payload: client.run(chain, payload))


uvloop.run(main())
