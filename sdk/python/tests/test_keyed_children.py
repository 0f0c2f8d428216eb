"""Keyed work after a restart or a continuation, on a real server."""

import contextlib
import os
import re
import shlex
import subprocess

import pytest

import pawl
from pawl.testing import Sandbox


@pytest.mark.parametrize("detached", [False, True])
def test_the_advice_for_a_parked_join_repeats_the_undone_payout(detached: bool) -> None:
    payouts: dict[str, int] = {}
    outages = [pawl.Terminal("the mail server is down")]

    @pawl.step
    def wire_payout(cents: int) -> None:
        payouts[pawl.attempt().idempotency_key] = cents

    @pawl.step
    def mail() -> None:
        if outages:
            raise outages.pop()

    @pawl.function(strict=True)
    def payout(cents: int) -> None:
        wire_payout(cents)

    @pawl.function(strict=True)
    def sale(order: str) -> None:
        keyed = payout.options(key=order)
        (keyed.detach if detached else keyed)(500)
        pawl.compensate(wire_payout, -500)
        pawl.sleep(60)
        mail()

    with Sandbox(sale, payout, wire_payout, mail) as sandbox:
        run = sale.start("order-7")
        with pytest.raises(pawl.ExecutionFailed, match="mail server"):
            run.result()
        plan = run.plan_restart()
        assert "may have undone" in plan.summary
        run.restart(confirm=plan.digest)
        sandbox.advance(3600)
        assert (sum(payouts.values()), run.info().parked_calls) == (0, 1)

        (advice,) = re.findall(r"`pawl (.*?)`", " ".join(reason.text for reason in run.why()))
        subprocess.run([os.environ["PAWL_BINARY"], *shlex.split(advice)], check=True)
        run.result()
    assert sum(payouts.values()) == 500


@pytest.mark.parametrize("answered", [False, True])
def test_a_continuation_with_an_unknown_outcome_is_reported(answered: bool, caplog: pytest.LogCaptureFixture) -> None:
    responses = [ConnectionError("no response")]

    @pawl.step(retries=0)
    def collect(cents: int) -> None:
        if responses:
            raise responses.pop()

    @pawl.function(name=f"dunning_{answered}", strict=True)
    def dunning(reminders: int) -> None:
        for _ in range(2 if answered else 1):
            with contextlib.suppress(pawl.StepFailed):
                collect.options(key="invoice")(900)
        if reminders == 0:
            pawl.continue_with(1)

    with Sandbox(dunning, collect):
        run = dunning.start(0)
        run.result()
        assert ("unknown_outcome" in [reason.kind for reason in run.why()]) != answered
    assert ("the outcome of collect is unknown" in caplog.text) != answered
