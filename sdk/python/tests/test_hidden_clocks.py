"""Warnings about the clock reads that do not stall a forward-only execution."""

import functools
import linecache
import re
import time
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta

import pydantic
import pytest
from pydantic import BaseModel, Field, FutureDatetime, PastDate, TypeAdapter, field_validator
from support import DEADLINE, eventually

import pawl
from pawl.testing import Sandbox

LATER = datetime(2999, 1, 1, tzinfo=UTC)


class Native(BaseModel):
    at: datetime = Field(default_factory=datetime.now)


class Partial(BaseModel):
    at: datetime = Field(default_factory=functools.partial(datetime.now, UTC))


class Outer(BaseModel):
    events: list[Native]


@pydantic.dataclasses.dataclass
class Stamp:
    at: float = Field(default_factory=time.time)


class Lambda(BaseModel):
    at: datetime = Field(default_factory=lambda: datetime.now(UTC))  # warns


class Validated(BaseModel):
    at: datetime

    @field_validator("at")
    @classmethod
    def is_ahead(cls, at: datetime) -> datetime:
        assert at > datetime.now(UTC)  # warns
        return at


class Booking(BaseModel):
    at: FutureDatetime  # warns


@dataclass
class Person:
    birthdays: list[PastDate | None]  # warns


class Offer(BaseModel):
    expires: FutureDatetime  # warns


@pawl.step
def make_offer() -> Offer:
    return Offer(expires=LATER)


@pawl.step
def make_event() -> Native:
    return Native()


READS = [
    lambda: Native(),  # warns
    lambda: Partial(),  # warns
    lambda: Native.model_validate({}),  # warns
    lambda: Native.model_validate_json("{}"),  # warns
    lambda: Native.model_construct(),  # warns
    lambda: Outer.model_validate({"events": [{}]}),  # warns
    lambda: TypeAdapter(list[Native]).validate_python([{}]),  # warns
    lambda: Stamp(),  # warns
    lambda: Lambda.model_validate({}),
    lambda: Validated.model_validate({"at": LATER}),
    lambda: make_offer(),
]
SAFE = [
    lambda: Native(at=pawl.now()),
    lambda: Stamp(1),
    lambda: Lambda.model_validate({"at": pawl.now()}),
    lambda: make_event(),
]


def warned_lines(caplog):
    """Reports for each warning about the clock whether its last source line is marked."""
    places = [re.findall(rf"{re.escape(__file__)}:(\d+)", text) for text in caplog.messages if "system clock" in text]
    return [linecache.getline(__file__, int(lines[-1])).endswith("# warns\n") for lines in places]


def test_the_kit_warns_of_a_read_in_the_body(caplog):
    def body(index: int) -> None:
        [*READS, *SAFE][index]()

    function, classic = pawl.Function(body, "hidden_reads", rules="0.6"), pawl.Function(body, "classic_reads")
    with Sandbox(function, classic, make_offer, make_event) as sandbox:
        for index in range(len(READS)):
            sandbox.run(classic, index)
        assert warned_lines(caplog) == []
        for index in reversed(range(len(READS) + len(SAFE))):
            caplog.clear()
            sandbox.run(function, index)
            assert warned_lines(caplog) == [True] * (index < len(READS)), index


@pytest.mark.parametrize(
    ("annotation", "input", "warns"),
    [
        (Validated, {"at": LATER}, True),
        (Booking, {"at": LATER}, True),
        (Person, {"birthdays": [date(2000, 1, 1)]}, True),
        (Native, {}, False),  # The generated defaults of an input are recorded.
        (Lambda, {}, False),
    ],
)
def test_the_kit_warns_of_a_read_in_the_input(caplog, annotation, input, warns):
    def body(value: annotation) -> None:
        pawl.sleep(timedelta(days=1))

    with Sandbox(pawl.Function(body, "hidden_input", rules="0.6")) as sandbox:
        sandbox.run(pawl.remote_function("hidden_input"), value=input)
    assert warned_lines(caplog) == [True] * warns


def test_a_worker_and_check_warn_without_a_stall_or_a_finding(client, caplog):
    @pawl.durable  # warns
    def hidden_rental(until: FutureDatetime, validated: Validated) -> None:
        Native()  # warns
        pawl.wait_for("returned")

    with pawl.Worker(hidden_rental, client=client):
        execution = client.start(hidden_rental, LATER, Validated(at=LATER))
        eventually(lambda: any(task.ref == "returned" for task in execution.tasks()))
        assert warned_lines(caplog) == [True] * 3
        caplog.clear()
        assert (pawl.check(hidden_rental, client=client), warned_lines(caplog)) == ([], [True] * 3)
        execution.signal("returned")
        execution.result(DEADLINE)
