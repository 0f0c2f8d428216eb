"""The statements on pawl_steps. Async code runs these functions with run_sync."""

import random
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta

from sqlalchemy import Connection, TextClause, text
from sqlalchemy.exc import DBAPIError
from sqlalchemy.orm import Session

from pawl._errors import Terminal
from pawl._targets import compensated_steps
from pawl._worker.attempt import attempt
from pawl.sql import _lease

# All SDKs share this table. The result is NULL while the step runs, and empty if a compensation has blocked the key.
_CREATE = text(
    "CREATE TABLE IF NOT EXISTS pawl_steps"
    " (key TEXT PRIMARY KEY, result TEXT, created TIMESTAMPTZ NOT NULL DEFAULT CURRENT_TIMESTAMP)"
)
_INSERT = "INSERT INTO {} (key, result) VALUES (:key, :result) ON CONFLICT (key)"
_CLAIM = f"{_INSERT} DO NOTHING"
# An UPDATE would take predicate locks, which make unrelated serializable steps conflict.
_STORE = f"{_INSERT} DO UPDATE SET result = excluded.result"
_READ = "SELECT result FROM {} WHERE key = :key"
# The body may change search_path, so later statements use the qualified name of the table.
_FIND = text(
    "SELECT relnamespace::regnamespace || '.pawl_steps' AS name FROM pg_class WHERE oid = 'pawl_steps'::regclass"
)

_MAX_RETRIES = 10  # The delays add up to at most a second. The step's own retries handle longer contention.
_MAX_CAUSES = 16
_CONFLICTS = {"40001", "40P01", "SQLITE_BUSY", "SQLITE_BUSY_RECOVERY", "SQLITE_BUSY_SNAPSHOT"}
_MISSING_SAVEPOINT = {"25P01", "3B001", "SQLITE_ERROR"}
_INSTALL_LOCK = int.from_bytes(b"pawlstep")
_ENDED = "the step ended its own transaction, so its writes may be incomplete; remove COMMIT and ROLLBACK from the step"


class StepSession(Session):
    """A session whose transaction only the SDK can end."""

    def commit(self) -> None:
        raise Terminal("a transactional step cannot commit; call tx.flush(), or return")

    def rollback(self) -> None:
        raise Terminal("a transactional step cannot roll back; raise an exception, or use tx.begin_nested()")


def configure(connection: Connection, isolation: str | None = None) -> None:
    """Always sets an isolation level, because the engine may use AUTOCOMMIT."""
    levels = isolation, connection.get_execution_options().get("isolation_level"), connection.default_isolation_level
    level = next((level for level in levels if level and level != "AUTOCOMMIT"), "READ COMMITTED")
    connection.execution_options(isolation_level="SERIALIZABLE" if connection.dialect.name == "sqlite" else level)


def install(connection: Connection) -> None:
    configure(connection)
    if connection.dialect.name == "postgresql":  # Concurrent CREATE TABLE IF NOT EXISTS statements can fail.
        connection.exec_driver_sql(f"SELECT pg_advisory_xact_lock({_INSTALL_LOCK})")
    connection.execute(_CREATE)
    connection.commit()


def prune(connection: Connection, older_than: timedelta) -> int:
    if not isinstance(older_than, timedelta) or older_than <= timedelta():
        raise ValueError(f"older_than is {older_than!r}; it must be a positive timedelta")
    # PostgreSQL parses this literal as a time, and SQLite compares it as text.
    cutoff = f"'{datetime.now(UTC) - older_than:%Y-%m-%d %H:%M:%S}+00'"
    return connection.exec_driver_sql(f"DELETE FROM pawl_steps WHERE created < {cutoff}").rowcount


def begin(tx: Session, key: str) -> str | None:
    """Returns the stored result of a key, or None if the body must run."""
    if (stored := _claim(tx, key, None)) == "":
        raise Terminal("the call cannot commit, because its compensation has already run")
    if stored is None:
        if getattr(tx.connection().connection.driver_connection, "in_transaction", None) is False:
            tx.execute(text("DELETE FROM pawl_steps WHERE key = :key"), {"key": key})
            raise Terminal("the SQLite connection is in autocommit mode; remove autocommit from connect_args")
        if tx.connection().dialect.name == "postgresql":
            tx.info["pawl_steps"] = tx.scalar(_FIND)
        tx.execute(text("SAVEPOINT pawl_step"))  # It disappears if the body runs COMMIT or ROLLBACK.
    return stored


def commit(tx: Session, key: str, result: str) -> None:
    try:
        tx.execute(text("RELEASE SAVEPOINT pawl_step"))
    except DBAPIError as error:
        if _MISSING_SAVEPOINT.isdisjoint(_codes(error)):
            raise
        raise Terminal(_ENDED) from None
    tx.execute(_qualified(tx, _STORE), {"key": key, "result": result})
    _lease.check()
    Session.commit(tx)


def committed(tx: Session) -> bool:
    if not (key := attempt().compensated_key):
        raise Terminal("committed works only in a compensation that is declared on its step")
    if _claim(tx, key, ""):
        return True
    # A missing key proves a rollback only if the step writes its key.
    steps = compensated_steps.get(attempt().step, {})
    if plain := [name for name, step in steps.items() if not step._transactional]:
        advice = "give it a separate compensation that does not call committed"
        raise Terminal(f"committed has no answer, because the step {plain[0]} is not transactional; {advice}")
    if not steps:
        advice = f"import the transactional step that has compensation={attempt().step} in this worker"
        raise Terminal(f"committed has no answer, because the compensated step is unknown; {advice}")
    return False


def _claim(tx: Session, key: str, result: str | None) -> str | None:
    """Inserts a key, or returns its stored result. It waits while another open transaction holds the key."""
    if tx.connection().execute(_qualified(tx, _CLAIM), {"key": key, "result": result}).rowcount == 1:
        return None
    if (stored := tx.execute(_qualified(tx, _READ), {"key": key}).scalar_one()) is None:
        raise Terminal(_ENDED)
    return str(stored)


def _qualified(tx: Session, statement: str) -> TextClause:
    return text(statement.format(tx.info.get("pawl_steps", "pawl_steps")))


def retry_delay(error: Exception, retries: int) -> float | None:
    """Returns the seconds to wait before the transaction runs again, or None if it must not."""
    if retries == _MAX_RETRIES or _CONFLICTS.isdisjoint(_codes(error)):
        return None
    return random.uniform(0, (1 << retries) / 1000)


def _codes(error: BaseException | None) -> Iterator[object]:
    """Yields the database error codes of an exception and its causes."""
    for _ in range(_MAX_CAUSES):
        if error is None:
            return
        yield from (getattr(error, name, None) for name in ("sqlstate", "pgcode", "sqlite_errorname"))
        error = error.__cause__
