"""Steps that are declared read_only leave no effect, and never have an unknown outcome."""

import contextlib

import pytest
from recorded import Execution

import pawl
from pawl.api.v1.function_pb2 import RecordedCall
from pawl.testing import Sandbox, SandboxError


def declare_read(kind, name, body, read_only):
    """Returns the step that a worker serves, and a callable that makes the call."""
    if kind == "inline":
        inline = pawl.inline_step(name, read_only=read_only, retries=0)
        return inline, lambda **options: inline.options(**options)(body)
    step = pawl.step(name=name, read_only=read_only and kind == "own", retries=0)(body)
    target = step if kind == "own" else pawl.remote_step(name, read_only=read_only)
    return step, lambda **options: target.options(**options)()


@pytest.mark.parametrize(("kind", "read_only"), [("own", True), ("remote", True), ("inline", True), ("own", False)])
def test_a_refused_item_runs_again_if_it_has_only_read(kind, read_only):
    refused, paid = {"b"}, []
    step, look_up = declare_read(kind, f"look_up_{kind}", lambda: "account", read_only)

    @pawl.step
    def transfer_to(seller: str) -> None:
        if seller in refused:
            raise pawl.Terminal("declined")
        paid.append(seller)

    @pawl.durable
    def settle_seller(seller: str) -> None:
        look_up()
        transfer_to(seller)

    @pawl.durable
    def settle_month() -> list[str]:
        unpaid = []
        for seller in "ab":
            try:
                settle_seller.options(key=f"march/{seller}")(seller)
            except pawl.StepFailed:
                unpaid.append(seller)
        return unpaid

    with Sandbox(settle_month, settle_seller, transfer_to, step) as sandbox:
        assert sandbox.run(settle_month) == ["b"]
        refused.clear()
        assert (sandbox.run(settle_month), paid) == (([], ["a", "b"]) if read_only else (["b"], ["a"]))


@pytest.mark.parametrize("read_only", [True, False])
def test_a_polling_loop_continues_after_an_outage(read_only):
    outages = [ConnectionError("the carrier is down")] * 2

    def status() -> str:
        if outages:
            raise outages.pop()
        return "delivered"

    step, poll = declare_read("own", "parcel_status", status, read_only)

    @pawl.durable
    def track_parcel() -> str:
        while True:
            with contextlib.suppress(pawl.StepFailed):
                return poll(on_error="raise")
            pawl.sleep(60)

    stalls = contextlib.nullcontext() if read_only else pytest.raises(SandboxError, match="read_only=True")
    with Sandbox(track_parcel, step) as sandbox, stalls:
        assert sandbox.run(track_parcel) == "delivered"


read = pawl.Step(lambda value=None: None, "read", read_only=True)


@pytest.mark.parametrize("options", [{"rules": "0.6"}, {"strict": True}])
def test_only_a_forward_only_function_repeats_a_read_that_has_lost_a_race(options):
    def body():
        pawl.race(read, lambda: pawl.sleep(1))
        read()

    execution = Execution(body, **options).end("sleep").run()
    forward_only = "rules" in options
    assert (execution.calls["read"].read_only, "read__2" in execution.calls) == (forward_only, forward_only)
    assert "read_only" not in execution.fault


def test_a_read_stays_strict():
    execution = Execution(lambda: read(1), rules="0.6").end("read", outcome=RecordedCall.COMPLETED)
    assert "other arguments" in execution.run(lambda: read(2)).fault


def test_a_read_cannot_have_a_compensation():
    undo = pawl.Step(lambda: None, "undo_read")
    with pytest.raises(ValueError, match="read_only step has no effect to undo"):
        pawl.step(read_only=True, compensation=undo)(lambda: None)
    with pytest.raises(ValueError, match="read_only step has no effect to undo"):
        pawl.inline_step("inline_read", read_only=True, compensation=undo)
