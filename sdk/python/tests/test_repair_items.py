"""Retries of one item of a loop or a batch on a real node, checked against a ledger of effects."""

import asyncio
import contextlib
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from support import failure_of

import pawl
from pawl.testing import Sandbox, SandboxError

PEOPLE = ["ann", "bob", "cy"]

ledger: dict[str, tuple[str, ...]] = {}  # the step and its arguments, by idempotency key
broken: set[str] = set()  # verify fails for these people
code: list[Callable[[], Any]] = []  # The last one is deployed.


@pytest.fixture(autouse=True)
def empty_ledger() -> None:
    for collection in (ledger, broken, code):
        collection.clear()


def effects(step: str) -> list[tuple[str, ...]]:
    return sorted(entry[1:] for entry in ledger.values() if entry[0] == step)


def _verify(person: str) -> None:
    if person in broken:
        raise pawl.Terminal("unknown account")


def _reserve() -> str:
    return ledger.setdefault(pawl.attempt().idempotency_key, ("reserve", f"hold {len(effects('reserve')) + 1}"))[1]


def _pay(person: str, reference: str = "") -> None:
    ledger[pawl.attempt().idempotency_key] = "pay", person, reference


def _mail(text: str) -> None:
    ledger[pawl.attempt().idempotency_key] = "mail", text


verify, reserve = pawl.Step(_verify, "verify", retries=0), pawl.Step(_reserve, "reserve")
pay, mail = pawl.Step(_pay, "pay"), pawl.Step(_mail, "mail")
pay_child = pawl.Function(lambda person, reference: pay(person, reference), "pay_child")
deployed = pawl.Function(lambda: code[-1](), "deployed", strict=True)


class Operator:
    """Starts a function while verify fails for some people, and repairs it."""

    def __init__(self, sandbox: Sandbox) -> None:
        self.sandbox = sandbox

    def start(self, body: Any, *failing: str) -> None:
        broken.update(failing)
        code.append(body)
        self.run = (body if isinstance(body, pawl.Function) else deployed).start()
        self.sandbox.advance()

    def retry(self, *failing: str, **selection: Any) -> None:
        if self.run.info().status != "TERMINATED":
            failure_of(self.run.result)
        broken.intersection_update(failing)
        selection = selection or {"steps": "verify"}
        self.run.retry(confirm=self.run.plan_retry(**selection).digest, **selection)
        self.sandbox.advance()

    def signal(self, *answers: str) -> None:
        for answer in answers:
            self.run.signal("approve", answer)
            self.sandbox.advance()

    def parked(self) -> dict[str, str]:
        return {task.ref: task.may_repeat for task in self.run.tasks() if task.parked}

    def decide(self, ref: str, same_as: str = "") -> None:
        assert ref in self.parked()
        if same_as:
            self.sandbox.client.complete_as_same_work(same_as, execution=self.run.id, call=ref)
        else:
            self.sandbox.client.resume_as_new_work(execution=self.run.id, call=ref)
        self.sandbox.advance()

    def finish(self) -> None:
        assert self.parked() == {}
        self.run.result()
        declarations = (deployed, gathered_payroll, pay_child, verify, reserve, pay, mail)
        pawl.replay(self.run.record(), *declarations).assert_same()


@pytest.fixture
def operator(shared_sandbox: Sandbox) -> Iterator[Operator]:
    yield (operator := Operator(shared_sandbox))
    if operator.run.info().status == "RUNNING":
        operator.run.terminate()


def loop(item: Callable[[str], Any], people: list[str] = PEOPLE) -> Callable[[], None]:
    """Returns a function that processes everyone, and fails at the end if an item has failed."""

    def body() -> None:
        done = 0
        for person in people:
            with contextlib.suppress(pawl.StepFailed):
                item(person)
                done += 1
        if done < len(people):
            raise pawl.Terminal("some items have failed")

    return body


def is_valid(person: str) -> bool:
    with contextlib.suppress(pawl.StepFailed):
        verify(person)
        return True
    return False


