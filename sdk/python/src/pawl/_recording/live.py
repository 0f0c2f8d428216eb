"""Runs the live steps of a replay in this process."""

import asyncio
import contextvars
import functools
import inspect
import os
import uuid
from collections.abc import Awaitable
from typing import Any

from pawl._context import current_context
from pawl._error_report import error_output, error_reason
from pawl._recording.file import Recording
from pawl._replay.records import Call
from pawl._resources import Resources, current_resources
from pawl._threads import log, start_loop
from pawl._worker.attempt import Attempt, Recorder, current_attempt
from pawl._worker.job import StepCode
from pawl.api.v1.function_pb2 import RecordedCall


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
            value = asyncio.run_coroutine_threadsafe(_result_of(value), _loop(os.getpid())).result()
        return step.signature.result.encode(value)

    context = contextvars.Context() if call.closure is None else call.closure.context.copy()
    try:
        return RecordedCall(ref=ref, outcome=RecordedCall.COMPLETED, output=context.run(run))
    except Exception as error:
        log.warning("the live step %s failed", ref, exc_info=error)
        output, reason = error_output(error, stack=True), error_reason(error, causes=True)
        return RecordedCall(ref=ref, outcome=RecordedCall.FAILED, output=output, reason=reason)


async def _result_of(awaitable: Awaitable[Any]) -> Any:
    return await awaitable


@functools.cache
def _loop(pid: int) -> asyncio.AbstractEventLoop:
    """Returns one loop for all replays of a process, because an HTTP client binds its connections to a loop."""
    return start_loop("pawl-live-steps")
