"""A retry policy without a count changes only the delays."""

from datetime import timedelta

import pytest

import pawl
from pawl._agents.steps import AgentSteps, StepOptions
from pawl.testing import Sandbox

HOURLY = pawl.Retries(delay=3600, max_delay=3600)


def test_a_backoff_without_a_count_outlasts_an_outage() -> None:
    attempts: list[int] = []

    @pawl.step(retries=HOURLY)
    def charge_hourly() -> str:
        attempts.append(1)
        if len(attempts) <= 8:
            raise ConnectionError("the bank is down")
        return "paid"

    @pawl.durable
    def pay_hourly() -> str:
        return charge_hourly()

    with Sandbox(pay_hourly, charge_hourly) as sandbox:
        execution = sandbox.start(pay_hourly)
        sandbox.wait_stalled(execution)
        sandbox.advance(timedelta(minutes=90))
        assert len(attempts) == 7
        sandbox.advance(timedelta(hours=2))
        assert execution.result() == "paid"


@pytest.mark.parametrize(("retries", "unlimited"), [(HOURLY, True), (pawl.Retries(9, delay=2), False), (0, False)])
def test_only_a_count_replaces_the_limit_on_billed_retries(retries: int | pawl.Retries, unlimited: bool) -> None:
    options: StepOptions = {"retries": retries}
    steps = AgentSteps("backoff_agent", options, options)
    assert (steps.model_is_unlimited, steps.tools_are_unlimited) == (unlimited, unlimited)