def approval() -> str:
    return pawl.wait_for("approve", str)


def keyed_pay(person: str, reference: str = "") -> None:
    pay.options(key=person)(person, reference)


def ask_after_failure(ask: Callable[[], Any]) -> Callable[[], None]:
    def body() -> None:
        try:
            verify("ann")
        except pawl.StepFailed:
            mail(f"override: {ask()}")
            raise
        pay("ann", ask())

    return body


def test_the_answer_to_an_error_handler_does_not_approve_the_repaired_call(operator: Operator) -> None:
    operator.start(ask_after_failure(approval), "ann")
    operator.signal("give up")
    operator.retry()
    assert effects("pay") == []
    operator.signal("yes")
    operator.finish()
    assert effects("pay") == [("ann", "yes")]


urls: list[str] = []
send_link = pawl.Step(lambda handle: urls.append(pawl.Callback(**handle).url()), "send_link")


def callback() -> str:
    answer = pawl.callback(str)
    send_link({"ref": answer.handle.ref, "id": answer.handle.id})
    return answer.result()


def test_the_callback_of_an_error_handler_is_not_used_again(operator: Operator) -> None:
    operator.start(ask_after_failure(callback), "ann")
    operator.sandbox.post_callback(urls[-1], "give up")
    operator.retry()
    assert effects("pay") == []
    operator.sandbox.post_callback(urls[-1], "yes")
    operator.run.result()
    assert effects("pay") == [("ann", "yes")]


@pytest.mark.parametrize("in_handler", [True, False])
def test_a_wait_that_was_open_at_the_retry_receives_the_next_signal(operator: Operator, in_handler: bool) -> None:
    approvals = loop(lambda person: [verify(person), keyed_pay(person, approval())], PEOPLE[:2])
    operator.start(ask_after_failure(approval) if in_handler else approvals, "ann")
    operator.run.terminate()
    operator.retry()
    operator.signal(*PEOPLE[: 2 - in_handler])
    operator.finish()
    assert effects("pay") == [(person, person) for person in PEOPLE[: 2 - in_handler]]


@pytest.mark.parametrize("before", [lambda: None, pawl.uuid, pawl.now])
@pytest.mark.parametrize("key", ["", "deployed later"])
def test_a_repaired_item_does_not_take_the_result_of_the_next_item(operator: Operator, before: Any, key: str) -> None:
    def item(person: str) -> None:
        verify(person)
        before()
        keyed_pay(person, reserve.options(key="" if broken or not key else person)())

    operator.start(loop(item), "ann")
    operator.retry()
    assert operator.parked() == {"reserve__3": "reserve"}
    operator.decide("reserve__3")
    if before is pawl.uuid:
        operator.decide("pay__3")
    operator.finish()
    assert effects("pay") == [("ann", "hold 3"), ("bob", "hold 1"), ("cy", "hold 2")]


def test_a_repaired_item_waits_for_its_own_approval(operator: Operator) -> None:
    operator.start(loop(lambda p: [verify(p), keyed_pay(p, approval() + approval())]), "ann")
    operator.signal("b", "ob", "c", "y")
    operator.retry()
    assert effects("pay") == [("bob", "bob"), ("cy", "cy")]
    operator.signal("a", "nn")
    operator.finish()
    assert effects("pay") == [(person, person) for person in PEOPLE]


def test_a_repaired_item_does_not_take_a_result_from_a_branch_of_the_next_item(operator: Operator) -> None:
    operator.start(loop(lambda p: [verify(p), keyed_pay(p, pawl.spawn(reserve).result())]), "ann")
    operator.retry()
    operator.decide("reserve__3")
    operator.finish()
    assert effects("pay") == [("ann", "hold 3"), ("bob", "hold 1"), ("cy", "hold 2")]


