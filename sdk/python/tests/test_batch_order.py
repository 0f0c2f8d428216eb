"""Retries batches under seeded orders of results, and checks that each call keeps its UUID in every replay."""

import contextlib
import random
from collections.abc import Callable

import pytest
from recorded import Execution, a

import pawl
from pawl.api.v1.function_pb2 import RecordedCall

Pay = Callable[[str], None]

SEEDS = 6


def each(size: int, limit: int, body: Callable[[int], object]) -> None:
    pawl.each(body, range(size), limit=limit)


def parallel_batches(pay: Pay) -> None:
    each(2, 2, lambda i: [each(4, 3, lambda j: pay(f"{i}.{j}")), pay(f"{i}")])


def parallel_batches_of_batches(pay: Pay) -> None:
    each(2, 2, lambda i: each(3, 2, lambda j: each(2, 2, lambda k: pay(f"{i}.{j}.{k}"))))


def items_of_different_depths(pay: Pay) -> None:
    each(4, 3, lambda i: each(2, 2, lambda j: each(1, 1, lambda _: pay(f"{i} inner")) if j else pay(f"{i}")))


def items_that_leave_a_branch_running(pay: Pay) -> None:
    each(5, 2, lambda i: [pay(f"{i}"), pawl.spawn(lambda: pay(f"{i} safe"))])


def nested_items_that_leave_two_branches_running(pay: Pay) -> None:
    def background(i: int) -> None:
        pawl.spawn(lambda: pay(f"{i} inner safe"))
        pay(f"{i} safe")

    each(5, 2, lambda i: [each(1, 1, lambda _: pay(f"{i}")), pawl.spawn(lambda: background(i))])


def retry(run: Execution) -> int:
    """Reopens the failed calls as the server does, and returns their number."""
    for ref in (failed := run.refs(RecordedCall.FAILED)):
        record = run.records[ref]
        record.outcome, record.entry, record.retried = RecordedCall.OPEN, 0, True
    return len(failed)


def retry_twice(shape: Callable[[Pay], None], seed: int) -> int:
    order, retries = random.Random(seed), 0
    ids: dict[str, set[object]] = {}

    def pay(item: str) -> None:
        ids.setdefault(item, set()).add(id := pawl.uuid())
        a([item, id])

    def body() -> None:
        with contextlib.suppress(pawl.StepFailed):  # All branches then finish their calls before each retry.
            shape(pay)

    run = Execution(body, strict=True)
    for failure_rate in (0.35, 0.35, 0):
        while refs := run.refs():
            for ref in order.sample(refs, min(len(refs), order.randint(1, 3))):
                fails = "safe" not in run.calls[ref].input and order.random() < failure_rate
                run.end(ref, outcome=RecordedCall.FAILED if fails else RecordedCall.COMPLETED)
            assert not run.run().fault, f"seed {seed}"
        assert run.returned(None)
        retries += retry(run)
        assert not run.run().fault, f"seed {seed}"
    assert len(run.records) == 2 * len(ids) == 2 * sum(map(len, ids.values())), f"seed {seed}"
    return retries


@pytest.mark.parametrize(
    "shape",
    [
        parallel_batches,
        parallel_batches_of_batches,
        items_of_different_depths,
        items_that_leave_a_branch_running,
        nested_items_that_leave_two_branches_running,
    ],
)
def test_each_call_keeps_its_uuid_through_two_retries(shape: Callable[[Pay], None]) -> None:
    assert sum(retry_twice(shape, seed) for seed in range(SEEDS)) > SEEDS


@pytest.mark.parametrize("nested", [False, True])
def test_the_branch_that_the_last_result_frees_does_not_overtake_an_older_item_of_another_batch(nested: bool) -> None:
    def pay(*item: int) -> None:
        if nested:
            each(1, 1, lambda _: a([item, pawl.uuid()]))
        else:
            a([item, pawl.uuid()])

    run = Execution(lambda: each(2, 2, lambda i: each(3, 2, lambda j: pay(i, j))), strict=True)
    run.end("a", outcome=RecordedCall.FAILED).end("a__3", outcome=RecordedCall.FAILED).end("a__2").end("a__4").run()
    retry(run)
    assert run.run().refs() == ["a", "a__3", "a__5", "a__6"]
    assert (run.run().fault, run.reports) == ("", [])
