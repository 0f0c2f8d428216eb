"""Repairs, keys and parked calls on a real node, checked against a ledger of effects."""

import asyncio
import contextlib
import re
from dataclasses import dataclass
from datetime import datetime
from typing import Any
from zoneinfo import ZoneInfo

import pytest
from support import failure_of

import pawl
from pawl.testing import Outcome, Sandbox, SandboxError

pytestmark = pytest.mark.usefixtures("shared_sandbox")

ledger: dict[str, int] = {}  # by idempotency key
broken: set[int] = set()  # The bank pays these people, but its response is lost.
mails: list[str] = []


@pytest.fixture(autouse=True)
def empty_ledger() -> None:
    for collection in (ledger, broken, mails):
        collection.clear()


def paid() -> list[int]:
    return sorted(ledger.values())


def _pay(person: int, id: str = "") -> int:
    ledger[pawl.attempt().idempotency_key] = person
    if person in broken:
        raise pawl.Failure("no response")
    return person


def _mail(text: str) -> Any:
    mails.append(text)
    return float("nan") if text == "unusable" else None


pay = pawl.Step(_pay, "pay", retries=0)
timed_pay = pawl.Step(_pay, "timed_pay", retries=1, timeout=30)
parking_pay = pawl.Step(_pay, "parking_pay", retries=0, timeout=30, park=True)
mail = pawl.Step(_mail, "mail", retries=0)


def strict(body: Any) -> Any:
    return pawl.Function(body, strict=True)


@strict
def payroll(people: int, catches: bool) -> None:
    def item(person: int) -> bool:
        with contextlib.suppress(*[pawl.StepFailed] * catches):
            pay(person, str(pawl.uuid()))
            mail(f"paid {person}")
            return True
        return False

    if not all(pawl.each(item, range(people), limit=3)):
        raise pawl.Terminal("some payments have failed")


@strict
async def async_payroll(people: int, group: bool) -> None:
    async def item(person: int) -> None:
        await pay(person, str(pawl.uuid()))
        await mail(f"paid {person}")

    if not group:
        await asyncio.gather(*map(item, range(people)))
        return
    async with asyncio.TaskGroup() as tasks:
        for person in range(people):
            tasks.create_task(item(person))


@pytest.mark.parametrize(("function", "option"), [(f, o) for f in (payroll, async_payroll) for o in (False, True)])
def test_one_retry_repairs_a_batch(function: Any, option: bool) -> None:
    broken.update((1, 2, 4, 5))
    run = function.start(8, option)
    failure_of(run.result)
    broken.clear()
    if function is payroll and option:
        assert any("caught errors" in note for note in run.plan_retry().notes)
    run.retry(steps="pay" if function is payroll and option else ())
    run.result()
    assert paid() == list(range(8)) and sorted(mails) == [f"paid {n}" for n in range(8)]
    pawl.replay(run.record(), function, pay, mail).assert_same()


@pawl.function
def subscription(month: int) -> None:
    pawl.compensate(mail, f"refund {month}")
    if month == 2:
        raise pawl.Terminal("declined")
    pawl.continue_with(month + 1)


@pytest.mark.parametrize(("discard", "refunds"), [(True, ["refund 2"]), (False, ["refund 2", "refund 1"])])
def test_compensate_can_leave_earlier_rounds_in_effect(discard: bool, refunds: list[str]) -> None:
    run = subscription.start(1)
    failure_of(run.result)
    assert run.compensate(discard_earlier_rounds=discard) == len(refunds) - 1
    failure_of(run.result)
    assert mails == refunds


def test_compensate_changes_only_the_named_compensations() -> None:
    run = subscription.start(-1)
    failure_of(run.result)
    assert [(c.number, c.earlier_round) for c in run.compensations()] == [(3, True), (2, True), (1, True)]
    invalid: list[dict[str, Any]] = [
        {"run": []},
        {"run": None},
        {"dismiss": "1"},
        {"run": [1], "discard_earlier_rounds": True},
    ]
    for options in invalid:
        with pytest.raises(ValueError, match=r"run|dismiss"):
            run.compensate(**options)
    assert run.compensate(run=[2], dismiss=[3]) == 1
    failure_of(run.result)
    with pytest.raises(pawl.Conflict, match="does not list compensation 2"):
        run.compensate(run=[2])
    assert mails == ["refund 2", "refund 0"] and [c.number for c in run.compensations()] == [1]


