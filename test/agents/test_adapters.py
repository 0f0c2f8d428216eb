"""The behaviour that both adapters share. The sandbox replays after every result and before every attempt."""

import asyncio
import contextlib
import json

import pytest
import shop as application
from harness import (
    Broken,
    Events,
    Status,
    attempts,
    call,
    effects,
    eventually,
    failure_of,
    model,
    stall_of,
    statuses,
    streamed_texts,
)
from shop import ASK, MAX_TURNS, ODD_RESULTS, hold_seat, shop

import pawl

pytestmark = pytest.mark.parametrize("framework", ASK)
plain_and_streamed = pytest.mark.parametrize("stream", [False, True], ids=["plain", "streamed"])


@plain_and_streamed
def test_a_crash_repeats_only_the_interrupted_tool(sandbox, framework, stream):
    model.play(call("lookup", order="A"), call("meet", name="x") + call("meet", name="y"), "It has shipped.")
    sandbox.crash_after(f"{framework}.tool.lookup")
    run = shop.start(framework, stream)
    assert run.result() == "It has shipped."
    assert (len(model.requests), model.tool_results()) == (3, ["A has shipped", "x", "y"])
    assert effects == [effects[0]] * 2

    first, second, _ = attempts(run, ".model")
    assert first.input.pop("_masked") == second.input.pop("_masked") == "***"
    assert first.input == {"model": "small", "turn": 1, "prompt": [{"role": "user", "text": "Help me"}]}
    assert second.input == {"model": "small", "turn": 2, "prompt": []}
    read = len(json.dumps(model.requests[0]["messages"])) // 4
    assert first.output["usage"] == {"input": read, "output": 7, "total": read + 7}
    tool = attempts(run, ".tool.lookup")[-1]
    assert (tool.input["arguments"], tool.output["output"]) == ({"order": "A"}, "A has shipped")


def test_each_provider_fault_is_one_request_and_one_attempt(sandbox, framework):
    model.play(Status(429), Status(500), Broken("one two three"), "a complete answer")
    run = shop.start(framework, stream=True)
    assert run.result() == "a complete answer"
    assert (len(model.requests), statuses(run, ".model")) == (4, ["FAILED"] * 3 + ["COMPLETED"])
    assert streamed_texts(run) == ["one two", "a complete answer"]


@pytest.mark.parametrize(("status", "requests"), [(401, 1), (408, 4)])
def test_a_failed_model_call_fails_the_execution_and_can_be_retried(sandbox, framework, status, requests):
    model.play(call("lookup", order="A"), Status(status))
    run = shop.start(framework)
    assert (failure_of(run).data["status"], len(model.requests)) == (status, 1 + requests)
    model.play("done")
    run.retry()
    assert (run.result(), len(model.requests), len(effects)) == ("done", 1, 1)


def test_a_stream_that_ends_cleanly_but_early_is_retried(sandbox, framework):
    chunk = {"id": "c", "object": "chat.completion.chunk", "created": 1, "model": "small"}
    chunk["choices"] = [{"index": 0, "delta": {"content": "The refund is 10"}}]
    model.play(Events([json.dumps(chunk)]), "The refund is 1000")
    assert shop.run(framework, stream=True) == "The refund is 1000"


def test_errors_for_the_model_use_no_retry(sandbox, framework):
    model.play(call("complain"), call("flaky", failures="many"), "sorry")
    run = shop.start(framework)
    assert run.result() == "sorry"
    assert "no such order" in model.tool_results()[0]
    assert attempts(run, ".complain")[0].output["modelError"] == "no such order"
    assert {task.status for task in run.tasks()} == {"COMPLETED"}


@plain_and_streamed
def test_a_tool_failure_is_retried_and_hidden_from_the_model(sandbox, framework, stream):
    model.play(call("flaky", failures=1), call("flaky", failures=9) + call("wait"), "never")
    assert failure_of(shop.start(framework, stream)).type == "Flaky"
    assert model.tool_results() == ["recovered"]


def test_an_oversized_result_fails_once_and_names_the_tool(sandbox, framework):
    model.play(call("huge"))
    run = shop.start(framework)
    assert f"{framework}.tool.huge is too large" in failure_of(run).message
    assert len(attempts(run, ".huge")) == 1


@pytest.mark.filterwarnings("ignore:Pydantic serializer warnings")  # for bytes
@pytest.mark.parametrize("kind", ODD_RESULTS)
def test_a_result_that_is_not_json_never_repeats_the_tool(sandbox, framework, kind):
    model.play(call("odd", kind=kind), "done")
    run = shop.start(framework)
    if kind in ("nan", "bytes") or (framework, kind) == ("openai", "error"):
        assert run.result() == "done"
    else:
        assert "the tool odd has run, but its result cannot be stored" in failure_of(run).message
        assert b"SECRET" not in run.record()
    assert effects == [kind]


def test_steps_and_functions_are_called_as_such(sandbox, framework):
    model.play(call("note", text="hello") + call("double", number=4) + call("wait"), "done")
    run = shop.start(framework)
    run.signal("answer", "yes")
    assert (run.result(), model.tool_results(), effects) == ("done", ["noted", "8", "yes"], ["hello"])
    assert [task.name for task in run.tasks() if ".tool" in task.name] == []


