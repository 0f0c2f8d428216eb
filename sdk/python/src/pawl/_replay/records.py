"""Calls, their records and their futures."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from pawl.api.v1 import function_pb2 as pb

if TYPE_CHECKING:
    from pawl._replay.branches import Branch

STEP, TASK, CHILD, START = pb.CALL_KIND_STEP, pb.CALL_KIND_TASK, pb.CALL_KIND_CHILD, pb.CALL_KIND_START
SLEEP, SIGNAL, VALUE, STATE = pb.CALL_KIND_SLEEP, pb.CALL_KIND_SIGNAL, pb.CALL_KIND_VALUE, pb.CALL_KIND_STATE
EFFECTS = frozenset((STEP, TASK, CHILD, START))
COMPENSATION, CANCELLATION = pb.CALL_KIND_COMPENSATION, pb.CALL_KIND_CANCELLATION
INSTANT = frozenset((VALUE, STATE, COMPENSATION))

PROTOCOL = 2

OPEN, COMPLETED, DROPPED = pb.RecordedCall.OPEN, pb.RecordedCall.COMPLETED, pb.RecordedCall.DROPPED
TIMED_OUT, CANCELED = pb.RecordedCall.TIMED_OUT, pb.RecordedCall.CANCELED

# The suffix of a wait that replaces a dropped one.
AGAIN = "__again"


class Stall(Exception):
    """The code does not match its records."""


@dataclass(slots=True)
class Call:
    """A call as the function makes it."""

    kind: pb.CallKind
    name: str
    input: str = ""
    digest: int = 0
    was: tuple[str, ...] = ()
    version: int = 0
    millis: int = 0
    until: int = 0  # Unix milliseconds
    strict: bool = False
    compensated_by: str = ""
    replaces: str = ""
    shielded: bool = False
    interrupted: bool = False
    handles_error: bool = False  # An exception was in flight, so this is probably clean-up code.
    queued: bool = False  # It is new, and has not been sent.
    clock: float = 0  # the machine's clock at the call
    ref: str = ""
    refusal: str = ""  # If it is set, the call may use a record, but a new call stalls with this reason.


@dataclass(slots=True, eq=False)
class Record:
    """A call that the server has recorded, or that is about to be sent."""

    ref: str
    kind: pb.CallKind
    name: str
    digest: int = 0
    compensation: bool = False
    id: int = 0
    outcome: int = OPEN
    entry: int = 0
    output: str = ""
    reason: str = ""
    future: Promise | None = None  # set when this run makes the call
    dropped: bool = False  # by this run
    delivered: bool = False
    compensated_by: str = ""
    changed_arguments: bool = False  # The server has that note.
    place: int = 0  # see Order
    guess: Call | None = None  # the call with other arguments that has taken the record by its place
    misplaced: str = ""  # the change that makes that match invalid

    def take_result(self, call: pb.RecordedCall) -> None:
        self.outcome, self.entry, self.output, self.reason = call.outcome, call.entry, call.output, call.reason

    def holds_signal(self) -> bool:
        return self.kind == SIGNAL and self.outcome == COMPLETED


@dataclass(slots=True)
class Interrupt:
    """A request not to start a recorded call."""

    ref: str


def is_ordered(call: Call | Record) -> bool:
    """Reports whether the place of a call counts in a comparison of two versions of the code."""
    return call.kind not in INSTANT or (call.kind == VALUE and call.name in ("now", "uuid", "random"))


class Promise:
    """The result of a call or of a branch."""

    __slots__ = (
        "branch",
        "call",
        "callback",
        "dropped",
        "ended",
        "error",
        "lost",
        "owner",
        "record",
        "serial",
        "value",
        "waiters",
    )

    def __init__(self, call: Call | None = None, record: Record | None = None, branch: Branch | None = None) -> None:
        self.call = call
        self.record = record
        self.branch = branch
        self.value: Any = None
        self.error: BaseException | None = None
        self.dropped = False
        self.lost = False  # The code has waited for several promises, and another one ended first.
        self.serial = 0  # the order of creation
        self.ended = 0  # the order of ending; 0 while the promise is open
        self.owner: Branch | None = None  # cancels the promise when it is canceled; None once the result is final
        self.waiters: list[Branch] = []
        self.callback: Callable[[], object] | None = None

    def disown(self) -> None:
        if self.owner is not None:
            del self.owner.owned[self]
            self.owner = None
