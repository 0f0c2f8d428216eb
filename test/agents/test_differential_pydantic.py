"""Generated Pydantic AI agents behave on Pawl as they do without it."""

import copy
import random
import re
from dataclasses import dataclass, field, replace

import pytest
from differential import compare, seeds
from harness import call, effects, pydantic_model
from pydantic import BaseModel
from pydantic_ai import Agent, ModelRetry, RunContext, Tool, UsageLimits
from pydantic_ai.capabilities import Hooks, ProcessEventStream
from pydantic_ai.exceptions import AgentRunError
from pydantic_ai.messages import PartDeltaEvent, PartStartEvent, TextPart, TextPartDelta
from test_context import run_in_parallel

import pawl
from pawl.pydantic_ai import PawlDurability, steps

MODEL = pydantic_model()


@dataclass
class Line:
    cents: int
    tags: list[str] = field(default_factory=list)


@dataclass
class Cart:
    cents: int
    lines: list[Line]


@dataclass
class Deps:
    cart: Cart
    selected: Line
    pair: tuple[Line, int]
    saved: dict[int, Line] = field(default_factory=dict)


class Quote(BaseModel):
    cents: int


def user_objects():
    """Returns the context, followed by the application's other references into it."""
    lines = [Line(1), Line(1), Line(2)]
    deps = Deps(Cart(0, lines), lines[1], (Line(3), 0))
    return [deps, deps.cart, lines, *lines, lines[0].tags, deps.saved, deps.pair]


def remove_line(deps):
    deps.cart.lines.append(Line(7))
    deps.cart.lines.pop(0).tags.append("removed")


EDITS = {
    "add": lambda deps: setattr(deps.cart, "cents", deps.cart.cents + 500),
    "tag": lambda deps: deps.cart.lines[0].tags.append("gift"),
    "raise": lambda deps: setattr(deps.selected, "cents", deps.selected.cents + 10),
    "append": lambda deps: deps.cart.lines.append(Line(5)),
    "reverse": lambda deps: deps.cart.lines.reverse(),
    "remove": remove_line,
    "select": lambda deps: setattr(deps, "selected", deps.cart.lines[-1]),
    "copy": lambda deps: setattr(deps, "selected", copy.copy(deps.selected)),
    "replace": lambda deps: setattr(deps, "cart", Cart(9, deps.cart.lines[:2])),
    "save": lambda deps: deps.saved.update({len(deps.saved): deps.selected}),
    "clear": lambda deps: deps.saved.clear(),
    "pair": lambda deps: setattr(deps, "pair", (deps.selected, deps.pair[1] + 1)),
    "unpair": lambda deps: setattr(deps, "selected", deps.pair[0]),
}


async def edit(ctx: RunContext[Deps], names: list[str]) -> Quote:
    effects.append(names)
    for name in names:
        EDITS[name](ctx.deps)
    return Quote(cents=ctx.deps.cart.cents)


def refuse() -> str:
    effects.append("refused")
    raise ModelRetry("out of stock")


async def redact(ctx, events):
    async for event in events:
        if isinstance(event, PartDeltaEvent) and isinstance(event.delta, TextPartDelta):
            event = replace(event, delta=TextPartDelta(re.sub(r"\d", "#", event.delta.content_delta)))
        yield event


def validate(output):
    if "draft" in str(output) or output == Quote(cents=0):
        raise ModelRetry("try again")
    return output.upper() if isinstance(output, str) else output


async def guard_result(ctx, *, result, **_):
    return "too much" if isinstance(result, Quote) and result.cents > 400 else result


def text_of(event):
    if isinstance(event, PartStartEvent) and isinstance(event.part, TextPart):
        return event.part.content
    return getattr(getattr(event, "delta", None), "content_delta", "")


