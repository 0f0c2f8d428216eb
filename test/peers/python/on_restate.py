"""Measures the three-step function on Restate."""

import asyncio
from typing import Any

import aiohttp
import load
import restate
import uvloop
from granian.constants import HTTPModes, Interfaces
from granian.server.embed import Server
from load import Payload

service = restate.Service("bench")


# The SDK would run a plain function in a thread pool.
async def step(payload: Payload, mark: str) -> Payload:
    return load.step(payload, mark)


@service.handler()
async def chain(ctx: restate.Context, payload: Payload) -> Payload:
    for mark in "abc":
        payload = await ctx.run_typed(mark, step, payload=payload, mark=mark)
    return payload


async def main() -> None:
    host, port = load.settings["endpoint"].split(":")
    app = restate.app([service])
    server = Server(app, host, int(port), interface=Interfaces.ASGINL, http=HTTPModes.http2, log_enabled=False)
    serving = asyncio.create_task(server.serve())
    async with aiohttp.ClientSession() as http:

        async def post(url: str, body: object) -> Any:
            async with http.post(url, json=body) as response:
                if not response.ok:
                    raise RuntimeError(f"{url}: {response.status}: {await response.text()}")
                return await response.json()

        # Restate retries the discovery until the endpoint listens.
        await post(load.settings["admin"] + "/deployments", {"uri": f"http://{host}:{port}"})
        url = load.settings["address"] + "/bench/chain"
        await load.measure_async(lambda payload: post(url, payload))
    server.stop()  # type: ignore[no-untyped-call]
    await serving


uvloop.run(main())
