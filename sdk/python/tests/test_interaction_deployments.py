"""A deployment must neither reverse the answer to a request nor swap the recipients of callbacks."""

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
