"""Connects the callers of a client to its channel on the I/O thread."""

import asyncio
import concurrent.futures
import functools
import threading
import time
import weakref
from collections import deque
from collections.abc import AsyncGenerator, Callable, Coroutine
from typing import Any, TypeVar

from google.protobuf.message import Message

from pawl._client.session import Run, Session
from pawl._errors import ClusterError, Unauthenticated, cluster_error
from pawl._replay.branches import current_branch
from pawl._threads import Mailbox, engine
from pawl._tracing import NO_TRACE, current_trace
from pawl._transport.channel import MAX_TIMEOUT, Channel
from pawl._transport.http2 import Stream
from pawl._transport.nodes import Backoff
from pawl._transport.settings import Settings
from pawl.api.v1.execution_pb2 import StartExecutionRequest

T = TypeVar("T")

_MAX_BUFFERED = 64  # messages of a server stream
_TRACED = frozenset({"StartExecutionRequest", "StartAndWaitRequest", "SignalExecutionRequest", "PublishRequest"})


class _Reader:
    """Buffers one server stream for a caller that may be slow."""

    def __init__(self, channel: Channel) -> None:
        self._channel = channel
        self._messages: deque[Any] = deque()
        self._changed = asyncio.Event()
        self._stream: Stream | None = None

    async def read(self, request: Message) -> list[Any]:
        """Returns the next messages, or none at the end of the stream."""
        if self._stream is None:
            self._node, self._stream = await self._channel.open(request.DESCRIPTOR, self._receive, duplex=False)
            self._stream.ended.add_done_callback(lambda _: self._changed.set())
            self._stream.send(request.SerializeToString(), last=True)
        while not self._messages and not self._stream.ended.done():
            self._changed.clear()
            await self._changed.wait()
        if not self._messages and (error := self._stream.ended.result()) is not None:
            raise self._channel.note(self._node, error)
        messages = list(self._messages)
        self._messages.clear()
        self._stream.resume()
        return messages

    def close(self) -> None:
        if self._stream is not None:
            self._stream.cancel()

    def _receive(self, message: Any) -> None:
        self._messages.append(message)
        self._changed.set()
        if len(self._messages) >= _MAX_BUFFERED and self._stream is not None:
            self._stream.paused = True


