"""Runs the rows of guarantees.json against each Python adapter. A scenario returns what it has observed."""

import asyncio
import json
import pkgutil
import queue
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from guarantee_agents import ADAPTERS, IBAN, SHAPES, code, released
from harness import DEADLINE, Status, attempts, call, effects, eventually, model

import pawl
from pawl._threads import engine
from pawl.testing import Sandbox, SandboxError

DIRECTORY = Path(__file__).parent
TABLE = json.loads((DIRECTORY / "guarantees.json").read_text())
VARIANTS = {"plain": {}, "mcp": {}, "raising": {"model_step": {"on_error": "raise"}}}
Record = dict[str, Any]
drivers: Record = {}


@pawl.step
def dispatch_parcel() -> None:
    effects.append("dispatched")


@pawl.durable(tool=True)
def remote_account(shape: str) -> Any:
    """Has an effect, and returns an account."""
    dispatch_parcel()
    return SHAPES[shape]


@pawl.durable(masked_fields=["iban"])
async def guaranteed(adapter: str, variant: str = "plain") -> bool:
    """Returns whether the run has raised the framework's class for an overlong context."""
    try:
        await drivers[adapter, variant]()
    except ADAPTERS[adapter][1]:
        return True
    await pawl.aio.sleep(1)  # Only a replay reaches the return.
    return False


@pawl.durable
async def impatient(adapter: str) -> None:
    """Runs the agent again after a timeout. A signal triggers it, because the sandbox skips no time during a step."""

    async def expire() -> None:
        await pawl.aio.wait_for("expire")
        timeout.reschedule(0)
        pawl.set_state(expired=True)

    watcher = asyncio.create_task(expire())
    try:
        async with asyncio.timeout(None) as timeout:
            await drivers[adapter, "plain"]()
    except TimeoutError:
        await watcher
        await drivers[adapter, "plain"]()


@pytest.fixture(scope="module", autouse=True)
def agents_with_tools(address: str) -> Iterator[None]:
    """Serves the MCP tool on a second server, so that a crash of the agent's worker does not affect it."""
    url, loop = f"http://{address.removeprefix('http://')}/mcp", engine().step_loop().loop
    ready: queue.Queue[None] = queue.Queue()
    finished = asyncio.Event()

    async def connect() -> None:
        try:
            for adapter, (create, _) in ADAPTERS.items():
                for variant, options in VARIANTS.items():
                    name = f"guaranteed_{adapter}_{variant}"
                    drivers[adapter, variant] = await create(name, url if variant == "mcp" else "", **options)
        finally:
            ready.put(None)
        await finished.wait()
        for close in (close for driver in drivers.values() for close in getattr(driver, "close", ())):
            await close()

    with pawl.Client(address) as client, pawl.Worker(remote_account, dispatch_parcel, client=client):
        session = asyncio.run_coroutine_threadsafe(connect(), loop)
        ready.get(timeout=DEADLINE)
        yield
        loop.call_soon_threadsafe(finished.set)
        session.result(DEADLINE)


def stalls(run: Any, reason: str) -> bool:
    try:
        run.result()
    except SandboxError as error:
        assert reason in str(error)
        eventually(lambda: run.info().status == "TERMINATED")
        return True
    return False


def reply_of(error: Record) -> Status:
    return Status(error["status"], error={name: value for name, value in error.items() if name != "status"})


def mask(sandbox: Sandbox, adapter: str, shape: str, mcp: bool = False) -> Record:
    model.play(call("remote_account" if mcp else "find", shape=shape), "done")
    (run := sandbox.start(guaranteed, adapter, "mcp" if mcp else "plain")).result()
    pawl.replay(recording := run.record()).assert_same()
    shown = repr([task.output for task in run.tasks()]).encode() + recording
    return {"modelSees": IBAN in str(model.tool_results()), "readersSee": IBAN.encode() in shown}


def mcp_crash(sandbox: Sandbox, adapter: str) -> Record:
    step = f"guaranteed_{adapter}_mcp.tool" + (".remote_account" if adapter == "langchain" else "")
    model.play(call("remote_account", shape="object"), "done")
    sandbox.crash_after(step)
    (run := sandbox.start(guaranteed, adapter, "mcp")).result()
    return {"attempts": len(attempts(run, step)), "effects": len(effects)}


def tool_error(sandbox: Sandbox, adapter: str, error: str) -> Record:
    model.play(call("charge", error=[] if error == "arguments" else error), "done")
    sandbox.run(guaranteed, adapter)
    (seen,) = model.tool_results()
    return {"modelSees": "result" if seen == "charged" else "error", "keys": len(set(effects))}


def resolve(sandbox: Sandbox, adapter: str, result: Any) -> Record:
    model.play(call("charge", error="always"), "done")
    run = sandbox.start(guaranteed, adapter)
    run.resolve(sandbox.wait_stalled(run)[0].remedy.call_id, result=result)
    run.result()
    return {"modelSees": "r-17" in str(model.tool_results())}


