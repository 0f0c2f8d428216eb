"""A leased task, and the execution of a step."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import inspect
import math
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from types import CoroutineType
from typing import TYPE_CHECKING, Any

from pawl._context import current_context, worker_namespace
from pawl._error_report import error_output, error_reason
from pawl._errors import (
    ClusterError,
    Defect,
    DefectAfterEffect,
    Exhausted,
    Failure,
    LeaseLost,
    PayloadError,
    RetryAfter,
    Snooze,
    Terminal,
    cluster_error,
)
from pawl._field_history import OutdatedWorker, history_in, step_input
from pawl._payload import LossyValue, Signature, TooLarge, encode, explain, message_of
from pawl._replay.invocation import Code
from pawl._replay.records import RULES_0_6
from pawl._resources import current_resources
from pawl._threads import run_in_thread
from pawl._tracing import NO_TRACE, TraceContext, attach_trace
from pawl._worker import middleware
from pawl._worker.attempt import Attempt, current_attempt, mask_callback_urls
from pawl.api.v1.function_pb2 import FUNCTION_RULES_UNSPECIFIED, FunctionRules
from pawl.api.v1.worker_pb2 import FailReport, ProgressReport, Report, ReturnReport

if TYPE_CHECKING:
    from pawl._worker.driver import Driver
    from pawl._worker.work_stream import WorkStream

STEP_TASK = "pawl.step"  # the name of the asyncio task of an async def step


@dataclass(slots=True)
class Completion:
    """The result of a task. It is not a CompleteReport, because a local step's result travels in another message."""

    output: str


# The outcome of a task, as the worker reports it.
Verdict = Completion | FailReport | ProgressReport | ReturnReport


class _CodeMismatch(Terminal):
    """The step's code does not fit its input or its result. A function waits for a deployment; other callers fail."""


class _UnusableResult(_CodeMismatch):
    """The body has returned, but its result cannot be stored. The call of a function is parked; other callers fail."""


class _Outdated(Failure):
    """The step has not run, because it would drop an argument. The server dispatches the same attempt again."""


@dataclass(frozen=True)
class StepCode:
    """A step as a worker runs it."""

    name: str
    body: Callable[..., Any]
    signature: Signature
    asynchronous: bool
    inline: bool = False  # The body calls the closure of the current attempt.
    mocked: bool = False
    shared: bool = False
    timeout: float = math.inf  # the shortest declared timeout, in seconds


@dataclass(slots=True, eq=False)
class Job:
    """A lease that the worker holds. Only the I/O thread changes it."""

    code: StepCode | Code
    attempt: Attempt
    input: str
    lease_seconds: float  # 0 if the lease never expires
    wraps: bool = True  # The caller knows how the SDKs wrap payloads.
    replay: bool = False
    inline: bool = False  # The task is a queued call of an inline step.
    value_seed: bytes = b""
    entity_state: str = ""
    field_origins: str = ""
    rules: FunctionRules = FUNCTION_RULES_UNSPECIFIED  # of the execution
    first_checkpoint: str = ""  # the checkpoint with which the step started
    trace: TraceContext = NO_TRACE
    queued_call: bool = False  # A function called the step through its queue, possibly from other code.
    caller: Driver | None = None  # set for a local step
    driver: Driver | None = None  # set when a function has started
    renew_at: float = math.inf
    since: float = 0  # the monotonic time of the lease's arrival, or of the request for a local step
    timeout: float = math.inf  # as in StepCode
    waited: float = 0  # the seconds in the backlog, and in the wait for a thread or the event loop
    renewing: bool = False
    unconfirmed: bool = False  # The step starts when a renewal has confirmed its lease.
    lost: bool = False  # Nobody accepts the result.
    task: asyncio.Task[None] | None = None  # of an async def step
    release: Callable[[], object] | None = None  # lets the function unload after its closure has ended

    def report(self, verdict: Verdict) -> Report:
        report = Report(task_id=self.attempt.task_id, lease=self.attempt.lease)
        if isinstance(verdict, Completion):
            report.complete.SetInParent()
            report.complete.output = verdict.output
        elif isinstance(verdict, FailReport):
            report.fail.CopyFrom(verdict)
        elif isinstance(verdict, ReturnReport):
            getattr(report, "return").SetInParent()
        else:
            report.progress.CopyFrom(verdict)
        return report

    def stop(self, lost: bool) -> None:
        """Asks a running step to return."""
        first, self.attempt.stopping = not self.attempt.stopping, True
        if lost:
            self.lost = self.attempt._ended = True
            if (notify := self.attempt._on_lease_lost) is not None:
                notify()
            if self.attempt._emitter is not None:
                self.attempt._emitter.fail(cluster_error("stale_lease", "the step has lost its lease"))
            if self.attempt._checkpoint_writer is not None:
                self.attempt._checkpoint_writer.close()
        if first and (task := self.task) is not None and not task.get_loop().is_closed():
            task.get_loop().call_soon_threadsafe(task.cancel)


