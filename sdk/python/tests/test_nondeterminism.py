"""Reports about network I/O and randomness in function code."""

import asyncio
import logging
import os
import pickle
import random
import secrets
import socket
import subprocess
from random import randint
from unittest import mock
from urllib.request import ProxyHandler, build_opener
from uuid import UUID, uuid4

import pytest
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor, SpanExporter
from pydantic import BaseModel, Field
from recorded import Execution
from support import DEADLINE, python

import pawl
from pawl._replay.branches import current_branch
from pawl._replay.guards import install_guards

install_guards()


class Ticket(BaseModel):
    id: UUID = Field(default_factory=uuid4)
    seat: int = Field(default_factory=lambda: randint(1, 99))


@pytest.fixture
def listener():
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.setblocking(False)
        yield server


@pytest.mark.parametrize(
    "draw",
    [
        lambda: randint(1, 9),
        lambda: random.random(),
        lambda: uuid4(),
        lambda: secrets.token_hex(),
        lambda: Ticket(),
        lambda: os.urandom(1),
        lambda: random.getrandbits(1),
        lambda: random.randbytes(1),
        lambda: random.SystemRandom().random(),
    ],
)
def test_a_strict_function_stalls_at_the_line_that_draws(draw):
    assert f"draws a random value at {__file__}:{draw.__code__.co_firstlineno}," in Execution(draw, strict=True).fault


def test_a_strict_function_stalls_instead_of_sending(listener):
    url = f"http://127.0.0.1:{listener.getsockname()[1]}"
    run = Execution(lambda: build_opener(ProxyHandler({})).open(url), strict=True)
    assert f"uses the network at {__file__}:" in run.fault
    with pytest.raises(BlockingIOError):
        listener.accept()
    with socket.create_connection(listener.getsockname()) as connection:
        assert "uses the network" in Execution(lambda: connection.sendall(b"pay"), strict=True).fault


def test_another_function_continues_with_a_warning():
    assert Execution(lambda: [randint(1, 1), len(current_branch.get().machine.warnings)]).returned([1, 1])


def test_recorded_values_and_exporters_are_not_reported(listener):
    sent = []

    def send(*_):
        with socket.create_connection(listener.getsockname()) as connection:
            sent.append(connection.send(uuid4().bytes))

    logger, provider = logging.Logger("remote"), TracerProvider(shutdown_on_exit=False)
    logger.addHandler(type("Handler", (logging.Handler,), {"emit": send})())
    provider.add_span_processor(SimpleSpanProcessor(type("Exporter", (SpanExporter,), {"export": send})()))

    def body():
        with provider.get_tracer("test").start_as_current_span("span"):
            logger.error("%s %s %s", pawl.uuid(), pawl.random(), random.Random(1).random())
        return pawl.remote_step("book", Ticket)().seat > 0

    run = Execution(body, strict=True)
    assert len(sent) == 2
    assert run.end("book", {}).run().returned(True)


def test_a_module_can_be_exempted(monkeypatch):
    monkeypatch.setenv("PAWL_UNCHECKED_MODULES", f"metrics,{__name__}")
    assert Execution(lambda: randint(1, 1), strict=True).returned(1)


def test_wrapped_sources_work_like_builtins():
    assert len(type("Tokens", (), {"source": os.urandom})().source(4)) == 4
    assert pickle.loads(pickle.dumps(os.urandom)) is os.urandom


@pytest.mark.parametrize("kind", ["strict", "plain"])
def test_a_step_sees_the_original_objects(kind, cluster):
    with python(cluster.address, "untouched.py", kind, stderr=subprocess.PIPE) as process:
        errors = process.communicate(timeout=DEADLINE)[1]
    assert process.returncode == 0, errors


def test_a_worker_without_strict_functions_still_warns(cluster):
    program = """
import random, socket, pawl
server = socket.create_server(("127.0.0.1", 0))
@pawl.function
def lottery() -> None:
    random.randint(1, 9)
    socket.create_connection(server.getsockname()).close()
with pawl.Worker():
    lottery.run()
"""
    with python(cluster.address, "-c", program, stderr=subprocess.PIPE) as process:
        errors = process.communicate(timeout=DEADLINE)[1]
    assert "lottery: the function draws a random value at <string>:6," in errors
    assert "lottery: the function uses the network at <string>:7," in errors


def test_a_mock_replaces_a_source_until_it_is_removed():
    with mock.patch("random.random", return_value=0.5):
        assert Execution(lambda: random.random(), strict=True).returned(0.5)
    assert "draws a random value" in Execution(lambda: random.random(), strict=True).fault


def test_a_line_that_the_interpreter_has_optimized_still_stalls():
    def draw():
        return random.random()

    for _ in range(10_000):
        draw()
    assert "draws a random value" in Execution(draw, strict=True).fault


def test_a_pickled_module_is_imported_again():
    assert pickle.loads(pickle.dumps(random)) is random


def test_a_write_to_an_open_async_connection_is_reported(listener):
    async def send():
        transport.write(b"pay")

    with asyncio.Runner() as runner:
        transport, _ = runner.run(runner.get_loop().create_connection(asyncio.Protocol, *listener.getsockname()))
        fault = Execution(send, strict=True).fault
        transport.close()
    assert f"uses the network at {__file__}:{send.__code__.co_firstlineno + 1}," in fault