class Link:
    """With blocking set, its coroutines block the calling thread and never suspend."""

    def __init__(self, settings: Settings, timeout: float, blocking: bool) -> None:
        if not 0 < timeout <= MAX_TIMEOUT:
            raise ValueError(f"timeout is {timeout}; it must be above 0 and at most {MAX_TIMEOUT:.0f} seconds")
        self.settings = settings
        self.timeout = timeout
        self._blocking = blocking
        self._open: tuple[Channel, Session] | None = None
        self._mailbox: Mailbox | None = None  # of the event loop that called run last
        # Hooks of the test kit, which may block. An async client passes its event loop as the last argument.
        self.before_start: Callable[..., None] | None = None
        self.before_wait: Callable[..., None] | None = None

    def _connect(self) -> tuple[Channel, Session]:
        if current_branch.get() is not None:
            advice = "use a step, or send a signal with Signal.to"
            raise RuntimeError(f"a function cannot use a client, because replays would repeat the request; {advice}")
        current = engine()
        if self._open is None or self._open[0].engine is not current:  # The process may have forked.
            channel = Channel(current, self.settings, self.timeout)
            self._open = channel, Session(channel)
            weakref.finalize(self, _close, channel).atexit = False
        return self._open

    def close(self) -> None:
        """Closes the connections, and fails the calls in flight. A later call connects again."""
        opened, self._open = self._open, None
        if opened is not None:
            _close(opened[0])

    async def call(self, request: Message, limit: float | None = None, unknown: bool = False) -> Any:
        """Sends a unary request. After limit seconds, it raises TimeoutError."""
        trace = current_trace() if request.DESCRIPTOR.name in _TRACED else NO_TRACE
        return await self._on_io_thread(self._connect()[0].call(request, unknown=unknown, trace=trace), limit)

    async def download(self, path: str) -> bytes:
        return await self._on_io_thread(self._connect()[0].download(path))

    async def require(self, feature: str) -> None:
        """Raises a ClusterError unless the cluster supports the feature."""
        if feature not in (channel := self._connect()[0]).features:
            await self._on_io_thread(channel.require(feature))

    async def hook(self, callback: Callable[..., None] | None, *args: Any) -> None:
        if callback is not None and self._blocking:
            callback(*args)
        elif callback is not None:
            await asyncio.to_thread(callback, *args, asyncio.get_running_loop())

    async def sleep(self, seconds: float, deadline: float | None = None) -> None:
        """Sleeps at most until the deadline, and raises TimeoutError if it has already passed."""
        seconds = min(seconds, _seconds_until(deadline) or seconds)
        if self._blocking:
            time.sleep(seconds)
        else:
            await asyncio.sleep(seconds)

    async def run(self, start: StartExecutionRequest) -> Run:
        channel, session = self._connect()
        if (trace := current_trace())[0]:  # The starts of a session share one set of headers.
            start.traceparent, start.tracestate = trace
        if self.before_wait is not None:
            return Run(start, lambda: None)
        if self._blocking:
            done = threading.Lock()
            done.acquire()
            run = Run(start, done.release)
            channel.engine.post(session.add, run)
            done.acquire()
            return run
        loop = asyncio.get_running_loop()
        future, mailbox = loop.create_future(), self._mailbox
        if mailbox is None or mailbox.loop is not loop:
            mailbox = self._mailbox = Mailbox(loop)
        run = Run(start, functools.partial(channel.engine.post_to, mailbox, _resolve, future))
        channel.engine.post(session.add, run)
        await future
        return run

    async def follow(self, request: Callable[[], Message], deadline: float | None = None) -> AsyncGenerator[Any, None]:
        """Yields the messages of a server stream. After a failure, it continues with a new request on any node.

        It raises TimeoutError when time.monotonic() reaches the deadline.
        """
        backoff, heard = Backoff(0.02, 2), time.monotonic()
        while True:
            channel = self._connect()[0]
            reader, current, generation = _Reader(channel), request(), self.settings.generation
            try:
                limit = _seconds_until(deadline)
                while messages := await self._on_io_thread(reader.read(current), limit):
                    for message in messages:
                        yield message
                        limit = _seconds_until(deadline)
                    backoff.reset()
                    heard = time.monotonic()
                    if messages[-1].HasField("go_elsewhere"):
                        break
            except ClusterError as error:
                if self._open is None:
                    raise cluster_error("closed", "the client is closed") from None
                renewed = isinstance(error, Unauthenticated) and await self._on_io_thread(
                    channel.renew_credentials(generation)
                )
                if not error.temporary and not renewed:
                    raise
                channel.complain(heard, error)
            finally:
                channel.engine.post(reader.close)
            await self.sleep(backoff.next(), deadline)

    async def _on_io_thread(self, coroutine: Coroutine[Any, Any, T], limit: float | None = None) -> T:
        future: concurrent.futures.Future[T] = engine().submit(coroutine)
        try:
            if self._blocking:
                return future.result(limit)
            async with asyncio.timeout(limit):
                return await asyncio.wrap_future(future)
        finally:
            future.cancel()


def _seconds_until(deadline: float | None) -> float | None:
    """Returns a positive time, or None without a deadline. It raises TimeoutError if the deadline has passed."""
    if deadline is None:
        return None
    if (seconds := deadline - time.monotonic()) <= 0:
        raise TimeoutError
    return seconds


def _close(channel: Channel) -> None:
    if channel.engine is engine():  # A forked child must not touch the connections of its parent.
        channel.engine.post(channel.close)


def _resolve(future: asyncio.Future[None]) -> None:
    if not future.done():
        future.set_result(None)
