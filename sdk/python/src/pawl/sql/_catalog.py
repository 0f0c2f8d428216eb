"""Finds or creates pawl_steps, and checks the privileges of the current role."""

import contextlib
from collections.abc import Iterator
from dataclasses import dataclass

from sqlalchemy import Connection, TextClause, text
from sqlalchemy.exc import DBAPIError

from pawl._errors import PawlError

STEP_PRIVILEGES = ("SELECT", "INSERT", "UPDATE")
_ALL_PRIVILEGES = "SELECT INSERT UPDATE DELETE"

# All SDKs share this table. The result is NULL while the step runs, and empty if a compensation has blocked the key.
_CREATE_TABLE = text(
    "CREATE TABLE pawl_steps"
    " (key TEXT PRIMARY KEY, result TEXT, created TIMESTAMPTZ NOT NULL DEFAULT CURRENT_TIMESTAMP)"
)
_CREATE_INDEX = text("CREATE INDEX IF NOT EXISTS pawl_steps_created ON pawl_steps (created)")
# Release 0.4.0 takes this lock, and fails if another process creates the table at the same time.
_INSTALL_LOCK = int.from_bytes(b"pawlstep")
# This query returns one row, also if the table is missing. It needs no privileges, so it cannot abort a transaction.
_DESCRIBE = text("""SELECT
    coalesce((SELECT relnamespace::regnamespace || '.pawl_steps' FROM pg_class WHERE oid = t), '') AS name,
    concat_ws(' ',
        CASE WHEN NOT has_any_column_privilege(t, 'SELECT') THEN 'SELECT' END,
        CASE WHEN NOT has_any_column_privilege(t, 'INSERT') THEN 'INSERT' END,
        CASE WHEN NOT has_any_column_privilege(t, 'UPDATE') THEN 'UPDATE' END,
        CASE WHEN NOT has_table_privilege(t, 'DELETE') THEN 'DELETE' END) AS denied,
    quote_ident(current_user) AS grantee, current_setting('role') AS role, current_setting('search_path') AS search_path
    FROM to_regclass('pawl_steps') AS t""")
_FIND_IN_SQLITE = text("SELECT name FROM sqlite_master WHERE name = 'pawl_steps'")
_SET_LOCAL_ROLE = text("SELECT set_config('role', :role, true)")


@dataclass(frozen=True)
class Table:
    """Describes pawl_steps as one connection sees it. Only the name is set for SQLite."""

    name: str = "pawl_steps"  # qualified with the schema in PostgreSQL; empty if the table is missing
    postgres: bool = False
    denied: str = ""  # the privileges that the grantee lacks, separated by spaces
    grantee: str = ""  # the current user, as an SQL identifier
    role: str = ""  # the value of the setting "role", which is "none" for the login role
    search_path: str = ""

    def statement(self, template: str) -> TextClause:
        """Replaces {table} with the qualified name, which stays valid if the body changes search_path."""
        return text(template.format(table=self.name.replace(":", r"\:")))

    def require(self, *privileges: str) -> None:
        """Raises an error that states the fix, unless the table exists and the role has these privileges."""
        if not self.name:
            raise PawlError(self.explain_absence())
        if denied := ", ".join(privilege for privilege in privileges if privilege in self.denied.split()):
            fix = f"as the table's owner, run: GRANT {denied} ON {self.name} TO {self.grantee}"
            raise PawlError(f"the role {self.grantee} lacks privileges on {self.name}; {fix}")

    def explain_absence(self) -> str:
        if not self.postgres:
            return "the table pawl_steps does not exist; call install()"
        return (
            f"the table pawl_steps is not in the search_path ({self.search_path}) of the role {self.grantee}; call"
            ' install() with a role that can create tables, or run the SQL under "Table and privileges" in the manual;'
            " if the table exists, add its schema to the search_path and grant USAGE on that schema"
        )

    @contextlib.contextmanager
    def initial_role(self, connection: Connection) -> Iterator[None]:
        """Switches to the role that found the table, and then back to the role that the body has set.

        Later statements and deferred triggers must not gain the worker's privileges. For the same reason, the block
        must not use the session, which could flush the body's objects.
        """
        if not self.postgres or (role := connection.scalar(text("SELECT current_setting('role')"))) == self.role:
            yield
            return
        connection.execute(_SET_LOCAL_ROLE, {"role": self.role})
        try:
            yield
        except Exception:
            with contextlib.suppress(Exception):  # An aborted transaction refuses this and every later statement.
                connection.execute(_SET_LOCAL_ROLE, {"role": role})
            raise
        connection.execute(_SET_LOCAL_ROLE, {"role": role})


def find(connection: Connection) -> Table:
    if connection.dialect.name == "postgresql":
        return Table(postgres=True, **connection.execute(_DESCRIBE).mappings().one())
    return Table(connection.scalar(_FIND_IN_SQLITE) or "")


def install(connection: Connection) -> None:
    """Creates the table only if it is missing, because even CREATE TABLE IF NOT EXISTS needs the CREATE privilege."""
    table = find(connection)
    connection.rollback()
    if not table.name or table.denied == _ALL_PRIVILEGES:  # Such a table may belong to another application.
        try:
            _create(connection, table)
        except DBAPIError as error:
            connection.rollback()
            if not find(connection).name:  # Otherwise another process has created it.
                if table.postgres:
                    error.add_detail(table.explain_absence())
                raise
        table = find(connection)
    table.require(*STEP_PRIVILEGES)


def _create(connection: Connection, table: Table) -> None:
    if table.postgres:
        connection.exec_driver_sql(f"SELECT pg_advisory_xact_lock({_INSTALL_LOCK})")
    connection.execute(_CREATE_TABLE)
    connection.execute(_CREATE_INDEX)
    connection.commit()
