"""A forward-only execution stalls if its own code reads the system clock."""

import dataclasses
import logging
import pickle
import queue
import sys
import time
from datetime import UTC, date, datetime
from time import time as imported_time

import pytest
from recorded import Execution
from support import DEADLINE

import pawl

ORIGINALS = time.time, datetime.now, date.today


@dataclasses.dataclass
class Stamp:
    at: float = dataclasses.field(default_factory=time.time)


def exhaust_sampler():
    for _ in range(20_000):
        abs(0)


@pytest.mark.parametrize(
    "read",
    [
        lambda: time.time(),
        lambda: time.monotonic_ns(),
        lambda: time.gmtime(None),
        lambda: time.strftime("%Y"),
        lambda: datetime.now(UTC),
        lambda: datetime.today(),
        lambda: date.today(),
    ],
)
def test_a_read_stalls_only_a_forward_only_execution(read):
    for _ in range(100):  # The interpreter optimizes frequent lookups.
        read()
    fault = Execution(read, rules="0.6").fault
    assert f"reads the system clock at {__file__}:{read.__code__.co_firstlineno}," in fault and "pawl.now()" in fault
    assert Execution(read, strict=True).ending.kind == "return"


@pytest.mark.parametrize(
    "read", [lambda: datetime.now(UTC), lambda: imported_time(), lambda: Stamp(), lambda: time.monotonic()]
)
def test_a_busy_worker_detects_a_read(client, read, request):
    @pawl.durable(name=f"metered_rental_{request.node.callspec.indices['read']}")
    def rental() -> None:
        exhaust_sampler()
        read()

    stalls = queue.Queue()
    with pawl.Worker(rental, client=client, on_stall=stalls.put):
        execution = client.start(rental)
        assert "pawl.now()" in stalls.get(timeout=DEADLINE).message
        execution.terminate()


def test_logging_conversions_and_steps_keep_the_real_clock(client):
    inline, logger = pawl.inline_step("inline_time", float), logging.Logger("clock")
    logger.addFilter(lambda _: time.time() < 0)

    @pawl.step
    def real_time() -> float:
        if pickle.loads(pickle.dumps((time.time, datetime.now, date.today))) != ORIGINALS:
            raise pawl.Terminal("the step sees a wrapper")
        return imported_time()

    @pawl.durable
    def timestamps() -> tuple[float, float, bool]:
        logger.error("%s %s", pawl.now().strftime("%Y"), time.strftime("%Y", time.gmtime(0)))
        exhaust_sampler()
        return real_time(), inline(lambda: time.time()), sys.getprofile() is not None

    before = time.time()
    with pawl.Worker(timestamps, real_time, inline, client=client):
        first, second, sampled = client.start(timestamps).result(DEADLINE)
    assert before <= first <= second <= time.time() and not sampled
