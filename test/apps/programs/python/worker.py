"""The remote-controlled Python worker. test/apps/doc.go describes its protocol."""

import asyncio
import json
import os
import sys
import urllib.request
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from datetime import timedelta
from typing import Any

from sqlalchemy import create_engine, make_url, text
from sqlalchemy.ext.asyncio import AsyncSession, async_session, create_async_engine
from sqlalchemy.orm import Session
from sqlalchemy.util import await_only

import pawl
from pawl.sql import AsyncDatabase, Database

URL = make_url(os.environ["DATABASE_URL"])
ASYNC = URL.get_dialect().is_async
opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
db: Any = AsyncDatabase(create_async_engine(URL)) if ASYNC else Database(create_engine(URL))


def report(event: str) -> str:
    with opener.open(f"{os.environ['SCRIPT_URL']}/{pawl.attempt().execution_id}", event.encode()) as response:
        return str(response.read().decode())


@asynccontextmanager
async def observe(attempt: pawl.Attempt) -> AsyncIterator[None]:
    pawl.checkpoint(1)
    await asyncio.to_thread(report, f"started {attempt.idempotency_key}")
    event = "returned"
    try:
        yield
    except Exception as error:
        event = f"failed {error}"
        raise
    finally:
        if not attempt.stopping and await asyncio.to_thread(report, event) == "fail":
            raise pawl.Terminal("injected failure")


def interpret(tx: Session, event: str) -> Any:
    while True:
        line = await_only(asyncio.to_thread(report, event)) if ASYNC else report(event)
        event = "ok"
        match line.split(" ", 1):
            case ["sql", statement]:
                tx.execute(text(statement))
            case ["ignore", statement]:
                with suppress(Exception):
                    tx.execute(text(statement))
            case ["return", value]:
                return json.loads(value)
            case ["checkpoint"]:
                pawl.checkpoint(1)
            case ["heartbeat"]:
                pawl.checkpoint()
                assert pawl.last_checkpoint() is None, "found a checkpoint"
            case ["committed"]:
                committed = await_only(db.committed(async_session(tx))) if ASYNC else db.committed(tx)
                assert committed, "the call has not committed"
            case ["invalid"]:
                return float("nan")
            case ["recurse"]:
                return await_only(book()) if ASYNC else book()
            case ["commit"]:
                tx.commit()
            case _:
                raise RuntimeError("injected failure")


def declare(name: str, **options: Any) -> Any:
    events = {None: "begin", True: "committed", False: "not committed"}

    def body(tx: Session) -> Any:
        return interpret(tx, events[db.committed(tx) if name == "undo" else None])

    async def async_body(tx: AsyncSession) -> Any:
        return await tx.run_sync(interpret, events[await db.committed(tx) if name == "undo" else None])

    return db.step(name=name, **options)(async_body if ASYNC else body)


async def call(f: Callable[..., Any], *args: Any) -> Any:
    return await f(*args) if ASYNC else f(*args)


book = declare("book", was="old_book")
serializable = declare("serializable", isolation="SERIALIZABLE", compensation=declare("undo"))


@pawl.step
async def outer() -> Any:
    return await call(book)


@pawl.step
async def prune() -> Any:
    return await call(db.prune, timedelta(hours=1))


@pawl.function
def transfer() -> Any:
    return book()


@pawl.function
def saga() -> Any:
    return serializable()


async def main() -> None:
    await call(db.install)
    if "install" in sys.argv:
        return
    async with pawl.Worker(middleware=[observe]):
        await asyncio.Event().wait()


asyncio.run(main())
