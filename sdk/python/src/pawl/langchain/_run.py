"""The state of one run of an agent in a function."""

import contextvars
import functools
from typing import Any, NamedTuple

from langchain_core.messages import AIMessage, convert_to_messages
from langgraph.callbacks import GraphCallbackHandler

from pawl._agents.approved_arguments import Validate
from pawl._agents.publication import Mode, publish, text_of
from pawl._agents.runs import AgentRun, current_run
from pawl._agents.steps import AgentSteps, Record
from pawl._agents.tool_calls import tool_calls
from pawl._calls import uuid
from pawl._in_function import raise_if_canceled
from pawl._replay.records import EFFECTS, Call, Promise

# The reference names of the effects that the running in_function tool has called.
tool_effects: contextvars.ContextVar[list[str] | None] = contextvars.ContextVar("pawl.tool_effects", default=None)


class Settings(NamedTuple):
    steps: AgentSteps
    publish: Mode | None
    record_prompts: bool


class Run(AgentRun):
    def __init__(self, settings: Settings, context: Any, streams: bool) -> None:
        super().__init__(settings.steps, context)
        self.settings, self.observer = settings, _Observer()
        self.mode = settings.publish if self.parent is None else "off"
        self.streams = streams or self.mode == "live"  # The model's requests are streamed.
        self.pending: dict[str, tuple[Record, Validate]] = {}  # the last response's tool calls that have not finished
        self.structured_response: Any = None  # before any middleware has changed it

    def observe(self, call: Call, promise: Promise, nested: bool) -> None:
        super().observe(call, promise, nested)
        if not nested and call.kind in EFFECTS and promise.record and (effects := tool_effects.get()) is not None:
            effects.append(promise.record.ref)

    def with_message_ids(self, input: Any) -> Any:
        """Gives the input's messages ids that are the same in every replay. The framework would draw random ones."""
        if not isinstance(input, dict) or not input.get("messages"):
            return input
        given, prefix = input["messages"], functools.cache(uuid)
        messages = convert_to_messages(given if isinstance(given, list) else [given])
        named = [m if m.id else m.model_copy(update={"id": f"{prefix()}-{i}"}) for i, m in enumerate(messages)]
        return input | {"messages": named}

    def wait_for_decisions(self) -> None:
        for input, validate in self.pending.values():
            tool_calls().require_approval(input, validate)
        self.pause(self.pending)

    async def conclude(self) -> None:
        """Records the end of the run, and publishes its checked output."""
        raise_if_canceled()  # A middleware may have turned the cancellation into a message.
        if self.observer.interrupted:
            return self.wait_for_decisions()
        self.finish(self.structured_response)
        state = self.observer.state if isinstance(self.observer.state, dict) else {}
        if (output := state.get("structured_response")) is None and state.get("messages"):
            last = state["messages"][-1]
            output = last.text if isinstance(last, AIMessage) or last.type == "tool" else None
        if self.mode == "checked" and (text := text_of(output)):
            await publish(self.steps, self.last_ref, [("text", str(text))])


def active_run() -> Run | None:
    return run if isinstance(run := current_run(), Run) else None


class _Observer(GraphCallbackHandler):
    """Learns how a run ends, whichever stream mode its caller has selected."""

    run_inline = True
    interrupted, root, state = False, None, None

    def on_chain_start(self, *_: Any, run_id: Any, **__: Any) -> None:
        self.root = self.root or run_id

    def on_chain_end(self, outputs: Any, *, run_id: Any, **_: Any) -> None:
        self.state = outputs if run_id == self.root else self.state

    def on_interrupt(self, event: Any) -> None:
        self.interrupted |= event.run_id == self.root
