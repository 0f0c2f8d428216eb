"""Durable LangGraph graphs. Install the extra `langgraph` and a checkpointer with a database. Tested with 1.3.6.

**Do not add, remove or reorder `@task` calls while threads are open.** See [all rules](../internals/agents.md#graphs).
"""

import asyncio
import concurrent.futures
import contextlib
import contextvars
import copy
import itertools
import json
import re
import sqlite3
import sys
import threading
import uuid
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any, NoReturn, Unpack, cast

from langchain_core.callbacks import BaseCallbackHandler
from langchain_core.messages import convert_to_messages
from langchain_core.runnables import RunnableConfig, ensure_config
from langchain_core.runnables.config import merge_configs
from langgraph.checkpoint.base import BaseCheckpointSaver
from langgraph.checkpoint.memory import InMemorySaver
from langgraph.checkpoint.serde.types import ERROR, INTERRUPT, RESUME, TASKS
from langgraph.errors import GraphDrained, GraphInterrupt, GraphRecursionError, is_invalid_resume
from langgraph.pregel import Pregel
from langgraph.types import Command
from pydantic import ValidationError

from pawl._agents.exact_types import apply_tags
from pawl._agents.objects import children_of
from pawl._agents.provider_errors import Rejected, end_retries_of_permanent_errors
from pawl._agents.steps import Record, StepOptions, Unsupported, check_options, in_function_code, is_forward_only
from pawl._agents.tool_errors import call_effect_step, call_effect_step_async, pack_loosely
from pawl._calls import invocation_of
from pawl._errors import Defect, Exhausted, Failure, Terminal
from pawl._inline import InlineStep, inline_step, set_on_error, set_repeat_advice
from pawl._payload import MASKED_KEY, digest
from pawl._replay.branches import current_branch
from pawl._replay.event_loop import TaskBranch
from pawl._worker.attempt import attempt, checkpoint, current_attempt, flush, flush_async, last_checkpoint

__all__ = ["DurableGraph"]

_COMMAND = str(uuid.UUID(int=0))  # LangGraph stores the writes of a Command under this task id.
_LATEST: RunnableConfig = {"configurable": {"checkpoint_id": None}}
_MAX_STATES = 10
_OPTIONS = sorted({name for run in (Pregel.invoke, Pregel.stream) for name in run.__kwdefaults__ or ()})
_RESULT = '{"messages": [{"role":"ai","content":"OK"}]}'
_RESOLVE_ADVICE = f"a retry parks again, so check the thread, and resolve with --error, or a --result like {_RESULT}"
_SKIP_ADVICE = "check the node's effects, skip it with update_state(config, output, as_node), and invoke with None"
_TERMINAL = "Terminal after input"  # starts the stored error of a task that has read a key and raised Terminal
_SQLITE_FILE = "SELECT file FROM pragma_database_list WHERE name = 'main'"


