"""Generated agents of all three frameworks behave in a forward-only function as they do without Pawl.

A deployment during every wait changes the prompt and the validator of amounts. A call that has started or is approved
must keep its amount. In the plain run, the same deployment therefore takes effect just after that call.
"""

import random
from dataclasses import dataclass, field
from decimal import Decimal
from typing import Annotated

import agents
import langchain.agents
import pydantic_ai
import pytest
from differential import compare, forward_differential, seeds
from harness import call, effects, langchain_model, openai_model, pydantic_model
from langchain.agents.middleware import HumanInTheLoopMiddleware, dynamic_prompt, wrap_tool_call
from langchain.tools import ToolRuntime, tool
from langchain_core.messages import AIMessageChunk, ToolMessage
from langgraph.types import Command
from pydantic import AfterValidator, BaseModel
from pydantic_ai.capabilities import Hooks
from test_differential_pydantic import EDITS, Deps, text_of, user_objects

import pawl
import pawl.langchain
from pawl.openai_agents import DurableRunner
from pawl.pydantic_ai import PawlDurability, steps

MODES = ("live", "checked", "off")


def release():
    """Returns the number of deployments so far."""
    return effects.count("deployed")


class Order(BaseModel):
    amount: Annotated[int, AfterValidator(lambda amount: amount * 10 ** release())]


@dataclass
class Context(Deps):
    client: list = field(default_factory=lambda: pawl.untracked([]))


class Missing(Exception):
    def __init__(self, price):
        super().__init__("missing")
        self.price = price


@pawl.step
async def deploy() -> None:
    effects.append("deployed")


@pawl.step
async def settle(amount: int) -> str:
    effects.append(amount)
    return f"settled {amount}"


@pawl.in_function
async def wait_and_pay(order: Order) -> str:
    """Waits inside the tool."""
    await deploy()
    return await settle(order.amount)


def edit(context, names):
    context.client.append(names)
    for name in names:
        if name in ("missing", "terminal"):
            raise Missing(Decimal("1.50")) if name == "missing" else pawl.Terminal("refused")
        EDITS[name](context)
    return {"cents": context.cart.cents}


def describe(error):
    return f"{type(error).__name__} {error} {getattr(error, 'price', None)!r}"


def prompt(context):
    return f"Release {release()}. The cart is {context.cart}."


def approved_tool(durable):
    async def pay_approved(order: Order) -> str:
        """Needs the framework's approval."""
        effects.append(order.amount)
        if not durable:
            await deploy()
        return "paid"

    return pay_approved


async def wait_for_approval(durable):
    if durable:
        await deploy()


def pydantic_case(durable, mode):
    expert = pydantic_ai.Agent(pydantic_model())

    @pawl.raises(Missing)
    async def change(ctx: pydantic_ai.RunContext[Context], names: list[str]) -> dict:
        return edit(ctx.deps, names)

    async def consult() -> str:
        return (await expert.run("Advise")).output

    async def on_error(ctx, *, error, **_):
        return describe(error)

    agent = pydantic_ai.Agent(
        pydantic_model(),
        name=f"generated_pydantic_{mode}",
        instructions=lambda ctx: prompt(ctx.deps),
        output_type=[str, pydantic_ai.DeferredToolRequests],
        tools=[change, consult, wait_and_pay, pydantic_ai.Tool(approved_tool(durable), requires_approval=True)],
        capabilities=[Hooks(tool_execute_error=on_error), *([PawlDurability(publish=mode)] if durable else [])],
    )

    async def run(context, tokens):
        async def read(_, events):
            tokens.extend([text_of(event) or "" async for event in events])

        result = await agent.run("Buy", deps=context, event_stream_handler=read)
        while isinstance(requests := result.output, pydantic_ai.DeferredToolRequests):
            await wait_for_approval(durable)
            options = {"deferred_tool_results": requests.build_results(approve_all=True), "event_stream_handler": read}
            result = await agent.run(message_history=result.all_messages(), deps=context, **options)
        return result.output

    return run, steps(agent) if durable else []


