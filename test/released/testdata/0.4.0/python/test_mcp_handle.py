"""A workflow of 0.4.0 that cancels a slow MCP tool."""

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


def cli(address: str, *arguments: str) -> Any:
    command = [os.environ["PAWL_BINARY"], *arguments, "--address", address, "--output", "json"]
    result = subprocess.run(command, capture_output=True, text=True, timeout=120)
    assert result.returncode == 0, f"exit code {result.returncode}: {result.stdout}{result.stderr}"
    return json.loads(result.stdout)


def register(client: pawl.Client, address: str, *tasks: dict[str, Any]) -> None:
    """Registers the workflow "caller", and the tools "fast" and "slow" of this server. "slow" waits for a signal."""
    client.apply({"name": "own", "type": "mcp", "configuration": {"url": f"http://{address}/mcp?wait=1s"}})
    for name, kind in (("fast", "NOOP"), ("slow", "WAIT")):
        tool = {"name": name, "pawl": {"tool": True}, "outputParameters": {"tool": name}}
        client.apply(tool | {"tasks": [{"name": "work", "taskReferenceName": "work", "type": kind}]})
    output = {task["name"]: f"${{{task['name']}.output.structuredContent}}" for task in tasks}
    client.apply({"name": "caller", "tasks": tasks, "outputParameters": output})


def call_tool(name: str, **inputs: Any) -> dict[str, Any]:
    inputs = {"mcpServer": "own", "method": name, "arguments": {}} | inputs
    return {"name": name, "taskReferenceName": name, "type": "CALL_MCP_TOOL", "inputParameters": inputs}


# 0.4.0 ignores an option that it does not know, so a definition can have it before the upgrade.
@pytest.mark.parametrize("options", [{}, {"pawlReturnHandle": True}], ids=["default", "option"])
def test_a_slow_tool_returns_its_handle(address: str, options: dict[str, bool]) -> None:
    """mcp.md: "an unfinished call returns a handle", which the caller passes "to `pawl_cancel`"."""
    cancel = call_tool("pawl_cancel", arguments={"handle": "${slow.output.structuredContent.handle}"})
    with pawl.Client(address) as client:
        register(client, address, call_tool("fast", **options), call_tool("slow", **options), cancel)
        run = client.start("caller")
        try:
            assert run.result(15)["fast"] == {"tool": "fast"}
        except TimeoutError:
            pytest.fail("the caller still waits for the slow tool")
    slow = cli(address, "execution", "list", "--definition", "slow")["executions"]
    assert [execution["status"] for execution in slow] == ["TERMINATED"]
