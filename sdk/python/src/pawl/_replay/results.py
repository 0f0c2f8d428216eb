"""Conversions that the replay core shares with the API."""

from pawl._duration import Duration, to_millis
from pawl._errors import CallError, Canceled, StepFailed, StepTimedOut, TimedOut
from pawl._payload import digest, error_details
from pawl._replay.records import CANCELED, SIGNAL, SLEEP, TIMED_OUT, Call, Record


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
