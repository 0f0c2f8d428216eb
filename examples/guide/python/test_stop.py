"""The snippet that lets "stop" win over "go"."""

import inspect

import pytest

import pawl
from pawl.testing import Sandbox


@pawl.durable(message_order="arrival")
def pay_unless_stopped() -> str:
    pawl.sleep(3600)

    stop = pawl.receive("stop")
    pawl.select(stop, pawl.receive("go"))
    if pawl.select(stop, pawl.after(5)) is stop:
        return "stopped"

    return "paid"


@pytest.mark.parametrize("code_order", [False, True])
def test_stop_wins_until_the_timer_ends(code_order: bool, caplog: pytest.LogCaptureFixture) -> None:
    body = inspect.unwrap(pay_unless_stopped)
    function = pawl.Function(body, rules="0.6", message_order="code") if code_order else pay_unless_stopped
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
    assert "message_order" not in caplog.text
