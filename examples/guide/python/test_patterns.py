from datetime import datetime, timedelta
from uuid import UUID

import patterns
import pytest
from guide import Catalog, checkout, shipped
from pattern_fakes import exports, mailbox
from services import bank, locks

import pawl
from pawl.testing import Sandbox

pytestmark = pytest.mark.pawl(resources=[Catalog({})])


def test_values_polling_and_continuation(pawl_sandbox: Sandbox) -> None:
    ticket = patterns.issue_ticket.start()
    uuid, now, random, execution = ticket.result()
    assert UUID(uuid)
    assert datetime.fromisoformat(now).tzinfo
    assert 0 <= float(random) < 1
    assert execution == ticket.id

    patterns.await_export.run("sales")
    assert exports.polls == exports.polls[:1] * 3

    bank.reset()
    run = patterns.membership.start(1)
    pawl_sandbox.advance(timedelta(days=31))
    state = run.state()  # in a client
    assert (state["paid"], bank.total()) == (2, 1800)


def test_errors_and_cancellation(pawl_sandbox: Sandbox) -> None:
    assert [patterns.choose_payment.run(cents) for cents in (500, 5000)] == ["card", "invoice"]
    with pytest.raises(pawl.ExecutionFailed, match="over the limit"):
        patterns.close_account.run("eve")
    assert "eve" not in locks

    upload = patterns.upload_table.options(key="upload").start(1_000_000)
    with pytest.raises(pawl.ExecutionFailed):
        upload.result()
    assert upload.info().status == "TERMINATED"

    assert patterns.track_parcel.run() == "overdue"
    results: list[object] = []
    pawl_sandbox.explore(
        patterns.track_parcel,
        signals={"shipped": ["P7"]},
        faults=["timeout during email_customer"],
        check=lambda outcome: results.append(outcome.output),
    )
    assert set(results) == {"P7"}  # The function never receives the step's timeout.


def test_parallel_work_children_and_timers(pawl_sandbox: Sandbox) -> None:
    mailbox.clear()
    assert patterns.refresh_rates.run(["air", "rail"]) == [300, 400]
    assert patterns.refresh_rates.run(["truck"]) == [500]
    assert patterns.lowest_rate.run() == patterns.compare_rates.run() == 300
    assert patterns.first_rate.run() in (300, 400)
    assert patterns.ask_shipping.run() == [300, 400]

    run = patterns.report_delay.start()
    pawl_sandbox.advance(timedelta(days=2))
    run.signal(shipped, "P7")
    assert run.result() == "P7"

    pawl_sandbox.mock(checkout, "P8")
    patterns.buy_gift.run()
    assert mailbox == ["delayed", "P8"]

    mailbox.clear()
    for _ in range(2):
        pawl.ref(patterns.Sensor, "door").ping.run()
    pawl_sandbox.advance(timedelta(hours=2))
    assert mailbox == ["offline"]


@pytest.mark.pawl.with_args(patterns.email_customer)
def test_open_execution_survives_a_code_change(pawl_sandbox: Sandbox) -> None:
    @pawl.step
    def send_fax(user: str) -> None:
        pass

    @pawl.durable(name="enroll")
    def old_enroll(user: str) -> None:
        send_fax(user)
        pawl.remote_step("send_letter")(user=user)
        pawl.sleep(timedelta(days=7))

    mailbox.clear()
    with pawl.Worker(old_enroll, send_fax, patterns.send_greeting):
        run = old_enroll.start("ada")
        pawl_sandbox.advance()

    declarations = patterns.enroll, patterns.screen_user, patterns.send_greeting, patterns.email_customer
    findings = pawl.check(*declarations)
    assert not findings

    with pawl.Worker(*declarations):
        run.result()
        patterns.enroll.run("bob")
    assert mailbox == ["greeted ada", "ada", "screened bob", "greeted bob", "bob"]
