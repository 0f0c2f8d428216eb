"""A workflow of 0.5.0 that waits for a slow MCP tool."""

import json
import os
import subprocess
from collections.abc import Iterator
from typing import Any

import pytest

import pawl


@pytest.fixture
def address() -> Iterator[str]:
    command = [os.environ["PAWL_BINARY"], "sandbox", "--skip-time", "--nodes", "1"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        try:
            yield json.loads(process.stdout.readline())["addr"]
        finally:
            process.terminate()


def register(client: pawl.Client, address: str, *tasks: dict[str, Any]) -> None:
    """Registers the workflow "caller", and the tool "slow" of this server, which takes three seconds."""
    client.apply({"name": "own", "type": "mcp", "configuration": {"url": f"http://{address}/mcp?wait=1s"}})
    work = {"name": "work", "taskReferenceName": "work", "type": "WAIT", "inputParameters": {"duration": "3s"}}
    client.apply({"name": "slow", "pawl": {"tool": True}, "tasks": [work], "outputParameters": {"tool": "slow"}})
    output = {task["name"]: f"${{{task['name']}.output.structuredContent}}" for task in tasks}
    client.apply({"name": "caller", "tasks": tasks, "outputParameters": output})


def call_tool(name: str, **inputs: Any) -> dict[str, Any]:
    inputs = {"mcpServer": "own", "method": name, "arguments": {}} | inputs
    return {"name": name, "taskReferenceName": name, "type": "CALL_MCP_TOOL", "inputParameters": inputs}


def test_the_task_returns_the_result_of_a_slow_tool(address: str) -> None:
    """tasks/mcp.md: "The task waits for a slow tool"."""
    with pawl.Client(address) as client:
        register(client, address, call_tool("slow"))
        assert client.start("caller").result(60) == {"slow": {"tool": "slow"}}