@strict
def alerting() -> None:
    try:
        pay(1)
    except pawl.StepFailed as error:
        mail("alert")
        raise pawl.Terminal("unpaid") from error
    mail("receipt")


def test_a_retry_past_a_handler_needs_confirmation(shared_sandbox: Sandbox) -> None:
    broken.add(1)
    run = alerting.start()
    failure_of(run.result)
    assert [(c.kind, c.idempotency_key) for c in run.info().uncertain_calls] == [("UNKNOWN_OUTCOME", *ledger)]
    broken.clear()
    plan = run.plan_retry()
    assert {(group.action, group.name) for group in plan.groups} == {("SAME_KEY", "pay"), ("AFTER_FAILURE", "mail")}
    assert {c.ref: c.outcome for group in plan.groups for c in group.calls} == {"pay": "UNKNOWN", "mail": "COMPLETED"}
    assert run.plan_rerun(from_task="pay").needs_confirmation and run.plan_restart().needs_confirmation
    with pytest.raises(pawl.Conflict) as refusal:
        run.retry()
    assert refusal.value.plan.digest == shared_sandbox.client.bulk("retry", [run.id])[run.id].plan.digest == plan.digest
    run.retry(confirm=plan.digest)
    run.result()
    assert (paid(), mails) == ([1], ["alert", "receipt"])
    pawl.replay(run.record(), alerting, pay, mail).assert_same()


@strict
def reporting() -> None:
    unpaid = 1
    with contextlib.suppress(pawl.StepFailed):
        unpaid -= pay(1)
    mail(f"{unpaid} unpaid")
    if unpaid:
        raise pawl.Terminal("unpaid")


def possible_repeat() -> pawl.Execution[None]:
    broken.add(1)
    run = reporting.start()
    failure_of(run.result)
    broken.clear()
    run.retry(steps="pay", confirm=run.plan_retry(steps="pay").digest)
    return run


@pytest.mark.parametrize("is_new", [True, False])
def test_a_possible_repeat_waits_for_a_decision(shared_sandbox: Sandbox, is_new: bool) -> None:
    client, run = shared_sandbox.client, possible_repeat()
    shared_sandbox.advance(3600)
    with pytest.raises(SandboxError, match=r"(?s)mail__2.*resume_as_new_work"):
        run.result()
    assert [(task.ref, task.may_repeat) for task in run.tasks() if task.parked] == [("mail__2", "mail")]
    if is_new:
        client.resume_as_new_work(execution=run.id, step="mail")
    else:
        client.complete_as_same_work("mail", execution=run.id, call="mail__2")
    run.result()
    assert (paid(), mails) == ([1], ["1 unpaid", "0 unpaid"][: 1 + is_new])


def test_an_ignored_possible_repeat_ends_a_wait_and_fails_the_test(shared_sandbox: Sandbox) -> None:
    with pawl.Client(shared_sandbox.address) as client:  # Its waits do not skip time.
        assert failure_of(client.execution(possible_repeat().id).result).status == "TERMINATED"
    with pytest.raises(SandboxError, match="resume_as_new_work"):
        shared_sandbox.advance()


def _persist(races: bool, key: str) -> None:
    for _ in range(2):
        with contextlib.suppress(() if races else pawl.TimedOut):
            if pawl.race(lambda: pay.options(key=key)(1), pawl.after(60)) if races else timed_pay.options(key=key)(1):
                return
        mail("slow")


persist, strict_persist = pawl.Function(_persist), pawl.Function(_persist, "strict_persist", strict=True)


