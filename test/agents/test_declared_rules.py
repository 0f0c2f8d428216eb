"""In a forward-only function, the user declares the context, the published text and the errors of tools."""

import io
import queue
import sqlite3
import weakref
from dataclasses import dataclass, field
from types import SimpleNamespace
from typing import NamedTuple

import pytest
from harness import Broken, Status, attempts, call, effects, eventually, failure_of, model, stall_of, streamed_texts
from pydantic import BaseModel, PrivateAttr
from three_agents import DEFAULT_CODE, FRAMEWORKS, classic_desk, code, forward_desk

import pawl
from pawl import _untracked
from pawl._agents.declared_context import context_problem
from pawl._agents.steps import warn_once

all_frameworks = pytest.mark.parametrize("framework", FRAMEWORKS)
# LangChain needs a forward-only function.
all_functions = pytest.mark.parametrize(
    ("framework", "function"),
    [*((name, forward_desk) for name in FRAMEWORKS), ("pydantic", classic_desk), ("openai", classic_desk)],
)


@pytest.fixture(autouse=True)
def default_code():
    code.update(DEFAULT_CODE)
    warn_once.cache_clear()


@all_functions
def test_a_waiting_tool_keeps_its_arguments_after_a_deployment(sandbox, framework, function):
    model.play(call("refund", payment={"amount": 10}), "done")
    run = sandbox.start(function, framework)
    shown = eventually(run.state)
    code["factor"] = 100
    run.signal("approve", True)
    assert (run.result(), effects) == (["done"], [(10, shown["reference"])])


@all_frameworks
@pytest.mark.parametrize(
    ("request_", "message"),
    [
        (call("fail", kind="declared"), "NotFound: no order A-1 Decimal('1.50')"),
        (call("fail", kind="http"), "HTTPStatusError: not found 404"),
        (call("fail", kind="terminal"), "Declined: the card was declined ''"),
        (call("declining_step"), "Declined: the card was declined ''"),
    ],
)
def test_the_framework_gets_terminal_and_declared_errors(sandbox, framework, request_, message):
    model.play(request_, "done")
    assert (sandbox.run(forward_desk, framework), model.tool_results()) == (["done"], [message])
    assert len(effects) <= 1


@pytest.mark.parametrize(
    ("framework", "request_"),
    [
        *((name, call("fail", kind=kind)) for name in FRAMEWORKS for kind in ("undeclared", "validation")),
        ("pydantic", call("slow")),
        ("openai", call("slow")),
    ],
)
def test_any_other_error_waits_and_never_reaches_the_model(sandbox, framework, request_):
    code.update(broken=1, slow=True)
    model.play(request_, "done")
    run = sandbox.start(forward_desk, framework)
    sandbox.wait_stalled(run)
    code.update(DEFAULT_CODE)
    run.retry()
    assert (run.result(), model.tool_results(), len(set(effects))) == (["done"], ["recovered"], 1)


@all_frameworks
@pytest.mark.parametrize("status", [400, 402, 429, 503])
def test_an_http_error_of_the_model_is_retried_beyond_the_limit_of_billed_failures(sandbox, framework, status):
    model.play(*[Status(status)] * 8, "done")
    run = sandbox.start(forward_desk, framework)
    sandbox.wait_stalled(run)
    sandbox.advance(3600)
    assert (run.result(), len(model.requests)) == (["done"], 9)


@all_frameworks
def test_billed_failures_park_after_five_retries(sandbox, framework):
    model.play(Status(503), Broken("one two three"), Status(503), Broken("one two three"))
    run = sandbox.start(forward_desk, framework, "live", stream=True)
    sandbox.wait_stalled(run)
    sandbox.advance(3600)
    assert len(model.requests) == 8
    assert "6 attempts have failed after they used tokens" in " ".join(reason.text for reason in run.why())
    model.play("done")
    run.retry()
    assert run.result() == ["done"]


@all_frameworks
def test_on_error_delivers_a_rejected_request_at_once(sandbox, framework):
    model.play(Status(400))
    failure = failure_of(sandbox.start(forward_desk, framework, "raising"))
    assert (failure.data["status"], len(model.requests)) == (400, 1)


def usage_reports(run):

    return [task.output["usage"]["total"] for task in run.tasks() if task.ref.endswith("__usage")]


def sub_agent_script(request):
    if request["messages"][0]["content"] == "Advise":
        return "x" * 4000
    return "done" if request["messages"][-1]["role"] == "tool" else call("consult")


@all_frameworks
def test_the_tokens_of_failed_attempts_are_reported_before_the_next_model_call(sandbox, framework):
    code["broken"] = 2
    model.play(sub_agent_script)
    run = sandbox.start(forward_desk, framework)
    assert (run.result(), effects) == (["done"], [["own", 2]])
    (total,) = usage_reports(run)
    assert 3000 < total < 3100


@all_frameworks
def test_the_tokens_of_a_tool_that_fails_permanently_are_reported(sandbox, framework):
    code["broken"] = 9
    model.play(sub_agent_script)
    run = sandbox.start(forward_desk, framework, "raising")
    (failure_of if framework == "openai" else stall_of)(run)  # The other agents would pass the error to the model.
    (total,) = eventually(lambda: usage_reports(run))
    assert 2000 < total < 2100


