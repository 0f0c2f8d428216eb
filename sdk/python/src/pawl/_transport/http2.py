"""An HTTP/2 connection that carries calls in the Connect protocol. Only the I/O thread uses it.

The SDK does not use grpcio, because a process that has used that library cannot fork safely.

h2 handles headers, settings, pings and the states of streams. It needs about 50 Python calls for each frame, so this
module handles the frequent frames itself:

- It writes all DATA frames and reads all WINDOW_UPDATE frames, so it alone tracks the windows for sending.
- It reads the plain DATA frames of streaming responses. The receive windows of h2 count only the other DATA frames.
"""

from __future__ import annotations

import asyncio
import base64
import contextlib
import json
import math
import ssl
import struct
import time
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from h2 import events
from h2.config import H2Configuration
from h2.connection import H2Connection
from h2.errors import ErrorCodes
from h2.exceptions import ProtocolError
from h2.settings import SettingCodes

from pawl._errors import ClusterError, cluster_error, from_detail
from pawl._threads import Engine
from pawl.api.v1.common_pb2 import ErrorDetail

NEEDS_HTTP2 = (
    "the Python SDK needs HTTP/2. Connect to a node directly, or configure the proxy: in nginx, use "
    "`listen ... http2` and `grpc_pass`; in Traefik, use an h2c:// server URL"
)

_STREAM_WINDOW = 4 << 20
_CONNECTION_WINDOW = 16 << 20
_MAX_FRAME = 1 << 20
_MAX_MESSAGE = 64 << 20
_MAX_DOWNLOAD = 1 << 30
_MAX_STREAMS = 100  # the usual limit of proxies
# Silence is counted in ticks and not in seconds, so that a pause of this process does not count against the node.
_TICK_SECONDS = 0.2
_BYTES_PER_TICK = 12 << 10  # Over a slow link, a response arrives only after the data that was sent before.
_END_OF_STREAM = 2  # a flag of a Connect message
# These values are from RFC 9113.
_FRAME_HEADER = struct.Struct(">IBI")  # the length in 24 bits and the type in 8, the flags, and the stream id
_FRAME_HEADER_SIZE = _FRAME_HEADER.size
_DATA, _WINDOW_UPDATE = 0, 8
_END_STREAM = 1  # a flag of a DATA frame
_DEFAULT_WINDOW = 65_535
_WITHOUT_RESERVED_BIT = 0x7FFF_FFFF
_DOWNLOAD_ERRORS = {
    400: "malformed",
    401: "unauthenticated",
    403: "permission_denied",
    404: "not_found",
    429: "overloaded",
    503: "unavailable",
}


def _error_from_json(error: Any) -> ClusterError | None:
    if not isinstance(error, dict) or not isinstance(code := error.get("code"), str):
        return None
    for detail in error.get("details", ()):
        if detail.get("type") == ErrorDetail.DESCRIPTOR.full_name:
            return from_detail(ErrorDetail.FromString(base64.b64decode(detail["value"] + "==")))
    refused = ("invalid_argument", "not_found", "permission_denied", "unauthenticated", "unimplemented")
    return cluster_error(code, str(error.get("message", code)), code in (*refused, "resource_exhausted"))


def _error_from_response(host: str, status: int, body: bytes) -> ClusterError:
    try:
        if error := _error_from_json(json.loads(body)):
            return error
    except ValueError:
        pass
    if status == 404:
        return cluster_error("unimplemented", f"{host} lacks this call; it must be upgraded, or is not a Pawl node")
    if status == 413:
        advice = "raise its limit, which is client_max_body_size in nginx"
        return cluster_error("too_large", f"the proxy at {host} rejected the request as too large; {advice}")
    if status == 505:
        return cluster_error("no_streams", f"{host} reaches the node over HTTP/1; {NEEDS_HTTP2}")
    code = {401: "unauthenticated", 403: "permission_denied"}.get(status, "unreachable")
    return cluster_error(code, f"{host} responded with HTTP status {status}", status < 500)


class _H2Connection(H2Connection):
    # h2 remembers closed streams to ignore their late frames. Its default of 65,536 takes megabytes.
    MAX_CLOSED_STREAMS = 1024

    def _receive_goaway_frame(self, frame: Any) -> tuple[list[Any], list[events.Event]]:
        """Keeps the connection open. h2 would reject all later frames, although accepted streams may still finish."""
        event = events.ConnectionTerminated()
        event.error_code, event.last_stream_id = frame.error_code, frame.last_stream_id
        return [], [event]


