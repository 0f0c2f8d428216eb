"""Deletes the old rows of pawl_steps in batches."""

from collections.abc import Iterator
from datetime import UTC, datetime, timedelta

from sqlalchemy import Connection, text

from pawl.sql import _catalog

_BATCH = 1000  # One transaction deletes at most this many rows, so that it holds its locks only briefly.
_COUNT_POSTGRES_INDEXES = text(
    "SELECT count(*) FROM pg_index JOIN pg_class ON oid = indexrelid"
    " WHERE indrelid = to_regclass(:table) AND relname = 'pawl_steps_created' AND indisvalid"
)
_COUNT_SQLITE_INDEXES = text(
    "SELECT count(*) FROM sqlite_master WHERE tbl_name = :table AND name = 'pawl_steps_created'"
)


def prune(connection: Connection, older_than: timedelta) -> int:
    if not isinstance(older_than, timedelta) or older_than <= timedelta():
        raise ValueError(f"older_than is {older_than!r}; it must be a positive timedelta")
    # PostgreSQL parses this literal as a time, and SQLite compares it as text.
    is_old = f"created < '{datetime.now(UTC) - older_than:%Y-%m-%d %H:%M:%S}+00'"
    table = _catalog.find(connection)
    table.require("SELECT", "DELETE")
    query = _COUNT_POSTGRES_INDEXES if table.postgres else _COUNT_SQLITE_INDEXES
    batches = _by_age if connection.scalar(query, {"table": table.name}) else _by_key
    connection.commit()
    return sum(batches(connection, table, is_old))


def _by_age(connection: Connection, table: _catalog.Table, is_old: str) -> Iterator[int]:
    """Reads only the old rows, through the index pawl_steps_created."""
    oldest = f"SELECT key FROM {{table}} WHERE {is_old} ORDER BY created LIMIT {_BATCH}"
    # With IN, PostgreSQL may scan the whole table for a hash join.
    in_batch = f"key = ANY (ARRAY({oldest}))" if table.postgres else f"key IN ({oldest})"
    delete = table.statement(f"DELETE FROM {{table}} WHERE {in_batch}")
    while deleted := connection.execute(delete).rowcount:
        connection.commit()
        yield deleted


def _by_key(connection: Connection, table: _catalog.Table, is_old: str) -> Iterator[int]:
    """Reads a table without that index once, in primary key order. _by_age would scan it for every batch."""
    batch = f"SELECT key FROM {{table}} WHERE key > :after ORDER BY key LIMIT {_BATCH}"
    find_last = table.statement(f"SELECT max(key) FROM ({batch}) AS batch")
    delete = table.statement(f"DELETE FROM {{table}} WHERE key > :after AND key <= :last AND {is_old}")
    after = ""
    while last := connection.scalar(find_last, {"after": after}):
        connection.commit()  # In SQLite, a transaction that has read cannot wait for the write lock.
        deleted = connection.execute(delete, {"after": after, "last": last}).rowcount
        connection.commit()
        yield deleted
        after = last
