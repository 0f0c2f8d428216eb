"""The API inside a step: the attempt, checkpoints, the task's log and the execution's stream."""

import asyncio
import concurrent.futures
import contextvars
import json
import logging
import threading
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, TypeVar, overload

from pawl._context import NO_CONTEXT
from pawl._errors import ClusterError, Defect, DefectAfterEffect, PayloadError, cluster_error
from pawl._payload import decoder_of, encode, encode_signal, size_of, to_json
from pawl._replay.records import Closure
from pawl._threads import engine, log
from pawl._transport.channel import Channel
from pawl._worker.checkpoint_writer import CheckpointWriter
from pawl._worker.log_writer import LogWriter
from pawl.api.v1.stream_pb2 import AppendChunksRequest

T = TypeVar("T")

_MAX_CHECKPOINT_BYTES = 64 << 10
# Chunks are collected for this long, because each request costs one commit.
_INTERVAL_SECONDS = 0.05
# The cluster's limits for one request.
_MAX_BYTES = 256 << 10
_MAX_CHUNKS = 4096
_MAX_NESTING = 128
_BUFFERED_REQUESTS = 4


class Emitter:
    """Buffers the chunks of one lease, and sends them in order from the I/O thread."""

    def __init__(self, channel: Channel, task_id: str, lease: int) -> None:
        self._channel, self._task_id, self._lease = channel, task_id, lease
        self._lock = threading.Lock()
        self._unsent: list[tuple[str, int]] = []  # with their sizes; includes the request in flight
        self._bytes = 0
        self._stored = 0
        self._error: ClusterError | None = None
        self._sending = False
        self._waiters: list[tuple[int, concurrent.futures.Future[None]]] = []
        self._urgent = asyncio.Event()

    def add(self, text: str, size: int) -> bool:
        """Buffers a chunk, and reports whether the caller must flush before it adds another."""
        with self._lock:
            if self._error is not None:
                raise self._error.with_traceback(None)
            self._unsent.append((text, size))
            self._bytes += size
            if not self._sending:
                self._sending = True
                self._channel.engine.post(lambda: self._channel.engine.background(self._send()))
            return self._bytes > _BUFFERED_REQUESTS * _MAX_BYTES or len(self._unsent) > _BUFFERED_REQUESTS * _MAX_CHUNKS

    def flush(self) -> concurrent.futures.Future[None]:
        """Returns a future that ends when the chunks so far are durable."""
        future: concurrent.futures.Future[None] = concurrent.futures.Future()
        future.set_running_or_notify_cancel()
        with self._lock:
            self._waiters.append((self._stored + len(self._unsent), future))
            self._notify()
        self._channel.engine.post(self._urgent.set)
        return future

    def fail(self, error: ClusterError) -> None:
        with self._lock:
            self._error, self._unsent = self._error or error, []
            self._notify()

    def _notify(self) -> None:
        waiters, self._waiters = self._waiters, []
        for target, future in waiters:
            if self._error is not None:
                future.set_exception(self._error)
            elif target <= self._stored:
                future.set_result(None)
            else:
                self._waiters.append((target, future))

    async def _send(self) -> None:
        while True:
            self._urgent.clear()
            if not self._waiters and self._bytes < _MAX_BYTES and len(self._unsent) < _MAX_CHUNKS:
                timer = self._channel.engine.loop.call_later(_INTERVAL_SECONDS, self._urgent.set)
                await self._urgent.wait()
                timer.cancel()
            request, size = self._next_request()
            if not request.chunks:
                return
            try:
                await self._channel.call(request)
            except ClusterError as error:
                if not error.temporary:
                    self.fail(error)
                continue
            with self._lock:
                del self._unsent[: len(request.chunks)]
                self._bytes -= size
                self._stored += len(request.chunks)
                self._notify()

    def _next_request(self) -> tuple[AppendChunksRequest, int]:
        request, total = AppendChunksRequest(task_id=self._task_id, lease=self._lease, number=self._stored + 1), 0
        with self._lock:
            for text, size in self._unsent[:_MAX_CHUNKS]:
                if total + size > _MAX_BYTES:
                    break
                total += size
                request.chunks.append(text)
            self._sending = total > 0
        return request, total


@dataclass
class Recorder:
    """Replaces the cluster when a test calls a step directly."""

    chunks: list[Any] = field(default_factory=list)
    checkpoints: list[Any] = field(default_factory=list)


