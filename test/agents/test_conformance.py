"""Pydantic AI's own suite for durable engines, without any exemption."""

import asyncio

import pytest
from pydantic_ai.durable_exec.conformance import DurableEngineSuite, EngineRun

import pawl
from pawl.pydantic_ai import PawlDurability, steps

current = {}


@pawl.step
async def conformance_end() -> None:
    """A rerun from this step replays the whole agent."""


@pawl.function
async def conformance(prompt: str) -> str:
    output = (await current["agent"].run(prompt)).output
    await conformance_end()
    return output


class Engine:
    name = "Pawl"

    def __init__(self, client):
        self._client = client

    def durability(self):
        return PawlDurability(model_step={"retries": 0})

    async def run(self, agent, prompt):
        current["agent"] = agent
        return await asyncio.to_thread(self._finish, self._client.start(conformance, prompt))

    async def recover(self, run, *, after=None):
        execution = self._client.execution(run.id, conformance)
        ref = conformance_end.name if after is None else run.units[after]
        execution.rerun(from_task=next(task.id for task in execution.tasks() if task.ref == ref))
        return await asyncio.to_thread(self._finish, execution)

    def _finish(self, execution):
        # The suite observes a run through global variables, so each run has one new worker and one replay.
        with pawl.Worker(conformance, conformance_end, *steps(current["agent"]), client=self._client, keep_time=60):
            output = execution.result(timeout=30)
        tasks = [task for task in execution.tasks() if task.name.startswith(current["agent"].name)]
        completed = [task.ref for task in tasks if task.status == "COMPLETED"]
        return EngineRun(execution.id, output, completed, failed=[t.ref for t in tasks if t.ref not in completed])


class TestPawl(DurableEngineSuite):
    @pytest.fixture
    def anyio_backend(self):
        return "asyncio"

    @pytest.fixture
    def engine(self, client):
        return Engine(client)