def start_step(work_stream: WorkStream, job: Job, code: StepCode) -> None:
    """Runs the body of a step, and then calls work_stream.finish on the I/O thread, unless the job is taken back."""
    attempt, closure = job.attempt, job.attempt._closure
    attempt.step_domain, job.first_checkpoint = work_stream.options.step_domain, attempt._checkpoint
    work_stream.running_steps.add(job)
    if closure is None:
        context = work_stream.step_context.copy()
    else:
        context = closure.context.copy()
        context.run(current_resources.set, work_stream.options.resources)
        context.run(worker_namespace.set, work_stream.channel.settings.namespace)
    if not (inspect.iscoroutinefunction(closure.body) if closure and code.inline else code.asynchronous):
        work_stream.handover.offer(job, True)
        run_in_thread(functools.partial(context.run, _run, work_stream, job, code))
    elif (mailbox := work_stream.handover.loop_for(attempt.step)).loop.is_closed():
        verdict = _failure(work_stream, job, RuntimeError("the worker's event loop is closed"))
        _conclude(work_stream, job, verdict, work_stream.engine.post)
    else:
        work_stream.handover.offer(job, False)
        work_stream.engine.post_to(mailbox, context.run, _create_task, work_stream, job, code)


def _run(work_stream: WorkStream, job: Job, code: StepCode) -> None:
    if not work_stream.handover.claim(job):
        return
    try:
        arguments = _prepare(job, code)
        if layers := work_stream.options.middleware:
            body = functools.partial(_call_body, work_stream, job, code, arguments)
            value = middleware.run_sync(layers, body, lambda: work_stream.handover.loop_for(job.attempt.step))
        else:
            value = _call_body(work_stream, job, code, arguments)
        verdict = _success(work_stream, job, code, value)
    except BaseException as error:
        verdict = _failure(work_stream, job, error)
    _conclude(work_stream, job, verdict, work_stream.engine.post_result)


def _call_body(work_stream: WorkStream, job: Job, code: StepCode, arguments: dict[str, Any]) -> Any:
    value = code.body(**arguments)
    if code.inline and inspect.isawaitable(value):
        return _await_on(work_stream.handover.loop_for(job.attempt.step).loop, job, value)
    if isinstance(value, CoroutineType):  # A decorator hides an async def body.
        return asyncio.run_coroutine_threadsafe(value, work_stream.handover.loop_for(job.attempt.step).loop).result()
    return value


def _create_task(work_stream: WorkStream, job: Job, code: StepCode) -> None:
    asyncio.get_running_loop().create_task(_run_async(work_stream, job, code), name=STEP_TASK)


async def _run_async(work_stream: WorkStream, job: Job, code: StepCode) -> None:
    if not work_stream.handover.claim(job):
        return
    try:
        job.task = asyncio.current_task()
        if job.attempt.stopping:
            raise asyncio.CancelledError
        arguments = _prepare(job, code)
        if layers := work_stream.options.middleware:
            value = await middleware.run_async(layers, functools.partial(code.body, **arguments))
        else:
            value = await code.body(**arguments)
        verdict = _success(work_stream, job, code, value)
    except BaseException as error:
        verdict = _failure(work_stream, job, error)
    job.task = None
    _conclude(work_stream, job, verdict, work_stream.engine.post)


def _await_on(loop: asyncio.AbstractEventLoop, job: Job, awaitable: Awaitable[Any]) -> Any:
    """Blocks until the awaitable has ended on the loop. Stopping the job cancels it."""

    async def run() -> tuple[Any, BaseException | None]:
        job.task = asyncio.current_task()
        if job.attempt.stopping and job.task is not None:
            job.task.cancel()
        try:
            return await awaitable, None
        except BaseException as error:  # A task that raises SystemExit would stop the loop.
            return None, error
        finally:
            job.task = None

    value, error = asyncio.run_coroutine_threadsafe(run(), loop).result()
    if error is not None:
        raise error
    return value


def _prepare(job: Job, code: StepCode) -> dict[str, Any]:
    """Sets the context variables of the attempt, and returns its arguments."""
    attempt, name = job.attempt, job.attempt.step
    current_attempt.set(attempt)
    if current_context.get() is not attempt.context:
        current_context.set(attempt.context)
    attach_trace(job.trace)
    if attempt.ref == "$function":
        raise _CodeMismatch(f"{name} is a durable function; declare it with @pawl.function", type="Error")
    text = job.input
    try:
        if job.field_origins:
            text = step_input(code.signature, text, history_in(job.field_origins))
        if job.queued_call:
            require_known_keys(name, code.signature, text)
        return code.signature.arguments(text)
    except OutdatedWorker as error:
        raise _Outdated(str(error), type="Error") from None
    except PayloadError as error:
        raise _CodeMismatch(f"input: {error}", type="Error") from None


