"""Warnings about the system clock in function code."""

import asyncio
import cProfile
import dataclasses
import datetime as dates
import logging
import re
import subprocess
import sys
import time
import uuid
from datetime import UTC, date, datetime
from time import monotonic as ticks

import pytest
from opentelemetry.sdk.trace import TracerProvider
from pydantic import BaseModel, Field
from support import DEADLINE, eventually

import pawl
from pawl.testing import Sandbox

READS = [
    lambda: time.time(),
    lambda: time.time_ns(),
    lambda: time.perf_counter(),
    lambda: ticks(),
    lambda: datetime.now(UTC),
    lambda: dates.datetime.today(),
    lambda: date.today(),
    lambda: Stamp(),
    lambda: time.strftime("%Y"),
    lambda: time.localtime(),
    lambda: time.strftime("%Y", time.gmtime()),
    lambda: time.ctime(),
    lambda: time.asctime(),
]


@dataclasses.dataclass
class Stamp:
    at: float = dataclasses.field(default_factory=time.time)


class Receipt(BaseModel):
    at: datetime = Field(default_factory=lambda: datetime.now(UTC))


def line_of(read):
    return f"{__file__}:{read.__code__.co_firstlineno}"


def warnings(caplog):
    """Returns the function and the line of each warning."""
    pattern = r"(\S+): the function reads the system clock at (\S+), .*pawl\.now\(\)"
    return [found.groups() for message in caplog.messages if (found := re.match(pattern, message))]


@pytest.mark.parametrize("strict", [False, True])
def test_the_kit_warns_once_for_each_line(strict, caplog):
    @pawl.function(strict=strict)
    def rental() -> int:
        for read in READS:
            read()
            pawl.sleep(1)
        return 7

    with Sandbox(rental) as sandbox:
        assert [sandbox.run(rental), sandbox.run(rental)] == [7, 7]
    assert warnings(caplog) == [("rental", line_of(read)) for read in READS]


def test_async_functions_branches_and_methods_are_observed(caplog):
    @pawl.entity
    @dataclasses.dataclass
    class ParkingMeter:
        def read(self) -> None:
            pawl.spawn(lambda: bool(READS[0]())).result()

    async def task() -> None:
        await asyncio.sleep(1)
        READS[1]()

    @pawl.function
    async def gather() -> None:
        await asyncio.gather(task(), task())

    @pawl.function
    def call() -> None:
        pawl.ref(ParkingMeter, "a").read()

    with Sandbox(ParkingMeter, gather, call) as sandbox:
        sandbox.run(call)
        sandbox.run(gather)
    assert warnings(caplog) == [("ParkingMeter.read", line_of(READS[0])), ("gather", line_of(READS[1]))]


def test_steps_libraries_and_conversions_are_not_reported(caplog):
    inline, tracer = pawl.inline_step("inline_clock", float), TracerProvider(shutdown_on_exit=False).get_tracer("test")
    logger = logging.Logger("clock")
    logger.addFilter(lambda _: time.time() < 0)

    @pawl.step
    def issue() -> dict[str, float]:
        return {"ignored": time.time()}

    @pawl.function(strict=True)
    def innocent(receipt: Receipt) -> None:
        with tracer.start_as_current_span("span"):
            logger.error("%s", pawl.now())
        datetime.fromtimestamp(inline(lambda: time.time()), UTC).time()
        time.strftime("%Y", time.gmtime(0))
        time.strftime(*("%Y", time.localtime(*[0])))
        time.asctime(time.localtime(len(time.ctime(0))))
        pawl.now().strftime(pawl.now().ctime())
        uuid.uuid5(uuid.NAMESPACE_DNS, str(issue()))
        READS[0]()

    with Sandbox(innocent, issue, inline) as sandbox:
        sandbox.run("innocent", receipt={})
    assert warnings(caplog) == [("innocent", line_of(READS[0]))]


def test_a_worker_and_check_warn_without_a_finding(client, caplog):
    @pawl.function(strict=True)
    def open_rental() -> None:
        READS[0]()
        pawl.set_state(waiting=True)
        pawl.wait_for("returned")

    with pawl.Worker(open_rental, client=client):
        eventually(client.start(open_rental).state)
    assert warnings(caplog) == [("open_rental", line_of(READS[0]))]
    assert pawl.check(open_rental, client=client) == []
    assert warnings(caplog) == [("open_rental", line_of(READS[0]))] * 2


def test_a_worker_stops_observing_when_the_budget_is_spent(client):
    @pawl.function
    def busy() -> list[bool]:
        observed = sys.getprofile() is not None
        for _ in range(20_000):
            abs(0)
        return [observed, sys.getprofile() is not None]

    with pawl.Worker(busy, client=client):
        assert [client.run(busy), client.run(busy)] == [[True, False], [False, False]]


def test_a_profiler_keeps_its_hook(client):
    @pawl.function
    def profiled() -> bool:
        with cProfile.Profile() as profile:
            pawl.sleep(0)
            READS[0]()
        return READS[0].__code__ in [entry.code for entry in profile.getstats()]

    with pawl.Worker(profiled, client=client):
        assert client.run(profiled)


def test_pytest_shows_the_warning_of_a_test_that_passes(tmp_path):
    (tmp_path / "test_rental.py").write_text(
        "import time, pawl\n"
        "@pawl.function\n"
        "def rental() -> bool: return time.time() > 0\n"
        "def test_rental(pawl_sandbox): assert pawl_sandbox.run(rental)\n"
    )
    command = [sys.executable, "-m", "pytest", "-q", "-W", "error"]
    run = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=DEADLINE)
    assert run.returncode == 0, run.stdout
    assert f"rental: the function reads the system clock at {tmp_path / 'test_rental.py'}:3," in run.stdout
