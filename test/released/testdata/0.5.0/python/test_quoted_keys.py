"""Programs of 0.5.0 whose idempotency keys have quotes."""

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


def test_a_header_with_quotes_has_the_key_without_them(address: str) -> None:
    """CHANGELOG.md: "`/call` removes the quotes from a new `Idempotency-Key`"."""
    with pawl.Client(address) as client:
        client.apply(ORDER)
    first = call(address, '"order-7"')
    assert find(address, "order-7") == start(address, "order-7") == call(address, "order-7") == first
    assert cli(address, "execution", "get", first)["execution"]["key"] == "order-7"
    assert start(address, "order-8") == call(address, '"order-8"')


def test_the_cli_keeps_keys_with_and_without_quotes_apart(address: str) -> None:
    with pawl.Client(address) as client:
        client.apply(ORDER)
    for keys in (("a", '"a"'), ('"b"', "b")):
        first = start(address, keys[0])
        with pytest.raises(AssertionError, match="exit code 3"):
            find(address, keys[1])
        second = start(address, keys[1])
        assert first != second
        assert [find(address, key) for key in keys] == [first, second]