@pytest.mark.parametrize("races", [True, False])
def test_explore_finds_a_repeated_payment_after_a_timeout(shared_sandbox: Sandbox, races: bool) -> None:
    faults = ["timeout during pay" if races else "timeout during timed_pay"]
    options = {"setup": ledger.clear, "check": lambda _: len(ledger) <= 1}
    with pytest.raises(SandboxError, match=re.escape(f"faults={faults}")):
        shared_sandbox.explore(persist, races, "", all_faults=True, **options)
    with pytest.raises(SandboxError, match="whose outcome is unknown"):
        shared_sandbox.explore(strict_persist, races, "", faults=faults, **options)
    shared_sandbox.explore(strict_persist, races, "order", faults=faults, **options)
    assert paid() == [1]


@strict
def payment(person: int) -> int:
    return parking_pay(person)


@strict
def keyed(person: int, key: str, on_conflict: Any = None) -> int:
    return payment.options(key=key, on_conflict=on_conflict)(person)


def test_a_keyed_child_does_not_return_the_result_of_other_work() -> None:
    assert keyed.run(1, "acme") == keyed.run(1, "acme") == 1
    with pytest.raises(SandboxError, match="another input"):
        keyed.run(2, "acme")
    assert failure_of(keyed.run, 2, "acme", "fail").type == "AlreadyExists"
    assert keyed.run(2, "acme", "fail_if_running") == 2
    assert paid() == [1, 2]


def test_explore_frees_keys_and_retries_failures(shared_sandbox: Sandbox) -> None:
    outputs = {}

    def check(outcome: Outcome[int]) -> None:
        outputs[outcome.faults] = outcome.output
        assert outcome.error or paid() == [1]

    assert shared_sandbox.explore(keyed.options(key="root"), 1, "fresh", setup=ledger.clear, check=check) == 5
    assert outputs["retry after parking_pay",] == outputs["timeout during parking_pay",] == 1


count_payments = pawl.Step(lambda: len(ledger), "count_payments")
pay_first = pawl.Function(lambda: count_payments() or pay(1), "pay_first")


def test_explore_fails_if_a_fault_does_not_occur(shared_sandbox: Sandbox) -> None:
    with pytest.raises(SandboxError, match=r"\['crash after pay'\], only \[\] occurred"):
        shared_sandbox.explore(pay_first, check=lambda _: True)


timed_payment = pawl.Function(lambda: timed_pay(1), "timed_payment")


def test_explore_adds_no_timeout_or_retry_unless_the_function_is_strict(shared_sandbox: Sandbox) -> None:
    outcomes: list[Outcome[int]] = []
    assert shared_sandbox.explore(timed_payment, check=outcomes.append) == len(outcomes) == 5


async def _quote(name: str) -> str:
    return name


quote = pawl.Step(_quote, "quote")


@pawl.Function
def fastest() -> None:
    if pawl.race(lambda: quote("near"), lambda: quote(quote("far"))) == "far":
        mail("far")


def test_explore_reaches_a_fault_that_needs_another_winner_of_a_race(shared_sandbox: Sandbox) -> None:
    assert shared_sandbox.explore(fastest, faults=["fail after mail"], check=lambda _: True) == 1
    assert mails == ["far"]


def test_parked_calls_are_resumed_failed_or_completed(shared_sandbox: Sandbox) -> None:
    broken.update(range(3))
    client, runs = shared_sandbox.client, [payment.start(person) for person in range(3)]
    shared_sandbox.advance(3600)
    with pytest.raises(SandboxError, match="parked"):
        runs[0].result()
    assert runs[0].info().parked_calls == 1 and client.fail_parked(step="parking_pay", dry_run=True) == 3
    broken.clear()
    assert client.fail_parked(execution=runs[0].id) == client.complete_parked(7, execution=runs[1].id) == 1
    assert client.resume_parked(step="parking_pay") == 1
    assert failure_of(runs[0].result).message == "parking_pay failed: no response"
    assert (runs[1].result(), runs[2].result()) == (7, 2)
    assert paid() == [0, 1, 2]


notify = pawl.Function(lambda: mail("unusable"), "notify")


