from typing import Any
from unittest.mock import Mock

import pytest
from pydantic import BaseModel, Field

from pawl._payload import Signature
from pawl._replay.defaults import decode_input

SCHEDULE = '"_startedByScheduler":"s","_scheduledTime":1,"_executedTime":2,"_executionId":"e","_schedulerCron":"c"'
EVENT = '"conductor.event.messageId":"m","conductor.event.name":"e"'


class Strict(BaseModel, extra="forbid"):
    cents: int


class Scheduled(BaseModel):
    result: int
    at: int = Field(0, alias="_scheduledTime")


def arguments(body: Any, members: str) -> dict[str, Any]:
    return decode_input(Mock(), Signature(body, "body"), f"{{{members}}}")


@pytest.mark.parametrize("metadata", [SCHEDULE, EVENT])
def test_metadata_does_not_change_the_argument(metadata):
    def required(cents: int) -> None: ...
    def optional(cents: int = 0) -> None: ...
    def strict(amount: Strict) -> None: ...

    for body in (required, optional):
        assert arguments(body, f'"result":5,{metadata}') == {"cents": 5}
    assert arguments(strict, f'"cents":5,{metadata}') == {"amount": Strict(cents=5)}


def test_metadata_stays_readable():
    def variadic(result: int, **rest: Any) -> None: ...
    def model(run: Scheduled) -> None: ...

    assert arguments(variadic, f'"result":5,{SCHEDULE}')["_scheduledTime"] == 1
    assert arguments(model, f'"result":5,{SCHEDULE}')["run"].at == 1
