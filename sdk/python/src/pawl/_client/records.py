"""The values that a client returns."""

import json
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any, Self

from pawl._advice import Advice
from pawl.api.v1 import call_pb2, execution_pb2, schedule_pb2, stream_pb2, task_pb2


def time_of(message: Any, field: str) -> datetime | None:
    time: datetime | None = getattr(message, field).ToDatetime(UTC) if message.HasField(field) else None
    return time


def object_of(text: str) -> dict[str, Any]:
    value: dict[str, Any] = json.loads(text or "{}")
    return value


def status_name(status: int) -> str:
    return execution_pb2.Execution.Status.Name(status) if status else ""


def task_status_name(status: int) -> str:
    return task_pb2.Task.Status.Name(status) if status else ""


@dataclass(frozen=True)
class UncertainCall:
    """A call whose effect a person should check.

    Attributes:
        kind: UNKNOWN_OUTCOME, ASSUMED_RETRY, DIFFERENT_INPUT, IGNORED_REPEAT, REFUSED_REPEAT, UNREAD_CALLBACK,
            REMAINING_EFFECT, UNDELIVERED or DISCARDED.
        ref: The reference name of the call.
        name: The name of the step, task type or child.
        task_id: The call's task. It no longer exists after `continue_with` or a restart.
        idempotency_key: The key with which you can look up the effect in the other system.
    """

    kind: str
    ref: str
    name: str
    task_id: str
    idempotency_key: str

    @classmethod
    def _of(cls, call: call_pb2.UncertainCall) -> Self:
        return cls(call_pb2.UncertainCall.Kind.Name(call.kind), call.ref, call.name, call.task_id, call.idempotency_key)


@dataclass(frozen=True)
class MissingCompensation:
    """A remote call that has no compensation, although the owner of its step declares one.

    Attributes:
        ref: The reference name of the call.
        step: The name of the remote step.
        compensation: The name of the owner's compensation, which Pawl does not run for this call.
    """

    ref: str
    step: str
    compensation: str


@dataclass(frozen=True)
class ExecutionInfo:
    """An execution. The payloads are the stored objects, and are empty in search results."""

    id: str
    name: str
    version: int
    status: str
    """RUNNING, PAUSED, COMPLETED, FAILED, TIMED_OUT or TERMINATED."""
    reason: str
    created: datetime | None
    ended: datetime | None
    input: dict[str, Any]
    output: dict[str, Any]
    state: dict[str, Any]
    key: str
    correlation: str
    stalled: bool = False
    stall_reason: str = ""
    failed_compensations: int = 0
    changed_arguments: tuple[str, ...] = ()
    """The calls whose recorded result a replay has used for other arguments."""
    context: dict[str, str] = field(default_factory=dict)
    """The request context."""
    delayed_until: datetime | None = None
    """The time at which a delayed execution begins, or None once it has begun."""
    entity_key: str = ""
    """For a method, the key of the entity."""
    request_target_id: str = ""
    """For a request, the execution that has received it."""
    parked_calls: int = 0
    unknown_outcomes: int = 0
    """The number of calls that were dispatched, and whose result or terminal error the function never received."""
    assumed_retries: int = 0
    """The number of calls without a key that got the idempotency key of an earlier, equal call."""
    different_inputs: int = 0
    """The number of calls that joined an execution with another input."""
    uncertain_calls: tuple[UncertainCall, ...] = ()
    """The newest 100 uncertain calls of all kinds. It is empty in search results."""
    build: str = ""
    """The build that the execution is pinned to, if any."""
    forward_only: bool = False
    """Whether the execution has the rules of `pawl.durable`."""
    stalled_at: str = ""
    """The name of the step or child at which the execution is stalled, or "$function" for its own code."""
    canceled: bool = field(default=False, compare=False)
    """Whether the status is TERMINATED because of a cancellation, and no compensation has failed or remains."""
    caught_cancellations: int = field(default=0, compare=False)
    """The number of cancellations after which a forward-only function has made an unshielded call, or has returned."""
    application: str = field(default="", compare=False)
    """The named application that runs the function. It is empty until one of its workers has received the function."""
    missing_compensations: tuple[MissingCompensation, ...] = field(default=(), compare=False)
    """Up to 100 remote calls that are not undone. It is set once the execution is canceled, compensates or fails."""

    @classmethod
    def _of(cls, x: execution_pb2.Execution) -> Self:
        times = time_of(x, "created"), time_of(x, "ended")
        payloads = object_of(x.input), object_of(x.output), object_of(x.variables)
        head = x.id, x.definition, x.version, status_name(x.status), x.reason
        return cls(
            *head,
            *times,
            *payloads,
            x.key,
            x.correlation,
            x.stalled,
            x.stall_reason,
            x.failed_compensations,
            tuple(x.changed_arguments),
            dict(x.context),
            time_of(x, "delayed_until"),
            x.entity_key,
            x.request_target_id,
            x.parked_calls,
            x.unknown_outcomes,
            x.assumed_retries,
            x.different_inputs,
            tuple(map(UncertainCall._of, x.uncertain_calls)),
            x.build,
            x.forward_only,
            x.stalled_at,
            x.canceled,
            x.caught_cancellations,
            x.application,
            tuple(MissingCompensation(call.ref, call.step, call.compensation) for call in x.missing_compensations),
        )


