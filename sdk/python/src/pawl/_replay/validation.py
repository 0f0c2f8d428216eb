"""Decodes requests and callbacks, and rejects invalid ones before the function sees them."""

import contextvars
import json
from collections.abc import Callable
from dataclasses import dataclass
from heapq import heappop
from typing import Any

from pawl._envelope import decode_unwrapped, split_object
from pawl._errors import PayloadError
from pawl._field_history import parse_history, renamed_fields
from pawl._payload import Decoder, explain, shorten
from pawl._replay.arrivals import Arrivals
from pawl._replay.journal import Journal
from pawl._replay.outbox import Queue
from pawl._replay.records import MESSAGE_WAITS, OPEN, REQUEST, Record
from pawl._values.tags import TAGS_KEY
from pawl.api.v1.function_pb2 import CallNote


@dataclass
class Validation:
    """Validates the next result. It is a runnable item, because validators must not run on the I/O thread."""

    journal: Journal
    outbox: Queue
    arrivals: Arrivals
    decoder: Decoder
    stall: Callable[[str, bool], None]
    inline = True

    def resume(self) -> None:
        record = self.journal.results[0][1]
        if record.result_history and (problem := renamed_output(record, self.decoder, owns=True)):
            self.stall(problem, True)  # Corrected code accepts or rejects the message.
            return
        record.unvalidated = False
        note = CallNote(ref=record.ref, kind=CallNote.ACCEPTED)
        try:
            contextvars.Context().run(decode_message, record, self.decoder)
        except BaseException as error:  # A validator may raise anything, and the sender must not stall the function.
            note.kind = CallNote.REJECTED_SIGNAL
            note.reason = shorten(str(error)) if isinstance(error, PayloadError) else explain(error)
            heappop(self.journal.results)
            record.outcome, record.entry, record.output, record.request = OPEN, 0, "", ""
            record.arrival, record.deliver_at, self.arrivals.unreported = 0, 0, True
            self.journal.open[record.ref] = record
        self.outbox.appendleft(note)


def renamed_output(record: Record, decoder: Decoder, owns: bool) -> str:
    """Explains why the decoder would misread an output that has a history, or returns the empty string."""
    history, text = parse_history(record.result_history, decoder, owns), record.output
    if not history.may_apply_to(text):
        return ""
    data = json.loads(text).get("payload") if record.kind == REQUEST else decoder.parse(text)
    if not (problem := renamed_fields(data, history)):
        return ""
    subject = "payload" if record.kind in MESSAGE_WAITS else "result"
    return f"the {subject} of {record.ref} was written for other code: {problem}"


def decode_message(record: Record, decoder: Decoder) -> tuple[Any, str]:
    """Returns the value of a signal, request or callback, and a payload from which Decoder.parse reads its JSON."""
    text = record.output
    if record.kind == REQUEST:
        members = split_object(text)
        if (text := members.get("payload", "null")) != "null":
            value = decode_unwrapped(decoder, text, members.get(TAGS_KEY, ""))
            return value, text if text[0] == "{" else '{"result":' + text + "}"
    elif text != '{"result":null}':
        return decoder.decode(text), text
    try:
        return decoder.exact("null"), '{"result":null}'
    except PayloadError:  # For a type that excludes None, null means that the sender passed no payload.
        return decoder.exact("{}"), "{}"