class DurableGraph:
    """A compiled graph, an entrypoint or an agent for a forward-only function. Outside a function, it runs as usual.

    Args:
        graph: The graph. Its subgraphs and sub-agents need no change. Create this object at module level.
        name: The prefix of the name of `step`, which is `NAME.graph`.
        checkpointer: Opens a checkpointer for each attempt, as in `lambda: AsyncPostgresSaver.from_conn_string(url)`.
            Use it for an async checkpointer, which needs a running event loop. The default is the graph's own.
        **options: retries, timeout, total_timeout, park and on_error, which apply to the whole invocation.
    """

    def __init__(
        self, graph: Any, *, name: str, checkpointer: Callable[[], Any] | None = None, **options: Unpack[StepOptions]
    ) -> None:
        if not isinstance(graph, Pregel) or not (checkpointer is None or callable(checkpointer)):
            raise TypeError("graph must be a compiled graph, and checkpointer must be a callable that opens one")
        if checkpointer is None:
            _check_saver(graph.checkpointer)
        for path, subgraph in graph.get_subgraphs(recurse=True):
            if isinstance(subgraph, Pregel) and (subgraph.interrupt_before_nodes or subgraph.interrupt_after_nodes):
                raise Unsupported(f"a breakpoint in the subgraph {path}", "a retry could skip it, so call interrupt")
        self.graph: Pregel[Any, Any, Any, Any] = graph
        self._open = checkpointer or (lambda: contextlib.nullcontext(graph.checkpointer))
        on_error = options.pop("on_error", None)
        self.step: InlineStep[Any] = inline_step(f"{name}.graph", **cast(Record, options))
        set_on_error(self.step, on_error)
        set_repeat_advice(self.step, "remove this repeat; to retry a slow graph, set the timeout of its DurableGraph")

    def invoke(self, input: Any, config: RunnableConfig | None = None, **options: Any) -> Any:
        """Like the graph's `invoke`, for a def function. Call its other methods, such as `get_state`, in a step."""

        def execute(known: Any = None, convert: Callable[..., Any] = lambda output, *_: output) -> Any:
            with self._open() as saver:
                graph = self.graph.copy({"checkpointer": saver})
                if isinstance(current_attempt.get(), _GraphAttempt | None):
                    return graph.invoke(input, config, **options)
                run = _Run(graph, config, options, known)
                states, saved = [graph.get_state(run.thread)], saver.get_tuple(run.thread)
                while parent := _needed_parent(states):
                    states.append(graph.get_state(parent))
                with run.guarded_graph(input, saved, states) as (guarded, start):
                    output = guarded.invoke(start, run.config, **run.options)
                return convert(output, graph.get_state(run.thread), run)

        if not in_function_code():
            return self._call_directly(execute)
        if isinstance(current_branch.get(), TaskBranch):
            raise Unsupported("invoke in an async def function", "await ainvoke, and use an async checkpointer")
        call, thread = self._prepare(input, config, options)
        known = thread.get(MASKED_KEY)
        return self._load(call_effect_step(self.step, lambda: execute(known, _record), call), thread)

    async def ainvoke(self, input: Any, config: RunnableConfig | None = None, **options: Any) -> Any:
        """Like the graph's `ainvoke`, for an async def function. The checkpointer must be async."""

        async def execute(known: Any = None, convert: Callable[..., Any] = lambda output, *_: output) -> Any:
            async with self._open() as saver:
                graph = self.graph.copy({"checkpointer": saver})
                if isinstance(current_attempt.get(), _GraphAttempt | None):
                    return await graph.ainvoke(input, config, **options)
                run = _AsyncRun(graph, config, options, known)
                states, saved = [await graph.aget_state(run.thread)], await saver.aget_tuple(run.thread)
                while parent := _needed_parent(states):
                    states.append(await graph.aget_state(parent))
                if query := getattr(getattr(saver, "conn", None), "execute_fetchall", None):  # aiosqlite
                    _check_saver(saver if (await query(_SQLITE_FILE))[0][0] else None)
                with run.guarded_graph(input, saved, states) as (guarded, start):
                    output = await guarded.ainvoke(start, run.config, **run.options)
                return convert(output, await graph.aget_state(run.thread), run)

        if not in_function_code():
            return await self._call_directly(execute)
        call, thread = self._prepare(input, config, options)
        known = thread.get(MASKED_KEY)
        return self._load(await call_effect_step_async(self.step, lambda: execute(known, _record), call), thread)

    def __getattr__(self, name: str) -> NoReturn:
        raise AttributeError(f"a DurableGraph has only invoke and ainvoke; outside a function, use its graph.{name}")

    def _call_directly(self, execute: Callable[[], Any]) -> Any:
        if not isinstance(current := current_attempt.get(), _GraphAttempt | None):
            raise Defect(f"the step {current.step} cannot run {self.step.name}; invoke the graph in the function")
        return execute() if current else self.step(execute)  # A test kit gives the step an attempt.

    def _prepare(self, input: Any, config: RunnableConfig | None, options: Record) -> tuple[Record, Record]:
        """Returns the step's input, and the member $thread of this execution's last result for the thread."""
        if not is_forward_only():
            raise Unsupported("a graph in a classic function", "declare the function with @pawl.durable")
        check_options("the invocation", options, _OPTIONS)
        settings = merge_configs(self.graph.config, config).get("configurable", {})
        if options.get("stream_mode", "values") != "values" or settings.get("checkpoint_id"):
            raise Unsupported("streaming or time travel", "remove stream_mode and checkpoint_id")
        if getattr(input, "goto", None) and (options.get("interrupt_after") or self.graph.interrupt_after_nodes):
            raise Unsupported("goto with interrupt_after", "a retry could skip the breakpoint, so call interrupt")
        thread_id, resume = str(settings.get("thread_id", "")), input.resume if isinstance(input, Command) else None
        thread = invocation_of("a graph")[1].adapters.setdefault((self.step.name, thread_id), {})
        return {"thread_id": thread_id} | ({} if resume is None else {MASKED_KEY: _outline(resume)}), thread

    def _load(self, record: Any, thread: Record) -> Any:
        if isinstance(record, dict) and "$output" in record:
            thread.update(record.get("$thread", {}))
            value = json.loads(json.dumps(record["$output"]), object_hook=lambda item: item.get(MASKED_KEY, item))
            return apply_tags(value, record.get("tags"), self.step.name)
        has_messages = isinstance(record, dict) and isinstance(record.get("messages"), list)  # from a mock or resolve
        return record | {"messages": convert_to_messages(record["messages"])} if has_messages else record


