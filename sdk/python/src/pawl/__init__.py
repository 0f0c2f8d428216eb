"""Durable functions for Pawl. Declare them with `step` and `function`, and run them with `serve`."""

from pawl import aio
from pawl._calls import (
    after,
    canceled,
    compensate,
    continue_with,
    execution_id,
    now,
    random,
    receive,
    replaying,
    set_state,
    shield,
    since,
    sleep,
    sleep_until,
    uuid,
    wait_for,
)
from pawl._client.client import AsyncClient, Client
from pawl._client.execution import AsyncExecution, Execution
from pawl._client.records import Change, Chunk, ExecutionInfo, ScheduleInfo, TaskInfo, WaitReason
from pawl._errors import (
    AlreadyExists,
    BadSignal,
    CallError,
    Canceled,
    ClusterError,
    Conflict,
    Dropped,
    ExecutionFailed,
    Failure,
    LeaseLost,
    Misconfigured,
    NotFound,
    Overloaded,
    PawlError,
    PayloadError,
    PermissionDenied,
    RetryAfter,
    Snooze,
    StepFailed,
    Terminal,
    TimedOut,
    Unauthenticated,
    Unavailable,
)
from pawl._parallel import each, race, select, spawn
from pawl._replay.future import Future
from pawl._sealed import PayloadKeys, Sealed
from pawl._targets import (
    Function,
    Remote,
    Step,
    Target,
    declared,
    function,
    remote_function,
    remote_step,
    step,
    task,
    workflow,
)
from pawl._version import __version__
from pawl._worker.attempt import Attempt, attempt, emit, flush
from pawl._worker.check import Finding, check
from pawl._worker.worker import Worker, serve

__all__ = [
    "AlreadyExists", "AsyncClient", "AsyncExecution", "Attempt", "BadSignal", "CallError", "Canceled", "Change",
    "Chunk", "Client", "ClusterError", "Conflict", "Dropped", "Execution", "ExecutionFailed", "ExecutionInfo",
    "Failure", "Finding", "Function", "Future", "LeaseLost", "Misconfigured", "NotFound", "Overloaded", "PawlError",
    "PayloadError", "PayloadKeys", "PermissionDenied", "Remote", "RetryAfter", "ScheduleInfo", "Sealed", "Snooze",
    "Step", "StepFailed", "Target", "TaskInfo", "Terminal", "TimedOut", "Unauthenticated", "Unavailable",
    "WaitReason", "Worker", "__version__",
    "after", "aio", "attempt", "canceled", "check", "compensate", "continue_with", "declared", "each", "emit",
    "execution_id", "flush", "function", "now", "race", "random", "receive", "remote_function", "remote_step",
    "replaying", "select", "serve", "set_state", "shield", "since", "sleep", "sleep_until", "spawn", "step", "task",
    "uuid", "wait_for", "workflow",
]  # fmt: skip
