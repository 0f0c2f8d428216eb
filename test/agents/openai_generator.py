"""Generates a program for the OpenAI Agents SDK from a seed, and the script of its model."""

import json
import random
import re
from dataclasses import asdict, dataclass, field

import agents
from agents import Agent, GuardrailFunctionOutput, RunContextWrapper, function_tool
from agents.extensions.handoff_filters import remove_all_tools
from harness import effects, openai_model
from pydantic import BaseModel, field_validator


@dataclass
class Line:
    count: int = 0


@dataclass
class Cart:
    cents: int = 0
    lines: list[Line] = field(default_factory=lambda: [Line()])
    tags: dict[str, list[int]] = field(default_factory=lambda: {"seen": []})


@dataclass
class Context:
    cart: Cart


class Offer(BaseModel):
    cents: int

    @field_validator("cents")
    @classmethod
    def is_affordable(cls, cents):
        if cents > 900:
            raise ValueError("too expensive")
        return cents


# The tools commute, because parallel calls have no defined order.
@function_tool
async def buy(context: RunContextWrapper[Context], cents: int) -> Offer:
    effects.append(f"buy {cents}")
    cart = context.context.cart
    cart.cents += cents
    cart.lines[0].count += 1
    cart.tags["seen"][:] = sorted([*cart.tags["seen"], cents])
    return Offer(cents=cents)  # A large amount raises an error after the changes.


@function_tool
def refund(cents: int) -> dict:
    effects.append(f"refund {cents}")
    return {"refunded": cents}


@function_tool(needs_approval=True)
async def wire(cents: int) -> str:
    effects.append(f"wire {cents}")
    return "sent"


def without_ids(value):
    return re.sub(r"(call_|chatcmpl-)[0-9a-f]{12}", "ID", json.dumps(value, sort_keys=True, default=repr))


def script(request):
    """Derives the reply from the request alone, so that it does not depend on the order of parallel runs."""
    messages = request["messages"]
    draw = random.Random(str([messages[0]["content"], len(messages), messages[-1]["content"]]))
    tools = [tool["function"] for tool in request.get("tools", ())]
    if tools and (messages[-1]["role"] == "user" or draw.random() < 0.3):
        values = {"cents": draw.randrange(1000), "input": f"task {draw.randrange(100)}"}
        chosen = draw.sample(tools, min(len(tools), draw.randint(1, 2)))
        return [(tool["name"], {name: values[name] for name in tool["parameters"]["properties"]}) for tool in chosen]
    if request.get("response_format"):
        return json.dumps({"cents": draw.randrange(1000)}, indent=draw.choice([None, 2]))
    return f"answer {draw.randrange(100)} of {messages[0]['content']}"