@dataclass(slots=True)
class _Unacknowledged:
    """The received bytes that have not been returned to a flow control window."""

    total: int = 0
    direct: int = 0  # the part that has bypassed h2


class Stream:
    """One call. `ended` gets None at its regular end, and otherwise the error."""

    method = b"POST"
    _max_bytes = _MAX_MESSAGE

    def __init__(self, connection: Connection, id: int, on_message: Callable[[bytes], object], framed: bool) -> None:
        self.id = id
        self.headers: dict[bytes, bytes] = {}
        self.ended: asyncio.Future[ClusterError | None] = asyncio.get_running_loop().create_future()
        self.paused = False  # The reader is slow, so the stream grants no more window.
        self.on_writable: Callable[[], None] | None = None  # is called when the node has granted more window
        self.direct = False  # The DATA frames of the response may bypass h2.
        self.send_balance = 0  # the node's window updates minus the sent bytes
        self._connection = connection
        self._on_message = on_message
        self._framed = framed
        self._received = bytearray()
        self._unacknowledged = _Unacknowledged()
        self._unsent: deque[memoryview] = deque()
        self._closing = False

    @property
    def congested(self) -> bool:
        """Whether earlier messages wait for the flow control window."""
        return bool(self._unsent)

    def send(self, message: bytes, last: bool = False) -> None:
        if not self.ended.done() and not self._closing:
            self._unsent.append(memoryview(b"\0" + len(message).to_bytes(4) + message if self._framed else message))
            self._closing = last
            self._connection.pump(self)

    def close_request(self) -> None:
        if not self.ended.done() and not self._closing:
            self._unsent.append(memoryview(b""))
            self._closing = True
            self._connection.pump(self)

    def cancel(self) -> None:
        self._connection.finish(self, cluster_error("canceled", "the call was canceled", False))

    def development_cluster(self) -> str:
        """Returns the cluster id if a `pawl dev` server has responded, and otherwise the empty string."""
        development = self.headers.get(b"pawl-development") == b"true"
        return self.headers.get(b"pawl-cluster", b"").decode() if development else ""

    def expect_headers(self, seconds: float) -> None:
        """Fails the stream unless its response headers arrive in time."""

        def check() -> None:
            if not self.headers:
                problem = f"{self._connection.host} sent no response headers within {seconds:g} s"
                self._connection.finish(self, cluster_error("unreachable", problem, False))

        timer = asyncio.get_running_loop().call_later(seconds, check)
        self.ended.add_done_callback(lambda _: timer.cancel())

    def resume(self) -> None:
        self.paused = False
        if self._unacknowledged.total > _STREAM_WINDOW // 2 and not self.ended.done():
            self._connection.acknowledge(self._unacknowledged, self.id)

    def take_frames(self, window: int, max_frame: int) -> tuple[bytes, int, bool]:
        """Returns the DATA frames that fit the window, the size of their data, and whether they end the request."""
        parts: list[bytes | memoryview] = []
        unsent, total, last = self._unsent, 0, False
        while unsent:
            data = unsent[0]
            size = min(len(data), max(window - total, 0), max_frame)
            if size == len(data):
                unsent.popleft()
            elif size:
                unsent[0] = data[size:]
            else:
                break
            total, last = total + size, self._closing and not unsent
            parts += _FRAME_HEADER.pack(size << 8 | _DATA, _END_STREAM if last else 0, self.id), data[:size]
        return b"".join(parts), total, last

    def receive_headers(self, headers: dict[bytes, bytes]) -> None:
        self.headers = headers
        self.direct = self._framed and b"content-length" not in headers  # h2 compares that header with the data.

    def receive(self, data: bytes, cost: int, direct: bool) -> None:
        buffer, unacknowledged = self._received, self._unacknowledged
        buffer += data
        unacknowledged.total += cost
        if direct:
            unacknowledged.direct += cost
        if unacknowledged.total > _STREAM_WINDOW:
            self._connection.close("unreachable", "HTTP/2 error: the server has exceeded the flow control window")
        while self._framed and len(buffer) >= 5 and self.headers[b":status"] == b"200" and not self.ended.done():
            flags, end = buffer[0], 5 + int.from_bytes(buffer[1:5])
            if len(buffer) < end:
                break
            message = bytes(buffer[5:end])
            del buffer[:end]
            if flags & _END_OF_STREAM:
                self._connection.finish(self, _error_from_json(json.loads(message).get("error")))
            else:
                self._on_message(message)
        if len(buffer) > self._max_bytes:
            problem = f"the response exceeds {self._max_bytes >> 20} MiB"
            self._connection.finish(self, cluster_error("too_large", problem, False))
        elif not self.paused:
            self.resume()

    def receive_end(self, host: str) -> ClusterError | None:
        if (status := int(self.headers[b":status"])) != 200:
            error = _error_from_response(host, status, bytes(self._received))
            has_detail = ErrorDetail.DESCRIPTOR.full_name.encode() in self._received
            error._from_proxy = not has_detail and b"pawl-cluster" not in self.headers
            return error
        if self._framed or not self.headers.get(b"content-type", b"").startswith(b"application/proto"):
            return cluster_error("unreachable", f"{host} sent an incomplete response, or is not a Pawl node", False)
        self._on_message(bytes(self._received))
        return None


