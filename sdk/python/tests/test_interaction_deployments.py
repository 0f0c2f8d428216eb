"""A deployment must neither reverse the answer to a request nor swap the recipients of callbacks."""

import asyncio

import pytest
from recorded import Execution, a, b

import pawl

spend = pawl.request("f", "spend", int, returns=int)


def limited(limit):
    def body():
        following = pawl.receive("end")  # The reply is then the last record, so only it can make a guard false.
        request = spend.wait()
        if request.value > limit():
            request.reject("too much")
        else:
            request.reply(request.value)
        following.result()

    return body


def answered(limit):
    run = Execution(limited(lambda: limit)).end("spend", {"payload": 50})
    run.records["spend"].request = "task-1"
    return run.run()


@pytest.mark.parametrize(("old", "new"), [(10, 100), (100, 10)])
def test_a_reversed_answer_stalls_unless_it_is_guarded(old, new):
    run = answered(old).run(limited(lambda: new))
    assert "spend" in run.fault and "task-1" in run.fault and "pawl.since" in run.fault
    assert not run.reports
    assert run.end("end").run(limited(lambda: new if pawl.since("limit") else old)).returned(None)
    assert "reply.spend__2" not in run.records


def test_a_rejection_may_stay_unused_if_its_request_is_dropped():
    run = answered(10).end("end")
    assert "has rejected" in run.run(lambda: pawl.wait_for("end")).fault
    assert run.run(dropped=["spend"]).returned(None)


def approvals(names, note="old"):
    def body():
        answers = {name: pawl.callback() for name in names}
        for name in sorted(names):
            pawl.spawn(a, [name, answers[name].handle])
        b(note)

    return body


def test_reordered_callbacks_stall_but_other_arguments_may_change():
    run = Execution(approvals(["boss", "legal"]))
    assert "another recipient" in run.run(approvals(["legal", "boss"])).fault
    assert run.run(approvals(["boss", "legal"], note="new")).fault == ""


def test_a_new_effect_cannot_bypass_a_callback():
    run = Execution(lambda: pawl.callback().result()).run(lambda: a())
    assert "may forbid it" in run.fault and not run.reports
    assert run.run(dropped=["callback"]).fault == ""
    assert Execution(lambda: pawl.wait_for("go")).run(lambda: a()).fault == ""


@pytest.mark.parametrize("shielded", [False, True])
def test_a_timeout_drops_a_callback_unless_it_is_shielded(shielded):
    async def body():
        answer = pawl.callback()
        try:
            async with asyncio.timeout(1):
                await (asyncio.shield(answer) if shielded else answer)
        except TimeoutError:
            await a()

    run = Execution(body).end("sleep").run().run()
    assert (run.fault, run.refs()) == ("", ["callback", "a"] if shielded else ["a"])


def test_a_canceled_task_drops_a_callback_that_it_has_not_awaited_yet():
    async def ask():
        await a(pawl.callback().handle)

    async def body():
        task = asyncio.create_task(ask())
        await b()
        task.cancel()
        await b()

    assert Execution(body).end("b").run().refs() == ["b__2"]