def test_a_step_with_an_unusable_result_runs_once(shared_sandbox: Sandbox) -> None:
    run = notify.start()
    shared_sandbox.advance(3600)
    shared_sandbox.client.complete_parked("sent", execution=run.id, call="mail")
    assert (run.result(), mails) == ("sent", ["unusable"])


expire = pawl.Function(lambda: [pawl.sleep(3600), mail("void")], "expire")


def _order() -> None:
    pawl.spawn(expire)
    pawl.wait_for("paid")


order, old_order = pawl.Function(_order, "order"), pawl.Function(_order, "old_order", rules="0.3")


@pytest.mark.parametrize("function", [order, old_order])
def test_an_execution_keeps_its_rules(shared_sandbox: Sandbox, caplog: pytest.LogCaptureFixture, function: Any) -> None:
    run = function.start()
    shared_sandbox.advance()
    assert pawl.check(function, expire, mail) == []
    run.signal("paid")
    run.result()
    shared_sandbox.advance(7200)
    assert (mails, caplog.text.count("handle differently")) == ((["void"], 2) if function is order else ([], 0))
    pawl.replay(run.record(), pawl.Function(_order, function.name), expire).assert_same()


strict_pay = pawl.Step(_pay, "strict_pay", strict=True)
edited = pawl.Function(lambda: [(payment if mails else strict_pay)(5), pawl.wait_for("go")], "edited")


def test_moving_a_strict_step_into_a_child_does_not_repeat_it(shared_sandbox: Sandbox) -> None:
    run = edited.start()
    shared_sandbox.advance()
    mails.append("deployed")
    assert [finding.stalls for finding in pawl.check(edited, strict_pay, payment)] == [True]
    run.signal("go")
    with pytest.raises(SandboxError, match="has not used the recorded call strict_pay"):
        run.result()
    assert paid() == [5]


slow_pay = pawl.Step(_pay, "slow_pay", retries=pawl.Retries(1, delay=3600, max_delay=3600))


def _impatient() -> None:
    pawl.race(lambda: slow_pay(1), lambda: pawl.wait_for("impatient"))
    slow_pay(1)
    pawl.wait_for("go")


impatient = pawl.Function(_impatient, "impatient")
impatient_03 = pawl.Function(_impatient, "impatient_03", rules="0.3")
impatient_04 = pawl.Function(_impatient, "impatient_04", rules="0.4")


@pytest.mark.parametrize(
    ("function", "payments", "warnings"), [(impatient, 1, 1), (impatient_03, 2, 0), (impatient_04, 1, 0)]
)
def test_a_repeat_after_a_lost_race_is_reported_unless_the_function_selects_rules(
    shared_sandbox: Sandbox, caplog: pytest.LogCaptureFixture, function: Any, payments: int, warnings: int
) -> None:
    warning = f"function {function.name} repeats the dropped call slow_pay"
    broken.add(1)
    run = function.start()
    shared_sandbox.advance()
    broken.clear()
    run.signal("impatient")
    shared_sandbox.advance()
    assert caplog.text.count(warning) == warnings
    assert pawl.check(function, slow_pay) == []
    assert caplog.text.count(warning) == 2 * warnings
    run.signal("go")
    run.result()
    assert paid() == [1] * payments


def actions(plan: pawl.RepairPlan) -> set[tuple[str, str]]:
    return {(group.action, group.name) for group in plan.groups}


@strict
def approved_payment() -> None:
    mail("proposal")
    pay(pawl.wait_for("approval", int))


def test_a_rerun_that_discards_messages_waits_for_a_new_approval(shared_sandbox: Sandbox) -> None:
    run = approved_payment.start()
    run.signal("approval", 1)
    run.result()
    assert ("REDELIVER", "approval") in actions(run.plan_rerun(from_task="mail"))
    plan = run.plan_rerun(from_task="mail", discard_messages=True)
    assert ("DISCARD", "approval") in actions(plan)
    run.rerun(from_task="mail", discard_messages=True, confirm=plan.digest)
    shared_sandbox.advance()
    assert (paid(), mails) == ([1], ["proposal", "proposal"])
    run.signal("approval", 2)
    run.result()
    assert paid() == [1, 2]


