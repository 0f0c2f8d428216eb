"""The state and the effects of a strict method stay together."""

import threading
from dataclasses import dataclass

import pytest
from support import failure_of

import pawl
from pawl.testing import SandboxError

pytestmark = pytest.mark.usefixtures("shared_sandbox")

payout_began, payout_may_end = threading.Event(), threading.Event()


@pawl.Step
def slow_payout() -> None:
    payout_began.set()
    assert payout_may_end.wait(60)


@pawl.Step
def await_payout() -> None:
    assert payout_began.wait(60)


@pawl.Step
def release_payout() -> None:
    payout_may_end.set()


@pawl.Step
def till_receipt() -> None:
    pass


@pawl.entity(strict=True)
@dataclass
class Purse:
    cents: int = 100

    def add(self, cents: int) -> int:
        self.cents += cents
        return self.cents

    def pay(self) -> None:
        self.cents -= 30
        slow_payout()
        till_receipt()

    def transfer(self, fails: bool) -> None:
        self.cents -= 30
        pawl.ref(Purse, "target").add.detach(30)
        till_receipt()
        if fails:
            raise pawl.Terminal("declined")

    def tick(self) -> None:
        pawl.ref(Purse, pawl.entity_key()).tick.options(key="tick", delay=60).detach()


@pawl.function(strict=True)
def impatient_payer() -> int:
    till = pawl.ref(Purse, "race")
    pawl.race(lambda: till.pay(), await_payout)
    release_payout()
    return int(till.add(0))


@pawl.function(strict=True)
def failing_transfer() -> list[str]:
    try:
        pawl.ref(Purse, "source").transfer(True)
    except pawl.StepFailed as error:
        return [f"{effect.name} {effect.outcome}" for effect in error.remaining_effects]
    return []


def test_a_method_finishes_after_it_has_lost_a_race():
    assert impatient_payer.run() == 70


def test_a_failed_method_lists_its_step_and_sends_nothing():
    source, target = pawl.ref(Purse, "source"), pawl.ref(Purse, "target")
    assert failing_transfer.run() == ["till_receipt COMPLETED"]
    assert "(remaining effects: till_receipt)" in str(failure_of(source.transfer.run, True))
    source.transfer.run(False)
    assert (source.add.run(0), target.add.run(0)) == (70, 130)


def test_a_timer_with_a_constant_key_stalls():
    with pytest.raises(SandboxError, match="include a counter"):
        pawl.ref(Purse, "timer").tick.options(key="tick").run()
