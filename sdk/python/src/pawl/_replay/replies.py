"""Detects code that would reverse the recorded answer to a request, which its caller has already received."""

from collections.abc import Collection

from pawl._payload import digest
from pawl._replay.records import Call, Record

_ADVICE = "guard the change with pawl.since, or give the function a new version"


class Replies:
    """Tracks the recorded replies and rejections that a run has not repeated yet."""

    def __init__(self, dropped: Collection[str]) -> None:
        self._dropped = dropped
        self._successes: set[str] = set()  # request ids
        self._rejections: dict[str, Record] = {}  # by request id
        self._reversal = ""

    @property
    def unused(self) -> bool:
        return bool(self._successes or self._rejections)

    def load(self, record: Record) -> None:
        if record.name.removeprefix("reply.") in self._dropped:
            return
        if record.digest == reply_digest(record.request, rejects=True):
            self._rejections[record.request] = record
        else:
            self._successes.add(record.request)

    def use(self, call: Call) -> None:
        if not call.rejects:
            self._successes.discard(call.request)
        elif self._rejections.pop(call.request, None) is None and call.request in self._successes:
            request = f"{call.name.removeprefix('reply.')} ({call.request})"
            self._reversal = f"the function rejects the request {request}, which has a successful reply; {_ADVICE}"

    def problem(self, last_id: int) -> str:
        """Returns the reason for a stall, once the run should have used all records up to last_id."""
        if (record := next(iter(self._rejections.values()), None)) is not None and record.id <= last_id:
            id, name = record.request, record.name.removeprefix("reply.")
            return f"the execution has rejected the request {name} ({id}), but this run does not; {_ADVICE}"
        return self._reversal


def reply_digest(request: str, rejects: bool) -> int:
    return digest(f"{request}\nrejected" if rejects else request)
