"""The snippet that lets "stop" win over "go"."""

from typing import Literal

import pytest

import pawl
from pawl.testing import Sandbox


def pay_unless_stopped() -> str:
    pawl.sleep(3600)

    stop = pawl.receive("stop")
    pawl.select(stop, pawl.receive("go"))
    if pawl.select(stop, pawl.after(5)) is stop:
        return "stopped"

    return "paid"


@pytest.mark.parametrize("order", ["arrival", "code"])
def test_stop_wins_until_the_timer_ends(order: Literal["arrival", "code"]) -> None:
    function = pawl.Function(pay_unless_stopped, message_order=order)
    cases = [("go stop", 0, "stopped"), ("stop go", 0, "stopped"), ("go", 3602, "stopped"), ("go", 0, "paid")]
    with Sandbox(function) as sandbox:
        for early, late_stop, expected in cases:
            run = sandbox.start(function)
            for name in early.split():
                run.signal(name, None)
            if late_stop:
                sandbox.advance(late_stop)
                run.signal("stop", None)
            assert run.result() == expected