def keys(sandbox: Sandbox, adapter: str, turns: list[list[str]]) -> Record:
    model.play(*([("order_parcel", {"order": order}) for order in turn] for turn in turns), "done")
    sandbox.run(guaranteed, adapter)
    return {"calls": len(effects), "keys": len(set(effects))}


def approval(sandbox: Sandbox, adapter: str, approve: bool, factor: int) -> Record:
    model.play(call("pay", amount=10), "done")
    eventually((run := sandbox.start(guaranteed, adapter)).state)
    code["factor"] = factor
    run.signal("decision", approve)
    return {"stalls": stalls(run, "different arguments"), "paid": effects}


def timeout(sandbox: Sandbox, adapter: str, second: str, safe: bool = False) -> Record:
    name = "hang_safely" if safe else "hang"
    model.play(call(name, order="A"), call(name, order=second), "done")
    run = sandbox.start(impatient, adapter)
    eventually(lambda: effects)
    run.signal("expire")
    eventually(run.state)
    released.set()
    return {"stalls": stalls(run, "whose outcome is unknown"), "orders": effects}


def model_error(sandbox: Sandbox, adapter: str, errors: list[Record]) -> Record:
    """Answers one call with each error in turn, and retries that call whenever it is parked."""
    model.play(*map(reply_of, errors), "done")
    run, parked_after = sandbox.start(guaranteed, adapter), []
    for _ in errors:
        try:
            sandbox.wait_stalled(run)
        except SandboxError as error:
            assert "has ended" in str(error)
            break
        assert run.info().parked_calls == 1
        parked_after.append(len(model.requests))
        run.retry()
    run.result()
    assert parked_after in ([], list(range(1, len(errors) + 1)))
    return {"parks": bool(parked_after)}


def delivered_error(sandbox: Sandbox, adapter: str, error: Record) -> Record:
    model.play(reply_of(error))
    return {"hasClass": sandbox.run(guaranteed, adapter, "raising"), "requests": len(model.requests)}


def lost_responses(sandbox: Sandbox, adapter: str) -> Record:
    def disconnect(_: Record) -> None:
        raise ConnectionAbortedError

    model.play(disconnect)
    sandbox.wait_stalled(run := sandbox.start(guaranteed, adapter))
    sandbox.advance(3600)
    run.terminate()
    return {"requests": len(model.requests)}


SCENARIOS = [mask, mcp_crash, tool_error, resolve, keys, approval, timeout, model_error, delivered_error]
SCENARIOS.append(lost_responses)
CELLS = [
    pytest.param(row, adapter, id=f"{row['id']}-{adapter}")
    for row in TABLE["rows"]
    for adapter in TABLE["adapters"]["python"]
    if (cell := row["cells"].get(adapter, {})) == "run" or "differs" in cell
]


@pytest.mark.parametrize(("row", "adapter"), CELLS)
def test_the_adapter_keeps_the_guarantee(sandbox: Sandbox, row: Record, adapter: str) -> None:
    code["factor"] = 1
    released.clear()
    scenario: Any = {item.__name__: item for item in SCENARIOS}[row["scenario"]]
    expected = (row if row["cells"][adapter] == "run" else row["cells"][adapter])["expect"]
    assert scenario(sandbox, adapter, **row["given"]) == expected, row["text"]


def test_the_table_lists_every_public_module() -> None:
    modules = [module.name for module in pkgutil.iter_modules(pawl.__path__) if not module.name.startswith("_")]
    assert sorted(modules) == sorted(TABLE["adapters"]["python"] + TABLE["otherModules"]["python"])


@pytest.mark.parametrize("row", TABLE["rows"], ids=lambda row: row["id"])
def test_the_row_has_a_valid_cell_for_each_adapter(row: Record) -> None:
    assert sorted(row["cells"]) == sorted(name for names in TABLE["adapters"].values() for name in names)
    for cell in (cell for cell in row["cells"].values() if cell != "run"):
        assert sorted(cell) in (["differs", "expect"], ["exempt"], ["test"]) and all(cell.values())
        if "test" in cell:
            file, name = cell["test"].split("::")
            assert f"\ndef {name}(" in (DIRECTORY / file).read_text()


@pytest.mark.parametrize("adapter", ["pydantic_ai", "openai_agents", "langchain"])
def test_a_repeat_of_a_completed_tool_call_causes_a_warning(sandbox: Sandbox, caplog: Any, adapter: str) -> None:
    waiting, expired = threading.Event(), threading.Event()

    def slow_reply(_: Record) -> str:
        waiting.set()
        expired.wait(DEADLINE)
        return "late"

    released.set()
    model.play(call("hang", order="A"), slow_reply, call("hang", order="A"), "done")
    run = sandbox.start(impatient, adapter)
    assert waiting.wait(DEADLINE) and "repeats the completed call" not in caplog.text
    run.signal("expire")
    eventually(run.state)
    expired.set()
    run.result()
    assert effects == ["A", "A"] and "repeats the completed call" in caplog.text
