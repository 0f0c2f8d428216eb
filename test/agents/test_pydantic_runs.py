"""Finished Pydantic AI runs across deployments and repairs, and the work that their tools delegate."""

import asyncio
import random
import sqlite3
import uuid
from dataclasses import dataclass

import fastmcp
import openai
import pytest
from harness import Status, attempts, call, effects, failure_of, model, pydantic_model, stall_of, streamed_texts
from pydantic import BaseModel, Field
from pydantic_ai import Agent, ModelRetry, RunContext, UsageLimitExceeded, UsageLimits
from pydantic_ai.capabilities import AbstractCapability
from pydantic_ai.mcp import MCPToolset
from pydantic_ai.ui.vercel_ai.response_types import DataChunk
from shop import hold_seat, note

import pawl
from pawl._agents.run_history import RunHistory
from pawl._agents.versions import require
from pawl.pydantic_ai import PawlDurability
from pawl.pydantic_ai._results import restore_types, result_types

code = {}
MODEL = pydantic_model()
SMALL, LARGE = call("final_result", cents=1000), call("final_result", cents=90000, reason="new")


class Offer(BaseModel):
    cents: int


class Numbered(Offer):
    id: uuid.UUID = Field(default_factory=uuid.uuid4)


class Explained(Offer):
    reason: str


class Extended(Numbered):
    reason: str = ""


class Validator(AbstractCapability):
    async def after_output_process(self, ctx, *, output, **_):
        if output.cents > code["maximum"]:
            raise ModelRetry("too much")
        return output.model_copy(update={"cents": output.cents * code["factor"]()})


assessor = Agent(
    MODEL,
    name="assessor",
    instructions=lambda ctx: code["prompt"] + ctx.deps,
    capabilities=[Validator(), PawlDurability()],
)


async def pay_after_approval(offer):
    pawl.set_state(id=getattr(offer, "id", None))
    await note("please review")
    await pawl.aio.wait_for("approval")
    await note(f"paid {offer.cents}")
    return getattr(offer, "id", None)


async def handle_claim(stream: bool = False):
    pawl.compensate(note, "undone")
    options = {"output_type": code["type"], "usage_limits": UsageLimits(request_limit=code["requests"])}
    if stream:
        async with assessor.run_stream("Assess", deps="", **options) as result:
            return await pay_after_approval(await result.get_output())
    try:
        offers = [(await assessor.run("Assess", deps=name, **options)).output for name in code["names"]]
    except code["catches"]:
        offers = [Offer(cents=1)]
    except Exception as error:
        if not isinstance(error, UsageLimitExceeded):
            await hold_seat()  # A retry must continue past this error handler.
        raise
    return await pay_after_approval(offers[0])


claim = pawl.function(name="assess_claim")(handle_claim)
strict_claim = pawl.function(name="assess_strict_claim", strict=True)(handle_claim)


@pytest.fixture(autouse=True)
def first_deployment():
    code.update(type=Offer, maximum=5000, factor=lambda: 1, requests=9, names=["alice"], prompt="For ", catches=())


def approve(run):
    run.signal("approval", True)
    assert run.result() == run.state().get("id")
    return effects[-1]


def assert_stalls(reason, **changes):
    before = dict(code)
    code.update(changes)
    assert [(finding.stalls, reason in finding.reason) for finding in pawl.check(claim, note)] == [(True, True)]
    code.update(before)


@pytest.mark.parametrize("has_end", [True, False], ids=["recorded end", "history of 0.4"])
def test_new_code_cannot_change_how_a_run_has_ended(sandbox, monkeypatch, has_end):
    model.play(LARGE, SMALL)
    with monkeypatch.context() as patch:
        patch.setattr(RunHistory, "applies", lambda *_: has_end)
        run = claim.start()
        sandbox.advance()
    assert pawl.check(claim, note) == []
    assert_stalls("a recorded run", requests=1)
    assert_stalls("a recorded run", maximum=100_000)
    run.terminate()
    sandbox.advance()


