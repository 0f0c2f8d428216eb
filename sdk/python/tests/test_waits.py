"""A client waits for a state value, and learns of a stall when a wait times out."""

import asyncio
from concurrent.futures import ThreadPoolExecutor

import pytest
from support import DEADLINE, Cluster, eventually

import pawl


@pawl.durable
def staged(round: int) -> None:
    pawl.set_state(round=round, link=None)
    command = pawl.wait_for("go")
    if command == "continue":
        pawl.continue_with(round + 1)
    if command == "publish":
        pawl.set_state(link=f"pay/{round}")
        pawl.wait_for("go")


@pawl.step(retries=0)
def unreachable_provider() -> None:
    raise ConnectionError("the provider is down")


@pawl.durable
def stalling(in_step: bool) -> None:
    if in_step:
        unreachable_provider()
    raise KeyError("typo")


def test_a_wait_for_state_continues_across_a_failover_and_continue_with() -> None:
    with (
        Cluster(nodes=3) as cluster,
        pawl.Client(cluster.address) as client,
        pawl.Worker(staged, client=client),
        ThreadPoolExecutor() as pool,
    ):
        run = client.start(staged, 0)
        link = pool.submit(run.wait_for_state, "link", DEADLINE)
        assert run.wait_for_state("round", DEADLINE) == 0
        cluster.control("/failover")
        run.signal("go", "continue")
        eventually(lambda: run.state()["round"] == 1)
        run.signal("go", "publish")
        assert link.result() == "pay/1"
        assert run.wait_for_state("link", timeout=0) == "pay/1"


def test_a_wait_for_state_ends_with_the_execution_or_the_timeout(cluster: Cluster, client: pawl.Client) -> None:
    async def main() -> None:
        async with pawl.AsyncClient(cluster.address) as async_client:
            completed, terminated = await async_client.start(staged, 0), await async_client.start(staged, 0)
            waits = [asyncio.ensure_future(run.wait_for_state("link", DEADLINE)) for run in (completed, terminated)]
            with pytest.raises(TimeoutError, match=r"has no state value 'link' after the timeout$") as timeout:
                await completed.wait_for_state("link", 0.2)
            assert vars(timeout.value)["stall_reason"] == ""
            await completed.signal("go", "end")
            await terminated.terminate()
            with pytest.raises(pawl.Conflict, match="has completed without the state value 'link'"):
                await waits[0]
            with pytest.raises(pawl.ExecutionFailed, match="TERMINATED"):
                await waits[1]
            assert await completed.wait_for_state("round") == 0

    with pawl.Worker(staged, client=client):
        asyncio.run(main())


@pytest.mark.parametrize(("in_step", "reason"), [(False, "typo"), (True, "the provider is down")])
def test_a_timeout_reports_the_stall(client: pawl.Client, in_step: bool, reason: str) -> None:
    with pawl.Worker(stalling, unreachable_provider, client=client):
        run = client.start(stalling, in_step)
        eventually(lambda: run.info().stalled)
        for wait in (lambda: run.result(0.1), lambda: run.wait_for_state("link", 0.1)):
            with pytest.raises(TimeoutError, match=f"{reason}.*`pawl execution why {run.id}`") as timeout:
                wait()
            assert timeout.type is TimeoutError
            assert reason in vars(timeout.value)["stall_reason"]
        run.terminate()
