"""Checks a new registration of a compensation against the call whose result precedes it."""

import json
from typing import Any

from pawl._replay.records import CANCELED, CHILD, COMPENSATION, COMPLETED, Call, Promise, Record, Stall


def declared_registration(call: Call, record: Record, forward_only: bool) -> Call | None:
    """Returns the registration for a call that was recorded before it declared its compensation, if it needs one."""
    child = call.kind == CHILD
    if call.repeats or record.outcome == CANCELED or (child and record.outcome != COMPLETED):
        return None
    undo = Call(COMPENSATION, call.compensated_by, call.input, call.digest, domain=call.domain, child=child)
    undo.scope, undo.joined, undo.seen_failure = call.scope, call.joined, call.seen_failure
    undo.arguments, undo.with_defaults, undo.decode = call.arguments, call.with_defaults, call.decode
    if forward_only and not child:
        undo.replaces = record.ref
    return undo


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