@pytest.mark.parametrize("has_end", [True, False], ids=["recorded end", "history of 0.4"])
def test_a_new_output_field_cannot_use_an_old_approval(sandbox, monkeypatch, has_end):
    model.play(SMALL, LARGE)
    with monkeypatch.context() as patch:
        patch.setattr(RunHistory, "applies", lambda *_: has_end)
        run = claim.start()
        sandbox.advance()
    code.update(type=Explained, maximum=100_000)
    run.signal("approval", True)
    assert "a recorded run of the agent assessor" in stall_of(run)
    assert (effects, len(model.requests)) == (["please review"], 1)
    run.terminate()
    sandbox.advance()


@pytest.mark.parametrize("stream", [False, True])
def test_a_replay_gets_the_recorded_output_and_its_generated_defaults(sandbox, stream):
    model.play(SMALL)
    code["type"] = Numbered
    run = strict_claim.start(stream)
    sandbox.advance()
    code.update(type=Extended, factor=lambda: 90)
    assert approve(run) == "paid 1000"
    pawl.replay(run.record()).assert_same()


def test_a_random_number_in_a_hook_stalls_a_strict_function(sandbox):
    model.play(SMALL)
    code["factor"] = lambda: random.randint(1, 9)
    run = strict_claim.start()
    assert "draws a random value" in stall_of(run)
    run.terminate()
    sandbox.advance()


@pytest.mark.parametrize("requests", [0, 1])
def test_a_handled_error_has_ended_its_run(sandbox, requests):
    model.play(LARGE, SMALL)
    code.update(requests=requests, catches=UsageLimitExceeded)
    run = claim.start()
    sandbox.advance()
    assert_stalls("calls the model again", requests=9)
    assert approve(run) == "paid 1"


def test_runs_with_equal_messages_cannot_exchange_their_answers(sandbox):
    model.play(SMALL, call("final_result", cents=2))
    code["names"] = ["bob", "alice"]
    run = claim.start()
    sandbox.advance()
    assert_stalls("exchange their answers", names=["alice", "bob"])
    code["prompt"] = "Write to "
    assert approve(run) == "paid 1000"


@pytest.mark.parametrize("reply", [LARGE, Status(401)], ids=["limit", "failed step"])
def test_a_retry_resumes_a_run_and_a_rerun_replaces_it(sandbox, monkeypatch, reply):
    monkeypatch.setattr(pawl, "compensate", lambda *_: None)
    model.play(reply, SMALL, call("final_result", cents=2))
    code["requests"] = 1
    failure_of(run := claim.start())
    code["requests"] = 9
    run.retry(confirm=run.plan_retry().digest)
    assert approve(run) == "paid 1000"
    run.rerun(from_task="assessor.model")
    assert approve(run) == "paid 2"


@dataclass
class Session:
    cart: dict[str, int]
    token: str = ""


async def delegate() -> str:
    return (await helper.run("Help")).output


def log_in(ctx: RunContext[Session]) -> bool:
    cached, ctx.deps.token = bool(ctx.deps.token), "SECRET"
    ctx.deps.cart["cents"] += 500
    return cached


def query() -> None:
    code["database"].execute("SELECT 1")


helper, server = Agent(MODEL), fastmcp.FastMCP("payments")
manager = Agent(
    MODEL, name="manager", tools=[delegate, log_in, query], capabilities=[PawlDurability(tool_step={"retries": 0})]
)
payer = Agent(MODEL, name="payer", toolsets=[MCPToolset(server, id="payments")], capabilities=[PawlDurability()])


@server.tool
def charge(ctx: fastmcp.Context) -> None:
    effects.append(dict(ctx.request_context.meta)["pawl/idempotencyKey"])


