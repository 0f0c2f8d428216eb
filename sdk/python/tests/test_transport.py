"""The transport against a scripted HTTP/2 server. test/proxy runs it against real nginx."""

import base64
import contextlib
import json
import re
import socketserver
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from h2 import events
from h2.config import H2Configuration
from h2.connection import H2Connection
from h2.errors import ErrorCodes
from hyperframe.frame import GoAwayFrame
from proxies import serve
from support import DEADLINE, eventually

import pawl
from pawl._transport import channel, http2
from pawl.api.v1.common_pb2 import ErrorDetail
from pawl.api.v1.execution_pb2 import RetryExecutionRequest, StartExecutionRequest
from pawl.api.v1.task_pb2 import PollTasksRequest

CODES = re.findall(r"(?m)^\| `(\w+)` \| \d+ \| \w+ \| (.*)", (Path(__file__).parents[3] / "docs/codes.md").read_text())


@contextlib.contextmanager
def scripted(*script):
    """Yields a client and the list of its calls. The nth call runs script[n]. Status calls and later calls succeed."""
    calls = []

    class Peer(socketserver.BaseRequestHandler):
        def handle(self):
            self.h2, self.pings = H2Connection(H2Configuration(client_side=False)), 0
            self.h2.initiate_connection()
            with contextlib.suppress(ConnectionError):
                while data := self.request.recv(1 << 16):
                    for event in self.h2.receive_data(data):
                        self.pings += isinstance(event, events.PingReceived)
                        if isinstance(event, events.RequestReceived):
                            self.dispatch(event)
                    self.request.sendall(self.h2.data_to_send())

        def dispatch(self, event):
            action = succeed
            if not dict(event.headers)[b":path"].endswith(b"/Status"):
                action = script[len(calls)] if len(calls) < len(script) else succeed
                calls.append((self, event.stream_id))
            action(self, event.stream_id)

    with serve(Peer) as address, pawl.Client(address) as client:
        yield client, calls


def succeed(peer, stream):
    peer.h2.send_headers(stream, [(":status", "200"), ("content-type", "application/proto")], end_stream=True)


def hold(peer, stream):
    pass


def fail(code):
    def respond(peer, stream):
        value = base64.b64encode(ErrorDetail(code=code, definite=code != "unknown_outcome").SerializeToString())
        error = {"code": "unknown", "details": [{"type": ErrorDetail.DESCRIPTOR.full_name, "value": value.decode()}]}
        peer.h2.send_headers(stream, [(":status", "500")])
        peer.h2.send_data(stream, json.dumps(error).encode(), end_stream=True)

    return respond


def test_retries_follow_the_table_of_error_codes():
    assert len(CODES) >= 30
    retried = set()
    for code, _ in CODES:
        with scripted(fail(code)) as (client, _), contextlib.suppress(pawl.ClusterError):
            client.call(StartExecutionRequest())
            retried.add(code)
    # A deadline or a cancellation on the node ends only one attempt.
    assert retried == {code for code, meaning in CODES if "Retry" in meaning} | {"deadline", "canceled"}


def test_after_goaway_an_accepted_call_finishes_and_an_unprocessed_call_uses_a_new_connection():
    def go_away(peer, stream):
        accepted = calls[0][1]
        peer.request.sendall(GoAwayFrame(last_stream_id=accepted).serialize())
        succeed(peer, accepted)

    with ThreadPoolExecutor() as pool, scripted(hold, go_away) as (client, calls):
        first = pool.submit(client.call, PollTasksRequest())  # A poll is not retried after an unknown outcome.
        eventually(lambda: calls)
        client.call(PollTasksRequest())
        first.result(DEADLINE)
    assert [peer is calls[0][0] for peer, _ in calls] == [True, True, False]


def test_only_a_refused_stream_is_known_to_be_unprocessed():
    def reset(code):
        return lambda peer, stream: peer.h2.reset_stream(stream, code)

    script = reset(ErrorCodes.REFUSED_STREAM), reset(ErrorCodes.INTERNAL_ERROR)
    with scripted(*script) as (client, calls), pytest.raises(pawl.Unavailable) as caught:
        client.call(PollTasksRequest())
    assert (len(calls), caught.value.definite) == (2, False)


@pytest.mark.parametrize("dry_run", [False, True])
def test_a_dry_run_that_loses_its_stream_has_changed_nothing(dry_run):
    def reset(peer, stream):
        peer.h2.reset_stream(stream, ErrorCodes.INTERNAL_ERROR)

    with scripted(reset, fail("unauthenticated")) as (client, _), pytest.raises(pawl.ClusterError) as caught:
        client.call(RetryExecutionRequest(dry_run=dry_run))
    assert caught.value.definite == dry_run


def test_worker_replaces_a_stream_without_response_headers(monkeypatch):
    monkeypatch.setattr(channel, "_HEADER_SECONDS", 0.05)
    with scripted(hold) as (client, calls), pawl.Worker(pawl.Step(lambda: None, "no_headers"), client=client):
        eventually(lambda: len(calls) > 1)


@pytest.mark.parametrize("setting", ["0", "1h"])
def test_keepalive_timeout_delays_or_disables_pings(monkeypatch, setting):
    monkeypatch.setenv("PAWL_KEEPALIVE_TIMEOUT", setting)
    monkeypatch.setattr(channel, "_WAIT_SLACK_SECONDS", 3 * http2._TICK_SECONDS)
    with scripted(hold) as (client, calls):
        with pytest.raises(pawl.Unavailable, match="has not responded"):
            client.call(PollTasksRequest(timeout_millis=1))
        client.call(PollTasksRequest())
    assert [peer.pings for peer, _ in calls] == [0, 0]


def test_keepalive_timeout_is_a_duration(monkeypatch):
    monkeypatch.setenv("PAWL_KEEPALIVE_TIMEOUT", "1m1.5s500ms")
    assert pawl.Client()._link.settings.keepalive_timeout == 62
    for setting in ("30", "-1s", "off"):
        monkeypatch.setenv("PAWL_KEEPALIVE_TIMEOUT", setting)
        with pytest.raises(ValueError, match="PAWL_KEEPALIVE_TIMEOUT"):
            pawl.Client()
    assert pawl.Client(keepalive_timeout=0)._link.settings.keepalive_timeout == 0


def test_repeated_timeouts_raise_the_keepalive_timeout_for_ten_minutes():
    backoff, factors = http2.KeepaliveBackoff(), []
    for now in (0, 0.1, 10, 20, 30, 40, 700):
        backoff.timed_out(now)
        factors.append(backoff.factor(now))
    assert factors == [1, 1, 1, 2, 4, 4, 1]