def test_a_repaired_item_does_not_take_an_approval_from_a_race_of_the_next_item(operator: Operator) -> None:
    operator.start(loop(lambda p: [verify(p), keyed_pay(p, pawl.race(approval, pawl.after(600)))], PEOPLE[:2]), "ann")
    operator.signal("bob")
    operator.retry()
    assert effects("pay") == [("bob", "bob")]
    operator.signal("ann")
    operator.finish()
    assert effects("pay") == [("ann", "ann"), ("bob", "bob")]


def test_a_repaired_item_gets_its_own_callback(operator: Operator) -> None:
    operator.start(loop(lambda person: [verify(person), keyed_pay(person, callback())], PEOPLE[:2]), "ann")
    operator.sandbox.post_callback(urls[-1], "bob")
    operator.retry()
    operator.decide("send_link__2")
    operator.sandbox.post_callback(urls[-1], "ann")
    operator.run.result()
    assert effects("pay") == [("ann", "ann"), ("bob", "bob")]


@pytest.mark.parametrize("last", ["ann", "cy"])
def test_a_second_retry_keeps_the_records_of_the_first_repair(operator: Operator, last: str) -> None:
    people = [*PEOPLE, "dan", "eve", "fay"]
    operator.start(loop(lambda p: [verify(p), keyed_pay(p, approval())], people), "ann", "cy", "eve")
    operator.signal("bob", "dan", "fay")
    operator.retry(last)
    operator.signal(*(person for person in ("ann", "cy", "eve") if person != last))
    operator.retry()
    operator.signal(last)
    operator.finish()
    assert effects("pay") == [(person, person) for person in people]


def test_a_decision_about_a_changed_call_brings_the_later_records_within_reach(operator: Operator) -> None:
    def body() -> None:
        valid = is_valid("ann")
        verify(f"bob after {valid}")
        pay("bob")
        if not valid:
            raise pawl.Terminal("ann was skipped")

    operator.start(body, "ann")
    operator.retry()
    operator.decide("verify__3", same_as="verify__2")
    operator.finish()
    assert effects("pay") == [("bob", "")]


def payroll(item: Callable[[str], Any], limit: int = 0) -> Callable[[], None]:
    def body() -> None:
        valid = [person for person, ok in zip(PEOPLE, pawl.each(is_valid, PEOPLE), strict=True) if ok]
        pawl.each(item, valid, limit=limit or len(PEOPLE))
        if valid != PEOPLE:
            raise pawl.Terminal("some people were skipped")

    return body


async def _gathered_payroll() -> None:
    async def item(person: str) -> None:
        await pay(person, str(pawl.uuid()))

    errors = await asyncio.gather(*map(verify, PEOPLE), return_exceptions=True)
    await asyncio.gather(*(item(person) for person, error in zip(PEOPLE, errors, strict=True) if not error))
    if any(errors):
        raise pawl.Terminal("some people were skipped")


gathered_payroll = pawl.Function(_gathered_payroll, "gathered_payroll", strict=True)


@pytest.mark.parametrize(
    ("body", "name"),
    [
        (payroll(lambda person: pay(person, str(pawl.uuid()))), "pay"),
        (payroll(lambda person: pay(person, str(pawl.uuid())), limit=1), "pay"),
        (payroll(lambda person: pay_child(person, str(pawl.uuid()))), "pay_child"),
        (gathered_payroll, "pay"),
    ],
)
def test_a_batch_that_a_retry_has_lengthened_parks_its_last_item(operator: Operator, body: Any, name: str) -> None:
    operator.start(body, "ann")
    operator.retry()
    operator.decide(f"{name}__3")
    operator.decide(f"{name}__4", same_as=name)
    operator.decide(f"{name}__5", same_as=f"{name}__2")
    operator.finish()
    assert [person for person, _ in effects("pay")] == PEOPLE


