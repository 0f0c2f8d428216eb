"""Lets code replace a step that had wrong arguments, once an operator has recorded that the step had no effect.

docs/internals/forward-only.md specifies the rules under "Corrected arguments".
"""

from collections.abc import Collection, Iterable, Sequence

from pawl._replay.records import AGAIN, DROPPED, KEYED, OPEN, Call, Record
from pawl.api.v1.function_pb2 import RecordedCall


def apply_corrections(calls: Sequence[RecordedCall]) -> tuple[Sequence[RecordedCall], list[RecordedCall]]:
    """Returns the calls with each correction at the place and id of its original call, and the replaced calls."""
    corrections = {call.ref: call for call in calls if call.ref.endswith(AGAIN) and call.kind in KEYED}
    if not corrections:
        return calls, []
    current, replaced, moved = [], [], set()
    for call in calls:
        newest = call
        if call.ref in moved:
            continue
        while newest.outcome == DROPPED and (correction := corrections.get(newest.ref + AGAIN)) is not None:
            replaced.append(newest)
            moved.add(correction.ref)
            newest = correction
        if newest is not call:
            newest = RecordedCall.FromString(newest.SerializeToString())  # The caller owns the original.
            newest.id = call.id
        current.append(newest)
    return current, replaced


def may_correct(call: Call, record: Record, dropped: Collection[str]) -> bool:
    """Reports whether a call with other arguments replaces the record.

    A lenient call and a dropped name never stall on a finished record, so the code has already acted on its error.
    """
    return record.not_happened and (record.outcome == OPEN or (bool(call.strict) and record.name not in dropped))


def oldest_without_key(records: Iterable[Record]) -> Record | None:
    return next((record for record in records if record.future is None and not record.key), None)


def correction_advice(record: Record) -> str:
    """Returns the end of a stall reason that explains how to correct the record's arguments, if that is possible."""
    if record.kind not in KEYED or not (record.outcome == OPEN or record.unknown_outcome):
        return ""
    return (
        f"; if the arguments of {record.ref} were wrong and the call had no effect, record that with "
        "`pawl execution resolve --not-happened`"
    )