class Program(agents.RunHooks):
    """Runs a generated agent twice, with a DurableRunner or with the plain framework."""

    model = openai_model()

    def __init__(self, seed, runner, text):
        self._seed, self._runner, self._draw = seed, runner, random.Random(seed)
        self._context, self._log, self._text, self._features = Context(Cart()), [], text, set()
        self._streams, self._serializes = self._has("stream", 0.5), self._draw.random() < 0.5
        self._agent = self._new_agent("root", depth=0, nested=False)

    async def run(self):
        cart = self._context.cart
        line, seen = cart.lines[0], cart.tags["seen"]
        results = [await self._converse("first question")]
        if self._has("edited agent", 0.5):
            self._agent.tools, self._agent.instructions = self._agent.tools[1:], "new instructions"
        results.append(await self._converse("second question"))
        return {
            "results": results,
            "objects": [asdict(self._context), cart.cents, line.count, seen],
            "callbacks": sorted(self._log),
            "features": sorted(self._features),
        }

    async def on_tool_end(self, context, agent, tool, result):
        self._log.append(f"{agent.name} got {result!r} from {tool.name}")
        self._features.add("sub-agent" if tool.name.startswith("ask") else tool.name)

    async def on_handoff(self, context, from_agent, to_agent):
        self._features.add("handoff")

    def _has(self, feature, probability):
        if chosen := self._draw.random() < probability:
            self._features.add(feature)
        return chosen

    def _new_agent(self, name, depth, nested):
        draw, title = self._draw, f"{name}/{self._seed}"
        agent = Agent(name, model=self.model, instructions=title, tools=draw.sample([buy, refund, wire], 2))
        agent.model_settings = agents.ModelSettings(include_usage=True)  # The adapter always requests the usage.
        if not nested:  # A sub-agent would read the cart while a parallel tool changes it.
            agent.instructions = lambda context, _: f"{title} with {context.context.cart.cents} cents"
        if self._has("output type", 0.3):
            agent.output_type = Offer
        elif draw.random() < 0.15:
            agent.tool_use_behavior = {"stop_at_tool_names": ["refund"]}
        if self._has("input guardrail", 0.3):
            parallel = draw.random() < 0.5  # A parallel guardrail races with the model call, so it never trips.
            agent.input_guardrails = [agents.InputGuardrail(self._guardrail(not parallel), run_in_parallel=parallel)]
        if self._has("output guardrail", 0.3):
            agent.output_guardrails = [agents.OutputGuardrail(self._guardrail(may_trip=True))]
        if depth < 2 and draw.random() < 0.5:
            agent.tools.append(self._new_sub_agent(f"{name}_sub", depth + 1))
        if depth < 2 and draw.random() < 0.4:
            target = self._new_agent(f"{name}_next", depth + 1, nested)
            agent.handoffs = [draw.choice([target, agents.handoff(target, input_filter=remove_all_tools)])]
        return agent

    def _new_sub_agent(self, name, depth):
        def on_stream(event):
            if event["event"].type == "run_item_stream_event":
                self._features.add("streamed sub-agent")
                self._log.append(f"{event['agent'].name}: {event['event'].name}")

        choices = {
            "on_stream": on_stream,
            "parameters": Offer,
            "needs_approval": True,
            "is_enabled": lambda context, _: depth > 1 or context.context.cart.cents < 700,
            "run_config": agents.RunConfig(model_settings=agents.ModelSettings(temperature=0.5)),
            "max_turns": 2,
            "hooks": self,
        }
        options = {option: value for option, value in choices.items() if self._draw.random() < 0.4}
        return self._new_agent(name, depth, nested=True).as_tool(f"ask_{name}", "Asks an expert.", **options)

    def _guardrail(self, may_trip):
        checker = Agent("checker", model=self.model, instructions=f"checker/{self._seed}")

        async def check(context, agent, value):
            verdict = (await self._runner.run(starting_agent=checker, input=str(value))).final_output
            return GuardrailFunctionOutput(verdict, may_trip and int(verdict.split()[1]) < 25)

        return check

    async def _converse(self, question):
        try:
            result = await self._run_once(question, context=self._context)
            while result.interruptions:
                result = await self._run_once(await self._decide(result))
        except agents.AgentsException as error:
            self._features.add("error")
            return type(error).__name__
        tokens = result.context_wrapper.usage.total_tokens
        return [repr(result.final_output), result.last_agent.name, tokens, without_ids(result.to_input_list())]

    async def _decide(self, result):
        state = result.to_state()
        self._features.add("serialized state" if self._serializes else "approval")
        if self._serializes:
            text = state.to_string(context_serializer=asdict)
            load = agents.RunState.from_string if self._runner is agents.Runner else self._runner.load_state
            state = await load(self._agent, text, context_override=RunContextWrapper(self._context))
        for item in state.get_interruptions():
            (state.approve if random.Random(item.arguments).random() < 0.75 else state.reject)(item)
        return state

    async def _run_once(self, input, **options):
        options |= {"starting_agent": self._agent, "input": input, "hooks": self, "max_turns": 5}
        if not self._streams:
            return await self._runner.run(**options)
        checked, withheld = "output guardrail" in self._features, []
        if self._runner is not agents.Runner:
            options["publish"] = "checked" if checked else "live"
        result, previous = self._runner.run_streamed(**options), None
        async for event in result.stream_events():
            kind = event.data.type if event.type == "raw_response_event" else event.type
            if kind == "response.output_text.delta":
                (withheld if checked else self._text).append(event.data.delta)
            if kind != previous or kind != "response.output_text.delta":  # The adapter merges adjacent deltas.
                self._log.append(previous := kind)
        self._text += withheld
        return result
