"""One agent in each of the three frameworks, for the rules of forward-only functions.

A test changes `code` to deploy. The sandbox replays a function after every call, so it then runs the new code.
"""

import asyncio
import queue
import uuid
from dataclasses import dataclass, field
from decimal import Decimal
from typing import Annotated, Any

import agents
import httpx
import langchain.agents
import pydantic_ai
from harness import effects, langchain_model, openai_model, pydantic_model
from langchain.agents.middleware import after_agent, wrap_tool_call
from langchain.tools import ToolRuntime, tool
from langchain_core.messages import ToolMessage
from pydantic import AfterValidator, BaseModel, Field
from pydantic_ai.capabilities import Hooks

import pawl
import pawl.langchain
from pawl.openai_agents import DurableRunner
from pawl.pydantic_ai import PawlDurability

FRAMEWORKS = ("pydantic", "openai", "langchain")
DEFAULT_CODE = {"factor": 1, "broken": 0, "slow": False}
code = dict(DEFAULT_CODE)
Amount = Annotated[int, AfterValidator(lambda amount: amount * code["factor"])]


class Payment(BaseModel):
    amount: Amount
    reference: str = Field(default_factory=lambda: uuid.uuid4().hex)


class NotFound(Exception):
    def __init__(self, *, order: str, total: Decimal) -> None:
        super().__init__(f"no order {order}")
        self.order, self.total = order, total


class Declined(pawl.Terminal):
    pass


@dataclass
class Desk:
    notes: list[str] = field(default_factory=list)
    client: Any = None


CONTEXTS = {
    "data": Desk,
    "untracked": lambda: Desk(client=pawl.untracked(queue.Queue())),
    "library": lambda: Desk(client=queue.Queue()),
}


@pawl.step
def transfer(amount: int, reference: str) -> str:
    effects.append((amount, reference))
    return "paid"


@pawl.step
def declining_step() -> str:
    """Is a tool and a step."""
    raise Declined("the card was declined")


@pawl.in_function
async def refund(payment: Payment) -> str:
    """Waits for an approval."""
    pawl.set_state(amount=payment.amount, reference=payment.reference)
    await pawl.aio.wait_for("approve", bool)
    return await transfer(payment.amount, payment.reference)


@pawl.raises(NotFound, httpx.HTTPStatusError)
async def fail(kind: str) -> str:
    """Raises an error."""
    effects.append(pawl.attempt().idempotency_key)
    response = httpx.Response(404, request=httpx.Request("GET", "http://127.0.0.1/"))
    errors = {
        "declared": NotFound(order="A-1", total=Decimal("1.50")),
        "http": httpx.HTTPStatusError("not found", request=response.request, response=response),
        "terminal": Declined("the card was declined"),
    }
    if code["broken"] and kind == "validation":
        Payment.model_validate({})
    if code["broken"] or kind in errors:
        raise errors.get(kind, TimeoutError("the bank has not answered"))
    return "recovered"


async def slow() -> str:
    """Does not finish within the framework's timeout."""
    effects.append(pawl.attempt().idempotency_key)
    if code["slow"]:
        await asyncio.Event().wait()
    return "recovered"


def jot(desk: Desk, text: str) -> str:
    effects.append(text)
    desk.notes.append(text)
    if text == "client":
        desk.client.put(text)
    if text == "assign":
        desk.client = queue.Queue()
    return "noted"


def describe(error: Exception) -> str:
    detail = getattr(error, "total", None) or getattr(getattr(error, "response", None), "status_code", "")
    return f"{type(error).__name__}: {error} {detail!r}"


def consulting(ask):
    async def consult() -> str:
        """Asks a plain sub-agent inside this step."""
        previous = pawl.last_checkpoint()
        answer = await ask()
        if pawl.attempt().number <= code["broken"]:
            pawl.checkpoint(["own", pawl.attempt().number])
            raise ConnectionError("the archive is down")
        effects.append(previous)
        return answer

    return consult


def redact(text: str) -> str:
    return text.replace("SECRET", "***")