class Download(Stream):
    """A GET request for a JSON file. The node reports its errors as plain text."""

    method = b"GET"
    _max_bytes = _MAX_DOWNLOAD

    def receive_end(self, host: str) -> ClusterError | None:
        status, kind = int(self.headers[b":status"]), self.headers.get(b"content-type", b"")
        body = bytes(self._received)
        if status == 200 and kind.startswith(b"application/json"):
            self._on_message(body)
            return None
        if status in _DOWNLOAD_ERRORS and kind.startswith(b"text/plain") and not body.startswith(b"404 page"):
            return cluster_error(_DOWNLOAD_ERRORS[status], body.decode(errors="replace").strip())
        return _error_from_response(host, 404 if status == 200 else status, body)  # An older node lacks the route.


class KeepaliveBackoff:
    """Raises the keepalive timeout of a node whose connections keep timing out, so that a long transfer can finish."""

    _TOLERATED_TIMEOUTS = 2  # Failover from a dead node stays fast.
    _MAX_DOUBLINGS = 2  # The default timeout must stay below the default lease.
    _RESET_SECONDS = 600

    def __init__(self) -> None:
        self._timeouts, self._last = 0, -math.inf

    def timed_out(self, now: float) -> None:
        """Records a timeout. Connections that time out within a second count once."""
        if now - self._last >= 1:
            self._timeouts = 1 if now - self._last > self._RESET_SECONDS else self._timeouts + 1
            self._last = now

    def factor(self, now: float) -> int:
        if now - self._last > self._RESET_SECONDS:
            return 1
        return 1 << min(max(self._timeouts - self._TOLERATED_TIMEOUTS, 0), self._MAX_DOUBLINGS)