@plain_and_streamed
def test_a_tool_runs_only_after_its_approval(sandbox, framework, stream):
    model.play(call("refund", cents=1) + call("refund", cents=2), "done")
    run = shop.start(framework, stream)
    sandbox.advance(86400)
    assert effects == []
    run.signal("approval", False)
    run.signal("approval", True)
    assert (run.result(), effects, len(model.requests)) == ("done", [("refund", 2)], 2)


@plain_and_streamed
def test_no_model_call_starts_after_a_cancellation(sandbox, framework, stream):
    model.play(call("book"), call("wait") + call("wait"), call("lookup", order="A"))
    run = shop.start(framework, stream)
    sandbox.advance()
    run.cancel()
    assert (failure_of(run).status, len(model.requests)) == ("TERMINATED", 2)
    assert effects == ["held", "cleaned up", "released"]


@pytest.mark.parametrize("reply", ["done", call("lookup", order="A"), Status(500)], ids=["text", "tool", "error"])
def test_a_cancellation_during_a_model_call_ends_the_run(sandbox, framework, reply):
    runs = []
    model.play(lambda _: eventually(lambda: runs)[0].cancel() or reply)
    runs.append(shop.start(framework))
    assert (failure_of(runs[0]).status, len(model.requests), effects) == ("TERMINATED", 1, ["cleaned up"])


@pawl.function
async def impatient(framework: str, race: bool) -> None:
    if race:
        await pawl.aio.race(lambda: ASK[framework](None, False), lambda: pawl.aio.sleep(600))
    else:
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(ASK[framework](None, False), 600)
    await pawl.aio.sleep(600)


@pytest.mark.parametrize("race", [False, True])
def test_no_model_call_starts_after_the_function_abandons_a_run(sandbox, framework, race):
    model.play(call("wait"), "never")
    impatient.run(framework, race)
    assert len(model.requests) == 1


def test_the_turn_limit_fails_the_execution_with_compensation(sandbox, framework):
    model.play(call("book"), call("flaky", failures=0))
    assert failure_of(shop.start(framework)).type in ("UsageLimitExceeded", "MaxTurnsExceeded")
    assert (len(model.requests), effects) == (MAX_TURNS, ["held", "released"])


def test_context_changes_are_applied_once(sandbox, framework):
    parallel = call("add", item="a", price="0") + call("add", item="b", price="2")
    model.play(call("add", item="flaky", price="1.10"), parallel, "done")
    run = shop.start(framework)
    assert run.result() == "done"
    assert (sorted(run.state()["items"]), run.state()["total"]) == (["a", "b", "flaky"], "Decimal('3.10')")


def test_a_tool_sees_the_context_changes_of_a_parallel_call(sandbox, framework):
    model.play(call("add", item="a", price="1") + call("add", item="b", price="1"), "done")
    run = shop.start(framework)
    assert (run.result(), run.state()) == ("done", {"items": ["a", "b"], "total": "Decimal('2')"})


def test_a_tool_step_cannot_call_another_step(sandbox, framework):
    model.play(call("nested"), "done")
    assert "add @pawl.in_function" in stall_of(shop.start(framework))
    assert effects == []


def test_a_bug_in_function_code_stalls_instead_of_reaching_the_model(sandbox, framework):
    model.play(call("buggy"), "done")
    assert "missing" in stall_of(shop.start(framework))
    assert len(model.requests) == 1


def test_a_deployment_may_change_the_model(sandbox, framework, monkeypatch):
    model.play(call("lookup", order="A"), call("wait"), "done")
    run = shop.start(framework)
    sandbox.advance()
    monkeypatch.setattr(application.pydantic_agent.model, "_model_name", "large")
    monkeypatch.setattr(application.openai_agent.model, "model", "large")
    run.signal("answer", "yes")
    assert run.result() == "done"
    assert [request["model"] for request in model.requests] == ["small", "small", "large"]


def test_a_recording_replays_offline_and_with_a_live_model(sandbox, framework):
    model.play(call("lookup", order="A"), "old answer")
    run = shop.start(framework, stream=True)
    run.result()
    recording = run.record()
    model.play(call("lookup", order="A"), "new answer")
    pawl.replay(recording).assert_same()
    assert model.requests == []
    assert pawl.replay(recording, live=[f"{framework}.model"]).result == "new answer"
    assert (model.tool_results(), len(effects)) == (["A has shipped"], 1)


def test_a_running_step_is_compensated_when_a_parallel_tool_is_canceled(sandbox, framework):
    def cancel_while_running():
        run = sandbox.client.execution(pawl.attempt().execution_id)
        run.cancel()
        eventually(lambda: statuses(run, "answer") == ["CANCELED"])

    sandbox.mock(hold_seat, cancel_while_running, hold_seat)
    model.play(call("wait") + call("book"))
    assert failure_of(shop.start(framework)).status == "TERMINATED"
    assert effects == ["cleaned up", "released"]


def test_a_policy_waits_for_the_retry_after_header(sandbox, framework):
    sandbox.client.apply({"policy": framework, "taskTypes": [f"{framework}.model"], "retryAfter": {"maxSeconds": 900}})
    model.play(Status(429, {"Retry-After": "600"}), "done")
    run = shop.start(framework)
    sandbox.advance(500)
    assert len(model.requests) == 1
    assert (run.result(), len(model.requests)) == ("done", 2)
