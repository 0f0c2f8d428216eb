"""The state of one run of an agent in a function."""

import functools
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from langchain_core.messages import convert_to_messages
from langchain_core.runnables import ensure_config
from langgraph.callbacks import GraphCallbackHandler
from langgraph.errors import GraphInterrupt
from langgraph.types import Command, Interrupt, Overwrite

from pawl._agents.approved_arguments import Validate
from pawl._agents.publication import Mode, publish
from pawl._agents.runs import AgentRun, current_run, has_effect
from pawl._agents.steps import AgentSteps, Record, in_function_code
from pawl._agents.tool_calls import tool_calls
from pawl._calls import invocation_of, uuid
from pawl._in_function import raise_if_canceled
from pawl._replay.future import enter
from pawl._replay.records import Call, Promise
from pawl.langchain._interrupts import assign_stable_ids


class Settings(NamedTuple):
    steps: AgentSteps
    publish: Mode | None
    record_prompts: bool
    has_shell: bool


class Run(AgentRun):
    def __init__(self, settings: Settings, context: Any, streams: bool) -> None:
        super().__init__(settings.steps, context)
        self.settings, self.observer, self.id = settings, _Observer(), uuid()
        invocation_of("an agent")[1].adapters[Run] = self.id  # the prefix of message ids between runs
        self.mode = settings.publish if self.parent is None else "off"
        self.streams = streams or self.mode == "live"  # The model's requests are streamed.
        self.pending: dict[str, tuple[Record, Validate]] = {}  # the last response's tool calls that have not finished
        self.interrupted: list[Record] = []  # the tool calls that have raised an interrupt
        self.structured_response: Any = None  # before any middleware has changed it

    def observe(self, call: Call, promise: Promise, nested: bool) -> None:
        super().observe(call, promise, nested)
        if has_effect(call, promise) and promise.record is not None and not call.name.endswith(".io"):
            self.observer.effects.setdefault(task_of(ensure_config().get("metadata")), promise.record.ref)

    def with_message_ids(self, input: Any) -> Any:
        """Gives the input's messages ids that are the same in every replay. The framework would draw random ones."""
        if isinstance(input, Command):
            return replace(input, update=self.with_message_ids(input.update))
        if not isinstance(input, dict) or not input.get("messages"):
            return input
        given = input["messages"]
        messages = convert_to_messages(given if isinstance(given, list) else [given])
        named = [m if m.id else m.model_copy() for m in messages]  # The thread must recognize a resent message.
        for index, message in enumerate(named):
            message.id = message.id if _has_own_id(message) else f"{self.id}-{index}"
        return input | {"messages": named}

    def wait_for_decisions(self) -> None:
        for input, validate in self.pending.values():
            tool_calls().require_approval(input, validate)
        for input in self.interrupted:
            tool_calls().pause(input)
        for value in (item.value for item in self.observer.interrupts or () if isinstance(item.value, dict)):
            # The decisions of HumanInTheLoopMiddleware apply by position, so a changed rule could move them.
            if actions := [(action.get("name"), action.get("args")) for action in value.get("action_requests", ())]:
                calls = [input for input, _ in self.pending.values()]
                tool_calls().record_decision(
                    c["id"] for a in actions for c in calls if (c["name"], c["arguments"]) == a
                )
        self.pause(self.pending)

    async def conclude(self) -> None:
        """Records the end of the run, and publishes its checked output."""
        raise_if_canceled()  # A middleware may have turned the cancellation into a message.
        if self.observer.interrupts is not None:
            return self.wait_for_decisions()
        self.finish(self.structured_response)
        last = next((m for m in reversed(self.observer.state["messages"]) if m.type != "system"), None)
        if self.mode == "checked" and last and last.type == "ai":  # Output checks and masks skip a tool's result.
            await publish(self.steps, self.last_ref, [("text", str(last.text))])


def active_run() -> Run | None:
    return run if isinstance(run := current_run(), Run) else None


def name_new_messages(graph: Any) -> None:
    """Gives the messages that nodes and update_state write ids that are the same in every replay."""

    def updates(node: str, convert: Any, result: Any) -> Any:
        return [(key, _with_ids(node, value) if key == "messages" else value) for key, value in convert(result) or ()]

    for name, node in graph.nodes.items():
        first, *others = (writer := node.writers[0]).writes
        writer.writes = (first._replace(mapper=functools.partial(updates, name, first.mapper)), *others)


def _with_ids(node: str, value: Any) -> Any:
    if not (value and in_function_code()) or (isinstance(value, dict) and "content" not in value):
        return value
    if isinstance(value, Overwrite):
        return Overwrite(_with_ids(node, value.value))
    adapters = invocation_of("an agent")[1].adapters
    prefix, counts = run.id if (run := active_run()) else adapters.get(Run), adapters.setdefault(_with_ids, Counter())
    messages = convert_to_messages(value if isinstance(value, list) else [value])
    for message in (message for message in messages if prefix and not _has_own_id(message)):
        counts[source := f"{prefix}-{node}"] += 1
        message.id = f"{source}-{counts[source]}"
    return messages if isinstance(value, list) else messages[0]


def _has_own_id(message: Any) -> bool:
    return bool(message.id) and "id" in message.model_fields_set  # The constructor's default is random.


def task_of(metadata: Any) -> str:
    """Identifies the run of a node. The framework repeats that run from its start after an interrupt."""
    return str((metadata or {}).get("langgraph_checkpoint_ns"))


class _Observer(GraphCallbackHandler):
    """Learns how a run ends, whichever stream mode its caller has selected."""

    run_inline = True

    def __init__(self) -> None:
        self.state: Any = None
        self.interrupts: Sequence[Interrupt] | None = None
        self.effects: dict[str, str] = {}  # the first call of each task
        self.tasks: dict[Any, Record] = {}  # the metadata by run id; the first one is the root

    def on_chain_start(self, *_: Any, run_id: Any, metadata: Any = None, **__: Any) -> None:
        self.tasks[run_id] = metadata or {}

    def on_chain_end(self, outputs: Any, *, run_id: Any, **_: Any) -> None:
        self.state = outputs if run_id == next(iter(self.tasks)) else self.state

    def on_chain_error(self, error: BaseException, *, run_id: Any, **_: Any) -> None:
        if not isinstance(error, GraphInterrupt):
            return
        task = self.tasks.get(run_id, {})
        if run := active_run():
            assign_stable_ids(error.args[0], run.id, task.get("langgraph_path"))
        if ref := self.effects.get(task_of(task)):
            advice = "move that call after the interrupt, or wait with pawl.aio.wait_for"
            enter("an agent").machine.stall(f"LangGraph would repeat the call {ref} after an interrupt; {advice}")

    def on_interrupt(self, event: Any) -> None:
        if event.run_id == next(iter(self.tasks)):
            self.interrupts = event.interrupts
