"""The state and the declarations of entities."""

import json
import uuid
from dataclasses import dataclass, field, make_dataclass
from datetime import datetime
from zoneinfo import ZoneInfo

import pytest
from pydantic import BaseModel, Field, model_validator
from support import failure_of

import pawl
from pawl.api.v1.entity_pb2 import GetEntityRequest, SetEntityRequest
from pawl.testing import SandboxError

pytestmark = pytest.mark.usefixtures("shared_sandbox")


@pawl.Step
def audit_shelf() -> None:
    pass


@dataclass
class Book:
    title: str
    due: datetime | None = None


@pawl.entity
@dataclass
class Shelf:
    books: list[Book] = field(default_factory=list)

    def add(self, book: Book) -> int:
        self.books.insert(0, book)
        audit_shelf()
        if not book.title:
            raise pawl.Terminal("no title")
        return len(self.books)

    def remove(self, book: Book) -> None:
        audit_shelf()
        self.books.remove(book)

    def key(self) -> str:
        return pawl.entity_key()

    async def clear(self) -> None:
        await pawl.aio.sleep(60)
        pawl.delete_entity()

    def misspell(self) -> None:
        self.boks = []

    def repeat(self) -> None:
        pawl.continue_with()


@pawl.entity
class Meter(BaseModel):
    result: int = Field(0, ge=0)

    @model_validator(mode="after")
    def is_not_a_method(self):
        return self

    def add(self, result: int) -> int:
        self.result += result
        return self.result


@pawl.entity
@dataclass
class Device:
    id: uuid.UUID = field(default_factory=uuid.uuid4)

    def identify(self) -> uuid.UUID:
        audit_shelf()
        return self.id


@pawl.Function
def shelve() -> None:
    shelf = pawl.ref(Shelf, pawl.execution_id())
    shelf.add.options(compensation=shelf.remove)(Book("a"))
    pawl.sleep(60)


def stored(sandbox, key, type="Shelf"):
    return sandbox.client.call(GetEntityRequest(type=type, key=key)).entity.state


def test_only_a_completed_call_changes_the_state(shared_sandbox):
    shelf, book = pawl.ref(Shelf, "s1"), Book("a", datetime(2026, 1, 2, tzinfo=ZoneInfo("Asia/Tokyo")))
    assert (shelf.state(), shelf.key.run(), stored(shared_sandbox, "s1")) == (Shelf(), "s1", "")
    assert [shelf.add.options(key="k").run(book) for _ in range(2)] == [1, 1]
    assert failure_of(shelf.add.run, Book("")).message == "no title"
    assert "continue_with" in failure_of(shelf.repeat.run).message
    assert shelf.state() == Shelf([book]) and shelf.state().books[0].due.tzinfo == book.due.tzinfo
    shelf.clear.run()
    assert stored(shared_sandbox, "s1") == ""


def test_the_input_of_another_program_is_validated(shared_sandbox):
    assert shared_sandbox.run("Shelf.key", entityKey=7) == "7"
    shelf = pawl.ref("Shelf", "s2")
    error = failure_of(shelf.add.run, title=5)
    assert error.type == "BadRequest" and "book.title" in error.message
    assert shelf.add.run(title="a") == 1
    assert shelf.state() == {"books": [{"title": "a", "due": None}]}


def test_unknown_fields_survive_at_every_level(shared_sandbox):
    shared_sandbox.serve()
    state = '{"books":[{"title":"a","isbn":"1"}],"rate":0.12345678901234567890123,"pawl.types":{"/rate":"Decimal"}}'
    shared_sandbox.client.call(SetEntityRequest(type="Shelf", key="s3", state=state))
    pawl.ref(Shelf, "s3").add.run(Book("b"))
    books = [{"title": "b", "due": None}, {"title": "a", "due": None, "isbn": "1"}]
    expected = json.loads(state, parse_float=str) | {"books": books}
    assert json.loads(stored(shared_sandbox, "s3"), parse_float=str) == expected


def test_an_invalid_state_stalls_the_call(shared_sandbox):
    meter = pawl.ref(Meter, "m")
    assert meter.add.run(2) == pawl.ref("Meter", "m2").add.run(2) == 2
    with pytest.raises(SandboxError, match="new state: field result"):
        meter.add.run(-3)
    assert stored(shared_sandbox, "m", "Meter") == '{"result":2}'
    assert not hasattr(meter, "is_not_a_method")
    with pytest.raises(SandboxError, match="boks would not be stored"):
        pawl.ref(Shelf, "s4").misspell.run()
    shared_sandbox.client.call(SetEntityRequest(type="Shelf", key="s5", state='{"books":1}'))
    with pytest.raises(SandboxError, match="does not fit its class: field books"):
        pawl.ref(Shelf, "s5").key.run()


def test_a_large_state_fails_the_call():
    errors = [failure_of(pawl.ref(Shelf, "s6").add.run, Book("x" * size)) for size in (300 << 10, 6 << 20)]
    assert errors[0].type == errors[1].type and "256 KiB" in errors[1].message


def test_a_generated_default_is_the_same_in_every_call():
    device = pawl.ref(Device, "d")
    assert device.identify.run() == device.identify.run() == device.state().id


def test_check_replays_running_and_waiting_methods(shared_sandbox):
    shelf = pawl.ref("Shelf", "s7")
    calls = [shelf.clear.start(), shelf.add.start(title="a"), shelf.add.start(title=1)]
    shared_sandbox.advance()
    assert [finding.execution_id for finding in pawl.check(Shelf, audit_shelf)] == [calls[2].id]
    assert calls[1].result() == 1


def test_a_schedule_calls_a_method(shared_sandbox):
    client = shared_sandbox.client
    client.put_schedule("meter", "0 0 1 1 *", pawl.ref(Meter, "scheduled").add, {"result": 4})
    assert client.execution(client.run_schedule("meter")).result() == 4


def test_explore_does_not_fail_the_steps_of_a_compensating_method(shared_sandbox, monkeypatch):
    def check(run):
        assert len(pawl.ref(Shelf, run.execution.id).state().books) == (run.error is None)

    assert shared_sandbox.explore(shelve, check=check) == 6
    monkeypatch.setattr("pawl._explore._MAX_TRIES", 2)
    with pytest.raises(SandboxError, match=r"only \['cancel during sleep'\] occurred"):
        shared_sandbox.explore(shelve, check=check, faults=["cancel during sleep", "fail before audit_shelf #2"])


@pytest.mark.parametrize(
    ("cls", "problem"),
    [
        (type("Plain", (), {}), "put @dataclass below"),
        (make_dataclass("Required", [("cents", int)]), "add a default to cents"),
        (make_dataclass("Frozen", [], frozen=True), "remove frozen"),
        (make_dataclass("Empty", []), "no public method"),
        (make_dataclass("Reserved", [], namespace={"state": lambda self: 0}), "rename the method"),
    ],
)
def test_an_invalid_class_is_reported_with_its_line(cls, problem):
    with pytest.raises(TypeError, match=rf"test_entities.py:\d+.*{problem}"):
        pawl.entity(cls)


def test_a_compensation_must_have_the_same_key_and_arguments():
    shelf = pawl.ref(Shelf, "a")
    with pytest.raises(TypeError, match="a method of the same"):
        shelf.add.options(compensation=pawl.ref(Shelf, "b").remove)
    with pytest.raises(TypeError, match="same arguments"):
        shelf.add.options(compensation=shelf.clear)
    with pytest.raises(ValueError, match="key cannot be combined"):
        shelf.add.options(key="k", compensation=shelf.remove)
