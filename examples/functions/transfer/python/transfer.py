"""Moves money between two accounts. A failure or a cancellation never changes the total."""

import logging
from dataclasses import dataclass

from pydantic import PositiveInt

import pawl

log = logging.getLogger(__name__)


@pawl.entity(rules="0.6")
@dataclass
class Account:
    cents: int = 0

    def deposit(self, cents: PositiveInt) -> int:
        self.cents += cents
        return self.cents

    def withdraw(self, cents: PositiveInt) -> int:
        if cents > self.cents:
            raise pawl.Terminal("insufficient funds", type="InsufficientFunds")
        self.cents -= cents
        return self.cents

    def reverse(self, cents: PositiveInt) -> int:
        """Undoes a deposit. It may overdraw the account, because the money may have been spent."""
        self.cents -= cents
        return self.cents


# This step is a placeholder for a call to another service.
@pawl.step
def send_receipt(source: str, target: str, cents: int) -> None:
    log.info("moved %d cents from %s to %s", cents, source, target)


@pawl.durable
def transfer(source: str, target: str, cents: PositiveInt) -> None:
    """Locks one account at a time, so opposite transfers cannot deadlock."""
    payer, payee = pawl.ref(Account, source), pawl.ref(Account, target)
    # After a failure or a cancellation, the server undoes exactly the calls that have completed.
    payer.withdraw.options(compensation=payer.deposit)(cents)
    payee.deposit.options(compensation=payee.reverse)(cents)
    send_receipt(source, target, cents)


if __name__ == "__main__":
    pawl.serve()
