"""Checks a new registration of a compensation against the call whose result precedes it."""

import json
from typing import Any

from pawl._replay.records import COMPENSATION, Call, Promise, Stall


def declared_registration(step: Call) -> Call:
    """Returns the registration for a step that was recorded before it declared its compensation."""
    return Call(COMPENSATION, step.compensated_by, step.input, step.digest)


def relate(registration: Call, delivered: Promise | None, function_input: str) -> None:
    """Makes the registration replace an equal declared compensation. Raises Stall if it may undo the wrong amount."""
    if delivered is None or (call := delivered.call) is None or (record := delivered.record) is None:
        return
    declared = record.compensated_by == registration.name
    if (
        record.guess is not None
        and call.input
        and _scalars(registration.input) - _scalars(record.output, function_input)
    ):
        raise Stall(
            f"the function registers {registration.name} after {record.ref}, which ran with other arguments than the "
            "code now passes; build the compensation's arguments from the result, or guard the change with pawl.since"
        )
    if declared and (call.compensated_by != registration.name or call.digest == registration.digest):
        registration.replaces = record.ref


def _scalars(*texts: str) -> set[Any]:
    found, rest = set(), [json.loads(text or "{}") for text in texts]
    while rest:
        value = rest.pop()
        if isinstance(value, dict | list):
            rest.extend(value.values() if isinstance(value, dict) else value)
        else:
            found.add(value)
    return found
