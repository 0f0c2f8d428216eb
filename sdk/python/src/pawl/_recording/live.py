"""Runs the live steps of a replay in this process."""

import asyncio
import contextvars
import inspect
import uuid
from collections.abc import Awaitable
from typing import Any

from pawl._context import current_context
from pawl._error_report import error_output, error_reason
from pawl._recording.file import Recording
from pawl._replay.records import Call
from pawl._resources import Resources, current_resources
from pawl._threads import engine, log
from pawl._worker.attempt import Attempt, Recorder, current_attempt
from pawl._worker.job import StepCode
from pawl.api.v1.function_pb2 import RecordedCall


class _BlockedLoop(RuntimeError):
    """The caller of the replay blocks the event loop that a live step needs."""


def run_live(step: StepCode, call: Call, ref: str, recording: Recording, resources: Resources) -> RecordedCall:
    """Runs one attempt with a new idempotency key, and returns its outcome."""
    attempt = Attempt(recording.id, "local", step.name, ref, 1, 0, str(uuid.uuid4()), {}, Recorder())
    attempt.context, attempt._closure = recording.context, call.closure

    def run() -> str:
        current_attempt.set(attempt)
        current_context.set(attempt.context)
        current_resources.set(resources)
        value = step.body(**step.signature.arguments(call.input))
        if inspect.isawaitable(value):
            value = _await_on_step_loop(value)
        return step.signature.result.encode(value)

    context = contextvars.Context() if call.closure is None else call.closure.context.copy()
    try:
        return RecordedCall(ref=ref, outcome=RecordedCall.COMPLETED, output=context.run(run))
    except _BlockedLoop:
        raise
    except Exception as error:
        log.warning("the live step %s failed", ref, exc_info=error)
        output, reason = error_output(error, stack=True), error_reason(error, causes=True)
        return RecordedCall(ref=ref, outcome=RecordedCall.FAILED, output=output, reason=reason)


async def _result_of(awaitable: Awaitable[Any]) -> Any:
    return await awaitable


def _await_on_step_loop(awaitable: Awaitable[Any]) -> Any:
    """Uses the same event loop as the workers of this process, so that they can share a connection pool."""
    shared = engine().last_step_loop
    loop = (shared if shared is not None and shared.loop.is_running() else engine().step_loop()).loop
    if loop is asyncio._get_running_loop():
        if inspect.iscoroutine(awaitable):
            awaitable.close()
        raise _BlockedLoop("pawl.replay would block the event loop of its live steps; call it with asyncio.to_thread")
    return asyncio.run_coroutine_threadsafe(_result_of(awaitable), loop).result()
