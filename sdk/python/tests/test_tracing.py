"""Propagation of the trace context, with only the OpenTelemetry API. make ship-tracing tests the exported spans."""

import asyncio
import os
import socket
import subprocess
import threading
from contextlib import closing

import pytest
from opentelemetry import trace
from support import DEADLINE, eventually, python

import pawl
from pawl.api.v1.execution_pb2 import GetExecutionRequest
from pawl.testing import _ServerProcess


def caller(trace_id, flags=1):
    state = trace.TraceState([("vendor", "1")])
    context = trace.SpanContext(trace_id, 7, False, trace.TraceFlags(flags), state)
    return trace.use_span(trace.NonRecordingSpan(context))


def seen():
    context = trace.get_current_span().get_span_context()
    ids = {"trace": f"{context.trace_id:x}", "span": f"{context.span_id:x}"}
    return {**ids, "sampled": context.trace_flags.sampled, "state": context.trace_state.to_header()}


@pytest.fixture(scope="module")
def address():
    """A node with tracing on. Its receiver never responds."""
    command = ["dev", "--nodes=1", "--listen=127.0.0.1:0", "--output=json", "--log-level=error"]
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("OTEL_", "PAWL_"))}
    with socket.create_server(("127.0.0.1", 0)) as receiver:
        environment["OTEL_EXPORTER_OTLP_ENDPOINT"] = f"http://127.0.0.1:{receiver.getsockname()[1]}"
        with closing(_ServerProcess(*command, env=environment)) as node:
            [address] = node.ready()["addresses"]
            with pawl.Client(address) as client:
                client.apply({"name": "probe", "tasks": [{"name": "n", "taskReferenceName": "n", "type": "NOOP"}]})
                eventually(lambda: trace_of_new_execution(client))
            yield address
            node.process.kill()  # A graceful shutdown would wait for the receiver.


def trace_of_new_execution(client):
    return client.call(GetExecutionRequest(execution_id=client.start("probe").id)).execution.trace_id


@pytest.fixture
def client(address):
    with pawl.Client(address) as connected:
        yield connected


def test_concurrent_steps_keep_the_contexts_of_their_callers(client, address):
    together = threading.Barrier(4, timeout=DEADLINE)

    @pawl.step
    def blocking_context() -> dict:
        together.wait()
        return seen()

    @pawl.step
    async def async_context() -> dict:
        await asyncio.to_thread(together.wait)
        return seen()

    async def call(trace_id, step, session):
        async with pawl.AsyncClient(address) as own:
            with caller(trace_id):
                return await (own.run(step) if session else (await own.start(step)).result())

    async def call_all():
        cases = [(step, session) for step in (blocking_context, async_context) for session in (False, True)]
        return await asyncio.gather(*(call(i + 1, *case) for i, case in enumerate(cases)))

    with caller(99), pawl.Worker(blocking_context, async_context, client=client):
        results = asyncio.run(call_all())
    assert [(r["trace"], r["sampled"], r["state"]) for r in results] == [(n, True, "vendor=1") for n in "1234"]


@pytest.mark.parametrize("asynchronous", [False, True])
def test_a_body_is_sampled_once_and_each_local_step_has_its_own_span(client, asynchronous):
    points = []

    @pawl.step
    def local_context() -> dict:
        return seen()

    def body() -> list:
        steps = []
        for point in range(3):
            points.append((point, seen()))
            steps.append(local_context())
        return steps

    async def async_body() -> list:
        steps = []
        for point in range(3):
            points.append((point, seen()))
            steps.append(await local_context())
        return steps

    function = pawl.function(async_body if asynchronous else body)
    with pawl.Worker(function, local_context, client=client, eager_replay=True), caller(5):
        steps = client.start(function).result()
    assert len(points) > 3 and [point for point, context in points if context["sampled"]] == [0, 1, 2]
    [(trace_id, start)] = {(context["trace"], context["span"]) for _, context in points}
    assert {(s["trace"], s["sampled"], s["state"]) for s in steps} == {(trace_id, True, "vendor=1")} and trace_id == "5"
    assert len({start, *(s["span"] for s in steps)}) == 4


def test_an_unsampled_caller_gives_the_step_an_unsampled_parent(client):
    step = pawl.Step(seen, "unsampled_context")
    with pawl.Worker(step, client=client), caller(6, flags=0):
        result = client.run(step)
    assert result["span"] != "0" and not result["sampled"]


WITHOUT_OPENTELEMETRY = """
import sys
sys.modules["opentelemetry"] = None  # Importing it now fails.
import pawl
step = pawl.Step(lambda: 42, "untraced_step")
function = pawl.function(name="untraced_function")(lambda: step())
with pawl.Worker(step, function):
    print(function.run())
"""


def test_a_traced_execution_runs_without_opentelemetry(address):
    with python(address, "-c", WITHOUT_OPENTELEMETRY, stdout=subprocess.PIPE) as process:
        assert process.communicate(timeout=DEADLINE)[0] == "42\n"
