"""The schedules and event handlers that a function declares."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field
from typing import Any, Literal

from pawl._duration import Duration, whole_seconds
from pawl._payload import Signature
from pawl.api.v1.function_pb2 import CronTrigger, EventTrigger, Trigger

_MAX_TRIGGERS = 20


@dataclass(frozen=True)
class Cron:
    """A trigger that starts a function on a schedule. `pawl.context()["pawl.scheduledTime"]` has the time of the run.

    Attributes:
        name: 1 to 64 letters, digits, hyphens or underscores. The schedule is named FUNCTION.NAME.
        expression: A cron expression, such as "0 2 * * *".
        zone: The IANA time zone of the expression.
        input: The function's arguments by name.
        overlap: The action if the previous run is still open.
        catchup: Which missed runs to start after an outage: the newest, all, or only the oldest.
        jitter: The maximum random delay of each run.
    """

    name: str
    expression: str
    _: KW_ONLY
    zone: str = "UTC"
    input: Mapping[str, Any] = field(default_factory=dict)
    overlap: Literal["ALLOW", "SKIP", "BUFFER_ONE", "CANCEL_PREVIOUS"] = "ALLOW"
    catchup: Literal["LATEST", "ALL", "ONCE"] = "LATEST"
    jitter: Duration = 0

    def _message(self, signature: Signature) -> Trigger:
        cron = CronTrigger(expression=self.expression, zone=self.zone, overlap=self.overlap, catchup=self.catchup)
        cron.input = signature.input.encode(signature.bind((), {**self.input}), must_fit=True, raw=True)
        cron.jitter_seconds = whole_seconds("jitter", self.jitter, minimum=0)
        return Trigger(name=self.name, cron=cron)


@dataclass(frozen=True)
class Event:
    """A trigger that starts a function for each message of an event. The message is the function's input.

    Attributes:
        name: 1 to 64 letters, digits, hyphens or underscores. The event handler is named FUNCTION.NAME.
        event: The source of the messages, such as "webhook:shop".
        condition: A filter, such as "$.total >= 100". By default, every message starts the function.
        key: A template for the execution key, such as "${order}". By default, there is no key.
    """

    name: str
    event: str
    _: KW_ONLY
    condition: str = ""
    key: str = ""

    def _message(self, signature: Signature) -> Trigger:
        return Trigger(name=self.name, event=EventTrigger(event=self.event, condition=self.condition, key=self.key))


def check_triggers(triggers: Sequence[Cron | Event]) -> None:
    """Raises an error for an invalid list. The cluster validates the expressions when the function is registered."""
    if not isinstance(triggers, Sequence) or not all(isinstance(trigger, Cron | Event) for trigger in triggers):
        raise TypeError(f"triggers is {triggers!r}; use a list of pawl.Cron and pawl.Event")
    if len(triggers) > _MAX_TRIGGERS:
        raise ValueError(f"there are {len(triggers)} triggers; at most {_MAX_TRIGGERS} are allowed")
    names = [trigger.name for trigger in triggers]
    for name in names:
        if not re.fullmatch("[A-Za-z0-9_-]{1,64}", name):
            raise ValueError(f"a trigger is named {name!r}; use 1 to 64 letters, digits, hyphens or underscores")
        if names.count(name) > 1:
            raise ValueError(f"two triggers are named {name}; rename one")
