"""Pays an expense if a manager approves it within three days."""

import logging
from dataclasses import dataclass
from datetime import timedelta

import pawl

log = logging.getLogger(__name__)


@dataclass
class Decision:
    approved: bool


# The steps are placeholders for calls to other services.
@pawl.step
def notify_manager(employee: str, cents: int) -> None:
    log.info("%s asks for %d cents", employee, cents)


@pawl.step
def pay(employee: str, cents: int) -> None:
    key = pawl.attempt().idempotency_key  # All attempts have the same key.
    log.info("paid %d cents to %s with the key %s", cents, employee, key)


@pawl.durable
def approve_expense(employee: str, cents: int) -> str:
    notify_manager(employee, cents)
    pawl.set_state(stage="waiting")
    try:
        decision = pawl.wait_for("decision", Decision, timeout=timedelta(days=3))
        stage = "paid" if decision.approved else "rejected"
    except pawl.TimedOut:
        stage = "expired"
    if stage == "paid":
        pay(employee, cents)
    pawl.set_state(stage=stage)
    return stage


if __name__ == "__main__":
    pawl.serve()
