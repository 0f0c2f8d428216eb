import pytest
from agent import ask_model, support_agent
from model import Reply

import pawl
from pawl.testing import Sandbox


def test_refund_needs_an_approval_and_the_answer_is_streamed(pawl_sandbox: Sandbox) -> None:
    for approved, answer in ((True, "Order A1 was refunded."), (False, "The refund was declined.")):
        run = support_agent.start("Please refund A1")
        pawl_sandbox.advance()
        assert "refund_order" not in [task.name for task in run.tasks()]
        run.signal("approval", {"approved": approved})
        assert run.result() == answer
        assert "".join(chunk.data for chunk in run.stream()) == answer


def test_agent_stops_after_ten_turns(pawl_sandbox: Sandbox) -> None:
    model = pawl_sandbox.mock(ask_model, Reply(tool="look_up_order", order="A1"))
    with pytest.raises(pawl.ExecutionFailed, match="no answer after 10 turns"):
        support_agent.run("Where is A1?")
    assert len(model.calls) == 10
