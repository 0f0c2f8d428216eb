"""A FastAPI application with a worker on its own event loop."""

import asyncio
import os
from contextlib import asynccontextmanager

from fastapi import FastAPI
from pydantic import BaseModel

import pawl


class Order(BaseModel):
    total: int


@pawl.step
async def web_tax(order: Order) -> int:
    assert asyncio.get_running_loop() is app.state.loop
    return order.total // 5


@pawl.function
async def web_order(order: Order) -> int:
    return await web_tax(order)


@asynccontextmanager
async def lifespan(app: FastAPI):
    app.state.loop = asyncio.get_running_loop()
    async with pawl.Worker():
        yield


app = FastAPI(lifespan=lifespan)


@app.post("/async/{total}")
async def order_async(total: int) -> list[int]:
    return [await web_order.run_async(Order(total=total)), os.getpid()]


@app.post("/sync/{total}")
def order_sync(total: int) -> list[int]:
    return [web_order.start(Order(total=total)).result(), os.getpid()]
