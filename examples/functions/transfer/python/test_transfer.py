import pytest
from transfer import Account, send_receipt, transfer

import pawl
from pawl.testing import Outcome, Sandbox

ada, bob = pawl.ref(Account, "ada"), pawl.ref(Account, "bob")


@pytest.mark.pawl(Account, send_receipt, transfer)
def test_crashes_failures_and_cancellations_conserve_money(pawl_sandbox: Sandbox) -> None:
    ada.deposit.run(100)
    with pytest.raises(pawl.ExecutionFailed, match="InsufficientFunds"):
        transfer.run("ada", "bob", 101)
    with pytest.raises(pawl.PayloadError, match="greater than 0"):
        transfer.run("ada", "bob", -1)

    # The receipt is delayed, so this cancellation follows both balance changes.
    pawl_sandbox.mock(send_receipt, pawl.Snooze(600), None)
    canceled = transfer.start("ada", "bob", 30)
    pawl_sandbox.advance()
    assert (ada.state(), bob.state()) == (Account(70), Account(30))
    canceled.cancel(final=True)
    with pytest.raises(pawl.ExecutionFailed):
        canceled.result()
    assert (ada.state(), bob.state()) == (Account(100), Account(0))

    moved = 0

    def check(run: Outcome[None]) -> None:
        nonlocal moved
        moved += 0 if run.error else 10
        assert (ada.state(), bob.state()) == (Account(100 - moved), Account(moved))

    pawl_sandbox.explore(transfer, "ada", "bob", 10, check=check)
