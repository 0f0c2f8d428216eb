"""The scripted model server with faults, and each framework's real HTTP client for it."""

import contextlib
import itertools
import json
import os
import re
import tempfile
import threading
import time
from dataclasses import dataclass, field

import agents
import openai
import pytest
from pydantic_ai.models.openai import OpenAIChatModel
from pydantic_ai.providers.openai import OpenAIProvider
from scripted_model import Handler, ScriptedModel

import pawl

DEADLINE = 60
_directory = tempfile.TemporaryDirectory()
effects = []  # Tools append their calls.


@dataclass
class Status:
    code: int
    headers: dict = field(default_factory=dict)
    error: dict = field(default_factory=dict)


@dataclass
class Broken:
    """Closes the connection after two events."""

    text: str


@dataclass
class Events:
    """Sends the events of an iterator as they are."""

    source: object


class FaultyHandler(Handler):
    def handle(self):
        with contextlib.suppress(ConnectionError):
            super().handle()

    def answer(self, request, reply):
        self.breaks = isinstance(reply, Broken)
        if isinstance(reply, Status):
            self.send_json(reply.code, {"error": {"message": "scripted error", **reply.error}}, reply.headers)
        elif isinstance(reply, Events):
            self.send_events(reply.source)
        elif isinstance(reply, dict):
            self.send_json(200, reply)
        else:
            super().answer(request, reply.text if self.breaks else reply)

    def send_events(self, events):
        def broken():
            yield from itertools.islice(events, 2)
            raise ConnectionAbortedError

        super().send_events(broken() if self.breaks else events)


class Model:
    def __init__(self):
        self.url, self._lock = ScriptedModel(self._next, handler=FaultyHandler).url, threading.Lock()

    def play(self, *replies):
        """Sets one reply for each request. The last reply repeats, and a callable gets the request."""
        self._replies, self.requests = replies, []

    def tool_results(self):
        return [message["content"] for message in self.requests[-1]["messages"] if message["role"] == "tool"]

    def _next(self, request):
        with self._lock:
            reply = self._replies[min(len(self.requests), len(self._replies) - 1)]
            self.requests.append(request)
        return reply(request) if callable(reply) else reply


model = Model()
os.environ.update(OPENAI_BASE_URL=model.url, OPENAI_API_KEY="unused", MODEL_URL=model.url)


def pydantic_model(name="small"):
    return OpenAIChatModel(name, provider=OpenAIProvider(base_url=model.url, api_key="unused"))


def openai_model(name="small"):
    return agents.OpenAIChatCompletionsModel(name, openai.AsyncOpenAI(base_url=model.url, api_key="unused"))


def langchain_model(name="small"):
    from langchain_openai import ChatOpenAI  # Most tests do not need this slow import.

    return ChatOpenAI(model=name, base_url=model.url, api_key="unused", max_retries=0, stream_usage=True)


def session_file():
    return os.path.join(tempfile.mkdtemp(dir=_directory.name), "session.db")


def call(tool, **arguments):
    return [(tool, arguments)]


def attempts(execution, name):
    return [task for task in execution.tasks() if task.name.endswith(name)]


def statuses(execution, name):
    return [task.status for task in attempts(execution, name)]


def streamed_texts(execution):
    """Returns the text of each attempt that has emitted chunks. Web clients of every release must accept the chunks."""
    texts = []
    for chunk in execution.stream():
        assert re.search(r"\.model(__\d+)?$", chunk.ref), f"the oldest web client ignores the chunks of {chunk.ref}"
        if chunk.first:
            texts.append("")
        texts[-1] += chunk.data.get("delta", "")
    return texts


def failure_of(execution):
    with pytest.raises(pawl.ExecutionFailed) as failure:
        execution.result()
    return failure.value


def stall_of(execution):
    """Returns the reason for the execution's stall."""
    with pytest.raises(pawl.testing.SandboxError) as stall:
        execution.result()
    # The test kit terminates it in the background. Until then, it could run with the code of the next test.
    eventually(lambda: execution.info().status == "TERMINATED")
    return str(stall.value)


def eventually(condition):
    deadline = time.monotonic() + DEADLINE
    while not (value := condition()):
        assert time.monotonic() < deadline, "the condition did not become true"
        time.sleep(0.02)
    return value


def responses_reply(*output):
    """Returns a reply of the Responses API, streamed if the request asks for that."""
    usage = {"input_tokens": 7, "output_tokens": 3, "total_tokens": 10}
    usage |= {"input_tokens_details": {"cached_tokens": 2}, "output_tokens_details": {"reasoning_tokens": 1}}
    body = {"id": "resp_1", "object": "response", "created_at": 1700000000, "model": "small", "status": "completed"}
    body |= {"output": output, "usage": usage, "instructions": "an echo of the request", "tools": []}
    events = [{"type": "response.created", "response": {**body, "output": []}}]
    events += [{"type": "response.completed", "response": body}]
    return lambda request: Events(map(json.dumps, events)) if request.get("stream") else body


REASONING = {"type": "reasoning", "id": "rs_1", "summary": [], "encrypted_content": "opaque state"}
LOOKUP = {"type": "function_call", "id": "fc_1", "call_id": "call_1", "name": "lookup", "arguments": '{"order":"A"}'}
DONE = {"type": "message", "id": "msg_1", "role": "assistant", "status": "completed"} | {
    "content": [{"type": "output_text", "text": "done", "annotations": []}]
}
