"""The sync and async API of transactional steps."""

from __future__ import annotations

import asyncio
import functools
import itertools
import time
from collections.abc import Callable, Coroutine
from datetime import timedelta
from typing import TYPE_CHECKING, Any, Concatenate, Literal, ParamSpec, TypeVar, get_args, overload

from sqlalchemy import Engine, SingletonThreadPool, StaticPool
from sqlalchemy.orm import Session

from pawl._targets import Step
from pawl.sql import _call, _lease, _prune, _table

if TYPE_CHECKING:  # The import needs greenlet, which a sync application may not have.
    from sqlalchemy.ext.asyncio import AsyncEngine, AsyncSession

P = ParamSpec("P")
T = TypeVar("T")
_Async = Coroutine[Any, Any, T]

Isolation = Literal["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"]


class Database:
    """Declares transactional `def` steps on a PostgreSQL or SQLite engine. The constructor does not connect."""

    def __init__(self, engine: Engine) -> None:
        _check_engine(engine)
        self._engine = engine

    @overload
    def step(self, body: Callable[Concatenate[Session, P], T], /) -> Step[P, T, T]: ...
    @overload
    def step(
        self, *, isolation: Isolation | None = None, **options: Any
    ) -> Callable[[Callable[Concatenate[Session, P], T]], Step[P, T, T]]: ...
    def step(self, body: Any = None, /, *, isolation: Isolation | None = None, **options: Any) -> Any:  # type: ignore[misc]
        """Declares a step whose first parameter is a session in an open transaction. Callers omit that argument.

        An exception or an invalid result rolls the transaction back. After a serialization failure or a deadlock, the
        body runs again up to ten times in the same attempt. It must therefore have no effects outside the session, and
        must not modify its arguments. A call from another step fails, and a call outside a worker is not deduplicated.

        Args:
            isolation: The isolation level. The default is the engine's. SQLite is always serializable.
            **options: The arguments of `pawl.step`.

        Raises:
            TypeError: The body is async, is an unbound method, or has no parameter for the session.
            ValueError: The isolation level is unknown.
        """
        _check_isolation(isolation)
        if body is None:
            return functools.partial(self.step, isolation=isolation, **options)

        def transact(key: str, args: Any, kwargs: Any) -> str:
            with (
                self._engine.connect() as connection,
                _table.StepSession(connection) as tx,
                _lease.disconnect_on_loss(connection),
            ):
                _table.configure(connection, isolation)
                if (result := _table.begin(tx, key)) is None:
                    value = body(tx, *args, **kwargs)
                    tx.flush()
                    result = _call.encode(declared, value)
                    _table.commit(tx, key, result)
                return result

        def run(*args: Any, **kwargs: Any) -> Any:
            with _call.key_of(declared) as key:
                for retries in itertools.count():
                    try:
                        return _call.decode(declared, transact(key, args, kwargs))
                    except Exception as error:
                        if (delay := _table.retry_delay(error, retries)) is None:
                            raise
                    time.sleep(delay)

        declared = _call.declare(body, run, options)
        return declared

    def install(self) -> None:
        """Creates the table pawl_steps if it does not exist. Several processes may call it at the same time.

        If the table is in the search_path, no DDL runs, so the role does not need the CREATE privilege.

        Raises:
            PawlError: The role lacks a privilege that steps need.
            sqlalchemy.exc.DBAPIError: The table is missing and cannot be created.
        """
        with self._engine.connect() as connection:
            _table.install(connection)

    def prune(self, older_than: timedelta) -> int:
        """Deletes old keys, and returns their number. A call whose key was deleted can commit again.

        Each transaction deletes at most 1,000 keys.

        Args:
            older_than: The minimum age. It must exceed the duration of the longest execution plus the retention period.
        """
        with self._engine.connect() as connection:
            return _prune.prune(connection, older_than)

    def committed(self, tx: Session) -> bool:
        """Reports whether the call that this compensation undoes has committed.

        If it has not, its key is blocked, so that a late attempt cannot commit. The compensation must be declared with
        `compensation=`, on a transactional step of the same database.

        Raises:
            Terminal: The key is missing, and a step with this compensation is not transactional, or this process
                declares no such step.
        """
        return _table.committed(tx)


class AsyncDatabase:
    """Like `Database`, for an `AsyncEngine` and `async def` steps. Use the engine only on the worker's event loop."""

    def __init__(self, engine: AsyncEngine) -> None:
        _check_engine(getattr(engine, "sync_engine", None))
        self._engine = engine

    @overload
    def step(self, body: Callable[Concatenate[AsyncSession, P], _Async[T]], /) -> Step[P, _Async[T], T]: ...
    @overload
    def step(
        self, *, isolation: Isolation | None = None, **options: Any
    ) -> Callable[[Callable[Concatenate[AsyncSession, P], _Async[T]]], Step[P, _Async[T], T]]: ...
    def step(self, body: Any = None, /, *, isolation: Isolation | None = None, **options: Any) -> Any:  # type: ignore[misc]
        """Like `Database.step`. The first parameter of the body is an `AsyncSession`."""
        from sqlalchemy.ext.asyncio import AsyncSession

        _check_isolation(isolation)
        if body is None:
            return functools.partial(self.step, isolation=isolation, **options)

        async def transact(key: str, args: Any, kwargs: Any) -> str:
            async with (
                self._engine.connect() as connection,
                AsyncSession(connection, sync_session_class=_table.StepSession) as tx,
            ):
                await connection.run_sync(_table.configure, isolation)
                if (result := await tx.run_sync(_table.begin, key)) is None:
                    value = await body(tx, *args, **kwargs)
                    await tx.flush()
                    result = _call.encode(declared, value)
                    await tx.run_sync(_table.commit, key, result)
                return result

        async def run(*args: Any, **kwargs: Any) -> Any:
            with _call.key_of(declared) as key:
                for retries in itertools.count():
                    try:
                        return _call.decode(declared, await transact(key, args, kwargs))
                    except Exception as error:
                        if (delay := _table.retry_delay(error, retries)) is None:
                            raise
                    await asyncio.sleep(delay)

        declared = _call.declare(body, run, options)
        return declared

    async def install(self) -> None:
        """Like `Database.install`."""
        async with self._engine.connect() as connection:
            await connection.run_sync(_table.install)

    async def prune(self, older_than: timedelta) -> int:
        """Like `Database.prune`."""
        async with self._engine.connect() as connection:
            return await connection.run_sync(_prune.prune, older_than)

    async def committed(self, tx: AsyncSession) -> bool:
        """Like `Database.committed`."""
        return await tx.run_sync(_table.committed)


def _check_engine(engine: object) -> None:
    if not isinstance(engine, Engine):
        raise TypeError("pass an SQLAlchemy Engine to Database, or an AsyncEngine to AsyncDatabase")
    if engine.dialect.name not in ("postgresql", "sqlite"):
        raise ValueError(f"transactional steps do not support {engine.dialect.name}; use PostgreSQL or SQLite")
    if isinstance(engine.pool, StaticPool | SingletonThreadPool):
        raise ValueError("each step needs its own connection; use a database file and the default pool")


def _check_isolation(isolation: str | None) -> None:
    if isolation is not None and isolation not in get_args(Isolation):
        raise ValueError(f"isolation is {isolation!r}; the allowed values are {', '.join(get_args(Isolation))}")
