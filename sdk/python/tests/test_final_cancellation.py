"""Final cancellations, and the test kit's warning about a handler that swallows a cancellation."""

import asyncio
import contextlib
import linecache
import re

import pytest
from support import failure_of

import pawl
from pawl.testing import Sandbox

effects: list[str] = []


@pytest.fixture(autouse=True)
def reset():
    effects.clear()


@pawl.step
def release_stock() -> None:
    effects.append("release")


@pawl.step(compensation=release_stock)
def reserve_stock() -> None:
    effects.append("reserve")


@pawl.step
def record_effect(name: str) -> None:
    effects.append(name)


@pawl.durable
def pay_with_fallback() -> str:
    reserve_stock()
    try:
        pawl.wait_for("first processor")
    except Exception:
        with contextlib.suppress(Exception):
            record_effect("second processor")
    finally:
        with pawl.shield():
            record_effect("clean-up")
    return "paid"


@pytest.mark.parametrize("bulk", [False, True])
def test_a_final_cancellation_allows_only_shielded_calls_and_compensates(shared_sandbox, bulk):
    order = shared_sandbox.start(pay_with_fallback)
    shared_sandbox.advance()
    if bulk:
        assert shared_sandbox.client.bulk("cancel", [order.id], final=True) == {}
    else:
        order.cancel(final=True)
    assert (failure_of(order.result).status, order.info().canceled) == ("TERMINATED", True)
    assert effects == ["reserve", "clean-up", "release"]


def test_a_plain_cancellation_can_be_caught(shared_sandbox):
    order = shared_sandbox.start(pay_with_fallback)
    shared_sandbox.advance()
    order.cancel()
    assert (order.result(), order.info().caught_cancellations) == ("paid", 1)
    assert effects == ["reserve", "second processor", "clean-up"]


def catch_all():
    try:
        pawl.wait_for("go")
    except Exception:  # warns
        record_effect("fallback")


def call_error():
    try:
        pawl.wait_for("go")
    except pawl.TimedOut:
        raise
    except (ValueError, pawl.CallError) as error:  # warns
        if error.type == "Declined":
            raise


def suppress():
    with contextlib.suppress(pawl.PawlError):  # warns
        pawl.wait_for("go")


def in_batch():
    def item(name):
        try:
            pawl.wait_for(name)
        except Exception:  # warns
            return name

    pawl.each(item, ["a", "b"])


async def asynchronous():
    try:
        await asyncio.sleep(3600)
    except Exception:  # warns
        await record_effect.call_async("fallback")


async def gathered():
    await asyncio.gather(pawl.wait_for("go"), return_exceptions=True)  # The function ends as canceled.


def named():
    try:
        pawl.wait_for("go")
    except pawl.Canceled:
        record_effect("final invoice")
    except Exception:
        pass


def named_in_body():
    try:
        pawl.wait_for("go")
    except Exception:
        if pawl.canceled():
            record_effect("final invoice")


def raised_again():
    try:
        pawl.wait_for("go")
    except Exception:
        record_effect("clean-up")
        raise
    finally:
        record_effect("clean-up")


def only_failures():
    with contextlib.suppress(pawl.StepFailed):
        pawl.wait_for("go")


SWALLOWING = [catch_all, call_error, suppress, in_batch, asynchronous]
SAFE = [named, named_in_body, raised_again, only_failures, gathered]


def warned_lines(caplog):
    found = (re.search(r"the handler at (.+):(\d+) swallows a cancellation", text) for text in caplog.messages)
    return [linecache.getline(match[1], int(match[2])) for match in found if match]


def test_the_kit_warns_of_a_swallowed_cancellation(caplog):
    cases = {pawl.Function(body, rules="0.6"): body in SWALLOWING for body in (*SWALLOWING, *SAFE)}
    cases[pawl.Function(lambda: catch_all(), "classic")] = False
    with Sandbox(*cases, record_effect) as sandbox:
        for function, warns in reversed(cases.items()):
            caplog.clear()
            run = sandbox.start(function)
            sandbox.advance()
            run.cancel()
            with contextlib.suppress(pawl.ExecutionFailed):
                run.result()
            assert [line.endswith("# warns\n") for line in warned_lines(caplog)] == [True] * warns, function.name


def test_explore_warns_of_a_swallowed_cancellation(caplog):
    @pawl.durable
    def careless() -> None:
        with contextlib.suppress(Exception):  # warns
            pawl.sleep(3600)

    with Sandbox(careless, record_effect) as sandbox:
        sandbox.explore(careless, check=lambda _: None)
    assert [line.endswith("# warns\n") for line in warned_lines(caplog)] == [True]