@pytest.mark.parametrize("source", [reserve, approval])
def test_a_keyed_call_is_parked_if_it_may_have_the_result_of_another_item(operator: Operator, source: Any) -> None:
    operator.start(payroll(lambda person: keyed_pay(person, source()), limit=1), "ann")
    if source is approval:
        operator.signal("bob", "cy")
    operator.retry()
    assert operator.parked() == {"pay__3": "pay"}
    assert [person for person, _ in effects("pay")] == ["bob", "cy"]


def alerting(person: str) -> None:
    try:
        verify(person)
    except pawl.StepFailed:
        mail("alert")
        raise
    keyed_pay(person)


def unlocking(person: str) -> None:
    try:
        verify(person)
    finally:
        mail(f"unlock {person}")
    keyed_pay(person)


def keyed(person: str) -> None:
    verify.options(key=person)(person)
    keyed_pay(person)
    mail.options(key=person)(f"paid {person}")


def persistent(person: str) -> None:
    with contextlib.suppress(pawl.StepFailed):
        verify.options(key=person)(person)
        return keyed_pay(person)
    verify.options(key=person)(person)
    return keyed_pay(person)


def batch() -> None:
    def item(person: str) -> bool:
        valid = is_valid(person)
        mail(f"checked {person}")
        if valid:
            pay(person, reserve())
        return valid

    if not all(pawl.each(item, PEOPLE, limit=2)):
        raise pawl.Terminal("some items have failed")


@pytest.mark.parametrize("body", [*map(loop, (alerting, unlocking, keyed, persistent)), batch])
@pytest.mark.parametrize("retries", [1, 2])
def test_an_ordinary_repair_needs_no_decision(operator: Operator, body: Any, retries: int) -> None:
    operator.start(body, "ann", "cy")
    if retries == 2:
        operator.retry("cy")
    operator.retry()
    operator.finish()
    assert [person for person, _ in effects("pay")] == PEOPLE


def test_a_keyed_retry_loop_does_not_hide_the_calls_after_it(operator: Operator) -> None:
    def body() -> None:
        for _ in range(2):
            with contextlib.suppress(pawl.StepFailed):
                verify.options(key="ann")("ann")
                break
        mail("checked")
        if broken:
            raise pawl.Terminal("ann was skipped")

    operator.start(body, "ann")
    operator.retry(calls="verify")
    operator.finish()
    assert effects("mail") == [("checked",)]


shipment = pawl.Function(lambda: [approval(), len(code) > 1 and pay("ann")], "shipment")


def test_check_finds_a_step_that_has_moved_into_a_running_child(operator: Operator) -> None:
    operator.start(lambda: [pay("ann"), shipment()])
    assert pawl.check(deployed, shipment, pay) == []
    code.append(lambda: shipment())
    assert [finding.stalls for finding in pawl.check(deployed, shipment, pay)] == [True]
    assert not any(f.stalls for f in pawl.check(pawl.Function(code[-1], "deployed", strict=True, dropped=["pay"]), pay))


def test_a_retried_call_stays_held_if_the_code_skips_an_older_effect(operator: Operator) -> None:
    operator.start(lambda: [pay("ann"), verify("ann")], "ann")
    failure_of(operator.run.result)
    code.append(lambda: verify("ann"))
    with pytest.raises(SandboxError, match="has not used the older recorded call pay"):
        operator.retry()
        operator.run.result()


@pytest.mark.parametrize("in_race", [False, True])
def test_a_repaired_item_gets_its_own_timer(operator: Operator, in_race: bool) -> None:
    def item(person: str) -> None:
        verify(person)
        if in_race:
            pawl.race(lambda: pawl.wait_for(f"veto {person}"), lambda: pawl.sleep(3600))
        else:
            pawl.sleep(3600)
        pay.options(key=person)(person)

    operator.start(loop(item), "ann")
    operator.sandbox.advance(7200)
    operator.retry()
    assert effects("pay") == [("bob", ""), ("cy", "")]
    operator.sandbox.advance(3600)
    assert operator.run.info().status == "COMPLETED"
    assert effects("pay") == [("ann", ""), ("bob", ""), ("cy", "")]
    operator.finish()
