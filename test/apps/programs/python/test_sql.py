"""Covers the parts of pawl.sql that only Python has."""

import os
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import timedelta
from decimal import Decimal
from pathlib import Path
from typing import Any, assert_type

import pytest
from sqlalchemy import Engine, create_engine, event, select, text
from sqlalchemy.exc import DBAPIError
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

import pawl
from pawl.sql import Database
from pawl.testing import Sandbox, StepEnvironment


class Base(DeclarativeBase):
    pass


class Entry(Base):
    __tablename__ = "entries"
    id: Mapped[int] = mapped_column(primary_key=True)
    cents: Mapped[int]


@dataclass
class Receipt:
    amount: Decimal


@pytest.fixture(params=["postgresql", "sqlite"])
def engine(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Engine]:
    """An engine in autocommit mode, which a step must override."""
    url = os.environ["DATABASE_URL"] if request.param == "postgresql" else f"sqlite:///{tmp_path}/test.db"
    engine = create_engine(url, isolation_level="AUTOCOMMIT")
    with ThreadPoolExecutor() as pool:
        list(pool.map(Database.install, [Database(engine)] * 4))
    Base.metadata.create_all(engine)
    yield engine
    Base.metadata.drop_all(engine)
    engine.dispose()


def entries(engine: Engine) -> list[int]:
    with Session(engine) as session:
        return sorted(session.scalars(select(Entry.cents)))


def test_orm_writes_commit_once_with_a_typed_result(engine: Engine) -> None:
    @Database(engine).step(retries=2)
    def book(tx: Session, cents: int) -> Receipt:
        with pytest.raises(KeyError), tx.begin_nested():
            tx.add(Entry(cents=0))
            tx.flush()
            raise KeyError
        tx.add(Entry(cents=cents))
        return Receipt(Decimal(cents) / 100)

    with Sandbox(book) as sandbox:
        sandbox.crash_after(book)
        assert assert_type(book.run(150), Receipt) == Receipt(Decimal("1.5"))
        book(2)
        book(cents=2)
    assert entries(engine) == [2, 2, 150]


def test_result_of_another_type_rolls_back(engine: Engine) -> None:
    @Database(engine).step
    def book(tx: Session) -> Receipt:
        tx.add(Entry(cents=1))
        return "paid"  # type: ignore[return-value]

    with pytest.raises(pawl.Terminal, match="output"):
        book()
    assert entries(engine) == []


def test_direct_call_that_returns_a_row_names_the_fix(tmp_path: Path) -> None:
    engine = create_engine(f"sqlite:///{tmp_path}/test.db")
    db = Database(engine)
    db.install()

    @db.step
    def read_row(tx: Session) -> Any:
        return tx.execute(text("SELECT 1 AS cents")).one()

    with pytest.raises(pawl.Terminal, match=r"read_row was rolled back.*dict or a dataclass") as raised:
        read_row()
    assert raised.type is pawl.Terminal


def test_sqlite_retries_while_busy_and_refuses_autocommit(tmp_path: Path) -> None:
    engine = create_engine(f"sqlite:///{tmp_path}/test.db", connect_args={"timeout": 0})
    db = Database(engine)
    db.install()

    @db.step
    def book(tx: Session) -> int:
        return 1

    with engine.connect() as writer:
        writer.execute(text("DELETE FROM pawl_steps"))
        event.listen(engine, "handle_error", lambda _: writer.rollback())
        assert book() == 1
    event.listen(engine, "begin", lambda c: setattr(c.connection.driver_connection, "isolation_level", None))
    with pytest.raises(pawl.Terminal, match="autocommit"):
        book()


def test_missing_sqlite_table_names_the_fix(tmp_path: Path) -> None:
    db = Database(create_engine(f"sqlite:///{tmp_path}/test.db"))

    @db.step
    def uninstalled(tx: Session) -> None:
        pytest.fail("the body ran")

    with pytest.raises(DBAPIError, match=r"call install\(\)"):
        uninstalled()
    with pytest.raises(pawl.PawlError, match=r"call install\(\)"):
        db.prune(timedelta(days=1))


def test_wrong_declarations_name_the_line_and_the_fix(tmp_path: Path) -> None:
    db = Database(create_engine(f"sqlite:///{tmp_path}/test.db"))

    async def coroutine(tx: Session) -> None: ...

    for body, fix in (coroutine, "AsyncDatabase"), (lambda: 1, "first parameter"), (lambda self, tx: 1, "resource"):
        with pytest.raises(TypeError, match=rf"test_sql.py:\d+.*{fix}"):
            db.step(body)  # type: ignore[arg-type]
    with pytest.raises(ValueError, match="allowed values"):
        db.step(isolation="AUTOCOMMIT")  # type: ignore[call-overload]
    with pytest.raises(ValueError, match="database file"):
        Database(create_engine("sqlite://"))


def test_an_attempt_without_a_lease_does_not_commit(engine: Engine) -> None:
    @Database(engine).step(name=f"late_{engine.name}")
    def late(tx: Session) -> None:
        tx.add(Entry(cents=1))
        pawl.attempt()._ended = True

    with pytest.raises(pawl.LeaseLost), StepEnvironment():
        late()
    assert entries(engine) == []


def test_committed_fails_for_a_step_that_is_not_transactional(tmp_path: Path) -> None:
    db = Database(create_engine(f"sqlite:///{tmp_path}/test.db"))
    db.install()

    @db.step
    def refund(tx: Session) -> bool:
        return db.committed(tx)

    @pawl.step(compensation=refund)
    def charge() -> None:
        raise pawl.Terminal("the response was lost")

    @pawl.function
    def purchase() -> None:
        charge()

    with Sandbox(refund, charge, purchase) as sandbox:
        run = purchase.start()
        sandbox.advance()
        assert run.info().failed_compensations == 1
        assert "charge is not transactional" in next(task.reason for task in run.tasks() if task.name == "refund")


def test_snippets_of_the_manual(engine: Engine) -> None:
    db = Database(engine)
    db.install()

    @db.step
    def reverse(tx: Session, cents: int) -> None:
        if db.committed(tx):
            tx.add(Entry(cents=-cents))

    @db.step(compensation=reverse)
    def book(tx: Session, cents: int) -> None:
        tx.add(Entry(cents=cents))

    @pawl.function(strict=True)
    def oversell() -> None:
        book(500)
        raise pawl.Terminal("sold out")

    with Sandbox(oversell, book, reverse), pytest.raises(pawl.ExecutionFailed, match="sold out"):
        oversell.run()
    assert entries(engine) == [-500, 500]

    deleted = db.prune(timedelta(days=90))

    assert deleted == 0