@all_frameworks
def test_a_tool_that_fails_after_its_sub_agent_parks_after_five_retries(sandbox, framework):
    code["broken"] = 7
    model.play(sub_agent_script)
    run = sandbox.start(forward_desk, framework)
    sandbox.wait_stalled(run)
    sandbox.advance(3600)
    assert len(model.requests) == 1 + 6
    code["broken"] = 0
    run.retry()
    assert (run.result(), usage_reports(run)[0] // 1000) == (["done"], 7)


@all_frameworks
@pytest.mark.parametrize(("options", "texts"), [("live", ["a SECRET b"]), ("checked", ["a *** b"]), ("off", [])])
def test_publish_selects_what_clients_see(sandbox, framework, options, texts):
    if (framework, options) == ("openai", "checked"):  # Its guardrails cannot change the output.
        texts = ["a SECRET b"]
    model.play(call("write", text="first"), "a SECRET b")
    run = sandbox.start(forward_desk, framework, options, stream=True)
    run.result()
    assert streamed_texts(run) == texts


def test_checked_publishes_nothing_that_a_guardrail_rejects(sandbox):
    model.play("FORBIDDEN")
    run = sandbox.start(forward_desk, "openai", "checked", stream=True)
    assert (failure_of(run).type, streamed_texts(run)) == ("OutputGuardrailTripwireTriggered", [])


@all_frameworks
def test_a_streamed_run_needs_publish(sandbox, framework):
    assert "needs the option publish" in stall_of(sandbox.start(forward_desk, framework, stream=True))
    assert model.requests == []


@all_frameworks
def test_a_context_is_recorded_or_untracked(sandbox, framework):
    model.play(call("write", text="client") + call("write", text="second"), "done")
    assert sandbox.run(forward_desk, framework, context="untracked") == ["done", "client", "second"]
    model.play("done")
    reason = stall_of(sandbox.start(forward_desk, framework, context="library"))
    assert ("the context field client is a Queue" in reason, model.requests) == (True, [])


@all_frameworks
def test_a_tool_that_assigns_unrecordable_data_is_parked(sandbox, framework):
    model.play(call("write", text="assign"), "done")
    run = sandbox.start(forward_desk, framework)
    (stall,) = sandbox.wait_stalled(run)
    assert ("client is a Queue" in stall.text, effects) == (True, ["assign"])
    assert len([task for task in attempts(run, "write") if task.status == "FAILED"]) == 1
    run.terminate()


@pytest.mark.parametrize("framework", ["pydantic", "openai"])
def test_a_classic_function_gets_a_warning_about_its_context(sandbox, caplog, framework):
    model.play("done")
    assert sandbox.run(classic_desk, framework, context="library") == ["done"]
    assert caplog.text.count("the context field client is a Queue") == 1


@dataclass
class Services:
    client: object
    calls: int = 0


@dataclass
class Derived:
    rows: list = field(default_factory=list)

    def __post_init__(self):
        self.index = {}


class Private(BaseModel):
    name: str = ""
    _seen: list = PrivateAttr(default_factory=list)


class Pair(NamedTuple):
    name: str
    other: object


@pytest.mark.parametrize(
    ("context", "problem"),
    [
        (None, ""),
        ({"user": "a", "cart": [{"n": 1}], "db": pawl.untracked(sqlite3.connect(":memory:"))}, ""),
        (Services(pawl.untracked({})), ""),
        (Pair("a", pawl.untracked(io.StringIO())), ""),
        (pawl.untracked(queue.Queue()), ""),
        (io.StringIO(), "the context is a StringIO"),
        ({1, 2}, "the context is a set"),
        ({1: "a"}, "has the member 1"),
        (queue.Queue(), "field queue is a deque"),
        (Services(io.StringIO()), "field client is a StringIO"),
        (SimpleNamespace(rows=[{"data": bytearray()}]), "field rows.0.data is a bytearray"),
        ({"services": Services(pawl.untracked(io.StringIO()))}, "services.client is untracked, but is nested"),
        (Derived(), "has the member index"),
        ({"table": Derived()}, "table has the attribute index"),
        (Private(), "has the member _seen"),
        ({"user": Private()}, "user has the attribute _seen"),
        (Pair("a", []), "has the member 1"),
    ],
)
def test_the_rule_for_a_context(context, problem):
    found = context_problem(context)
    assert problem in found if problem else not found


def test_untracked_does_not_keep_objects_alive():
    kept, reference = pawl.untracked({}), weakref.ref(pawl.untracked(queue.Queue()))
    for _ in range(1000):
        pawl.untracked({})
    assert (reference(), _untracked.is_untracked(kept)) == (None, True)
    assert len(_untracked._strong) < 50


def test_raises_rejects_invalid_declarations():
    with pytest.raises(TypeError, match="subclasses of Exception"):
        pawl.raises(print)
    with pytest.raises(TypeError, match="has its own retries"):
        pawl.raises(KeyError)(forward_desk)
