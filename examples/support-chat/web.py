"""The web server of the chat page. It has no login; a real application takes the tenant from the user's session."""

import contextlib
import json
import re
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from chat import say, support_chat

import pawl

CHAT_PATH = re.compile(r"/chats/(?P<key>(?P<tenant>acme|trial)/[\w-]{1,64})")
MAX_MESSAGE_BYTES = 16 << 10


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        """Serves the page, or a conversation's tokens as server-sent events."""
        if (chat := CHAT_PATH.fullmatch(self.path)) is None:
            self.respond(200, "text/html", Path(__file__).with_name("index.html").read_text("utf-8"))
            return
        execution = support_chat.options(key=chat["key"], on_conflict="return_existing").start(chat["tenant"])
        self.respond(200, "text/event-stream", "")
        with contextlib.suppress(ConnectionError):
            for chunk in execution.stream(after=int(self.headers.get("Last-Event-ID", 0))):
                event = json.dumps({"ref": chunk.ref, "first": chunk.first, **chunk.data})
                self.wfile.write(f"id: {chunk.cursor}\ndata: {event}\n\n".encode())

    def do_POST(self) -> None:
        """Sends a message and returns the answer. A repeated Idempotency-Key returns the same answer."""
        chat, size = CHAT_PATH.fullmatch(self.path), int(self.headers.get("Content-Length", 0))
        if chat is None or not 0 < size <= MAX_MESSAGE_BYTES or not (key := self.headers["Idempotency-Key"]):
            self.respond(400, "text/plain", "Post at most 16 KiB to /chats/TENANT/ID, with an Idempotency-Key.")
            return
        request = say.to(key=chat["key"], start={"tenant": chat["tenant"]}).options(key=f"{chat['key']}/{key}")
        try:
            self.respond(200, "text/plain", request.run(self.rfile.read(size).decode(errors="replace")))
        except pawl.ExecutionFailed as error:
            self.respond(502, "text/plain", error.message)

    def respond(self, status: int, content_type: str, body: str) -> None:
        self.send_response(status)
        self.send_header("Content-Type", f"{content_type}; charset=utf-8")
        self.end_headers()
        self.wfile.write(body.encode())

    def log_message(self, format: str, *args: Any) -> None:
        pass


def chat_server(port: int) -> ThreadingHTTPServer:
    return ThreadingHTTPServer(("127.0.0.1", port), Handler)
