from datetime import timedelta

from approval import Decision, approve_expense, pay

from pawl.testing import Sandbox


def test_only_an_approved_expense_is_paid(pawl_sandbox: Sandbox) -> None:
    payments = pawl_sandbox.mock(pay)
    approved, rejected, forgotten = (approve_expense.start(name, 4200) for name in ("Ada", "Bob", "Cy"))
    pawl_sandbox.advance(timedelta(days=2))
    assert approved.state() == {"stage": "waiting"}

    approved.signal("decision", Decision(approved=True))
    rejected.signal("decision", Decision(approved=False))
    assert (approved.result(), rejected.result(), forgotten.result()) == ("paid", "rejected", "expired")
    assert payments.calls == [{"employee": "Ada", "cents": 4200}]
