"""The steps and functions of a wallet service."""

import os

from sqlalchemy import text
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine

import pawl
from pawl.sql import AsyncDatabase

engine = create_async_engine(os.environ["DATABASE_URL"])
db = AsyncDatabase(engine)

SCHEMA = "CREATE TABLE IF NOT EXISTS accounts (name TEXT PRIMARY KEY, cents BIGINT NOT NULL DEFAULT 0)"


class Payments:
    """Stands in for the client of a payment provider."""

    def __init__(self, merchant: str) -> None:
        self.merchant = merchant

    @pawl.step(timeout=30)
    async def charge(self, cents: int) -> str:
        # Pass pawl.attempt().idempotency_key to a real provider.
        return f"{self.merchant} charged {pawl.context()['tenant']} {cents}"


@db.step
async def credit(tx: AsyncSession, account: str, cents: int) -> int:
    update = text("UPDATE accounts SET cents = cents + :cents WHERE name = :name RETURNING cents")
    balance: int | None = await tx.scalar(update, {"name": account, "cents": cents})
    if balance is None:
        raise pawl.Terminal(f"there is no account {account}")
    return balance


@pawl.durable
async def deposit(account: str, cents: int) -> dict[str, str | int]:
    return {"payment": await Payments.charge(cents), "balance": await credit(account, cents)}


@pawl.durable
async def welcome(account: str) -> int:
    return await credit(account, 100)