@dataclass(slots=True, eq=False)
class Attempt:
    """One run of a step.

    Attributes:
        execution_id: The execution that has called the step.
        task_id: The task of this attempt. Each retry is a new task.
        step: The name of the step.
    """

    execution_id: str
    task_id: str
    step: str
    ref: str
    """The reference name of the call."""
    number: int
    """The number of the attempt, from 1."""
    lease: int
    """A fencing token, which increases with every dispatch of the task."""
    idempotency_key: str
    """The same for all attempts of a call, and different for every other call."""
    secrets: dict[str, str] = field(repr=False)
    """The secrets and variables that the task type lists in runtimeMetadata."""
    _channel: Channel | Recorder = field(repr=False)
    stopping: bool = False
    """The worker has lost the lease or must shut down, so the step should return. An async def step is canceled."""
    cancel_requested: bool = False
    """The execution is being canceled. The step may finish, or raise an exception to stop early."""
    compensated_key: str = ""
    """In a compensation that its step declares, the idempotency key of that step."""
    context: Mapping[str, str] = field(default_factory=lambda: NO_CONTEXT, repr=False)
    """The request context of the execution."""
    step_domain: str = ""
    """The worker's option of the same name. Pass it to `options(domain=...)` to run another step on this worker."""
    _callback_urls: dict[tuple[str, str], str] = field(default_factory=dict, repr=False)
    _checkpoint: str = field(default="", repr=False)
    _checkpoint_writer: CheckpointWriter | None = field(default=None, repr=False)
    _log_writer: LogWriter | None = field(default=None, repr=False)
    _emitter: Emitter | None = field(default=None, repr=False)
    _on_lease_lost: Callable[[], None] | None = field(default=None, repr=False)
    _closure: Closure | None = field(default=None, repr=False)
    _key_readers: dict[str, Any] = field(default_factory=dict, repr=False)  # the first arguments of each agent tool
    _ended: bool = field(default=False, repr=False)
    _expired: bool = field(default=False, repr=False)  # The step has outlasted its serverless invocation.


current_attempt: contextvars.ContextVar[Attempt | None] = contextvars.ContextVar("pawl.attempt", default=None)
in_transaction = contextvars.ContextVar("pawl.in_transaction", default=False)
_writers_lock = threading.RLock()


def attempt() -> Attempt:
    """Returns the attempt of the calling step. Raises LookupError if no worker runs the step."""
    return _current("pawl.attempt")


def _current(operation: str) -> Attempt:
    if (current := current_attempt.get()) is None:
        advice = "to call the step in a test, use pawl_sandbox or pawl.testing.StepEnvironment"
        raise LookupError(f"{operation} works only in a step that a worker runs; {advice}")
    return current


def mask_callback_urls(current: Attempt, output: str) -> str:
    """Masks the attempt's callback tokens as the server does, so that a replay gets the same result."""
    for url in list(current._callback_urls.values()):
        if output == encode(url):
            raise DefectAfterEffect(
                "a step cannot return a callback URL; pass the handle to the step that sends the URL"
            )
        output = output.replace(url.rpartition(".")[2], "***")
    return output


def checkpoint(value: Any = ...) -> None:
    """Saves the progress of a step for its next attempt, and restarts its progress timeout. It does not block.

    The worker sends the newest value within a second, and before it reports a failure. After a crash, the next
    attempt may therefore repeat some work. Call `flush` to wait until the checkpoint is durable.

    Args:
        value: A JSON value of at most 64 KiB, without secrets. If it is omitted, the previous checkpoint remains.

    Raises:
        PayloadError: The value is not JSON or is too large.
        Terminal: A transactional step has passed a value.
        LeaseLost: The attempt has ended or timed out, or another worker has the task.
        ClusterError: The cluster has rejected an earlier checkpoint, for example because it needs an upgrade.
        LookupError: The caller is not a step.
    """
    current, text = _current("pawl.checkpoint"), "" if value is ... else encode_signal(value)
    if text and in_transaction.get():
        raise Defect("a transactional step cannot save a checkpoint value, because a rollback would not undo it")
    if (size := size_of(text)) > _MAX_CHECKPOINT_BYTES:
        raise PayloadError(f"the checkpoint has {size} bytes; at most {_MAX_CHECKPOINT_BYTES} are allowed")
    if current._ended:
        raise cluster_error("stale_lease", "the step has ended or lost its lease")
    with _writers_lock:
        current._checkpoint = text or current._checkpoint
        if isinstance(channel := current._channel, Channel):
            if current._checkpoint_writer is None:
                current._checkpoint_writer = CheckpointWriter(channel, current.task_id, current.lease)
            current._checkpoint_writer.save(current._checkpoint)
        elif text:
            channel.checkpoints.append(decoder_of(Any).decode(text))
    if current._expired:
        raise cluster_error("stale_lease", "the invocation has reached its deadline")


