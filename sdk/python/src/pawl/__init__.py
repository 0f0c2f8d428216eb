"""Durable functions for Pawl. Declare them with `step` and `durable`, and run them with `serve`."""

from pawl import aio
from pawl._advice import Advice
from pawl._callbacks import Callback, CallbackFuture, callback
from pawl._calls import (
    Signal,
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
    use_context,
    uuid,
    wait_for,
)
from pawl._client.client import AsyncClient, Client
from pawl._client.compensations import RemainingCompensation
from pawl._client.execution import AsyncExecution, Execution
from pawl._client.records import (
    Change,
    Chunk,
    ExecutionInfo,
    MissingCompensation,
    Remedy,
    ScheduleInfo,
    TaskInfo,
    UncertainCall,
    WaitReason,
)
from pawl._context import context
from pawl._durable import durable
from pawl._effects import RemainingEffect
from pawl._endpoints import Endpoint
from pawl._entities import EntityRef, delete_entity, entity, entity_key, ref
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
    NoNamespace,
    NotFound,
    Overloaded,
    PawlError,
    PayloadError,
    PermissionDenied,
    QuotaExceeded,
    RetryAfter,
    Snooze,
    StepFailed,
    Terminal,
    TimedOut,
    Unauthenticated,
    Unavailable,
)
from pawl._in_function import in_function, raises, terminal_errors
from pawl._inline import InlineStep, inline_step
from pawl._parallel import each, race, select, spawn
from pawl._plans import PlannedCall, RepairGroup, RepairPlan
from pawl._recording.outcome import Replay, ReplayCall
from pawl._recording.player import replay
from pawl._replay.future import Future
from pawl._requests import Request, RequestType, request
from pawl._resources import resource
from pawl._sealed import PayloadKeys, Sealed
from pawl._serverless.handlers import asgi_handler, lambda_handler
from pawl._step_defaults import Retries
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
from pawl._triggers import Cron, Event
from pawl._untracked import untracked
from pawl._version import __version__
from pawl._worker.attempt import Attempt, TaskLogHandler, attempt, checkpoint, emit, flush, last_checkpoint
from pawl._worker.check import Finding, check
from pawl._worker.registration import register
from pawl._worker.stall import Stall
from pawl._worker.worker import Worker, serve

__all__ = [
    "Advice", "AlreadyExists", "AsyncClient", "AsyncExecution", "Attempt", "BadSignal", "CallError", "Callback",
    "CallbackFuture",
    "Canceled", "Change", "Chunk", "Client", "ClusterError", "Conflict", "Cron", "Dropped", "Endpoint", "EntityRef",
    "Event", "Execution", "ExecutionFailed", "ExecutionInfo", "Failure", "Finding", "Function", "Future", "InlineStep",
    "LeaseLost", "Misconfigured", "MissingCompensation", "NoNamespace", "NotFound", "Overloaded", "PawlError",
    "PayloadError", "PayloadKeys",
    "PermissionDenied", "PlannedCall", "QuotaExceeded", "RemainingCompensation", "RemainingEffect", "Remedy",
    "Remote", "RepairGroup", "RepairPlan", "Replay", "ReplayCall", "Request",
    "RequestType", "Retries", "RetryAfter", "ScheduleInfo", "Sealed", "Signal", "Snooze", "Stall", "Step", "StepFailed",
    "Target", "TaskInfo", "TaskLogHandler", "Terminal", "TimedOut", "Unauthenticated", "Unavailable", "UncertainCall",
    "WaitReason", "Worker", "__version__", "after", "aio", "asgi_handler",
    "attempt", "callback", "canceled", "check", "checkpoint",
    "compensate", "context", "continue_with", "declared", "delete_entity", "durable", "each", "emit", "entity",
    "entity_key", "execution_id", "flush", "function", "in_function", "inline_step", "lambda_handler",
    "last_checkpoint", "now", "race", "raises", "random",
    "receive", "ref", "register", "remote_function", "remote_step", "replay", "replaying", "request", "resource",
    "select", "serve", "set_state", "shield", "since", "sleep", "sleep_until", "spawn", "step", "task",
    "terminal_errors", "untracked", "use_context", "uuid", "wait_for", "workflow",
]  # fmt: skip
