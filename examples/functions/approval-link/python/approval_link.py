"""Asks a manager to approve a purchase with a link in an email."""

from dataclasses import dataclass
from datetime import timedelta
from typing import Literal

import pawl


@dataclass
class Answer:
    decision: Literal["approve", "reject"]


# This step prints the email instead of sending it. Each link opens a page with a button, so a mail scanner that
# follows the link decides nothing.
@pawl.step
def send_links(manager: str, cents: int, answer: pawl.Callback) -> None:
    url = answer.url()
    print(f"To {manager}: approve {cents} cents?\nYes: {url}?decision=approve\nNo: {url}?decision=reject", flush=True)


@pawl.durable
def approve_by_link(manager: str, cents: int) -> str:
    answer = pawl.callback(Answer, timeout=timedelta(days=3))
    send_links(manager, cents, answer.handle)
    try:
        return "approved" if answer.result().decision == "approve" else "rejected"
    except pawl.TimedOut:
        return "expired"


if __name__ == "__main__":
    pawl.serve()
