"""Calls, their records and their futures."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from contextvars import Context
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Protocol

from pawl._replay.scope import Address, Level, Scope, address_of
from pawl.api.v1 import function_pb2 as pb

if TYPE_CHECKING:
    from pawl._payload import Decoder
    from pawl._replay.branches import Branch

STEP, TASK, CHILD, START = pb.CALL_KIND_STEP, pb.CALL_KIND_TASK, pb.CALL_KIND_CHILD, pb.CALL_KIND_START
SLEEP, SIGNAL, VALUE, STATE = pb.CALL_KIND_SLEEP, pb.CALL_KIND_SIGNAL, pb.CALL_KIND_VALUE, pb.CALL_KIND_STATE
REQUEST, REPLY, CALLBACK, SEND = pb.CALL_KIND_REQUEST, pb.CALL_KIND_REPLY, pb.CALL_KIND_CALLBACK, pb.CALL_KIND_SEND
EFFECTS = frozenset((STEP, TASK, CHILD, START, SEND))
KEYED = frozenset((STEP, TASK))  # The key of such a call is a step key, which applies only within its execution.
CHILDREN = frozenset((CHILD, START))
DETACHED = frozenset((START, SEND))  # A function never interrupts or abandons these effects.
INBOX_WAITS = frozenset((SIGNAL, REQUEST))  # Dropping such a wait returns its message to the inbox.
MESSAGE_WAITS = INBOX_WAITS | {CALLBACK}
COMPENSATION, CANCELLATION = pb.CALL_KIND_COMPENSATION, pb.CALL_KIND_CANCELLATION
INSTANT = frozenset((VALUE, STATE, COMPENSATION, REPLY))

# The name of the recorded value that identifies a callback.
APPROVAL_PREFIX = "approval."  # A value with this prefix records that a tool call of an agent needed approval.
CALLBACK_ID = "callback.id"

FINISHED_RUN = "a recorded run of the agent"  # starts the reason for a stall, which pawl.check recognizes

PROTOCOL = 2
RULES_0_3, RULES_0_4, RULES_0_6 = pb.FUNCTION_RULES_V0_3, pb.FUNCTION_RULES_V0_4, pb.FUNCTION_RULES_V0_6
RULES = {"0.3": RULES_0_3, "0.4": RULES_0_4, "0.6": RULES_0_6}
# The values of the option message_order, with the server feature that each needs.
MESSAGE_ORDERS = {"arrival": "repairs", "code": "message_order"}

OPEN, COMPLETED, DROPPED = pb.RecordedCall.OPEN, pb.RecordedCall.COMPLETED, pb.RecordedCall.DROPPED
TIMED_OUT, CANCELED = pb.RecordedCall.TIMED_OUT, pb.RecordedCall.CANCELED

# The suffix of a wait that replaces a dropped one, and of a step with corrected arguments.
AGAIN = "__again"


class Stall(Exception):
    """The code does not match its records. The advice for the execution's rules ends the reason."""

    def __init__(self, reason: str, classic_advice: str = "", forward_advice: str = "") -> None:
        super().__init__(reason)
        self.classic_advice, self.forward_advice = classic_advice, forward_advice

    def explain(self, forward_only: bool) -> str:
        return f"{self}{self.forward_advice if forward_only else self.classic_advice}"


class Observer(Protocol):
    """Adds the rules of the agent adapters to a replay."""

    def observe(self, branch: Branch, call: Call, promise: Promise) -> None:
        """Receives each call after it has been matched or queued."""

    def verify(self, last_id: int) -> None:
        """Raises Stall unless the queued calls may be sent."""