def _check_saver(saver: Any) -> None:
    connection = getattr(saver, "conn", None)
    lacks_file = isinstance(connection, sqlite3.Connection) and not connection.execute(_SQLITE_FILE).fetchall()[0][0]
    if lacks_file or isinstance(saver, InMemorySaver | bool | None):
        raise Unsupported("a graph without a persistent checkpointer", "use PostgreSQL, or SQLite with a file")


def _needed_parent(states: list[Any]) -> Any:
    """Selects the checkpoints that a plan needs: the newest two, and the newest that update_state has not written."""
    is_needed = len(states) == 1 or (len(states) < _MAX_STATES and states[-1].metadata["source"] == "update")
    return is_needed and states[-1].parent_config


def _outline(value: Any) -> Any:
    """Replaces each object by the name of its class, because it may differ between runs, as a message's id does."""
    return json.loads(json.dumps(value, skipkeys=True, default=lambda item: type(item).__name__))


def _position(state: Any) -> Record:
    """Identifies a checkpoint and its interrupts. The interrupts of one node differ only in their values."""
    values = json.dumps(_outline({item.id: item.value for item in state.interrupts}), sort_keys=True)
    return {"checkpoint": state.config["configurable"].get("checkpoint_id"), "interrupts": str(digest(values))}


def _record(output: Any, state: Any, run: "_Run") -> Record:
    if (position := _position(state))["checkpoint"] not in run.stored:  # Another invocation has just started.
        position = dict.fromkeys(position, "")
    if "value" not in (packed := pack_loosely(output)):
        with contextlib.suppress(Exception):  # The checkpointer converts some values, such as a message's text.
            serde = run.graph.checkpointer.serde
            packed = pack_loosely(output := serde.loads_typed(serde.dumps_typed(output)))
    if "value" in packed:
        return {"$output": _mask(packed.pop("value")), "$thread": {MASKED_KEY: position}, **packed}
    path = ["output"]
    while len(path) < 10 and (bad := [i for i in children_of(output).items() if "value" not in pack_loosely(i[1])]):
        path, output = [*path, bad[0][0]], bad[0][1]
    problem = f"the graph has run, but {'.'.join(path)} has the type {type(output).__name__}, which cannot be stored"
    raise Exhausted(f"{problem}; select other data with output_keys, and retry")


