"""Conversions that the replay core shares with the API."""

import math
from datetime import timedelta

from pawl._errors import CallError, Canceled, StepFailed, StepTimedOut, TimedOut
from pawl._payload import digest, error_details
from pawl._replay.records import CANCELED, SIGNAL, SLEEP, TIMED_OUT, Call, Record

Duration = float | timedelta

_MAX_MILLIS = 100 * 365 * 24 * 3600 * 1000


def to_seconds(duration: Duration) -> float:
    return duration.total_seconds() if isinstance(duration, timedelta) else duration


def to_millis(duration: Duration) -> int:
    """Rounds up, but ignores the error of floating-point numbers. The maximum is 100 years."""
    return math.ceil(round(min(max(to_seconds(duration) * 1000, 0), _MAX_MILLIS), 3))


def sleep_call(duration: Duration) -> Call:
    millis = to_millis(duration)
    return Call(SLEEP, "sleep", digest=digest(str(millis)), millis=millis)


def call_error(record: Record) -> CallError:
    if record.outcome == TIMED_OUT:
        return (TimedOut if record.kind == SIGNAL else StepTimedOut)(record.ref, record.name, "TimedOut", record.reason)
    if record.outcome == CANCELED:
        return Canceled(record.ref, record.name, "Canceled", record.reason)
    kind, message, data = error_details(record.output)
    return StepFailed(record.ref, record.name, kind or "Error", message or record.reason, data)
