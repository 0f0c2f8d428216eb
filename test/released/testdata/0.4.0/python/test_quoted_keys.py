"""Programs of 0.4.0 that use one idempotency key with quotes in /call, the CLI and the SDK."""

import json
import os
import subprocess
import urllib.request
from collections.abc import Iterator
from typing import Any

import pytest

import pawl

ORDER = {"name": "order", "tasks": [{"name": "paid", "taskReferenceName": "paid", "type": "WAIT"}]}


@pytest.fixture
def address() -> Iterator[str]:
    command = [os.environ["PAWL_BINARY"], "sandbox", "--skip-time", "--nodes", "1"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        try:
            yield json.loads(process.stdout.readline())["addr"]
        finally:
            process.terminate()


def cli(address: str, *arguments: str) -> Any:
    command = [os.environ["PAWL_BINARY"], *arguments, "--address", address, "--output", "json"]
    result = subprocess.run(command, capture_output=True, text=True, timeout=120)
    assert result.returncode == 0, f"exit code {result.returncode}: {result.stdout}{result.stderr}"
    return json.loads(result.stdout)


def call(address: str, key: str) -> str:
    """Starts the workflow "order" through /call, and returns the id of its execution."""
    request = urllib.request.Request(f"http://{address}/call/order?wait=0", b"{}", {"Idempotency-Key": key})
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as response:
        return str(response.headers["Pawl-Execution"])


def start(address: str, key: str) -> str:
    return str(
        cli(address, "execution", "start", "order", "--key", key, "--on-conflict", "RETURN_EXISTING")["executionId"]
    )


def find(address: str, key: str) -> str:
    return str(cli(address, "execution", "get", "--key", key)["execution"]["id"])


def test_the_text_of_the_header_finds_its_execution(address: str) -> None:
    key = '"order-7"'
    order = pawl.remote_function("order", dict)
    with pawl.Client(address) as client:
        client.apply(ORDER)
        first = call(address, key)
        for state in ("open", "finished"):
            assert find(address, key) == order.find(key, client=client).id == first
            assert start(address, key) == call(address, key) == first
            if state == "open":
                cli(address, "execution", "signal", "--key", key, "--ref", "paid")
        order.find(key, client=client).result(60)


def test_a_header_finds_the_execution_of_the_cli(address: str) -> None:
    with pawl.Client(address) as client:
        client.apply(ORDER)
    assert start(address, '"order-7"') == call(address, '"order-7"')


def test_headers_with_and_without_quotes_are_different_keys(address: str) -> None:
    with pawl.Client(address) as client:
        client.apply(ORDER)
    assert call(address, '"order-7"') != call(address, "order-7"), "both headers have one execution"