def openai_case(durable, mode):
    expert = agents.Agent("expert", model=openai_model())

    @agents.function_tool(failure_error_function=lambda _, error: describe(error))
    @pawl.raises(Missing)
    async def change(ctx: agents.RunContextWrapper[Context], names: list[str]) -> dict:
        return edit(ctx.context, names)

    async def consult() -> str:
        return (await agents.Runner.run(expert, "Advise")).final_output

    tools = [change, *map(agents.function_tool, (consult, wait_and_pay))]
    tools.append(agents.function_tool(approved_tool(durable), needs_approval=True))
    agent = agents.Agent(f"generated_openai_{mode}", model=openai_model(), tools=tools)
    agent.instructions = lambda ctx, _: prompt(ctx.context)
    agent.model_settings = agents.ModelSettings(include_usage=True)
    runner = DurableRunner(agent, publish=mode) if durable else agents.Runner

    async def run(context, tokens):
        result = runner.run_streamed(agent, "Buy", context=context)
        while True:
            events = [event.data async for event in result.stream_events() if event.type == "raw_response_event"]
            tokens.extend(event.delta for event in events if event.type == "response.output_text.delta")
            if not result.interruptions:
                return result.final_output
            await wait_for_approval(durable)
            (state := result.to_state()).approve(result.interruptions[0])
            result = runner.run_streamed(agent, state)

    return run, runner.steps() if durable else []


def langchain_case(durable, mode):
    # Without Pawl, the tokens of a sub-agent would appear in its parent's stream.
    expert = langchain.agents.create_agent(langchain_model().model_copy(update={"disable_streaming": True}))

    @tool
    @pawl.raises(Missing)
    def change(names: list[str], runtime: ToolRuntime[Context]) -> dict:
        """Changes the context."""
        return edit(runtime.context, names)

    async def consult() -> str:
        """Asks a plain sub-agent."""
        return (await expert.ainvoke({"messages": "Advise"}))["messages"][-1].text

    @wrap_tool_call
    async def on_error(request, handler):
        try:
            return await handler(request)
        except (Missing, pawl.Terminal) as error:
            return ToolMessage(describe(error), tool_call_id=request.tool_call["id"])

    instructions = dynamic_prompt(lambda request: prompt(request.runtime.context))
    agent = (pawl.langchain.create_agent if durable else langchain.agents.create_agent)(
        langchain_model(),
        [change, consult, wait_and_pay, approved_tool(durable)],
        name=f"generated_langchain_{mode}",
        middleware=[instructions, on_error, HumanInTheLoopMiddleware({"pay_approved": True})],
        checkpointer=pawl.langchain.ExecutionSaver(),
        **({"publish": mode} if durable else {}),
    )
    threads = iter(range(1 << 30))

    async def run(context, tokens):
        input, config = {"messages": "Buy"}, {"configurable": {"thread_id": "own" if durable else str(next(threads))}}
        while True:
            async for chunk, _ in agent.astream(input, config, context=context, stream_mode="messages"):
                tokens.extend([chunk.text] * isinstance(chunk, AIMessageChunk))
            if not (state := await agent.aget_state(config)).interrupts:
                return state.values["messages"][-1].text
            await wait_for_approval(durable)
            input = Command(resume={"decisions": [{"type": "approve"}]})

    return run, pawl.langchain.steps(agent) if durable else []


BUILDERS = {"pydantic": pydantic_case, "openai": openai_case, "langchain": langchain_case}
AGENTS = {(f, d, m): build(d, m) for f, build in BUILDERS.items() for d in (False, True) for m in MODES}


class Case:
    def __init__(self, framework, seed):
        rng, self.framework, self.mode = random.Random(seed), framework, MODES[seed % 3]

        def changes():
            return call("change", names=rng.choices([*EDITS, "missing", "missing", "terminal", "terminal"], k=3))

        def payment(name):
            return call(name, order={"amount": rng.randint(1, 9)})

        self.turns = [changes(), changes() + call("consult"), payment("wait_and_pay"), payment("pay_approved")]
        self.turns += [rng.choice([changes(), payment("wait_and_pay"), payment("pay_approved")])]
        rng.shuffle(self.turns)
        self.steps = [deploy, settle, *AGENTS[framework, True, self.mode][1]]

    def script(self, request):
        if request["messages"][0]["content"] == "Advise":
            return "Internal advice."
        turn = sum(message["role"] == "assistant" for message in request["messages"])
        return [*self.turns, "Your order has shipped."][turn]

    async def run(self, durable, seen):
        deps, *references = user_objects()
        context, tokens = Context(**vars(deps)), []
        output = await AGENTS[self.framework, durable, self.mode][0](context, tokens)
        seen.extend({"live": tokens, "checked": [output], "off": []}[self.mode])
        return output, "".join(tokens), repr([context.cart, context.selected, context.saved, *references])


@pytest.mark.parametrize("seed", seeds(3))
@pytest.mark.parametrize("framework", BUILDERS)
def test_a_generated_agent_behaves_as_without_pawl(sandbox, client, framework, seed):
    outcome = compare(sandbox, client, Case(framework, seed), forward_differential)
    assert outcome["effects"].count("'deployed'") >= 2