def require_known_keys(step: str, signature: Signature, text: str) -> None:
    """Raises PayloadError if the input of a step has an argument that no parameter receives."""
    if unknown := signature.unknown_keys(text):
        raise PayloadError(
            f"{step} has no parameter {', '.join(unknown)}; add it, or add **kwargs to ignore it; "
            "if you have renamed it, accept both names instead, because **kwargs would lose its value"
        )


def _success(work_stream: WorkStream, job: Job, code: StepCode, value: Any) -> Verdict:
    try:
        output = code.signature.result.encode(value) if job.wraps else encode(value, False)
    except LossyValue as error:  # The step has had its effect, so an inexact result is better than none.
        output, text = error.text, "the result of step %s in execution %s is stored, but does not arrive unchanged: %s"
        work_stream.step_log.warn(code.name, text, code.name, job.attempt.execution_id, error)
    except Exception as error:  # A serializer or a computed field may raise anything.
        if code.inline and isinstance(error, TooLarge):
            raise DefectAfterEffect(f"the result of {code.name} is too large: {error}", type="TooLarge") from None
        problem = str(error) if isinstance(error, PayloadError) else explain(error)
        raise _UnusableResult(f"output: {problem}", type="Error") from None
    return Completion(mask_callback_urls(job.attempt, output) if job.attempt._callback_urls else output)


def _failure(work_stream: WorkStream, job: Job, error: BaseException) -> Verdict:
    attempt = job.attempt
    if isinstance(error, Snooze):
        return ProgressReport(callback_seconds=math.ceil(min(max(error.seconds, 0), 2**31 - 1)))
    if attempt.stopping and not isinstance(error, Terminal):
        if not attempt._expired or attempt._checkpoint != job.first_checkpoint:
            return ProgressReport()  # The step was interrupted, which does not use an attempt.
        advice = "raise the timeout and step_budget, or save checkpoints"
        error = Failure(f"the step did not finish within its serverless invocation; {advice}", type="InvocationTimeout")
    expected = isinstance(error, Failure)
    details = attempt.step, attempt.execution_id, attempt.number, message_of(error)
    text = "step %s failed in execution %s, attempt %d: %s"
    work_stream.step_log.warn(attempt.step, text, *details, error=None if expected else error)
    report = FailReport(
        reason=error_reason(error, causes=not expected or error.__cause__ is not None),
        output=error_output(error, stack=True),
    )
    report.terminal = isinstance(error, Terminal)
    report.code_mismatch = isinstance(error, _CodeMismatch | _Outdated)
    report.outdated = isinstance(error, _Outdated)
    report.unusable_result = isinstance(error, _UnusableResult)
    report.park = isinstance(error, Exhausted)
    if isinstance(error, Defect) and job.rules == RULES_0_6:
        report.terminal = report.code_mismatch = report.unusable_result = isinstance(error, DefectAfterEffect)
    if isinstance(error, RetryAfter) and error.seconds > 0:
        report.retry_after_millis = math.ceil(min(error.seconds, 2**31) * 1000)
    return report


def _conclude(work_stream: WorkStream, job: Job, verdict: Verdict, post: Callable[..., None]) -> None:
    attempt = job.attempt
    attempt._ended = True
    work_stream.running_steps.discard(job)
    if attempt._emitter or attempt._checkpoint_writer or attempt._log_writer:
        post(work_stream.engine.background, _flush_and_finish(work_stream, job, verdict))
    else:
        post(work_stream.finish, job, verdict)


async def _flush_and_finish(work_stream: WorkStream, job: Job, verdict: Verdict) -> None:
    """Sends the step's buffered data before its verdict. Losing that data does not fail a step that has had effects."""
    attempt = job.attempt
    if (checkpoints := attempt._checkpoint_writer) is not None:
        if not isinstance(verdict, Completion):
            with contextlib.suppress(ClusterError):  # The writer has logged it.
                await checkpoints.flush()
        checkpoints.close()
    if attempt._emitter is not None:
        try:
            await asyncio.wrap_future(attempt._emitter.flush())
        except ClusterError as error:
            if not isinstance(error, LeaseLost):
                text = "failed to store the stream chunks of task %s: %s"
                work_stream.step_log.warn(attempt.step, text, attempt.task_id, error)
    if attempt._log_writer is not None:
        await attempt._log_writer.flush()
    work_stream.finish(job, verdict)