class Connection(asyncio.Protocol):
    """A connection that fails if its node is silent for keepalive_timeout seconds. A timeout of 0 turns pings off."""

    def __init__(
        self, engine: Engine, host: str, secure: bool, keepalive_timeout: float, backoff: KeepaliveBackoff
    ) -> None:
        self.closed = False
        self.silent = False  # It was closed because the node did not respond.
        self._engine = engine
        self.host = host
        self._scheme = (b":scheme", b"https" if secure else b"http")
        self._h2 = _H2Connection(
            H2Configuration(
                validate_outbound_headers=False, normalize_outbound_headers=False, validate_inbound_headers=False
            )
        )
        self._streams: dict[int, Stream] = {}
        self._retired = False
        self._heard = False
        self._unacknowledged = _Unacknowledged()
        self._send_window = _DEFAULT_WINDOW  # of the whole connection
        self._partial_frame = b""  # an incomplete frame header or WINDOW_UPDATE frame
        self._missing_bytes = 0  # the rest of the frame that h2 is reading
        self._timer: asyncio.TimerHandle | None = None
        self._dead_ticks = math.ceil(keepalive_timeout / _TICK_SECONDS)
        self._backoff = backoff
        self._ping_ticks = math.ceil(self._dead_ticks / 4)
        self._silent_ticks = 0
        self._bytes_since_heard = 0

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        assert isinstance(transport, asyncio.Transport)
        self._transport = transport
        self._descriptor = transport.get_extra_info("socket").fileno()
        self._engine.sockets.add(self._descriptor)
        self._h2.initiate_connection()
        self._h2.update_settings(
            {SettingCodes.INITIAL_WINDOW_SIZE: _STREAM_WINDOW, SettingCodes.MAX_FRAME_SIZE: _MAX_FRAME}
        )
        self._h2.max_inbound_frame_size = _MAX_FRAME  # A large frame may arrive together with the acknowledgement.
        self._h2.increment_flow_control_window(_CONNECTION_WINDOW)
        self._flush()

    def connection_lost(self, exc: Exception | None) -> None:
        if isinstance(exc, ssl.SSLError) and not self._heard:
            advice = "check PAWL_CLIENT_CERT_FILE and the node's tls_client_ca_file"
            self.close("tls", f"the server refused the client certificate ({exc.reason}); {advice}")
        self.close("unreachable", f"the connection was lost: {exc}" if exc else "the connection was closed")

    def available(self) -> bool:
        limit = min(_MAX_STREAMS, self._h2.remote_settings.max_concurrent_streams)
        return not self.closed and not self._retired and len(self._streams) < limit

    def open(
        self,
        path: bytes,
        headers: list[tuple[bytes, bytes]],
        on_message: Callable[[bytes], object],
        framed: bool,
        kind: type[Stream] = Stream,
    ) -> Stream:
        stream = kind(self, self._h2.get_next_available_stream_id(), on_message, framed)
        self._streams[stream.id] = stream
        content_type = b"application/connect+proto" if framed else b"application/proto"
        target = [(b":authority", self.host.encode()), (b":path", path), (b"content-type", content_type)]
        self._h2.send_headers(stream.id, [(b":method", stream.method), self._scheme, *target, *headers])
        self._retired = stream.id > 1 << 30
        if self._timer is None and self._dead_ticks:
            self._silent_ticks = 0
            self._timer = self._engine.loop.call_later(_TICK_SECONDS, self._tick)
        return stream

    def pump(self, stream: Stream) -> None:
        """Sends as much of a stream's data as the flow control windows allow."""
        window = min(self._send_window, self._h2.remote_settings.initial_window_size + stream.send_balance)
        frames, size, last = stream.take_frames(window, self._h2.max_outbound_frame_size)
        self._send_window -= size
        stream.send_balance -= size
        frames = self._h2.data_to_send() + frames
        if last:
            with contextlib.suppress(ProtocolError):  # The node has reset the stream, and that event is next.
                self._h2.end_stream(stream.id)
            self._h2.clear_outbound_data_buffer()  # The last DATA frame already has the flag.
        self._write(frames)

    def acknowledge(self, received: _Unacknowledged, stream_id: int) -> None:
        """Returns received bytes to the window of a stream, or to that of the connection if stream_id is 0."""
        parsed, direct = received.total - received.direct, received.direct
        received.total = received.direct = 0
        try:
            if parsed:
                self._h2.increment_flow_control_window(parsed, stream_id or None)
        except (ProtocolError, KeyError):  # The node has ended the stream, and that event is next.
            return
        update = _FRAME_HEADER.pack(4 << 8 | _WINDOW_UPDATE, 0, stream_id) + direct.to_bytes(4) if direct else b""
        self._write(self._h2.data_to_send() + update)

    def finish(self, stream: Stream, error: ClusterError | None) -> None:
        if self._streams.pop(stream.id, None) is None:
            return
        stream.on_writable = None
        if error is not None and error.code == "wrong_cluster":
            error._development_cluster = stream.development_cluster()
        if not stream.ended.done():
            stream.ended.set_result(error)
        state = self._h2.streams.get(stream.id)
        if not self.closed and state is not None and not state.closed:
            try:
                self._h2.reset_stream(stream.id, 8)  # CANCEL
            except ProtocolError:  # The node has closed the connection.
                return
            self._flush()
        if self._retired:
            self.retire()

    def retire(self) -> None:
        """Closes the connection after its last call."""
        self._retired = True
        if not self._streams:
            self.close("unreachable", "the connection was closed")

    def close(self, code: str, problem: str) -> None:
        if self.closed:
            return
        self.closed = True
        self._engine.sockets.discard(self._descriptor)
        self._transport.abort()
        for stream in list(self._streams.values()):
            self.finish(stream, cluster_error(code, f"{self.host}: {problem}", code != "unreachable"))

    def data_received(self, data: bytes) -> None:
        if not self._heard and data.startswith(b"HTTP/1"):
            self.close("no_streams", f"the server supports only HTTP/1, or expects https://; {NEEDS_HTTP2}")
            return
        self._heard, self._silent_ticks, self._bytes_since_heard = True, 0, 0
        self._engine.run_batch(self._read_frames, data)

    def _read_frames(self, data: bytes) -> None:
        """Handles window updates and the complete DATA frames of direct streams, and passes all other bytes to h2."""
        data = self._partial_frame + data
        handled, start, size = 0, self._missing_bytes, len(data)
        while (body := start + _FRAME_HEADER_SIZE) <= size:
            length_and_type, flags, id = _FRAME_HEADER.unpack_from(data, start)
            length, kind, id = length_and_type >> 8, length_and_type & 0xFF, id & _WITHOUT_RESERVED_BIT
            end, stream = body + length, self._streams.get(id)
            if kind == _WINDOW_UPDATE and length == 4:
                if end > size:
                    break
                increment = int.from_bytes(data[body:end]) & _WITHOUT_RESERVED_BIT
                direct = increment > 0  # h2 rejects an increment of 0.
            else:
                direct = kind == _DATA and not flags and end <= size and stream is not None and stream.direct
            if direct:
                if handled < start:
                    self._parse(data[handled:start])
                handled = end
                if kind == _DATA:
                    self._receive_data(stream, data[body:end], length, direct=True)
                else:
                    self._receive_window_update(id, increment)
            start = end
        self._partial_frame, self._missing_bytes = data[start:], max(start - size, 0)
        if rest := data[handled:start]:
            self._parse(rest)

    def _parse(self, data: bytes) -> None:
        if self.closed:
            return
        try:
            received = self._h2.receive_data(data)
        except ProtocolError as error:
            self.close("unreachable", f"HTTP/2 error: {error}")
            return
        for event in received:
            self._handle(event)
        self._flush()

    def _receive_data(self, stream: Stream | None, data: bytes, cost: int, direct: bool) -> None:
        unacknowledged = self._unacknowledged
        unacknowledged.total += cost
        if direct:
            unacknowledged.direct += cost
        if unacknowledged.total > _CONNECTION_WINDOW // 2:
            self.acknowledge(unacknowledged, 0)
        if stream is not None:
            stream.receive(data, cost, direct)

    def _receive_window_update(self, stream_id: int, increment: int) -> None:
        if stream_id == 0:
            self._send_window += increment
        elif (stream := self._streams.get(stream_id)) is not None:
            stream.send_balance += increment
        self._pump_congested()

    def _pump_congested(self) -> None:
        for stream in list(self._streams.values()):
            if stream.congested:
                self.pump(stream)
                if stream.on_writable is not None:
                    stream.on_writable()

    def _handle(self, event: events.Event) -> None:
        stream = self._streams.get(getattr(event, "stream_id", 0))
        if isinstance(event, events.DataReceived):
            self._receive_data(stream, event.data, event.flow_controlled_length, direct=False)
        elif isinstance(event, events.RemoteSettingsChanged):
            self._pump_congested()
        elif isinstance(event, events.ConnectionTerminated):
            self._handle_goaway(event)
        elif stream is None:
            pass
        elif isinstance(event, events.ResponseReceived):
            stream.receive_headers(dict(event.headers))
        elif isinstance(event, events.StreamEnded):
            self.finish(stream, stream.receive_end(self.host))
        elif isinstance(event, events.StreamReset):
            unprocessed = event.error_code == ErrorCodes.REFUSED_STREAM
            self.finish(stream, cluster_error("unreachable", f"{self.host} reset the stream", unprocessed))

    def _handle_goaway(self, event: events.ConnectionTerminated) -> None:
        """Lets accepted streams finish. The server has not processed the others, so any call may retry them."""
        if event.error_code != ErrorCodes.NO_ERROR or event.last_stream_id is None:
            self.close("unreachable", f"the server closed the connection with HTTP/2 error {event.error_code}")
            return
        for stream in list(self._streams.values()):
            if stream.id > event.last_stream_id:
                self.finish(stream, cluster_error("unreachable", f"{self.host} is closing the connection"))
        self.retire()

    def _flush(self) -> None:
        self._write(self._h2.data_to_send())

    def _write(self, data: bytes) -> None:
        if data and not self.closed:
            self._bytes_since_heard += len(data)
            self._transport.write(data)

    def _tick(self) -> None:
        self._timer = None
        if self.closed or not self._streams:
            return
        self._silent_ticks += 1
        if self._silent_ticks == self._ping_ticks:
            self._h2.ping(bytes(8))
            self._flush()
        dead_ticks = self._dead_ticks * self._backoff.factor(time.monotonic())
        if self._silent_ticks > dead_ticks + self._bytes_since_heard // _BYTES_PER_TICK:
            self.silent = True
            if self._heard:
                self._backoff.timed_out(time.monotonic())
            self.close("unreachable", f"no response for {self._silent_ticks * _TICK_SECONDS:.1f} s")
        else:
            self._timer = self._engine.loop.call_later(_TICK_SECONDS, self._tick)
