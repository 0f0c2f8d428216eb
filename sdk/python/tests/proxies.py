"""Reverse proxies on loopback that use HTTP/1.1 towards a node."""

import contextlib
import http.client
import http.server
import socketserver
import threading
from collections.abc import Callable, Iterator
from typing import Any

from h2 import events
from h2.config import H2Configuration
from h2.connection import H2Connection
from support import DEADLINE

_HOP_HEADERS = ("connection", "transfer-encoding", "content-length")


def forward_request(node: str, method: str, path: str, headers: dict[str, str], body: bytes):
    with contextlib.closing(http.client.HTTPConnection(node, timeout=DEADLINE)) as connection:
        connection.request(method, path, body, headers)
        response = connection.getresponse()
        kept = [(name.lower(), value) for name, value in response.getheaders() if name.lower() not in _HOP_HEADERS]
        return response.status, kept, response.read()


@contextlib.contextmanager
def serve(handler: type[socketserver.BaseRequestHandler]) -> Iterator[str]:
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield f"127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


def http1_proxy(node: str):
    """Accepts only HTTP/1.1, like nginx with proxy_pass."""

    class Handler(http.server.BaseHTTPRequestHandler):
        default_request_version = "HTTP/1.1"

        def do_GET(self) -> None:
            body = self.rfile.read(int(self.headers.get("content-length", 0)))
            status, headers, body = forward_request(node, self.command, self.path, dict(self.headers), body)
            self.send_response(status)
            for header in headers:
                self.send_header(*header)
            self.end_headers()
            self.wfile.write(body)

        do_POST = do_GET

    return serve(Handler)


def downgrading_proxy(node: str, forward: Callable[..., Any] = forward_request):
    """Accepts HTTP/2, like Traefik with an http:// server. It forwards one request at a time."""

    class Handler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            h2, requests = H2Connection(H2Configuration(client_side=False, header_encoding="ascii")), {}
            h2.initiate_connection()
            with contextlib.suppress(ConnectionError):
                while data := self.request.recv(1 << 16):
                    for event in h2.receive_data(data):
                        if isinstance(event, events.RequestReceived):
                            requests[event.stream_id] = dict(event.headers), bytearray()
                        elif isinstance(event, events.DataReceived):
                            requests[event.stream_id][1].extend(event.data)
                        elif isinstance(event, events.StreamEnded):
                            respond(h2, event.stream_id, *requests.pop(event.stream_id))
                    self.request.sendall(h2.data_to_send())

    def respond(h2: H2Connection, stream: int, fields: dict[str, str], body: bytearray) -> None:
        plain = {name: value for name, value in fields.items() if not name.startswith(":")}
        status, headers, answer = forward(node, fields[":method"], fields[":path"], plain, bytes(body))
        h2.send_headers(stream, [(":status", str(status)), *headers])
        h2.send_data(stream, answer, end_stream=True)

    return serve(Handler)
