"""An OpenAI-compatible Chat Completions server on loopback that follows a script instead of running a model."""

import json
import re
import threading
import time
import uuid
from collections.abc import Callable, Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

Json = dict[str, Any]
Reply = str | list[tuple[str, Any]]  # a text, or tool calls with their arguments


def support_script(request: Json) -> Reply:
    last = request["messages"][-1]
    if last["role"] == "tool":
        return f"{last['content']} Can I help with anything else?"
    orders = re.findall(r"\b[A-Z]-\d+\b", last["content"].upper())
    tool = "refund_order" if "refund" in last["content"].lower() else "look_up_order"
    return [(tool, {"order": orders[0]})] if orders else 'Ask me "Where is A-1?" or "Please refund A-1".'


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: "ScriptedModel"

    def do_POST(self) -> None:
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.answer(request, self.server.script(request))

    def answer(self, request: Json, reply: Reply) -> None:
        message: Json = {"role": "assistant", "content": reply if isinstance(reply, str) else None}
        if not isinstance(reply, str):
            functions = ({"name": name, "arguments": json.dumps(arguments)} for name, arguments in reply)
            message["tool_calls"] = [
                {"index": index, "id": f"call_{uuid.uuid4().hex[:12]}", "type": "function", "function": function}
                for index, function in enumerate(functions)
            ]
        read, written = len(json.dumps(request["messages"])) // 4, len(json.dumps(reply)) // 4
        usage = {"prompt_tokens": read, "completion_tokens": written, "total_tokens": read + written}
        head = {"id": f"chatcmpl-{uuid.uuid4().hex[:12]}", "created": int(time.time()), "model": request["model"]}
        choice = {"index": 0, "finish_reason": "stop" if isinstance(reply, str) else "tool_calls"}
        if not request.get("stream"):
            choices = [{**choice, "message": message}]
            self.send_json(200, {**head, "object": "chat.completion", "choices": choices, "usage": usage})
            return
        deltas = [{"content": word} for word in re.findall(r"\s*\S+", reply)] if isinstance(reply, str) else [message]
        chunks: list[Json] = [{"choices": [{"index": 0, "delta": delta}]} for delta in deltas]
        chunks.append({"choices": [{**choice, "delta": {}}], "usage": usage})
        events = [json.dumps({**head, "object": "chat.completion.chunk", **chunk}) for chunk in chunks]
        self.send_events(iter([*events, "[DONE]"]))

    def send_json(self, status: int, body: Json, headers: dict[str, str] | None = None) -> None:
        data = json.dumps(body).encode()
        self.send_head(
            status, {"Content-Type": "application/json", "Content-Length": str(len(data)), **(headers or {})}
        )
        self.wfile.write(data)

    def send_events(self, events: Iterator[str]) -> None:
        self.send_head(200, {"Content-Type": "text/event-stream", "Transfer-Encoding": "chunked"})
        for event in events:
            data = f"data: {event}\n\n".encode()
            self.wfile.write(b"%x\r\n%s\r\n" % (len(data), data))
            time.sleep(self.server.token_seconds)
        self.wfile.write(b"0\r\n\r\n")

    def send_head(self, status: int, headers: dict[str, str]) -> None:
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()

    def log_message(self, format: str, *args: Any) -> None:
        pass


class ScriptedModel(ThreadingHTTPServer):
    """Serves at `url` on a background thread until the process ends."""

    def __init__(
        self, script: Callable[[Json], Reply], token_seconds: float = 0, handler: type[Handler] = Handler
    ) -> None:
        super().__init__(("127.0.0.1", 0), handler)
        self.script, self.token_seconds = script, token_seconds
        self.url = f"http://127.0.0.1:{self.server_port}/v1"
        threading.Thread(target=self.serve_forever, daemon=True).start()
