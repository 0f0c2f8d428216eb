from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from fastapi import FastAPI, HTTPException

import pawl


@pawl.step(timeout=30)
async def charge_card(cents: int) -> str:
    if cents > 1000:
        raise pawl.Terminal("over the limit")
    return f"charged {cents}"


@pawl.durable
async def deposit(cents: int) -> str:
    return await charge_card(cents)


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[None]:
    async with pawl.Worker():  # serves all declared functions and steps
        yield


app = FastAPI(lifespan=lifespan)


@app.put("/deposits/{key}")
async def put_deposit(key: str, cents: int) -> str:
    run = await deposit.options(key=key, on_conflict="return_existing").start_async(cents)
    try:
        return await run.result(timeout=10)
    except pawl.ExecutionFailed as error:
        raise HTTPException(400, error.message) from error
    except TimeoutError as error:
        raise HTTPException(504, "the deposit is still running") from error
