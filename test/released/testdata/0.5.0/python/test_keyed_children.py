"""Programs of 0.5.0 that restart the parent of a keyed child.

reference/repair.md: "After a restart or a rerun of the parent, a call with the same key and input resumes the failed
child."
"""

import asyncio
import contextlib
import re
from collections.abc import Callable
from typing import Any

import pytest

import pawl
from pawl.testing import Sandbox


class Shop:
    """Records one effect for each idempotency key. The payment for bob and the mail fail until `restart`."""

    def __init__(self) -> None:
        self.effects: dict[str, str] = {}
        self.broken = {"pay bob", "mail"}

        @pawl.step
        def perform(action: str) -> None:
            if action in self.broken:
                raise pawl.Terminal(f"{action} has failed")
            self.effects[pawl.attempt().idempotency_key] = action

        @pawl.function
        def payout(name: str) -> None:
            perform(f"prepare {name}")
            perform(f"pay {name}")

        self.perform, self.payout = perform, payout

    def pay(self, name: str) -> Any:
        return self.payout.options(key=name)(name)

    def is_paid(self, name: str) -> bool:
        try:
            self.pay(name)
        except pawl.StepFailed:
            return False
        return True

    def restart(self, parent: Any, *others: Any) -> list[str]:
        """Runs a function until it fails, restarts it, and returns all effects."""
        with Sandbox(parent, self.payout, self.perform, *others):
            run = parent.start()
            with pytest.raises(pawl.ExecutionFailed):
                run.result()
            self.broken.clear()
            run.restart(confirm=run.plan_restart().digest)
            run.result()
            assert not run.info().uncertain_calls
        return sorted(self.effects.values())


def uncaught(shop: Shop) -> None:
    shop.pay("ada")
    shop.pay("bob")


def alerted(shop: Shop) -> None:
    try:
        uncaught(shop)
    except pawl.StepFailed:
        shop.perform("alert")
        raise


def wrapped(shop: Shop) -> None:
    try:
        uncaught(shop)
    except pawl.StepFailed as error:
        shop.perform("alert")
        raise pawl.Terminal("the payroll has failed") from error


def collected(shop: Shop) -> None:
    if not all(pawl.each(shop.is_paid, ["bob", "ada"], limit=1)):
        shop.perform("alert")
        raise pawl.Terminal("some are unpaid")


def collected_in_a_loop(shop: Shop) -> None:
    if [name for name in ("bob", "ada") if not shop.is_paid(name)]:
        raise pawl.Terminal("some are unpaid")


@pytest.mark.parametrize("strict", [False, True])
@pytest.mark.parametrize("body", [uncaught, alerted, wrapped, collected, collected_in_a_loop])
def test_a_restart_resumes_the_failed_child(body: Callable[[Shop], None], strict: bool) -> None:
    shop = Shop()

    @pawl.function(strict=strict)
    def payroll() -> None:
        body(shop)

    effects = [action for action in shop.restart(payroll) if action != "alert"]
    assert effects == ["pay ada", "pay bob", "prepare ada", "prepare bob"]


def test_a_restart_resumes_an_interrupted_child() -> None:
    shop = Shop()

    @pawl.function
    def delivery() -> None:
        pawl.sleep(3600)
        shop.perform("deliver")

    @pawl.function
    async def order() -> None:
        async def confirm() -> None:
            await asyncio.sleep(60)
            await shop.perform("mail")

        async def deliver() -> None:
            await delivery.options(key="parcel")()

        try:
            async with asyncio.TaskGroup() as group:
                group.create_task(deliver())
                group.create_task(confirm())
        except* pawl.StepFailed:
            await shop.perform("alert")
            raise

    assert shop.restart(order, delivery) == ["alert", "deliver", "mail"]


def test_a_restart_joins_a_child_despite_unrelated_compensations() -> None:
    """children.md: "If an execution already has the key, the call joins it"."""
    shop = Shop()

    @pawl.step
    def refund() -> None:
        del shop.effects[pawl.attempt().compensated_key]

    @pawl.step(compensation=refund)
    def charge() -> None:
        shop.effects[pawl.attempt().idempotency_key] = "charge"

    @pawl.function(strict=True)
    def sale() -> None:
        shop.perform("hold")
        pawl.compensate(shop.perform, "release")
        shop.pay("ada")
        charge()
        shop.perform("mail")

    assert shop.restart(sale, charge, refund) == ["charge", "hold", "hold", "mail", "pay ada", "prepare ada", "release"]


def test_a_restart_joins_a_child_before_an_unrelated_registration() -> None:
    """The registration follows the keyed call, so the records do not show that it undoes other work."""
    shop = Shop()

    @pawl.function(strict=True)
    def sale() -> None:
        shop.pay("ada")
        shop.perform("hold")
        pawl.compensate(shop.perform, "release")
        shop.perform("mail")

    assert shop.restart(sale).count("pay ada") == 1


def test_a_restart_joins_a_child_after_a_registration_that_precedes_all_effects() -> None:
    """Such a registration is usually meant for the calls that follow it."""
    shop = Shop()

    @pawl.function(strict=True)
    def sale() -> None:
        pawl.compensate(shop.perform, "apologise")
        shop.pay("ada")
        shop.perform("mail")

    assert shop.restart(sale).count("pay ada") == 1


def test_a_restart_resumes_a_collected_failure_after_an_alert_in_its_item() -> None:
    """The records do not distinguish this alert from a payment by other means."""
    shop = Shop()

    @pawl.function
    def payroll() -> None:
        def item(name: str) -> bool:
            if not (paid := shop.is_paid(name)):
                shop.perform("alert")
            return paid

        if not all(pawl.each(item, ["bob", "ada"])):
            raise pawl.Terminal("some are unpaid")

    assert shop.restart(payroll).count("pay bob") == 1


def test_a_strict_function_continues_after_an_unknown_outcome() -> None:
    """functions.md: "`continue_with` starts the function again with an empty history"."""
    responses = [ConnectionError("no response")]

    @pawl.step(retries=0)
    def poll() -> None:
        if responses:
            raise responses.pop()

    @pawl.function(strict=True)
    def monitor(failures: int) -> int:
        with contextlib.suppress(pawl.StepFailed):
            poll()
            return failures
        pawl.continue_with(failures + 1)

    with Sandbox(monitor, poll):
        assert monitor.run(0) == 1


@pytest.mark.parametrize("strict", [False, True])
@pytest.mark.parametrize("repair", ["restart", "retry the child"])
def test_a_completed_payroll_pays_the_refused_employee(repair: str, strict: bool) -> None:
    """The retry of the child is the remedy of later releases, whose plan names that child."""
    shop = Shop()

    @pawl.function(strict=strict)
    def payroll() -> list[str]:
        return [name for name in ("ada", "bob", "cy") if not shop.is_paid(name)]

    with Sandbox(payroll, shop.payout, shop.perform) as sandbox:
        run = payroll.start()
        assert run.result() == ["bob"]
        shop.broken.clear()
        if repair == "retry the child":
            child = sandbox.client.execution(re.search(r"first repair execution ([\w-]+)", str(run.plan_restart()))[1])
            child.retry(confirm=child.plan_retry().digest)
            child.result()
            run.result()
        run.restart(confirm=run.plan_restart().digest)
        assert run.result() == [], "bob is still unpaid"
    assert sorted(action for action in shop.effects.values() if "pay" in action) == ["pay ada", "pay bob", "pay cy"]
