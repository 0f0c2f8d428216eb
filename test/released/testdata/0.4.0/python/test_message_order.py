"""Programs of 0.4.0 in which "stop" wins over an older "go". `make upgrade` also runs them with the SDK of 0.4.0."""

import asyncio

import pawl
from pawl.testing import Sandbox


@pawl.function
def pay_unless_stopped() -> str:
    pawl.sleep(3600)
    stop, go = pawl.receive("stop", str), pawl.receive("go", str)
    pawl.select(stop, go)
    return "stopped" if stop.done() else "paid"


@pawl.function
async def pay_unless_stop_is_done() -> str:
    stop, go = (asyncio.create_task(pawl.wait_for(name, str)) for name in ("stop", "go"))
    await asyncio.sleep(3600)
    done, _ = await asyncio.wait([stop, go], return_when=asyncio.FIRST_COMPLETED)
    return "stopped" if stop in done else "paid"


def approve_and_revoke(function: pawl.Function) -> str:
    with Sandbox(function) as sandbox:
        run = sandbox.start(function)
        sandbox.advance(1)
        run.signal("go", "ada")
        run.signal("stop", "ada")
        return run.result()


def test_the_first_wait_of_a_select_wins() -> None:
    assert approve_and_revoke(pay_unless_stopped) == "stopped", "the revoked approval was paid"


def test_asyncio_wait_lists_every_finished_task() -> None:
    assert approve_and_revoke(pay_unless_stop_is_done) == "stopped", "the revoked approval was paid"