def pydantic_agent(name, **options):
    plain = pydantic_ai.Agent(pydantic_model())

    async def ask():
        return (await plain.run("Advise")).output

    async def write(ctx: pydantic_ai.RunContext[Desk], text: str) -> str:
        return jot(ctx.deps, text)

    async def on_error(ctx, *, error, **_):
        return describe(error)

    async def after_run(ctx, *, result):
        result.output = redact(result.output)
        return result

    tools = [refund, fail, write, declining_step, consulting(ask), pydantic_ai.Tool(slow, timeout=0.05)]
    hooks = Hooks(tool_execute_error=on_error, after_run=after_run)
    agent = pydantic_ai.Agent(pydantic_model(), name=name, tools=tools, capabilities=[hooks, PawlDurability(**options)])

    async def run(context, stream):
        async def read(_, events):
            async for _ in events:
                pass

        return (await agent.run("Help me", deps=context, event_stream_handler=read if stream else None)).output

    return run


def openai_agent(name, **options):
    plain = agents.Agent("plain", model=openai_model())

    async def ask():
        return (await agents.Runner.run(plain, "Advise")).final_output

    async def write(ctx: agents.RunContextWrapper[Desk], text: str) -> str:
        return jot(ctx.context, text)

    @agents.output_guardrail
    def no_secret(context, agent, output):
        return agents.GuardrailFunctionOutput(None, "FORBIDDEN" in output)

    bodies = [refund, fail, write, declining_step, consulting(ask)]
    tools = [agents.function_tool(body, failure_error_function=lambda _, error: describe(error)) for body in bodies]
    tools.append(agents.function_tool(slow, timeout=0.05))
    agent = agents.Agent(name, model=openai_model(), tools=tools, output_guardrails=[no_secret])
    runner = DurableRunner(agent, **options)

    async def run(context, stream):
        if not stream:
            return redact((await runner.run("Help me", context=context)).final_output)
        result = runner.run_streamed("Help me", context=context)
        async for _ in result.stream_events():
            pass
        return result.final_output

    return run


def langchain_agent(name, **options):
    plain = langchain.agents.create_agent(langchain_model())

    async def ask():
        return (await plain.ainvoke({"messages": "Advise"}))["messages"][-1].text

    @tool
    def write(text: str, runtime: ToolRuntime[Desk]) -> str:
        """Changes the context."""
        return jot(runtime.context, text)

    @wrap_tool_call
    async def on_error(request, handler):
        try:
            return await handler(request)
        except Exception as error:
            return ToolMessage(describe(error), tool_call_id=request.tool_call["id"])

    @after_agent
    def redact_answer(state, runtime):
        return {"messages": [state["messages"][-1].model_copy(update={"content": redact(state["messages"][-1].text)})]}

    tools, middleware = [refund, fail, write, declining_step, consulting(ask)], [on_error, redact_answer]
    agent = pawl.langchain.create_agent(
        langchain_model(), tools, name=name, middleware=middleware, context_schema=Desk, **options
    )

    async def run(context, stream):
        modes = ["values", "messages"] if stream else ["values"]
        chunks = [item async for item in agent.astream({"messages": "Help me"}, context=context, stream_mode=modes)]
        return [state for mode, state in chunks if mode == "values"][-1]["messages"][-1].text

    return run


OPTIONS = {
    "default": {},
    "live": {"publish": "live"},
    "checked": {"publish": "checked"},
    "off": {"publish": "off"},
    "raising": {"model_step": {"on_error": "raise"}, "tool_step": {"retries": 1, "on_error": "raise"}},
}
BUILDERS = dict(zip(FRAMEWORKS, (pydantic_agent, openai_agent, langchain_agent), strict=True))
RUNS = {(f, o): build(f"{f}_{o}", **options) for f, build in BUILDERS.items() for o, options in OPTIONS.items()}


async def serve_customer(framework: str, options: str = "default", context: str = "data", stream: bool = False) -> list:
    desk = CONTEXTS[context]()
    answer = await RUNS[framework, options](desk, stream)
    await pawl.aio.sleep(1)  # Only a replay reaches the return.
    return [answer, *desk.notes]


forward_desk = pawl.durable(name="forward_desk")(serve_customer)
classic_desk = pawl.function(name="classic_desk")(serve_customer)
