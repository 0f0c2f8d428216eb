"""Keys, delays, domains, signals from functions, and the retry of a failed batch."""

import asyncio
import contextlib

import pytest
from recorded import Execution, a, b
from support import eventually, failure_of

import pawl
from pawl._transport.channel import Channel
from pawl.api.v1.function_pb2 import ListFeaturesRequest, RecordedCall
from pawl.testing import SandboxError

vote = pawl.Signal("vote", int)


@pawl.Step
def locate(item: int = 0) -> str:
    return pawl.attempt().step_domain


@pawl.Function
def count_votes() -> list[int]:
    return [vote.wait(), vote.wait()]


@pawl.Function
def elect() -> list[int]:
    id = count_votes.options(key="poll", delay=600).detach()
    vote.to(id=id)(1)
    vote.to(count_votes, key="poll")(2)
    return count_votes.options(key="poll", delay=None)()


pinned = pawl.Function(lambda domain: locate.options(domain=domain or locate())(), "pinned")
prioritized = pawl.Function(lambda: count_votes.options(priority=1)(), "prioritized")
batches = pawl.Function(lambda: pawl.each(lambda items: pawl.each(locate, items), [[1, 2], [3]]), "batches")


def test_a_function_signals_and_joins_a_delayed_execution(shared_sandbox):
    run = elect.start()
    shared_sandbox.advance(500)
    assert count_votes.find("poll").info().delayed_until is not None
    assert run.result() == [1, 2]


def test_a_client_deduplicates_signals(shared_sandbox):
    run = count_votes.options(delay=60).start()
    for value, key in (1, "a"), (2, "a"), (3, "b"):
        run.signal(vote, value, key=key)
    assert "start_delay" in [reason.kind for reason in run.why()]
    assert run.result() == [1, 3]


def test_a_step_runs_only_in_its_domain(shared_sandbox):
    assert pinned.run("") == "host-7"
    with pawl.Worker(locate, client=shared_sandbox.client, domain="unused", step_domain="host-8"):
        assert pinned.run("host-8") == locate.options(domain="host-8").run() == "host-8"


def test_a_function_cannot_use_the_options_of_a_client(shared_sandbox):
    with pytest.raises(SandboxError, match=r"options\(priority\)"):
        prioritized.run()


def test_an_older_server_receives_no_new_fields(client, monkeypatch):
    call, stalls = Channel.call, []

    async def without_features(self, request, **options):
        if isinstance(request, ListFeaturesRequest):
            raise pawl.ClusterError("unimplemented", "unknown method")
        return await call(self, request, **options)

    monkeypatch.setattr(Channel, "call", without_features)
    with pawl.Worker(pinned, locate, client=client, step_domain="h", on_stall=stalls.append):
        run = client.start(pinned, "")
        assert "upgrade the servers" in eventually(lambda: stalls)[0].message
    assert [task.status for task in run.tasks() if task.name == "locate"] == ["COMPLETED"]
    with pytest.raises(pawl.ClusterError, match="upgrade the servers"):
        client.start(pinned.options(delay=1), "")
    with pytest.raises(pawl.ClusterError, match="upgrade the servers"):
        run.signal("vote", key="k")
    run.terminate()


def test_one_retry_repeats_all_failed_items(shared_sandbox):
    shared_sandbox.mock(locate, *[pawl.Terminal("down")] * 3, locate)
    run = batches.start()
    assert "down" in failure_of(run.result).message
    run.retry()
    assert run.result() == [["host-7"] * 2, ["host-7"]]


def nested_batches():
    pawl.each(lambda items: pawl.each(a, items), [[1, 2], [3]])


def handled_batch():
    with contextlib.suppress(pawl.StepFailed):
        pawl.each(a, [1, 2])
    b()


async def task_group():
    async with asyncio.TaskGroup() as group:
        for item in 1, 2:
            group.create_task(a(item))


@pytest.mark.parametrize(
    ("body", "failed", "reported"),
    [
        (nested_batches, "a a__3 a__2", "a a__3 a__2"),
        (handled_batch, "a a__2 b", "b"),
        (task_group, "a a__2", "a a__2"),
    ],
)
def test_a_failure_lists_its_unhandled_calls_oldest_first(body, failed, reported):
    run = Execution(body)
    for ref in failed.split():
        run.end(ref, outcome=RecordedCall.FAILED).run()
    assert [run.ending.cause, *run.ending.unhandled] == reported.split()
