"""Agents of 0.5.0 that declare nothing about their context, their errors or their streams."""

import threading
from dataclasses import dataclass, field

from pydantic_ai import Agent, RunContext
from pydantic_ai.models.test import TestModel

import pawl
from pawl.pydantic_ai import PawlDurability
from pawl.testing import Sandbox


@dataclass
class Deps:
    notes: list[str] = field(default_factory=list)
    client: object = field(default_factory=threading.Lock)


def write(ctx: RunContext[Deps]) -> str:
    with ctx.deps.client:
        ctx.deps.notes.append("written")
    return "done"


@pawl.in_function
async def count(rows: list[int], connection: object = None) -> str:
    rows.append(1)
    await pawl.aio.sleep(1)
    return str(len(rows))


def refuse() -> str:
    raise pawl.Terminal("no", type="Refused")


model = TestModel(custom_output_text="Hello")
writer = Agent(model, name="classic_writer", tools=[write, count], capabilities=[PawlDurability(stream=True)])
refuser = Agent(model, name="classic_refuser", tools=[refuse], capabilities=[PawlDurability()])


@pawl.function(strict=True)
async def classic_writing() -> list[str]:
    await writer.run("Write", deps=(deps := Deps()))
    return deps.notes


@pawl.function(strict=True)
async def classic_refusal() -> str:
    try:
        return (await refuser.run("Refuse")).output
    except pawl.StepFailed as failure:
        return failure.type


@pawl.function(strict=True)
async def classic_generator() -> list[str]:
    events = []

    async def pages():
        try:
            yield 1
        finally:
            events.append("closed")

    async for _ in pages():
        break
    return [*events, "after"]


def test_an_unmarked_client_is_shared_and_tokens_are_published():
    with Sandbox():
        run = classic_writing.start()
        assert run.result() == ["written"]
        assert "".join(chunk.data["delta"] for chunk in run.stream()) == "Hello"


def test_a_terminal_error_of_a_tool_is_step_failed():
    with Sandbox():
        assert classic_refusal.run() == "Refused"


def test_an_abandoned_generator_is_closed_at_once():
    with Sandbox():
        assert classic_generator.run() == ["closed", "after"]
