"""Agents of 0.6.0 that meet a permanent error of their model, or a timeout around a run."""

import asyncio
import threading

from pydantic_ai import Agent
from pydantic_ai.exceptions import ModelHTTPError
from pydantic_ai.messages import ModelMessage, ModelResponse, TextPart, ToolCallPart
from pydantic_ai.models.function import AgentInfo, FunctionModel

import pawl
from pawl.pydantic_ai import PawlDurability
from pawl.testing import Sandbox

errors = [ModelHTTPError(400, "small", {"code": "context_length_exceeded"})]
started, canceled = threading.Event(), threading.Event()


def overflow_once(messages: list[ModelMessage], info: AgentInfo) -> ModelResponse:
    if errors:
        raise errors.pop()
    return ModelResponse([TextPart("done")])


def call_tool(messages: list[ModelMessage], info: AgentInfo) -> ModelResponse:
    return ModelResponse([ToolCallPart("look_up") if len(messages) == 1 else TextPart("done")])


def look_up() -> str:
    started.set()
    canceled.wait(30)
    return "shipped"


writer = Agent(FunctionModel(overflow_once), name="writer", capabilities=[PawlDurability()])
reader = Agent(FunctionModel(call_tool), name="reader", tools=[look_up], capabilities=[PawlDurability()])


@pawl.durable
async def write() -> str:
    return (await writer.run("Write")).output


@pawl.durable
async def read() -> str:
    first = asyncio.create_task(reader.run("Read"))
    await pawl.aio.wait_for("expire")
    first.cancel()
    pawl.set_state(canceled=True)
    await asyncio.wait([first])
    return (await reader.run("Read")).output


def test_a_retry_follows_an_overlong_context() -> None:
    with Sandbox() as sandbox:
        assert sandbox.run(write) == "done"


def test_a_new_run_repeats_an_open_tool_call() -> None:
    with Sandbox() as sandbox:
        run = sandbox.start(read)
        assert started.wait(30)
        run.signal("expire")
        run.wait_for_state("canceled", timeout=30)
        canceled.set()
        assert run.result() == "done"
