"""Mocks of children, and mocks that cannot apply."""

import pytest
from support import failure_of

import pawl
from pawl.testing import Sandbox, SandboxError


@pawl.Function
async def shipment(order: int) -> str:
    return "real"


@pawl.Function
def fulfil(order: int) -> list[object]:
    return [shipment(order), pawl.workflow("customs")(order=order)]


def test_children_are_mocked_and_a_mock_that_cannot_apply_fails() -> None:
    with pytest.raises(SandboxError, match="mock of shipmnet never applied"), Sandbox(fulfil, shipment) as sandbox:
        sandbox.mock(pawl.workflow("customs"), {"duty": 0})
        assert fulfil.run(1) == ["real", {"duty": 0}]
        mock = sandbox.mock("shipment", KeyError("lost"), lambda order: pawl.sleep(60) or f"parcel {order}")
        assert failure_of(fulfil.run, 2).type == "KeyError"
        assert fulfil.run(3)[0] == "parcel 3"
        assert mock.calls == [{"order": 2}, {"order": 3}]

        sandbox.client.apply({"name": "stored", "tasks": [{"name": "x", "taskReferenceName": "x"}]})
        for target in (pawl.ref("Account", "ada").deposit, pawl.workflow("stored")):
            with pytest.raises(SandboxError, match="cannot be mocked"):
                sandbox.mock(target)
        sandbox.mock("shipmnet")
