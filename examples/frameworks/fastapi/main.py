"""Run with: DATABASE_URL=postgresql+asyncpg://USER:PASSWORD@127.0.0.1/NAME uvicorn main:app"""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Annotated

import outbox
from fastapi import Body, FastAPI, Header, HTTPException
from sqlalchemy import text
from wallet import SCHEMA, Payments, db, deposit, engine, welcome

import pawl


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[None]:
    await db.install()
    async with engine.begin() as tx:
        await tx.execute(text(SCHEMA))
        await tx.execute(text(outbox.SCHEMA))
    # Async steps run on this event loop, so they share the connection pool with the routes.
    async with pawl.Worker(resources=[Payments("shop")]), asyncio.TaskGroup() as tasks:
        relay = tasks.create_task(outbox.relay(engine))
        yield
        relay.cancel()
    await engine.dispose()


app = FastAPI(lifespan=lifespan)


@app.post("/accounts/{name}")
async def open_account(name: str) -> None:
    async with engine.begin() as tx:
        insert = text("INSERT INTO accounts VALUES (:name) ON CONFLICT DO NOTHING")
        if (await tx.execute(insert, {"name": name})).rowcount:
            await outbox.enqueue(tx, welcome.name, account=name)


@app.get("/accounts/{name}")
async def balance(name: str) -> int:
    async with engine.connect() as tx:
        cents: int | None = await tx.scalar(text("SELECT cents FROM accounts WHERE name = :name"), {"name": name})
    if cents is None:
        raise HTTPException(404)
    return cents


@app.put("/accounts/{name}/deposits/{number}")
async def put_deposit(
    name: str, number: int, cents: Annotated[int, Body(gt=0)], x_tenant: Annotated[str, Header()] = "demo"
) -> dict[str, str | int]:
    await balance(name)  # An unknown account must fail before the charge.
    with pawl.use_context(tenant=x_tenant):
        key = f"{x_tenant}/{name}/{number}"
        run = await deposit.options(key=key, on_conflict="return_existing").start_async(name, cents)
    try:
        return await run.result(timeout=30)
    except pawl.ExecutionFailed as error:
        raise HTTPException(400, error.message) from error
    except TimeoutError as error:
        raise HTTPException(504, "the deposit is still running") from error