@dataclass(frozen=True, slots=True)
class Closure:
    """The body of an inline step, with the context variables of its caller."""

    body: Callable[[], Any]
    context: Context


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
    strict: bool | None = None  # None follows the function's option.
    compensated_by: str = ""
    replaces: str = ""
    shielded: bool = False
    interrupted: bool = False
    handles_error: bool = False  # An exception was in flight, so this is probably clean-up code.
    queued: bool = False  # It is new, and has not been sent.
    local: bool = False  # It was sent with the request to run it on this worker.
    clock: float = 0  # the machine's clock at the call
    ref: str = ""
    refusal: str = ""  # If it is set, the call may use a record, but a new call stalls with this reason.
    key: str = ""
    domain: str = ""
    child: bool = False  # The registered compensation is a definition.
    request: str = ""  # the request that a reply answers
    rejects: bool = False
    validated: bool = False
    decoder: Decoder | None = None  # validates the result of a wait for a request or a callback
    replies_on_read: bool = False
    closure: Closure | None = None
    conflict: pb.NewCall.KeyConflict = pb.NewCall.JOIN
    repeats: str = ""  # the previous call with the same step key
    may_repeat: str = ""  # an unused record that may be the same work; see PossibleRepeats
    moved_value: bool = False
    out_of_reach: str = ""  # an equal record that probably belongs to a later item; see Reach
    scope: Scope | None = None  # None if the branch is unknown
    joined: bool = False
    seen_failure: int = 0
    handler: bool = False
    position: int = 0  # the matcher's position at a new effect
    work_digest: int = 0  # If set, it replaces the digest in the search for a repeat of an unknown outcome.
    repeat_advice: str = ""  # If set, it is the remedy in the stall for such a repeat.
    ref_tag: str = ""  # ends the reference name of a new call; matching ignores it
    raise_errors: bool = False
    read_only: bool = False
    after_new_field: bool = False
    serial: int = 0  # increases in the order in which the code makes its calls
    location: str = ""  # the application's source line
    fields: str = ""  # the declaration of the type of a signal or a callback
    foreign: bool = False  # Another program declares the result, so the caller's type may be a partial model.
    # These three are set only if the call may match a record that lacks its optional fields.
    arguments: Any = None  # the value that input encodes
    with_defaults: Callable[[Any], Any] | None = None  # adds the defaults of the parameters to arguments
    decode: Callable[[str], Any] | None = None  # decodes an input as the target does

    @property
    def address(self) -> Address:
        return () if self.scope is None else self.scope.address

    def needs_interaction(self) -> bool:
        """Reports whether a server without the feature "interaction" would refuse the call or ignore an option."""
        if self.kind in (CHILD, START):
            return bool(self.key or self.millis or self.compensated_by)
        return self.kind >= REQUEST or self.child or bool(self.domain)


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
    request: str = ""  # the request that the call has received or answered
    unvalidated: bool = False
    path: tuple[Level, ...] = ()
    address: Address = ()
    key: str = ""  # the step key
    strict: bool = False
    unknown_outcome: bool = False
    refused: bool = False
    retried: bool = False
    after_failure: bool = False
    handler: bool = False
    orphaned: bool = False  # The record of the call that follows this value is missing or out of order.
    held: bool = False
    undecided: bool = False
    same_as: str = ""
    arrival: int = 0
    deliver_at: int = 0
    overtaken: bool = False
    order_fixed: bool = False  # A wait has returned the result without yielding, so it must not be reordered.
    result_history: str = ""
    keeps_signal: bool = False  # The wait has timed out with an unreadable signal, and no effect has followed.
    listed_as_bad: bool = False  # This run has reported that the signal does not fit its type.
    input: str = ""  # empty unless the read has asked for inputs
    parsed_input: Any = None
    child_key: str = ""
    not_happened: bool = False  # An operator has recorded that the step had no effect.
    earlier_error: str = ""
    after_new_field: bool = False

    @classmethod
    def load(cls, call: pb.RecordedCall) -> Record:
        record = cls(call.ref, call.kind, call.name, call.digest, call.compensation, call.id)
        record.take_result(call)
        record.compensated_by, record.changed_arguments = call.compensated_by, call.changed_arguments
        record.strict, record.retried, record.after_new_field = call.strict, call.retried, call.after_new_field
        if text := call.input:
            record.input, record.child_key = text, call.child_key
        if record.kind in KEYED:
            record.key = call.key
        if call.after_failure:
            record.after_failure, record.handler = True, call.handler
        elif call.orphaned:
            record.orphaned = True
        if record.outcome != COMPLETED:
            record.held, record.not_happened = call.held, call.not_happened
            if call.undecided:  # It has never run, so the code may skip it.
                record.undecided = record.after_failure = record.handler = True
        if levels := call.branch:
            record.path = tuple(Level(x.id, x.opened_after, x.item, x.items, x.started_after) for x in levels)
            record.address = address_of(record.path)
        return record

    def take_result(self, call: pb.RecordedCall) -> None:
        self.outcome, self.entry, self.output, self.reason = call.outcome, call.entry, call.output, call.reason
        self.arrival, self.deliver_at = call.arrival, call.deliver_at
        if self.outcome != COMPLETED:
            self.unknown_outcome, self.refused = call.unknown_outcome, call.refused
            self.keeps_signal, self.earlier_error = call.keeps_signal, call.earlier_error
        else:
            self.same_as, self.result_history = call.same_as, call.result_history
        if self.kind in MESSAGE_WAITS or self.kind == REPLY:
            self.request, self.unvalidated = call.request, call.unvalidated and call.outcome == COMPLETED
            self.overtaken = call.overtaken

    @property
    def order(self) -> tuple[int, int]:
        """The key by which results are delivered."""
        return self.deliver_at or self.entry, self.arrival

    def __lt__(self, other: Record) -> bool:
        return self.order < other.order

    def holds_message(self) -> bool:
        return self.kind in MESSAGE_WAITS and self.outcome == COMPLETED


