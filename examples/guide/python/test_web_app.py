"""Runs the FastAPI listing of docs/frameworks.md as printed. Its own worker is the only one in the cluster."""

import json
import os
import re
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path

import pytest

import pawl
from pawl.testing import _ServerProcess

PAGE = Path(__file__).parents[3] / "docs/frameworks.md"
DEADLINE = 60


@pytest.fixture(scope="module")
def cluster() -> Iterator[str]:
    with closing(_ServerProcess("sandbox", "--skip-time", "--nodes=1")) as server:
        yield server.ready()["addr"]


@pytest.fixture(scope="module")
def port(cluster: str, tmp_path_factory: pytest.TempPathFactory) -> Iterator[int]:
    directory = tmp_path_factory.mktemp("web_app")
    (listing,) = re.findall(r"(?s)```python web_app.py\n(.*?)```", PAGE.read_text())
    (directory / "web_app.py").write_text(listing)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        command = [sys.executable, "-m", "uvicorn", "web_app:app", "--fd", str(listener.fileno())]
        environment = {**os.environ, "PAWL_ADDR": cluster}
        with subprocess.Popen(command, cwd=directory, env=environment, pass_fds=[listener.fileno()]) as server:
            yield listener.getsockname()[1]
            server.kill()


def put(port: int, path: str) -> tuple[int, object]:
    with closing(HTTPConnection("127.0.0.1", port, timeout=DEADLINE)) as connection:
        connection.request("PUT", path)
        response = connection.getresponse()
        return response.status, json.load(response)


def test_a_request_and_its_repeat_get_the_result(port: int) -> None:
    assert [put(port, "/deposits/1?cents=500") for _ in range(2)] == [(200, "charged 500")] * 2


def test_a_terminal_error_is_a_client_error(port: int) -> None:
    status, body = put(port, "/deposits/2?cents=5000")
    assert (status, "over the limit" in str(body)) == (400, True)


def test_a_waiting_execution_does_not_hang_the_request(cluster: str, port: int) -> None:
    with pawl.Client(cluster) as client:
        put(port, "/deposits/3?cents=1")  # The function is registered once the application responds.
        client.start(pawl.remote_function("deposit").options(key="late", delay=3600), cents=1)
    assert put(port, "/deposits/late?cents=1") == (504, {"detail": "the deposit is still running"})
