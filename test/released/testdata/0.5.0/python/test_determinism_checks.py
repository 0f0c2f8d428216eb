"""Programs of 0.5.0 that the checks for non-deterministic code are most likely to break."""

import importlib
import os
import random
import socket
import subprocess
import sys
import time
import uuid
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path
from typing import Any
from unittest import mock

import pytest

import pawl
from pawl.testing import Sandbox, SandboxError


@pytest.mark.parametrize(("read", "stays"), [(lambda: time.time(), False), (lambda: random.random(), True)])
def test_a_random_value_prevents_a_drain_but_the_clock_does_not(read: Callable[[], float], stays: bool) -> None:
    @pawl.function
    def rental() -> None:
        read()
        pawl.wait_for("returned")

    def build(*arguments: str) -> str:
        command = [os.environ["PAWL_BINARY"], "build", *arguments, "--address", sandbox.address]
        return subprocess.run(command, capture_output=True, text=True, check=False).stdout

    with Sandbox(rental) as sandbox, pawl.Worker(rental, build="shop/1"), pawl.Worker(rental, build="shop/2"):
        sandbox.advance()
        build("promote", "shop/1")
        sandbox.start(rental)
        sandbox.advance()
        build("promote", "shop/2")
        plan = build("drain", "shop/1", "--dry-run")
    assert "rental" in plan
    assert ("the replay causes a warning" in plan) == stays


@pytest.mark.filterwarnings("error")
def test_a_strict_function_may_log_the_time() -> None:
    @pawl.function(strict=True)
    def timed() -> str:
        started = time.monotonic()
        pawl.wait_for("go")
        print(datetime.now(UTC), time.monotonic() - started)
        return "done"

    with Sandbox(timed) as sandbox:
        execution = sandbox.start(timed)
        sandbox.advance()
        assert pawl.check(timed) == []
        execution.signal("go", True)
        assert execution.result() == "done"


def test_a_function_keeps_the_hooks_of_a_profiler_and_a_debugger() -> None:
    def hook(*_: Any) -> None:
        pass

    @pawl.function
    def hooked() -> bool:
        sys.setprofile(hook)
        sys.settrace(hook)
        try:
            pawl.sleep(1)
            return sys.getprofile() is hook and sys.gettrace() is hook
        finally:
            sys.setprofile(None)
            sys.settrace(None)

    with Sandbox(hooked) as sandbox:
        assert sandbox.run(hooked)


@pytest.mark.parametrize("draw", [lambda: random.random(), lambda: os.urandom(1), lambda: uuid.uuid4()])
def test_a_strict_function_stalls_on_a_random_value(draw: Callable[[], object]) -> None:
    """strict.md: it stalls if it "uses the network or unrecorded randomness"."""

    @pawl.function(strict=True)
    def lottery() -> None:
        draw()

    with pytest.raises(SandboxError, match="draws a random value"), Sandbox(lottery) as sandbox:
        sandbox.run(lottery)


def test_a_strict_function_stalls_on_an_open_connection() -> None:
    @pawl.function(strict=True)
    def pay() -> None:
        connection.sendall(b"pay")

    with (
        socket.create_server(("127.0.0.1", 0)) as server,
        socket.create_connection(server.getsockname()) as connection,
        pytest.raises(SandboxError, match="uses the network"),
        Sandbox(pay) as sandbox,
    ):
        sandbox.run(pay)


def test_a_helper_module_of_the_application_stalls(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "ticket_ids.py").write_text("import uuid\ndef draw(): return str(uuid.uuid4())\n")
    (tmp_path / "tickets.py").write_text(
        "import pawl, ticket_ids\n@pawl.function(strict=True)\ndef ticket(): return ticket_ids.draw()\n"
    )
    monkeypatch.syspath_prepend(tmp_path)
    ticket = importlib.import_module("tickets").ticket
    with pytest.raises(SandboxError, match=r"ticket_ids\.py:2"), Sandbox(ticket) as sandbox:
        sandbox.run(ticket)


def test_a_mock_replaces_the_generator_and_the_clock() -> None:
    @pawl.function(strict=True)
    def mocked() -> list[float]:
        return [random.random(), time.perf_counter()]

    with Sandbox(mocked) as sandbox:
        sandbox.serve()
        with mock.patch("random.random", return_value=0.5), mock.patch("time.perf_counter", return_value=2.0):
            assert sandbox.run(mocked) == [0.5, 2.0]
