from typing import Any
from unittest.mock import Mock

import pytest
from pydantic import BaseModel, Field

from pawl._payload import Signature
from pawl._replay.defaults import decode_input
from pawl._replay.records import RULES

SCHEDULE = '"_startedByScheduler":"s","_scheduledTime":1,"_executedTime":2,"_executionId":"e","_schedulerCron":"c"'
EVENT = '"conductor.event.messageId":"m","conductor.event.name":"e"'


class Strict(BaseModel, extra="forbid"):
    cents: int


class Scheduled(BaseModel):
    result: int
    at: int = Field(0, alias="_scheduledTime")


def arguments(body: Any, members: str, rules: str = "0.4") -> dict[str, Any]:
    return decode_input(Mock(machine=Mock(rules=RULES[rules])), Signature(body, "body"), f"{{{members}}}")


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


@pytest.mark.parametrize("metadata", [SCHEDULE, EVENT])
def test_the_rules_of_0_3_unwrap_an_input_only_if_it_does_not_fit(metadata: str) -> None:
    def required(cents: int) -> None: ...
    def optional(cents: int = 0) -> None: ...

    assert arguments(optional, f'"result":5,{metadata}', "0.3") == {}
    assert arguments(required, f'"result":5,{metadata}', "0.3") == {"cents": 5}