def _mask(value: Any) -> Any:
    """Masks the text that can quote a masked field, because the server finds fields only in objects."""
    if isinstance(value, dict):
        is_tool = value.get("type") == "tool"
        return {key: {MASKED_KEY: item} if is_tool and key == "content" else _mask(item) for key, item in value.items()}
    if isinstance(value, list):
        return list(map(_mask, value))
    return {MASKED_KEY: value} if isinstance(value, str) and "{" in value else value


class _Run(BaseCallbackHandler):
    """One attempt. As a callback handler, it identifies each node and tool call, and can prevent its start."""

    run_inline = raise_error = True

    def __init__(self, graph: Any, config: Any, options: Record, known: Any) -> None:
        _check_saver(graph.checkpointer)
        self.attempt, self.graph, self.options = attempt(), graph, {**options, "durability": "sync"}
        metadata = {"pawl_call": (key := self.attempt.idempotency_key), "pawl_entrypoint": next(iter(graph.nodes))}
        metadata["pawl_execution"], self.known = self.attempt.execution_id, known
        self.before = options.get("interrupt_before") or graph.interrupt_before_nodes
        self.after = options.get("interrupt_after") or graph.interrupt_after_nodes
        metadata["pawl_breakpoints"] = bool(self.before or self.after)
        self.thread_id = str(merge_configs(graph.config, config).get("configurable", {}).get("thread_id", key))
        self.thread: RunnableConfig = {"configurable": {"thread_id": self.thread_id}}
        self.config = merge_configs(config, self.thread, {"metadata": metadata, "callbacks": [self]})
        self.step_context, self.lock, self.failures = contextvars.copy_context(), threading.Lock(), list[Exception]()
        self.at_breakpoint, self.is_command, self.answers = False, False, dict[str, Any]()
        self.stored, self.used_keys, self.writing = set[str](), set[str](), set[concurrent.futures.Future[None]]()
        self.scopes: dict[Any, tuple[str, str, dict[str, str]]] = {}  # by run id: task, tool call, the task's calls
        self.parents, self.errors = set[str](), dict[str, BaseException]()  # by task and tool call
        self.counters = dict[str, Iterator[int]]()

    def check_nodes(self, saved: Any, nodes: Any, channels: Any, entrypoint: str = "") -> None:
        """Parks the call if a checkpoint has work for an unknown node, because LangGraph would skip that work."""
        names = [entrypoint]
        for name, value in [*saved.checkpoint["channel_values"].items(), *(item[1:] for item in saved.pending_writes)]:
            if name == TASKS:
                names += [send.node for send in (value if isinstance(value, list) else [value])]
            elif name not in channels and (name.startswith("branch:to:") or (name.startswith("join:") and any(value))):
                names.append(name.removeprefix("branch:to:"))
        if missing := next((name for name in names if name and name not in nodes), None):
            self.park(f"has work for the node {missing}, which the deployed graph lacks", "restore it, and retry")

    def park(self, problem: str, advice: str = _RESOLVE_ADVICE) -> NoReturn:
        raise Exhausted(f"the graph's thread {problem}; {advice}", type="ThreadConflict")

    def check_owner(self, input: Any, states: list[Any]) -> None:
        """Parks a call that would apply this execution's approval to other work. It ignores calls of update_state."""
        origin = next((state for state in states if (state.metadata or {}).get("source") != "update"), states[-1])
        is_own = (origin.metadata or {}).get("pawl_execution") == self.attempt.execution_id
        is_seen = not (input and states[0].interrupts) or _position(states[0])["interrupts"] == self.known["interrupts"]
        if not (is_seen and (is_own or _position(origin)["checkpoint"] == self.known["checkpoint"])):
            self.park("has been advanced by another invocation since this execution's last call")

    def check_keys(self, input: Any, states: list[Any]) -> None:
        """Parks a new call that would repeat a node's effects with new keys, or send new data with a rejected key."""
        for state in states[1:] if (states[0].metadata or {}).get("source") == "update" else ():
            has_run = state.metadata.get("pawl_breakpoints") is False  # A crash leaves no interrupt or error.
            has_run |= any(task.interrupts or task.error for task in state.tasks)
            for name in {task.name for task in state.tasks} & set(states[0].next) if has_run else ():
                problem = f"was edited by update_state after the node {name} had started, so its keys would change"
                self.park(problem, f"{_SKIP_ADVICE}; next time, pass Command(update=..., resume=...) instead")
        for task in states[0].tasks if input else ():
            if str(task.error).startswith(_TERMINAL) and not task.error.startswith(self.terminal_prefix):
                problem = f"would reuse the keys of the node {task.name}, which has raised Terminal for another input"
                self.park(problem, f"invoke with a new input, which starts again, or {_SKIP_ADVICE}")

    def plan(self, input: Any, saved: Any, states: list[Any]) -> Any:
        """Returns the input that continues the thread. The step's checkpoint records where the call has started."""
        state, parent = states[0], states[:2][-1]
        has_started = (metadata := state.metadata or {}).get("pawl_call") == self.attempt.idempotency_key
        if saved and (has_started or isinstance(input, Command | None)):  # A new input discards the thread's work.
            self.check_nodes(saved, self.graph.nodes, self.graph.channels, metadata.get("pawl_entrypoint", ""))
        data = [input.resume, input.update] if isinstance(input, Command) else None
        self.terminal_prefix = f"{_TERMINAL} {digest(self.graph.checkpointer.serde.dumps_typed(data)[1].hex())}:"
        if isinstance(input, Command | None) and not last_checkpoint():
            if isinstance(self.known, dict):
                self.check_owner(input, states)
            self.check_keys(input, states)
        self.plain_tasks = [t.id for t in state.tasks if metadata["source"] == "loop" and "pawl_call" not in metadata]
        head, pending = state.config["configurable"].get("checkpoint_id"), sorted({i.id for i in state.interrupts})
        self.start = last_checkpoint() or {"base": head, "interrupts": pending, "counts": {}}
        checkpoint(self.start)
        if has_started:
            finished = parent.tasks if metadata["source"] == "loop" else ()
            for nodes, tasks in ((self.before, state.tasks), (self.after, finished)):
                self.at_breakpoint |= any(t.name != "__start__" and (nodes == "*" or t.name in nodes) for t in tasks)
            return None  # With this input, LangGraph would pass a static breakpoint that nobody has seen.
        if head != self.start["base"] or (not self.start["counts"] and pending != self.start["interrupts"]):
            self.park("has been advanced by another invocation")
        if input is None and not state.tasks:
            self.park("has no interrupted work to continue")
        input, self.is_command = copy.deepcopy(input), isinstance(input, Command)  # A replay would not modify it.
        if not self.is_command or (value := input.resume) is None:
            return input
        is_map = isinstance(value, dict) and value and all(re.fullmatch("[0-9a-f]{32}", str(key)) for key in value)
        self.answers = value if is_map else dict.fromkeys(self.start["interrupts"], value)
        if not self.answers.keys() <= set(ids := self.start["interrupts"]) or not (is_map or len(ids) == 1):
            advice = "after update_state or at a breakpoint, invoke with None; " if state.tasks and not ids else ""
            self.park(f"has no interrupt that the resume identifies (pending: {len(ids)})", advice + _RESOLVE_ADVICE)
        return Command(update=input.update, goto=input.goto, resume=self.answers)  # Ids cannot match a later interrupt.

    @contextlib.contextmanager
    def guarded_graph(self, input: Any, saved: Any, states: list[Any]) -> Iterator[tuple[Any, Any]]:
        start = self.plan(input, saved, states)
        original, token = self.graph.checkpointer, current_attempt.set(cast(Any, _GraphAttempt(self)))
        saver: Any = object.__new__(type(type(original).__name__, (_GuardedSaver, type(original)), {"run": self}))
        vars(saver).update(vars(original))
        try:
            with end_retries_of_permanent_errors(raises=False):
                try:
                    yield self.graph.copy({"checkpointer": saver}), start
                finally:
                    current_attempt.reset(token)
                    if self.failures:
                        raise self.failures[0]
        except GraphRecursionError as error:  # Each retry would get a new limit.
            raise Exhausted(str(error), type=type(error).__name__) from None
        except AttributeError as error:  # LangGraph 1.3 fails in this way before that subgraph's first node.
            if "checkpoint_fut" in str(error):
                raise Defect("a durable graph cannot have a subgraph with checkpointer=False") from None
            raise

    def fail(self, error: Exception) -> NoReturn:
        """Ends the attempt, even if a node catches the error. LangGraph does not retry or handle GraphDrained."""
        self.failures.append(error)
        raise GraphDrained(type(error).__name__)

    def check(self) -> None:
        if self.attempt.cancel_requested:
            self.fail(Terminal("the execution was canceled", type="Canceled"))
        if self.failures or self.attempt.stopping:
            self.fail(Failure("the step has been stopped"))

    def check_retry(self, scope: str) -> None:
        """Leaves the retry of a task or tool with nested tasks to Pawl. LangGraph would give them new ids and keys."""
        if any(parent.startswith(f"{scope}/") for parent in self.parents.copy()):
            if isinstance(error := self.errors.get(scope), Terminal):
                raise error  # Pawl would not retry it, so the graph's error handlers get it.
            self.fail(error if isinstance(error, Exception) else Failure("a node or a tool has timed out or restarted"))

    def enter(self, *_: Any, run_id: Any, parent_run_id: Any = None, metadata: Any = None, **options: Any) -> bool:
        """Reports whether a chain starts a task. Its id and its input depend on the writes in flight, so it waits."""
        scope, task = self.scopes.get(parent_run_id, ("", "", {})), (metadata or {}).get("langgraph_checkpoint_ns", "")
        self.scopes[run_id] = scope if task == scope[0] else (task, "", {})
        if task != scope[0] and self.at_breakpoint:
            raise GraphInterrupt
        if task != scope[0] and parent_run_id in self.scopes:
            self.parents.add(f"{scope[0]}{scope[1]}/")
            self.check_retry(task)
        elif any(tag.startswith("retry:attempt:") for tag in options.get("tags") or ()):  # from with_retry
            self.check_retry(scope[0] + scope[1])
        return bool(task != scope[0])

    def on_chain_start(self, *args: Any, **options: Any) -> Any:
        if self.enter(*args, **options):
            concurrent.futures.wait(self.writing.copy())
            self.check()

    def on_chain_error(self, error: BaseException, *, run_id: Any, **_: Any) -> None:
        self.errors["".join(self.scopes[run_id][:2])] = error

    def on_tool_start(self, serialized: Any, input_str: str, *, run_id: Any, **options: Any) -> None:
        self.check()
        task, outer, calls = self.scopes.get(options.get("parent_run_id"), ("", "", {}))
        arguments = json.dumps(options.get("inputs") or input_str, sort_keys=True, default=lambda v: type(v).__name__)
        call = f"{outer}/{serialized['name']}:{(call_id := options.get('tool_call_id')) or arguments}"
        while not call_id and calls.setdefault(call, str(run_id)) != str(run_id):
            call += "+"  # An equal call is running or has succeeded.
        if call_id and calls.setdefault(call, arguments) != arguments:
            self.fail(Defect(f"two calls of the tool {serialized['name']} have one id; give each call its own id"))
        self.scopes[run_id] = task, call, calls
        self.check_retry(task + call)
        scratchpad = ensure_config()["configurable"].get("__pregel_scratchpad")
        is_plain = any(id in task for id in self.plain_tasks)  # Plain LangGraph may have numbered its subgraphs.
        if call_id and scratchpad and not is_plain and not isinstance(old := scratchpad.subgraph_counter, partial):
            object.__setattr__(scratchpad, "subgraph_counter", partial(self.number_subgraph, old))

    def current_scope(self) -> tuple[str, str, dict[str, str]]:
        return self.scopes.get(getattr(ensure_config()["callbacks"], "parent_run_id", None), ("", "", {}))

    def number_subgraph(self, counter: Callable[[], int]) -> int:
        """Numbers a subgraph by its tool call. LangGraph's counter depends on the order of a node's parallel tools."""
        task, call, _ = self.current_scope()
        return digest(f"{call}:{next(self.counters.setdefault(task + call, itertools.count()))}") if call else counter()

    def on_tool_error(self, error: BaseException, *, run_id: Any, **_: Any) -> None:
        task, call, calls = self.scopes[run_id]
        calls.pop(call, None)  # A retry inside the node gets the same key.
        self.on_chain_error(error, run_id=run_id)
        if isinstance(error, ValidationError) and task + call in self.used_keys and not is_invalid_resume(error):
            self.fail(error)  # ToolNode would report invalid arguments, and the model would repeat the effect.

    def load(self, config: Any, saved: Any) -> Any:
        """Hides the writes with which an earlier attempt has applied the Command, so that it takes effect once."""
        if (namespace := config["configurable"].get("checkpoint_ns")) and ":" not in namespace:
            self.fail(Defect("a retry could skip a subgraph with checkpointer=True; remove that argument"))
        if saved and namespace and saved.metadata["source"] == "update":  # Its node has started, and gets new keys.
            with self.write():
                self.park(f"was edited in a subgraph of the node {namespace.split(':')[0]}", _SKIP_ADVICE)
        if saved and namespace and saved.metadata.get("lc_tool_call_id") != config["metadata"].get("lc_tool_call_id"):
            self.fail(Failure("the parallel tools of a node have started their subgraphs in another order"))
        if saved and namespace and hasattr(loop := sys._getframe(2).f_locals.get("self"), "specs"):
            with self.write():  # Only the calling PregelLoop knows a subgraph that a node invokes in its own code.
                self.check_nodes(saved, cast(Any, loop).nodes, cast(Any, loop).specs)
        self.stored.add(saved and saved.checkpoint["id"])
        if saved is None or not self.is_command:
            return saved
        counts, writes = self.start["counts"], [write for write in saved.pending_writes if write[0] != _COMMAND]
        for task, kind, value in writes:
            if kind == INTERRUPT and any(item.id in self.answers for item in value):
                counts.setdefault(task, sum(len(write[2]) for write in writes if write[:2] == (task, RESUME)))
        writes = [(task, kind, value[: counts.get(task)] if kind == RESUME else value) for task, kind, value in writes]
        updates = [write for write in saved.pending_writes if write[0] == _COMMAND and write[1] != RESUME]
        kept = [] if namespace else updates[: counts.setdefault(_COMMAND, len(updates))]
        self.step_context.run(checkpoint, self.start)
        return saved._replace(pending_writes=kept + writes)

    @contextlib.contextmanager
    def write(self, checkpoint_id: str = "") -> Iterator[None]:
        self.writing.add(done := concurrent.futures.Future[None]())
        done.set_running_or_notify_cancel()
        try:
            if self.failures or self.attempt._ended:
                raise Failure("the step has lost its lease")
            yield
            self.stored.add(checkpoint_id)
        except Exception as error:
            self.fail(error)
        finally:
            self.writing.discard(done)
            done.set_result(None)


