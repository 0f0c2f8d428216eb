"""The frames that bypass h2. The peer is an h2 server in memory, which rejects any violation of flow control."""

import asyncio
import random
from collections import Counter
from types import SimpleNamespace
from typing import Any

import pytest
from h2 import events
from h2.config import H2Configuration
from h2.connection import H2Connection
from h2.settings import SettingCodes
from hyperframe.frame import DataFrame
from support import SEED

from pawl._threads import Mailbox
from pawl._transport import http2
from pawl._transport.http2 import Connection, KeepaliveBackoff, Stream

WINDOW = 4000


@pytest.fixture(autouse=True)
def small_windows(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(http2, "_STREAM_WINDOW", WINDOW)
    monkeypatch.setattr(http2, "_CONNECTION_WINDOW", 4 * WINDOW)


class Peer(asyncio.Transport):
    """A server, and the transport of a connection to it. It needs a running event loop."""

    def __init__(self) -> None:
        super().__init__({"socket": SimpleNamespace(fileno=lambda: -1)})
        self.h2 = H2Connection(H2Configuration(client_side=False))
        self.h2.initiate_connection()
        self.events: list[events.Event] = []
        self.writes: list[bytes] = []
        engine: Any = SimpleNamespace(sockets=set(), run_batch=Mailbox(asyncio.get_running_loop()).run_batch)
        self.connection = Connection(engine, "node", False, 0, KeepaliveBackoff())
        self.connection.connection_made(self)
        self.flush()

    def write(self, data: Any) -> None:
        self.writes.append(data)
        self.events += self.h2.receive_data(data)

    def abort(self) -> None:
        pass

    def flush(self) -> None:
        self.connection.data_received(self.h2.data_to_send())

    def open(self, messages: list[bytes], *headers: tuple[str, str]) -> Stream:
        stream = self.connection.open(b"/call", [], messages.append, framed=True)
        self.connection.pump(stream)
        self.h2.send_headers(stream.id, [(":status", "200"), *headers])
        return stream


def framed(messages: list[bytes]) -> bytes:
    return b"".join(b"\0" + len(message).to_bytes(4) + message for message in messages)


async def exchange(seed: int) -> None:
    """Sends messages in both directions on three streams, with random frames, reads, windows and pauses."""
    rng, peer = random.Random(seed), Peer()
    received: list[list[bytes]] = [[], [], []]
    streams = [peer.open(messages) for messages in received]
    requests = [[rng.randbytes(rng.choice([0, 10, 300, 40_000])) for _ in range(6)] for _ in streams]
    responses = [[rng.randbytes(rng.choice([0, 10, 300, 9000])) for _ in range(20)] for _ in streams]
    unsent_requests = [list(messages) for messages in requests]
    unsent_responses = [bytearray(framed(messages) + b"\2\0\0\0\2{}") for messages in responses]
    bodies, owed, ended, wire = {s.id: b"" for s in streams}, Counter[int](), set[int](), bytearray()
    for _ in range(100_000):
        stream = streams[index := rng.randrange(3)]
        action, unsent = rng.randrange(6), unsent_responses[index]
        if action == 0 and unsent_requests[index]:
            stream.send(unsent_requests[index].pop(0), last=not unsent_requests[index])
        elif action == 1 and unsent:
            # The last byte ends the call, so it waits for the whole request.
            limit = min(len(unsent) - (stream.id not in ended), peer.h2.local_flow_control_window(stream.id))
            if (size := min(rng.choice([1, 50, 3000]), limit)) > 0:
                padding = 3 if size + 4 <= limit and rng.random() < 0.2 else None
                peer.h2.send_data(stream.id, bytes(unsent[:size]), pad_length=padding)
                del unsent[:size]
        elif action == 2 and owed[id := rng.choice([0, stream.id])] and id not in ended:
            owed[id] -= (size := rng.randint(1, owed[id]))
            peer.h2.increment_flow_control_window(size, id or None)
        elif action == 3 and rng.random() < 0.3:
            stream.paused = True
        elif action == 3:
            stream.resume()
        elif action == 4:
            wire += peer.h2.data_to_send()
            size = rng.choice([1, 5, 11, 100, 100_000])
            peer.connection.data_received(bytes(wire[:size]))
            del wire[:size]
        elif action == 5 and rng.random() < 0.1:
            peer.h2.ping(bytes(8))
        for event in peer.events:
            if isinstance(event, events.DataReceived):
                bodies[event.stream_id] += event.data
                owed.update({0: len(event.data), event.stream_id: len(event.data)})
            elif isinstance(event, events.StreamEnded):
                ended.add(event.stream_id)
        peer.events.clear()
        if all(stream.ended.done() for stream in streams):
            break
    assert [stream.ended.result() for stream in streams] == [None] * 3, seed
    assert (received, list(bodies.values())) == (responses, [framed(messages) for messages in requests]), seed
    assert peer.h2.outbound_flow_control_window <= 65_535 + 4 * WINDOW, seed


@pytest.mark.parametrize("bypass", [True, False])
def test_messages_arrive_unchanged_with_and_without_the_bypass(monkeypatch: pytest.MonkeyPatch, bypass: bool) -> None:
    frames, receive = Counter[bool](), Stream.receive

    def counted(stream: Stream, data: bytes, cost: int, direct: bool) -> None:
        frames[direct] += 1
        receive(stream, data, cost, direct)

    monkeypatch.setattr(Stream, "receive", counted)
    if not bypass:
        monkeypatch.setattr(Stream, "receive_headers", lambda stream, headers: stream.headers.update(headers))
    for seed in range(SEED * 1000, SEED * 1000 + 20):
        asyncio.run(exchange(seed))
    assert (frames[True] > 100, frames[False] > 100) == (bypass, True)


def test_a_new_initial_window_applies_to_open_streams() -> None:
    async def run() -> list[int]:
        peer, totals = Peer(), []
        stream = peer.open([])
        for window in 100, 40, 100, 250:
            peer.h2.update_settings({SettingCodes.INITIAL_WINDOW_SIZE: window})
            peer.flush()
            stream.send(bytes(1000))
            totals.append(sum(len(event.data) for event in peer.events if isinstance(event, events.DataReceived)))
        return totals

    assert asyncio.run(run()) == [100, 100, 100, 250]


def test_a_stream_that_both_sides_have_ended_is_not_reset() -> None:
    async def run() -> None:
        peer = Peer()
        stream = peer.open([])
        stream.send(b"request", last=True)
        assert peer.writes[-1] == DataFrame(stream.id, framed([b"request"]), flags=["END_STREAM"]).serialize()
        peer.writes.clear()
        peer.h2.end_stream(stream.id)
        peer.flush()
        assert (stream.ended.done(), peer.writes) == (True, [])

    asyncio.run(run())


@pytest.mark.parametrize(
    ("headers", "frames"),
    [
        pytest.param([], DataFrame(1, bytes(WINDOW // 2)).serialize() * 3, id="more data than the window"),
        pytest.param([("content-length", "5")], DataFrame(1, bytes(10)).serialize(), id="more data than the length"),
        pytest.param([], b"\0\0\1" + bytes(7), id="data on stream 0"),
        pytest.param([], b"\0\0\4\x08\0" + bytes(8), id="a window update of 0"),
        pytest.param([], b"\0\0\5\x08\0" + bytes(4) + b"\0\0\0\1\0", id="a long window update"),
    ],
)
def test_invalid_frames_close_the_connection(headers: list[tuple[str, str]], frames: bytes) -> None:
    async def run() -> str:
        peer = Peer()
        stream = peer.open([], *headers)
        stream.paused = True
        peer.flush()
        peer.connection.data_received(frames)
        assert peer.connection.closed
        return str(stream.ended.result())

    assert "HTTP/2 error" in asyncio.run(run())