@dataclass(frozen=True)
class TaskInfo:
    """One attempt of a task or a call. The payloads are the stored objects, and are empty in search results."""

    id: str
    execution_id: str
    ref: str
    name: str
    kind: str
    status: str
    attempt: int
    reason: str
    started: datetime | None
    ended: datetime | None
    input: dict[str, Any]
    output: dict[str, Any]
    key: str = ""
    """The option key of a function's call."""
    parked: bool = False
    may_repeat: str = ""
    """For a possible repeat, the reference name of the earlier call. See `Client.resume_as_new_work`."""

    @classmethod
    def _of(cls, t: task_pb2.Task) -> Self:
        names = t.id, t.execution_id, t.ref, t.name, t.kind, task_status_name(t.status)
        times = time_of(t, "started"), time_of(t, "ended")
        payloads = object_of(t.input), object_of(t.output)
        return cls(*names, t.retry + 1, t.reason, *times, *payloads, t.key, t.parked, t.may_repeat)


@dataclass(frozen=True)
class Chunk:
    """One value in the stream of an execution."""

    data: Any
    cursor: int
    """Pass it to `stream` to continue after this chunk."""
    ref: str
    task_id: str
    attempt: int
    first: bool
    """The first chunk of one run of a step. Earlier chunks with the same ref come from a run that failed."""
    missed: int
    """The number of chunks just before this one that were deleted because of the size limit."""
    time: datetime | None

    @classmethod
    def _of(cls, c: stream_pb2.Chunk) -> Self:
        return cls(json.loads(c.data), c.cursor, c.ref, c.task_id, c.attempt, c.first, c.missed, time_of(c, "time"))


@dataclass(frozen=True)
class Change:
    """One event of a watched execution."""

    kind: str
    """An event such as task_completed, or "state" for the current state at the start and after missed events."""
    status: str = ""
    """The execution's status, if it has changed."""
    task_id: str = ""
    ref: str = ""
    task_status: str = ""
    reason: str = ""
    time: datetime | None = None


@dataclass(frozen=True)
class Remedy:
    """The operations that apply to a stall or an unknown outcome in a forward-only execution.

    Attributes:
        execution_id: The execution to act on, which may be a descendant or the holder of a lock.
        call: The reference name of a stalled call, or the id of a call with an unknown outcome. It is empty if the
            function's own code is stalled.
        name: The name of the step or child.
        retry: Whether `Execution.retry` continues this work.
        actions: The keyword arguments that `Execution.resolve` accepts for the call, such as "again".
        idempotency_key: The key with which you can look up the effect in the other system.
        error: The type, message and stack of the last error, if there is one.
        call_id: The argument for `Execution.resolve`. Unlike a reference name, it never selects the call of a later
            round. It equals `call` if the server is too old to report it.
        result_shape: The result that the code expects, as text for a person. It is empty if the type is unknown, or
            if actions lacks "result".
    """

    execution_id: str
    call: str
    name: str
    retry: bool
    actions: tuple[str, ...]
    idempotency_key: str
    error: dict[str, Any] = field(hash=False)
    call_id: str = field(default="", compare=False)
    result_shape: str = field(default="", compare=False)

    @classmethod
    def _of(cls, r: execution_pb2.Remedy) -> Self:
        names = {number: name.lower() for name, number in execution_pb2.ResolveCallRequest.Action.items()}
        actions = tuple(names[action] for action in r.actions if action in names)
        error = object_of(r.error)
        return cls(
            r.execution_id,
            r.call,
            r.name,
            r.retry,
            actions,
            r.idempotency_key,
            error,
            r.call_id or r.call,
            r.result_shape,
        )


@dataclass(frozen=True)
class WaitReason:
    """One reason why an execution or one of its tasks is waiting."""

    kind: str
    text: str
    ref: str
    until: datetime | None
    remedy: Remedy | None = None
    advice: tuple[Advice, ...] = field(default=(), compare=False)
    """The CLI commands that the text recommends."""

    @classmethod
    def _of(cls, r: execution_pb2.WaitReason) -> Self:
        remedy = Remedy._of(r.remedy) if r.HasField("remedy") else None
        return cls(r.kind, r.text, r.ref, time_of(r, "until"), remedy, tuple(map(Advice._of, r.advice)))


@dataclass(frozen=True)
class ScheduleInfo:
    """A schedule and its registered document."""

    name: str
    paused: bool
    next_run: datetime | None
    document: dict[str, Any]

    @classmethod
    def _of(cls, s: schedule_pb2.Schedule) -> Self:
        return cls(s.name, s.paused, time_of(s, "next_run"), object_of(s.source))
