"""Conversions that the replay core shares with the API."""

import hashlib
from uuid import UUID

from pawl._duration import Duration, to_millis
from pawl._effects import remaining_effects
from pawl._errors import CallError, Canceled, StepFailed, StepTimedOut, TimedOut
from pawl._payload import digest, encode, error_details
from pawl._replay.records import CALLBACK_ID, CANCELED, EFFECTS, MESSAGE_WAITS, REPLY, SLEEP, TIMED_OUT, Call, Record
from pawl._replay.replies import reply_digest


def sleep_call(duration: Duration) -> Call:
    millis = to_millis(duration)
    return Call(SLEEP, "sleep", digest=digest(str(millis)), millis=millis)


def reply_call(wait: Record, text: str, rejects: bool = False) -> Call:
    request = wait.request
    return Call(REPLY, f"reply.{wait.name}", text, reply_digest(request, rejects), request=request, rejects=rejects)


def call_error(record: Record) -> CallError:
    error = _error_of(record)
    error._entry = record.entry
    call = record.future.call if record.future else None
    error._decided = record.outcome != TIMED_OUT and call is not None and not call.raise_errors
    error.remaining_effects = remaining_effects(record.output)
    if record.earlier_error:
        error._earlier_error = record.earlier_error
    return error


def entry_of(error: CallError) -> int:
    """Returns the journal entry of a call's failure."""
    return error._entry


def is_decision(error: CallError) -> bool:
    """Reports whether a failure in a forward-only execution is terminal, and not the last error before a limit."""
    return error._decided


def _error_of(record: Record) -> CallError:
    if record.outcome == TIMED_OUT:
        timeout = TimedOut if record.kind in MESSAGE_WAITS else StepTimedOut
        return timeout(record.ref, record.name, "TimedOut", record.reason)
    if record.outcome == CANCELED:
        error = Canceled(record.ref, record.name, "Canceled", record.reason)
        error._of_effect = record.kind in EFFECTS
        return error
    kind, message, data = error_details(record.output)
    return StepFailed(record.ref, record.name, kind or "Error", message or record.reason, data)


def derive_value(call: Call, seed: bytes) -> None:
    """Replaces a new UUID or random number with one that a restored cluster also gets."""
    hashed = hashlib.sha256(seed + call.ref.encode()).digest()
    if call.name in ("uuid", CALLBACK_ID):
        call.input = encode(UUID(bytes=hashed[:16], version=4))
    elif call.name == "random":
        call.input = encode((int.from_bytes(hashed[:8]) >> 11) / 2**53)
