"""The fast path of Client.run: one stream that starts executions and waits for them in batches."""

import asyncio
import time
from collections.abc import Callable
from dataclasses import dataclass

from pawl._errors import ClusterError
from pawl._transport.channel import Channel, new_request_ids
from pawl._transport.http2 import Stream
from pawl.api.v1.execution_pb2 import SessionEnded, SessionRequest, SessionResponse, StartExecutionRequest

_MAX_BATCH = 1000
_MAX_BATCH_BYTES = 1 << 20
_MAX_UNANSWERED = 10_000
_IDLE_SECONDS = 10.0
_RETRY_SECONDS = 1.0


@dataclass(slots=True)
class Run:
    """One execution. If done is called while ended is None, the caller continues with unary calls, which retry."""

    start: StartExecutionRequest
    done: Callable[[], object]
    sent: bool = False
    execution_id: str = ""
    position: str = ""
    ended: SessionEnded | None = None


class Session:
    """Only the I/O thread uses it."""

    def __init__(self, channel: Channel) -> None:
        self._channel = channel
        self._stream: Stream | None = None
        self._serving = False
        self._retry_at = 0.0
        self._runs: dict[int, Run] = {}
        self._unsent: list[int] = []
        self._last = 0

    def add(self, run: Run) -> None:
        if len(self._runs) >= _MAX_UNANSWERED or time.monotonic() < self._retry_at:
            run.done()
            return
        self._last += 1
        self._runs[self._last] = run
        if not self._unsent:
            self._channel.engine.after_batch(self._flush)
        self._unsent.append(self._last)
        if not self._serving:
            self._serving = True
            self._channel.engine.background(self._serve())

    async def _serve(self) -> None:
        try:
            node, stream = await self._channel.open(SessionRequest.DESCRIPTOR, self._receive, duplex=True)
            self._stream = stream
            self._flush()
            seen = 0
            while not stream.ended.done() and (self._runs or seen != self._last):
                seen = self._last
                await asyncio.wait([stream.ended], timeout=_IDLE_SECONDS)
            stream.cancel()
            if (error := stream.ended.result()) is not None and error.code != "canceled":
                raise self._channel.note(node, error)
        except ClusterError:
            self._retry_at = time.monotonic() + _RETRY_SECONDS
        finally:
            runs, self._runs, self._unsent, self._stream, self._serving = self._runs, {}, [], None, False
            for run in runs.values():
                run.done()

    def _flush(self) -> None:
        if self._stream is None:
            return
        request, size = SessionRequest(), 0
        for call, request_id in zip(self._unsent, new_request_ids(len(self._unsent)), strict=True):
            run = self._runs[call]
            run.sent, run.start.request_id = True, request_id
            request.starts.add(call=call, start=run.start, wait=True)
            size += run.start.ByteSize()
            if size > _MAX_BATCH_BYTES or len(request.starts) == _MAX_BATCH or call == self._unsent[-1]:
                self._stream.send(request.SerializeToString())
                request, size = SessionRequest(), 0
        self._unsent.clear()

    def _receive(self, response: SessionResponse) -> None:
        for started in response.started:
            if (run := self._runs.get(started.call)) is None:
                continue
            if started.HasField("error"):
                self._runs.pop(started.call).done()
            else:
                run.execution_id, run.position = started.execution_id, started.position
        for ended in response.ended:
            if (run := self._runs.pop(ended.call, None)) is not None:
                if not ended.HasField("error"):
                    run.execution_id, run.ended = ended.execution_id, ended
                run.done()
        if response.HasField("go_elsewhere") and self._stream is not None:
            self._stream.cancel()
