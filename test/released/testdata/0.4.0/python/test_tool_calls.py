"""Workflows of 0.4.0 that check the tool calls of a model themselves."""

import json
import os
import subprocess
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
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


@contextmanager
def model(client: pawl.Client, *calls: tuple[str, dict[str, Any]]) -> Iterator[None]:
    """Serves the integration "model", which answers each request with the next tool call and repeats the last one."""
    remaining = list(calls)

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            self.rfile.read(int(self.headers["Content-Length"]))
            name, arguments = remaining.pop(0) if len(remaining) > 1 else remaining[0]
            call = {"id": "c1", "type": "function", "function": {"name": name, "arguments": json.dumps(arguments)}}
            self.send_response(200)
            self.end_headers()
            choice = {"finish_reason": "tool_calls", "message": {"tool_calls": [call]}}
            self.wfile.write(json.dumps({"choices": [choice]}).encode())

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        configuration = {"url": f"http://127.0.0.1:{server.server_port}", "model": "small"}
        client.apply({"name": "model", "type": "llm", "configuration": configuration})
        try:
            yield
        finally:
            server.shutdown()


def route(address: str, tool: str, arguments: dict[str, Any], **options: bool) -> Any:
    """Runs a workflow whose SWITCH selects a case by the name of the tool, and returns its output."""
    properties = {"cents": {"type": "integer"}, "note": {"type": "string", "nullable": True}}
    tools = [{"name": "pay", "inputSchema": {"type": "object", "properties": properties}}]

    def case(name: str) -> list[dict[str, Any]]:
        return [{"name": name, "taskReferenceName": name, "type": "SET_VARIABLE", "inputParameters": {"case": name}}]

    think = {"name": "think", "taskReferenceName": "think", "type": "LLM_CHAT_COMPLETE"}
    think["inputParameters"] = {"llmProvider": "model", "userInput": "Pay.", "tools": tools, **options}
    switch = {"name": "route", "taskReferenceName": "route", "type": "SWITCH", "evaluatorType": "value-param"}
    switch |= {"expression": "tool", "inputParameters": {"tool": "${think.output.toolCalls[0].name}"}}
    switch |= {"decisionCases": {"pay": case("known")}, "defaultCase": case("unknown")}
    output = {"case": "${workflow.variables.case}", "input": "${think.output.toolCalls[0].inputParameters}"}
    with pawl.Client(address) as client, model(client, (tool, arguments)):
        client.apply({"name": "agent", "tasks": [think, switch], "outputParameters": output})
        return client.start("agent").result(60)


# 0.4.0 ignores an option that it does not know, so a definition can have it before the upgrade.
OPTIONS = pytest.mark.parametrize("options", [{}, {"validateToolArguments": False}], ids=["default", "option"])


@OPTIONS
@pytest.mark.parametrize("arguments", [{"cents": "5"}, {"note": None}], ids=["text", "null"])
def test_a_tool_gets_arguments_that_differ_from_its_schema(
    address: str, arguments: dict[str, Any], options: dict[str, bool]
) -> None:
    assert route(address, "pay", arguments, **options) == {"case": "known", "input": arguments | {"method": "pay"}}


@OPTIONS
def test_an_unknown_tool_reaches_the_default_case(address: str, options: dict[str, bool]) -> None:
    assert route(address, "transfer", {}, **options)["case"] == "unknown"
