"""The same agent in both frameworks."""

import threading
from dataclasses import dataclass, field
from decimal import Decimal

import agents
import pydantic_ai
from harness import effects, openai_model, pydantic_model
from pydantic_ai import DeferredToolRequests, DeferredToolResults, RunContext, UsageLimits

import pawl
from pawl.openai_agents import DurableRunner
from pawl.pydantic_ai import PawlDurability

MAX_TURNS = 3
together = threading.Barrier(2)


@dataclass
class Basket:
    items: list[str] = field(default_factory=list)
    total: Decimal = Decimal(0)
    client: object = field(default_factory=lambda: pawl.untracked(threading.Lock()))


def lookup(order: str) -> str:
    effects.append((order, pawl.attempt().idempotency_key))
    return f"{order} has shipped"


def meet(name: str) -> str:
    together.wait(20)
    return name


async def flaky(failures: int) -> str:
    if pawl.attempt().number <= failures:
        raise pawl.Failure("try again", type="Flaky")
    return "recovered"


def huge() -> str:
    return "x" * (11 << 20)


class Unprintable:
    def __str__(self):
        raise ValueError("SECRET")


ODD_RESULTS = {
    "error": {"error": ValueError("SECRET")},
    "bytes": b"SECRET\xff",
    "nan": {"ratio": float("nan")},
    "surrogate": "SECRET\udcff",
    "unprintable": Unprintable(),
}


def odd(kind: str):
    effects.append(kind)
    return ODD_RESULTS[kind]


def refund(cents: int) -> str:
    effects.append(("refund", cents))
    return "refunded"


def add(basket: Basket, item: str, price: str) -> str:
    with basket.client:
        basket.items.append(item)
        basket.total += Decimal(price)
    if item == "flaky" and pawl.attempt().number == 1:
        raise pawl.Failure("try again")
    return "added"


@pawl.step
def note(text: str) -> str:
    effects.append(text)
    return "noted"


@pawl.step
def hold_seat() -> None:
    effects.append("held")


@pawl.function
def double(number: int) -> int:
    return 2 * number


@pawl.in_function
async def book() -> str:
    await hold_seat()
    pawl.compensate(note, "released")
    return "booked"


@pawl.in_function
async def wait() -> str:
    return await pawl.aio.wait_for("answer", str)


def nested() -> str:
    return note("nested")


@pawl.in_function
async def buggy() -> str:
    return {}["missing"]


TOOLS = [nested, buggy, lookup, meet, flaky, huge, odd, note, book, wait]
OPTIONS = {"record_prompts": True, "model_step": {"retries": 3}, "tool_step": {"retries": 1}}

pydantic_agent = pydantic_ai.Agent(
    pydantic_model(),
    name="pydantic",
    instructions=lambda: "Be brief.",
    output_type=[str, DeferredToolRequests],
    tools=[*TOOLS, double, pydantic_ai.Tool(refund, requires_approval=True)],
    capabilities=[PawlDurability(**OPTIONS)],
)


@pydantic_agent.tool(name="add")
def pydantic_add(ctx: RunContext[Basket], item: str, price: str) -> str:
    return add(ctx.deps, item, price)


@pydantic_agent.tool_plain(name="complain")
def pydantic_complain() -> str:
    raise pydantic_ai.ModelRetry("no such order")


@agents.function_tool(name_override="add")
def openai_add(ctx: agents.RunContextWrapper[Basket], item: str, price: str) -> str:
    return add(ctx.context, item, price)


@agents.function_tool(name_override="complain", failure_error_function=lambda _, error: str(error))
@pawl.raises(ValueError)
def openai_complain() -> str:
    raise ValueError("no such order")


openai_agent = agents.Agent("openai", model=openai_model(), instructions=lambda context, agent: "Be brief.")
openai_agent.tools += [*map(agents.function_tool, TOOLS), double, openai_add, openai_complain]
openai_agent.tools.append(agents.function_tool(refund, needs_approval=True))
runner = DurableRunner(openai_agent, **OPTIONS)


async def ask_pydantic(basket, stream):
    async def read(_, events):
        async for _ in events:
            pass

    options = {"deps": basket, "usage_limits": UsageLimits(request_limit=MAX_TURNS)}
    options["event_stream_handler"] = read if stream else None
    result = await pydantic_agent.run("Help me", **options)
    while isinstance(result.output, DeferredToolRequests):
        answers = {item.tool_call_id: await pawl.aio.wait_for("approval", bool) for item in result.output.approvals}
        results = DeferredToolResults(approvals=answers)
        result = await pydantic_agent.run(
            message_history=result.all_messages(), deferred_tool_results=results, **options
        )
    return result.output


async def ask_openai(basket, stream):
    async def run(input, **options):
        if not stream:
            return await runner.run(input, max_turns=MAX_TURNS, **options)
        result = runner.run_streamed(input, max_turns=MAX_TURNS, **options)
        async for _ in result.stream_events():
            pass
        return result

    result = await run("Help me", context=basket)
    while result.interruptions:
        state = result.to_state()
        for item in result.interruptions:
            (state.approve if await pawl.aio.wait_for("approval", bool) else state.reject)(item)
        result = await run(state)
    return result.final_output


ASK = {"pydantic": ask_pydantic, "openai": ask_openai}


@pawl.function
async def shop(framework: str, stream: bool = False) -> str:
    basket = Basket()
    try:
        answer = await ASK[framework](basket, stream)
    except pawl.Canceled:
        await note("cleaned up")
        raise
    pawl.set_state(items=basket.items, total=repr(basket.total))
    return answer