@pawl.function(strict=True)
async def manage(runs: int = 1, mcp: bool = False) -> int:
    cart = {"cents": 0}
    await asyncio.gather(*((payer if mcp else manager).run("Go", deps=Session(cart)) for _ in range(runs)))
    await pawl.aio.sleep(3600)
    return cart["cents"]


def test_the_tokens_of_a_sub_agent_count_in_its_parents_model_steps(sandbox, monkeypatch):
    runs = []
    for in_function in (False, True):  # The first execution is still open when the tool becomes function code.
        monkeypatch.setattr(delegate, "_pawl_in_function", in_function, raising=False)
        model.play(call("delegate"), "advice", "done")
        runs.append(manage.start())
        sandbox.advance()
    assert [run.result() for run in runs] == [0, 0]
    in_step, durable = ([task.output["usage"]["total"] for task in attempts(run, "manager.model")] for run in runs)
    assert (len(in_step), len(durable), sum(in_step), len(model.requests)) == (2, 3, sum(durable), 3)


def test_parallel_runs_share_an_object_and_mask_their_cached_tokens(sandbox):
    model.play(lambda request: call("log_in") * 2 if len(request["messages"]) == 1 else "done")
    run = manage.start(2)
    assert (run.result(), model.tool_results()) == (2000, ["false", "true"])
    assert b"SECRET" not in run.record()
    pawl.replay(run.record()).assert_same()


def test_each_mcp_call_has_its_own_key_in_all_attempts(sandbox):
    model.play(call("charge"), call("charge"), "done")
    sandbox.crash_after("payer.tool")
    manage.run(mcp=True)
    first, retried, second = effects
    assert first == retried != second


def test_a_connection_of_another_thread_fails_with_advice(sandbox):
    model.play(call("query"))
    code["database"] = sqlite3.connect(":memory:")
    assert "check_same_thread=False" in failure_of(manage.start()).message
    code["database"].close()


def test_a_ui_event_keeps_the_classes_of_its_payload():
    event = DataChunk(type="data-offers", data={"offers": [Offer(cents=1)]})
    types = result_types([event, Offer(cents=2)], all_classes=False)
    assert restore_types([event.model_dump(), {"cents": 2}], types) == [event, {"cents": 2}]


SPEAKERS = [
    Agent(MODEL, name=f"speaker_{raw}", capabilities=[PawlDurability(stream=True, raw_stream=raw)])
    for raw in (False, True)
]


@SPEAKERS[0].output_validator
@SPEAKERS[1].output_validator
def hide_account(text: str) -> str:
    if "rude" in text:
        raise ModelRetry("be polite")
    return text.replace("1234", "####")


@pawl.function
async def speak(raw: bool) -> None:
    await SPEAKERS[raw].run("Go")


@pytest.mark.parametrize(("raw", "texts"), [(False, ["account ####"]), (True, ["rude", "account 1234"])])
def test_only_a_raw_stream_bypasses_a_validator(sandbox, raw, texts):
    model.play("rude", "account 1234")
    (run := speak.start(raw)).result()
    assert streamed_texts(run) == texts


def test_a_missing_feature_is_reported_with_the_tested_version():
    with pytest.raises(ImportError, match=r"lacks pydantic_ai\.Agent\.absent; .* tested with pydantic-ai-slim 1\.0"):
        require("pydantic-ai-slim", "1.0", ["pydantic_ai:Agent.iter", "pydantic_ai:Agent.absent"])


class Audit(AbstractCapability):
    async def before_model_request(self, ctx, request_context):
        await openai.DefaultAsyncHttpxClient().get(model.url)


audited = Agent(MODEL, name="async_audit", capabilities=[Audit(), PawlDurability()])


@pawl.function
async def run_async_audit() -> None:
    await audited.run("Go")


def test_the_stall_for_an_async_client_names_the_line_in_the_hook(sandbox):
    line = Audit.before_model_request.__code__.co_firstlineno + 1
    assert f"test_pydantic_runs.py:{line} in before_model_request" in stall_of(run_async_audit.start())
