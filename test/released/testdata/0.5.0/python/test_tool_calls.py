"""Workflows of 0.5.0 that run the tool calls of a model in a dynamic fork, without a check of their arguments."""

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


def run_tools(address: str, retries: int, *tools: str, dynamic: bool = False) -> tuple[str, list[str]]:
    """Returns the status of the workflow and the tools that ran. The model calls one tool in each attempt."""
    ran: list[str] = []

    @pawl.step
    def lookup(method: str) -> None:
        ran.append(method)

    @pawl.step
    def close_account(method: str) -> None:
        ran.append(method)

    think = {"name": "think", "taskReferenceName": "think", "type": "LLM_CHAT_COMPLETE"}
    think["inputParameters"] = {"llmProvider": "model", "userInput": "Help.", "tools": [{"name": "lookup"}]}
    think["inputParameters"]["validateToolArguments"] = False
    fork = {"name": "run", "taskReferenceName": "run", "type": "FORK_JOIN_DYNAMIC"}
    fork |= {"dynamicForkTasksParam": "calls", "dynamicForkTasksInputParamName": "inputs"}
    fork["inputParameters"] = {"calls": "${think.output.toolCalls}", "inputs": {}}
    join = {"name": "all", "taskReferenceName": "all", "type": "JOIN"}
    by_name = {"name": "run", "taskReferenceName": "run", "type": "DYNAMIC", "dynamicTaskNameParam": "method"}
    by_name["inputParameters"] = {"method": "${think.output.toolCalls[0].name}"}
    with (
        pawl.Client(address) as client,
        model(client, *((name, {}) for name in tools)),
        pawl.Worker(lookup, close_account, client=client),
    ):
        client.apply(
            [
                {"name": "think", "retryCount": retries, "retryDelaySeconds": 0},
                {"name": "agent", "tasks": [think, by_name] if dynamic else [think, fork, join]},
            ]
        )
        try:
            client.start("agent").result(60)
        except pawl.ExecutionFailed:
            return "FAILED", ran
    return "COMPLETED", ran


@pytest.mark.parametrize("dynamic", [False, True], ids=["fork", "dynamic"])
def test_a_tool_that_was_not_offered_never_runs(address: str, dynamic: bool) -> None:
    """tasks/llm.md: "A tool call fails the attempt if it ... names a tool that was not offered"."""
    assert run_tools(address, 0, "close_account", dynamic=dynamic) == ("FAILED", [])
    assert run_tools(address, 0, "lookup", dynamic=dynamic) == ("COMPLETED", ["lookup"])


def test_a_call_of_an_unknown_tool_is_retried(address: str) -> None:
    """tasks/llm.md: "Invalid tool calls and other failures are retried only if the step has a task type"."""
    assert run_tools(address, 1, "close_account", "lookup") == ("COMPLETED", ["lookup"])


@pytest.mark.parametrize("options", [{}, {"validateToolNames": True}], ids=["default", "remedy"])
def test_an_invented_tool_does_not_reach_the_default_case(address: str, options: dict[str, bool]) -> None:
    think = {"name": "think", "taskReferenceName": "think", "type": "LLM_CHAT_COMPLETE"}
    think["inputParameters"] = {"llmProvider": "model", "userInput": "Help.", "validateToolArguments": False, **options}
    think["inputParameters"]["tools"] = [{"name": "lookup"}, {"name": "refund"}]
    lookup, refund = ({"name": name, "taskReferenceName": name, "type": "NOOP"} for name in ("lookup", "refund"))
    route = {"name": "route", "taskReferenceName": "route", "type": "SWITCH", "evaluatorType": "value-param"}
    route |= {"expression": "tool", "inputParameters": {"tool": "${think.output.toolCalls[0].name}"}}
    route |= {"decisionCases": {"lookup": [lookup]}, "defaultCase": [refund]}
    with pawl.Client(address) as client, model(client, ("close_account", {})):
        client.apply({"name": "agent", "tasks": [think, route]})
        with pytest.raises(pawl.ExecutionFailed, match="not offered"):
            client.start("agent").result(60)