class Case:
    def __init__(self, seed):
        rng = random.Random(seed)
        self.name, self.mode = f"generated{seed}", ("run", "events", "stream")[seed % 3]
        self.delegation = ("step", "plain", "durable", "handoff")[seed % 4]
        self.typed, self.validates, self.redacts, self.guards = (rng.random() < p for p in (0.3, 0.4, 0.6, 0.5))
        self.limit = rng.choice([3, 20, 20, 20, 20])

        def edits():
            return call("edit", names=rng.choices(list(EDITS), k=3))

        turns = [edits() + rng.choice([[], edits(), call("refuse")])]
        if self.delegation != "handoff":
            turns.insert(rng.randrange(2), call("consult"))
        if self.validates and self.mode != "stream":
            turns.append(call("final_result", cents=0) if self.typed else "a draft 1")
        turns.append(call("final_result", cents=1000) if self.typed else "Your account is 1234 5678.")
        self.replies = {"Buy": turns, "Advise": [edits(), "Internal advice 42."]}
        self.agents = {durable: self._build(durable) for durable in (False, True)}
        self.steps = [step for agent in self.agents[True] if PawlDurability.from_agent(agent) for step in steps(agent)]

    def script(self, request):
        roles = [(message["role"], message.get("content")) for message in request["messages"]]
        start = max(index for index, (role, text) in enumerate(roles) if role == "user" and text in self.replies)
        return self.replies[roles[start][1]][sum(role == "assistant" for role, _ in roles[start:])]

    def _build(self, durable):
        own_steps = durable and self.delegation in ("durable", "handoff")
        expert = Agent(MODEL, name=f"{self.name}_expert", tools=[edit], capabilities=[PawlDurability()] * own_steps)

        async def consult(ctx: RunContext[Deps]) -> str:
            async with expert.run_stream("Advise", deps=ctx.deps, usage=ctx.usage) as result:
                return await result.get_output()

        capabilities = [ProcessEventStream(redact)] * (self.redacts and self.mode != "run")
        capabilities += [Hooks(after_tool_execute=guard_result)] * self.guards + [PawlDurability()] * durable
        lead = Agent(
            MODEL,
            name=self.name,
            instructions=lambda ctx: f"The cart is {ctx.deps.cart}.",
            output_type=Quote if self.typed else str,
            tools=[edit, refuse, Tool(consult if self.delegation == "step" else pawl.in_function(consult))],
            capabilities=capabilities,
        )
        if self.validates:
            lead.output_validator(validate)
        return lead, expert

    async def run(self, durable, seen):
        (lead, expert), objects = self.agents[durable], user_objects()
        try:
            output, result = await self._ask(
                lead, seen, deps=objects[0], usage_limits=UsageLimits(request_limit=self.limit)
            )
        except AgentRunError as error:
            return type(error).__name__, repr(objects)
        if self.delegation == "handoff":
            output = output, (await expert.run("Advise", deps=objects[0], message_history=result.all_messages())).output
        return repr(output), result.usage.requests, repr(objects)

    async def _ask(self, agent, seen, **options):
        async def read(ctx, events):
            texts = [text_of(event) async for event in events]
            seen.extend([] if self.validates else texts)

        if self.mode == "stream":
            async with agent.run_stream("Buy", **options) as result:
                texts = [] if self.typed else [text async for text in result.stream_text()][-1:]
                seen.extend(texts)
                return (texts, await result.get_output()), result
        result = await agent.run("Buy", event_stream_handler=read if self.mode == "events" else None, **options)
        if self.mode == "events" and self.validates and not self.typed:  # A client must see only the accepted answer.
            seen.append(re.sub(r"\d", "#", result.output) if self.redacts else result.output)
        return result.output, result


CASES = {seed: Case(seed) for seed in seeds(4)}


@pytest.mark.parametrize("seed", CASES)
def test_a_generated_agent_behaves_as_without_pawl(sandbox, client, seed):
    compare(sandbox, client, CASES[seed])


def test_generated_context_changes_reach_all_references():
    for seed in seeds(40):
        rng, plain, durable = random.Random(seed), user_objects(), user_objects()
        for names in (rng.choices(list(EDITS), k=rng.randint(1, 4)) for _ in range(5)):
            for name in names:
                EDITS[name](plain[0])
            run_in_parallel(durable[0], lambda deps, names=names: [EDITS[name](deps) for name in names])
            assert durable == plain, f"seed {seed}: {names}"
