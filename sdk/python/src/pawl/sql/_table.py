"""The statements on pawl_steps. Async code runs these functions with run_sync."""

import random
from collections.abc import Iterator

from sqlalchemy import Connection, text
from sqlalchemy.exc import DBAPIError
from sqlalchemy.orm import Session

from pawl._errors import Defect, DefectAfterEffect, Terminal
from pawl._targets import compensated_steps
from pawl._worker.attempt import attempt
from pawl.sql import _catalog, _lease

_INSERT = "INSERT INTO {table} (key, result) VALUES (:key, :result) ON CONFLICT (key)"
_CLAIM = f"{_INSERT} DO NOTHING"
# An UPDATE would take predicate locks, which make unrelated serializable steps conflict.
_STORE = f"{_INSERT} DO UPDATE SET result = excluded.result"
_READ = "SELECT result FROM {table} WHERE key = :key"

_MAX_RETRIES = 10  # The delays add up to at most a second. The step's own retries handle longer contention.
_MAX_CAUSES = 16
_CONFLICTS = {"40001", "40P01", "SQLITE_BUSY", "SQLITE_BUSY_RECOVERY", "SQLITE_BUSY_SNAPSHOT"}
_MISSING_SAVEPOINT = {"25P01", "3B001", "SQLITE_ERROR"}
_ENDED = "the step ended its own transaction, so its writes may be incomplete; remove COMMIT and ROLLBACK from the step"


class StepSession(Session):
    """A session whose transaction only the SDK can end."""

    def commit(self) -> None:
        raise Defect("a transactional step cannot commit; call tx.flush(), or return")

    def rollback(self) -> None:
        raise Defect("a transactional step cannot roll back; raise an exception, or use tx.begin_nested()")


def configure(connection: Connection, isolation: str | None = None) -> None:
    """Always sets an isolation level, because the engine may use AUTOCOMMIT."""
    levels = isolation, connection.get_execution_options().get("isolation_level"), connection.default_isolation_level
    level = next((level for level in levels if level and level != "AUTOCOMMIT"), "READ COMMITTED")
    connection.execution_options(isolation_level="SERIALIZABLE" if connection.dialect.name == "sqlite" else level)


def install(connection: Connection) -> None:
    configure(connection)
    _catalog.install(connection)


def begin(tx: Session, key: str) -> str | None:
    """Returns the stored result of a key, or None if the body must run."""
    # SQLite has no lookup, because a transaction that has read cannot wait for the write lock.
    table = _catalog.find(tx.connection()) if tx.connection().dialect.name == "postgresql" else _catalog.Table()
    table.require(*_catalog.STEP_PRIVILEGES)
    tx.info["pawl_steps"] = table
    if (stored := _claim(tx.connection(), table, key, None)) == "":
        raise Terminal("the call cannot commit, because its compensation has already run")
    if stored is None:
        if getattr(tx.connection().connection.driver_connection, "in_transaction", None) is False:
            tx.execute(text("DELETE FROM pawl_steps WHERE key = :key"), {"key": key})
            raise Defect("the SQLite connection is in autocommit mode; remove autocommit from connect_args")
        tx.execute(text("SAVEPOINT pawl_step"))  # It disappears if the body runs COMMIT or ROLLBACK.
    return stored


def commit(tx: Session, key: str, result: str) -> None:
    try:
        tx.execute(text("RELEASE SAVEPOINT pawl_step"))
    except DBAPIError as error:
        if _MISSING_SAVEPOINT.isdisjoint(_codes(error)):
            raise
        raise DefectAfterEffect(_ENDED) from None
    connection, table = tx.connection(), _table_of(tx)
    with table.initial_role(connection):
        connection.execute(table.statement(_STORE), {"key": key, "result": result})
    _lease.check()
    Session.commit(tx)


def committed(tx: Session) -> bool:
    if not (key := attempt().compensated_key):
        raise Defect("committed works only in a compensation that is declared on its step")
    connection, table = tx.connection(), _table_of(tx)
    with table.initial_role(connection):
        if _claim(connection, table, key, ""):
            return True
    # A missing key proves a rollback only if the step writes its key.
    steps = compensated_steps.get(attempt().step, {})
    if plain := [name for name, step in steps.items() if not step._transactional]:
        advice = "give it a separate compensation that does not call committed"
        raise Defect(f"committed has no answer, because the step {plain[0]} is not transactional; {advice}")
    if not steps:
        advice = f"import the transactional step that has compensation={attempt().step} in this worker"
        raise Defect(f"committed has no answer, because the compensated step is unknown; {advice}")
    return False


def _claim(connection: Connection, table: _catalog.Table, key: str, result: str | None) -> str | None:
    """Inserts a key, or returns its stored result. It waits while another open transaction holds the key."""
    try:
        if connection.execute(table.statement(_CLAIM), {"key": key, "result": result}).rowcount == 1:
            return None
    except DBAPIError as error:
        if "no such table: pawl_steps" in str(error.orig):
            error.add_detail(table.explain_absence())
        raise
    if (stored := connection.execute(table.statement(_READ), {"key": key}).scalar_one()) is None:
        raise DefectAfterEffect(_ENDED)
    return str(stored)


def _table_of(tx: Session) -> _catalog.Table:
    table: _catalog.Table = tx.info.get("pawl_steps", _catalog.Table())
    return table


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