def _versioned(version: int) -> Any:
    return pawl.Function(lambda: [pay(1), pawl.wait_for("go"), mail(f"v{version}")], "versioned", version, strict=True)


version_1, version_2 = _versioned(1), _versioned(2)


def test_the_plan_of_an_upgrade_keeps_the_recorded_payment(shared_sandbox: Sandbox) -> None:
    run = version_1.start()
    shared_sandbox.advance()
    plan = run.plan_upgrade(2)
    assert ("KEEP", "pay") in actions(plan) and not plan.needs_confirmation
    assert run.info().version == 1
    with pytest.raises(pawl.Conflict):
        run.upgrade(version=2, input={"other": 1}, confirm=plan.digest)
    run.upgrade(version=2, confirm=plan.digest)
    run.signal("go")
    run.result()
    assert (paid(), mails) == ([1], ["v2"])


@strict
def redirected(key: str) -> None:
    pay.options(key=key)(1 if broken else 2)  # The end of the outage simulates a deployment that changes the argument.


@pytest.mark.parametrize("key", ["order", ""])
def test_a_retry_with_changed_arguments_stalls_and_recommends_a_rerun(key: str) -> None:
    broken.add(1)
    run = redirected.start(key)
    failure_of(run.result)
    broken.clear()
    run.retry()
    with pytest.raises(SandboxError, match=r"retried call pay with other arguments; to send the new ones, .* rerun it"):
        run.result()
    assert (paid(), run.info().status) == ([1], "TERMINATED")  # The sandbox terminates a stalled execution.
    run.rerun(from_task="pay", confirm=run.plan_rerun(from_task="pay").digest)
    run.result()
    assert paid() == [1, 2]


@pawl.entity(strict=True)
@dataclass
class Wallet:
    def withdraw(self, key: str) -> None:
        for _ in range(2):
            with contextlib.suppress(pawl.StepFailed):
                pay.options(key=key)(1)


def test_a_strict_entity_needs_a_key_to_repeat_a_call_with_an_unknown_outcome() -> None:
    broken.add(1)
    with pytest.raises(SandboxError, match="repeats pay, whose outcome is unknown"):
        pawl.ref(Wallet, "ada").withdraw.run("")
    assert paid() == [1]
    ledger.clear()
    pawl.ref(Wallet, "bob").withdraw.run("order")
    assert paid() == [1]


retried_mail = pawl.Step(_mail, "retried_mail", retries=3)
notify_03 = pawl.Function(lambda: retried_mail("unusable"), "notify_03", rules="0.3")


def test_an_unusable_result_fails_its_call_under_the_rules_of_0_3() -> None:
    assert re.match("retried_mail failed: .*not JSON", failure_of(notify_03.run).message)
    assert mails == ["unusable"]


def _meeting(hour: int = 0) -> datetime:
    pawl.wait_for("go")
    return datetime(2026, 1, 1, hour, tzinfo=ZoneInfo("Europe/Paris"))


meeting_03, meeting_04 = (pawl.Function(_meeting, "meeting", n, rules=r) for n, r in ((1, "0.3"), (2, "0.4")))


@pytest.mark.parametrize(("old", "new"), [(meeting_03, meeting_04), (meeting_04, meeting_03)])
def test_inputs_and_results_follow_the_rules_of_the_execution(shared_sandbox: Sandbox, old: Any, new: Any) -> None:
    run = shared_sandbox.client.start(pawl.workflow("meeting", version=old.version), result=9, _scheduledTime=1)
    shared_sandbox.advance()
    run.upgrade(version=new.version)
    run.signal("go")
    shared_sandbox.client.execution(run.id).result()
    output = run.info().output
    hour = datetime.fromisoformat(output["result"]).hour
    assert (hour, "pawl.types" in output) == ((0, False) if old is meeting_03 else (9, True))
