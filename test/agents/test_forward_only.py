"""Both adapters in a forward-only function."""

import pydantic_ai
import pytest
from harness import Status, call, effects, model, pydantic_model
from shop import ASK, Basket

import pawl
from pawl.pydantic_ai import PawlDurability

both_frameworks = pytest.mark.parametrize("framework", ASK)
durability = PawlDurability(model_step={"retries": 0, "on_error": "raise"})
optional_agent = pydantic_ai.Agent(pydantic_model(), name="optional", capabilities=[durability])


@pawl.durable
async def forward_shop(framework: str, stream: bool = False) -> str:
    if framework in ASK:
        return await ASK[framework](Basket(), stream)
    try:
        return (await optional_agent.run("Help me")).output
    except pydantic_ai.ModelHTTPError as error:
        return f"status {error.status_code}"


@both_frameworks
@pytest.mark.parametrize("status", [401, 500])
def test_a_provider_outage_or_an_expired_key_waits(sandbox, framework, status):
    model.play(call("book") + call("complain"), Status(status))
    run = sandbox.start(forward_shop, framework)
    (stall,) = sandbox.wait_stalled(run)
    assert stall.remedy.name == f"{framework}.model"
    model.play("done")
    run.retry()
    assert (run.result(), effects) == ("done", ["held"])


@both_frameworks
def test_a_tool_result_that_cannot_be_stored_parks_the_call(sandbox, framework):
    model.play(call("odd", kind="unprintable"), "done")
    run = sandbox.start(forward_shop, framework)
    (stall,) = sandbox.wait_stalled(run)
    run.resolve(stall.remedy.call, result={"output": "fixed"})
    assert (run.result(), model.tool_results(), effects) == ("done", ["fixed"], ["unprintable"])


@both_frameworks
@pytest.mark.parametrize("result", ["r-17", {"receipt": "r-17", "context": "web"}])
def test_resolve_takes_the_plain_return_value_of_a_tool(sandbox, framework, result):
    model.play(call("odd", kind="unprintable"), "done")
    run = sandbox.start(forward_shop, framework)
    (stall,) = sandbox.wait_stalled(run)
    run.resolve(stall.remedy.call_id, result=result)
    assert (run.result(), effects) == ("done", ["unprintable"])
    assert "r-17" in str(model.tool_results())


def test_on_error_delivers_the_error_of_a_model(sandbox):
    model.play(Status(500))
    assert sandbox.run(forward_shop, "optional") == "status 500"