@dataclass(slots=True)
class Interrupt:
    """A request not to start a recorded call."""

    ref: str


def is_ordered(call: Call | Record) -> bool:
    """Reports whether the place of a call counts in a comparison of two versions of the code."""
    return call.kind not in INSTANT or (call.kind == VALUE and call.name in ("now", "uuid", "random", CALLBACK_ID))


def work_of(call: Call | Record) -> tuple[str, int]:
    """Returns the name and the kind of an effect. A task counts as a step, and a detached start as a child."""
    return call.name, STEP if call.kind == TASK else CHILD if call.kind == START else call.kind


def first_unused(records: deque[Record]) -> Record | None:
    while records and records[0].future is not None:
        records.popleft()
    return records[0] if records else None


def older(a: Record | None, b: Record | None) -> Record | None:
    return b if a is None or (b is not None and b.id < a.id) else a


class Promise:
    """The result of a call or of a branch."""

    __slots__ = (
        "branch",
        "call",
        "callback",
        "dropped",
        "ended",
        "error",
        "last_read",
        "lost",
        "min_order",
        "opens_scope",
        "owner",
        "polled_after",
        "reads",
        "record",
        "returnable",
        "scope",
        "serial",
        "taken",
        "value",
        "waiters",
    )

    def __init__(self, call: Call | None = None, record: Record | None = None, branch: Branch | None = None) -> None:
        self.call = call
        self.record = record
        self.branch = branch
        self.scope = None if call is None else call.scope
        self.opens_scope = False  # The scope ends with this promise.
        self.value: Any = None
        self.error: BaseException | None = None
        self.dropped = False
        self.lost = False  # The code has waited for several promises, and another one ended first.
        self.taken = False  # A wait has returned this promise; see Arrivals.
        self.last_read: Record | None = None  # for a branch: the result that it has read last
        self.returnable: Promise | None = None  # for a canceled task: its only wait, if no code has seen it finish
        self.reads = 0  # the number of times that the code has obtained the result, or has seen that it is ready
        # For an inbox wait: the highest delivered order when the code last continued without its result.
        self.min_order: tuple[int, int] | None = None
        self.polled_after = 0  # for an inbox wait: the serial of the newest wait for its name at the last poll
        self.serial = 0  # the order of creation
        self.ended = 0  # the order of ending; 0 while the promise is open
        self.owner: Branch | None = None  # cancels the promise when it is canceled; None once the result is final
        self.waiters: list[Branch] = []
        self.callback: Callable[[], object] | None = None

    @property
    def reads_inbox(self) -> bool:
        return self.record is not None and self.record.kind in INBOX_WAITS

    def disown(self) -> None:
        if self.owner is not None:
            del self.owner.owned[self]
            self.owner = None
