"""The values that a client returns."""

import json
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any, Self

from pawl.api.v1 import execution_pb2, schedule_pb2, stream_pb2, task_pb2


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

    @classmethod
    def _of(cls, t: task_pb2.Task) -> Self:
        names = t.id, t.execution_id, t.ref, t.name, t.kind, task_status_name(t.status)
        times = time_of(t, "started"), time_of(t, "ended")
        return cls(*names, t.retry + 1, t.reason, *times, object_of(t.input), object_of(t.output))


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
class WaitReason:
    """One reason why an execution or one of its tasks is waiting."""

    kind: str
    text: str
    ref: str
    until: datetime | None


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
