"""Kills a worker while a real model streams. Only "make test-model" runs this file. It never checks the wording."""

import contextlib
import json
import os
import socket
import subprocess
import sys
import threading
import urllib.request
from pathlib import Path

import pytest
from harness import DEADLINE, Events, attempts, eventually, model, statuses, streamed_texts

from pawl.api.v1 import policy_pb2

EVENTS_BEFORE_KILL = 4
RESERVE = 1000
VERCEL_WORKER = Path(__file__).parents[2] / "sdk/typescript/build/ai/worker.js"


@contextlib.contextmanager
def running(*command, **options):
    with subprocess.Popen(command, **options) as process:
        try:
            yield process
        finally:
            process.kill()


@pytest.fixture(scope="module")
def llama():
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]

    def is_ready():
        assert server.poll() is None, "llama-server has exited"
        with contextlib.suppress(OSError), urllib.request.urlopen(f"http://127.0.0.1:{port}/health"):
            return True

    options = f"--jinja --offline --host 127.0.0.1 --port {port} --ctx-size 1024 --parallel 1 --threads 1".split()
    options += ["--chat-template-file", Path(__file__).parent / "model/template.jinja"]
    with running(os.environ["LLAMA_SERVER"], "--model", os.environ["LLAMA_MODEL"], *options) as server:
        eventually(is_ready)
        yield f"http://127.0.0.1:{port}/v1/chat/completions"


class Proxy:
    """Forwards requests to the model, and holds the second response after a few tokens until the worker is dead."""

    def __init__(self, url):
        self._url, self.killed, self.tokens = url, threading.Event(), []

    def __call__(self, request):
        return Events(self._forward(request, len(model.requests)))

    def _forward(self, request, number):
        # Such a small model does not decide reliably when to call a tool.
        request = {**request, "tool_choice": "required" if number == 1 else "none", "parallel_tool_calls": False}
        body = json.dumps({**request, "temperature": 0, "max_tokens": 40}).encode()
        with urllib.request.urlopen(self._url, body, timeout=DEADLINE) as response:
            for index, event in enumerate(line[6:].decode().strip() for line in response if line.startswith(b"data: ")):
                if (number, index) == (2, EVENTS_BEFORE_KILL):
                    break
                if event != "[DONE]" and (usage := json.loads(event).get("usage")):
                    self.tokens.append(usage["total_tokens"])
                yield event
        if number == 2:
            self.killed.wait(DEADLINE)


@contextlib.contextmanager
def worker(framework, address):
    command = sys.executable, Path(__file__).with_name("worker.py"), framework, model.url
    if framework == "vercel":
        command = os.environ["NODE22"], VERCEL_WORKER, model.url
    with running(*command, env={**os.environ, "PAWL_ADDR": address}, stdout=subprocess.PIPE) as process:
        assert process.stdout.readline() == b"ready\n"
        yield


@pytest.mark.parametrize("framework", ["pydantic", "openai", "vercel"])
def test_only_the_interrupted_request_is_repeated(llama, address, client, framework):
    name, proxy = f"killed_{framework}", Proxy(llama)
    rate = {"limit": 100000, "seconds": 86400, "cost": "${output.usage.total}", "reserve": RESERVE}
    client.apply({"policy": name, "taskTypes": [f"{name}.model"], "rate": rate})
    model.play(proxy)
    with worker(framework, address):
        run = client.start(name)
        assert any(chunk.ref == f"{name}.model__2" and chunk.data.get("delta") for chunk in run.stream()), run.tasks()
    proxy.killed.set()
    with worker(framework, address):
        run.result(timeout=DEADLINE)

    first, interrupted, repeated = model.requests
    assert first != interrupted == repeated
    assert statuses(run, ".tool.weather") == ["COMPLETED"]
    *_, partial, complete = streamed_texts(run)
    assert partial != complete == run.info().output["result"]
    completed = [task for task in attempts(run, ".model") if task.status == "COMPLETED"]
    assert [task.output["usage"]["total"] for task in completed] == proxy.tokens
    (key,) = client.call(policy_pb2.ListPolicyKeysRequest(name=name)).keys
    assert key.units_used == sum(proxy.tokens) + RESERVE  # The lost attempt keeps its reservation.
    print(f"{framework}: {partial!r} was replaced by {complete!r}; tokens: {proxy.tokens}")