class _AsyncRun(_Run):
    async def on_chain_start(self, *args: Any, **options: Any) -> None:
        if self.enter(*args, **options):
            await asyncio.gather(*map(asyncio.wrap_future, self.writing.copy()))
            self.check()


class _GuardedSaver(BaseCheckpointSaver[Any]):
    run: _Run  # guarded_graph adds this mixin to a copy of the user's checkpointer.

    def get_tuple(self, config: RunnableConfig) -> Any:
        with self.run.lock:
            saved = self.run.load(config, super().get_tuple(config))
        flush()
        return saved

    async def aget_tuple(self, config: RunnableConfig) -> Any:
        saved = self.run.load(config, await super().aget_tuple(config))
        await flush_async()
        return saved

    def check_parent(self, config: RunnableConfig, head: Any) -> None:
        if head and head.checkpoint["id"] != config["configurable"].get("checkpoint_id"):  # The write would fork.
            raise Failure("the graph's thread has changed during this attempt", type="ThreadConflict")

    def put(self, config: RunnableConfig, checkpoint: Any, metadata: Any, new_versions: Any) -> Any:
        with self.run.write(checkpoint["id"]):
            self.check_parent(config, super().get_tuple(merge_configs(config, _LATEST)))
            return super().put(config, checkpoint, metadata, new_versions)

    async def aput(self, config: RunnableConfig, checkpoint: Any, metadata: Any, new_versions: Any) -> Any:
        with self.run.write(checkpoint["id"]):
            self.check_parent(config, await super().aget_tuple(merge_configs(config, _LATEST)))
            return await super().aput(config, checkpoint, metadata, new_versions)

    def to_store(self, writes: Any, task_id: str) -> Any:
        """Marks an unhandled Terminal. Drops the output of a node whose router fails, or a retry would end there."""
        kind, error = writes[-1] if writes else (None, None)
        is_final = isinstance(error, Terminal) and not isinstance(error, Defect | Rejected)  # These stall the call.
        if kind == ERROR and is_final and any(task_id in key for key in self.run.used_keys.copy()):
            return [(ERROR, f"{self.run.terminal_prefix} {error!r}")]
        return list(writes)[next((index for index, write in enumerate(writes) if write[0] == ERROR), 0) :]

    def put_writes(self, config: RunnableConfig, writes: Any, task_id: str, task_path: str = "") -> None:
        with self.run.write():
            super().put_writes(config, self.to_store(writes, task_id), task_id, task_path)

    async def aput_writes(self, config: RunnableConfig, writes: Any, task_id: str, task_path: str = "") -> None:
        with self.run.write():
            await super().aput_writes(config, self.to_store(writes, task_id), task_id, task_path)


class _GraphAttempt:
    """A proxy for the step's attempt, whose idempotency key depends on the calling node or tool."""

    def __init__(self, run: _Run) -> None:
        vars(self)["run"] = run

    def __getattr__(self, name: str) -> Any:
        return getattr(self.run.attempt, name)

    def __setattr__(self, name: str, value: Any) -> None:
        if name == "_checkpoint" and value != self.run.attempt._checkpoint:
            self.run.fail(Defect("a node cannot save a value with pawl.checkpoint; keep it in the graph's state"))
        setattr(self.run.attempt, name, value)

    @property
    def idempotency_key(self) -> str:
        task, call, _ = self.run.current_scope()
        checkpoints = set(ensure_config()["configurable"].get("checkpoint_map", {}).values())
        if not (task and checkpoints and checkpoints <= self.run.stored):  # A task's id depends on these checkpoints.
            advice = "let each subgraph and tool inherit the checkpointer and the config"
            self.run.fail(Defect(f"this code has no stored checkpoint, so a retry would change its key; {advice}"))
        self.run.used_keys.add(task + call)
        return str(uuid.uuid5(uuid.NAMESPACE_OID, json.dumps([self.run.thread_id, task, call])))