@overload
def last_checkpoint(type: type[T]) -> T | None: ...
@overload
def last_checkpoint(type: Any = ...) -> Any: ...
def last_checkpoint(type: Any = Any) -> Any:
    """Returns the newest checkpoint of this attempt or an earlier one, or None if there is none.

    Args:
        type: The type to decode the value into. The default is plain JSON.

    Raises:
        PayloadError: The checkpoint does not fit the type.
        LookupError: The caller is not a step.
    """
    text = _current("pawl.last_checkpoint")._checkpoint
    return decoder_of(type).decode(text) if text and not in_transaction.get() else None


def checkpoint_text() -> str:
    """Returns the payload of the newest checkpoint, or the empty string."""
    return attempt()._checkpoint


def present_checkpoint(text: str) -> None:
    """Sets the payload that last_checkpoint decodes in this attempt, without saving it."""
    attempt()._checkpoint = text


class TaskLogHandler(logging.Handler):
    """A logging handler that sends the records of each step to its task, where the console and the CLI show them.

    Install it with `logging.getLogger().addHandler(pawl.TaskLogHandler())`. It ignores records from outside a step,
    and never blocks or fails one. A task keeps its last 1,000 lines, with up to 4 KiB each.

    Args:
        level: The lowest level to send. The logger's own level also applies.
    """

    def __init__(self, level: int | str = logging.INFO) -> None:
        super().__init__(level)
        self.setFormatter(logging.Formatter("%(levelname)s %(name)s: %(message)s"))

    def emit(self, record: logging.LogRecord) -> None:
        """Buffers a record if a step has logged it."""
        if (current := current_attempt.get()) is None or not isinstance(channel := current._channel, Channel):
            return
        # The I/O thread inherits the context of a step that uses a client, and hpack's debug lines contain tokens.
        if record.name == log.name or asyncio._get_running_loop() is channel.engine.loop:
            return
        try:
            with _writers_lock:
                writer = current._log_writer = current._log_writer or LogWriter(channel, current.task_id, current.lease)
            writer.add(self.format(record), record.created)
        except Exception:
            self.handleError(record)


def _nesting(value: Any) -> int:
    depth, level = 0, [value]
    while level := [item for item in level if isinstance(item, list | dict)]:
        depth += 1
        level = [child for item in level for child in (item.values() if isinstance(item, dict) else item)]
    return depth


def _add(chunk: Any) -> bool:
    current, text = _current("pawl.emit"), to_json(chunk)
    if (size := size_of(text)) > _MAX_BYTES:
        raise PayloadError(f"the chunk has {size} bytes; at most {_MAX_BYTES} are allowed")
    if text.count("[") + text.count("{") > _MAX_NESTING and _nesting(json.loads(text)) > _MAX_NESTING:
        raise PayloadError(f"the chunk is nested deeper than {_MAX_NESTING} levels")
    if current._ended:
        raise cluster_error("stale_lease", "the step has ended or lost its lease")
    if isinstance(current._channel, Recorder):
        current._channel.chunks.append(json.loads(text))
        return False
    if current._emitter is None:
        with _writers_lock:
            current._emitter = current._emitter or Emitter(current._channel, current.task_id, current.lease)
    return current._emitter.add(text, size)


def emit(chunk: Any) -> None:
    """Appends a JSON value of at most 256 KiB to the execution's stream. It blocks while 1 MiB is unsent.

    Args:
        chunk: The value. Clients read it with `Execution.stream`.

    Raises:
        PayloadError: The value is not JSON or is too large.
        LeaseLost: The attempt has ended, or another worker has the task.
        LookupError: The caller is not a step.
    """
    if _add(chunk):
        flush()


def flush() -> None:
    """Waits until the step's stream chunks and its newest checkpoint are durable.

    Raises:
        LeaseLost: The attempt has ended, or another worker has the task.
        ClusterError: The cluster has rejected the data.
        LookupError: The caller is not a step.
    """
    if (emitter := attempt()._emitter) is not None:
        emitter.flush().result()
    if (writer := attempt()._checkpoint_writer) is not None:
        engine().submit(writer.flush()).result()


async def emit_async(chunk: Any) -> None:
    """Like `pawl.emit`, but never blocks the event loop."""
    if _add(chunk):
        await flush_async()


async def flush_async() -> None:
    """Like `pawl.flush`, but never blocks the event loop."""
    if (emitter := attempt()._emitter) is not None:
        await asyncio.wrap_future(emitter.flush())
    if (writer := attempt()._checkpoint_writer) is not None:
        await asyncio.wrap_future(engine().submit(writer.flush()))
