"""Builds the framework's agent with Pawl's middleware, and records the end of each run."""

import contextlib
import inspect
import itertools
from collections.abc import AsyncGenerator, Iterator, Sequence
from typing import Any

from langchain.agents import create_agent as create_plain_agent
from langchain.agents.middleware import AgentMiddleware, ModelFallbackMiddleware, ShellToolMiddleware
from langchain.chat_models import init_chat_model
from langchain_core.runnables import RunnableConfig, ensure_config
from langchain_core.runnables.config import merge_configs
from langgraph.errors import GraphInterrupt
from langgraph.graph.state import CompiledStateGraph
from langgraph.types import Command
from langsmith import tracing_context

from pawl._agents import steps as shared
from pawl._agents.publication import Mode, check_mode, refuse_undeclared_stream
from pawl._agents.single_run import checkpointed_depth, enclosing_runs
from pawl._agents.steps import AgentSteps, StepOptions, Unsupported, in_function_code
from pawl._calls import invocation_of, replaying, uuid
from pawl._inline import InlineStep
from pawl._replay.langgraph import avoid_eager_tasks, inside_agent
from pawl.langchain._interrupts import accept_stable_ids
from pawl.langchain._memory import ExecutionSaver, check_memory, check_resume, recorded_store
from pawl.langchain._model import ModelSteps, record_models
from pawl.langchain._run import Run, Settings, name_new_messages
from pawl.langchain._tools import ToolSteps, as_tool, is_function_code

avoid_eager_tasks()
_unnamed = itertools.count()


def create_agent(
    model: Any,
    tools: Sequence[Any] | None = None,
    *,
    name: str | None = None,
    publish: Mode | None = None,
    record_prompts: bool = False,
    model_step: StepOptions | None = None,
    tool_step: StepOptions | None = None,
    middleware: Sequence[AgentMiddleware[Any, Any, Any]] = (),
    **options: Any,
) -> CompiledStateGraph[Any, Any, Any, Any]:
    """Like `langchain.agents.create_agent`, but in a function each model call and tool call becomes a step.

    Create the agent at module level. Outside a function, it runs as usual.

    Args:
        model: A chat model or its name.
        tools: The agent's tools. They may include steps and functions.
        name: The agent's name, and the prefix of its step names. One agent may omit it, and has the prefix "agent".
        publish: What each run sends to the execution's stream: "checked" sends the model's answer after all middleware,
            but never the result of a return_direct tool. "live" sends the model's raw text as it arrives, and "off"
            sends nothing. The stream mode "messages" needs this option.
            A run inside another run sends nothing.
        record_prompts: Whether the input of each model step contains the new messages of its turn.
        model_step: The retries and timeouts of model calls.
        tool_step: The retries and timeouts of tool calls, and of the function's calls of a store.
        middleware: It runs as function code, outside Pawl's own middleware.
        **options: The other arguments of the framework's function.

    Raises:
        TypeError: The agent uses a feature that cannot be durable, or is created in a function.
        ValueError: publish is invalid.
    """
    check_memory(options)
    falls_back = any(isinstance(item, ModelFallbackMiddleware) for item in middleware)
    if falls_back and not (model_step or {}).get("on_error"):
        raise Unsupported("a fallback for a model call that waits", 'set model_step={"on_error": "raise"}')
    if name is None and next(_unnamed):
        raise Unsupported("a second agent without a name", "set name, so that the agents have different steps")
    shell = any(isinstance(item, ShellToolMiddleware) for item in middleware)
    settings = Settings(AgentSteps(name or "agent", model_step, tool_step), check_mode(publish), record_prompts, shell)
    tools = [as_tool(tool) for tool in tools or ()]
    model = init_chat_model(model) if isinstance(model, str) else model
    for item in middleware:
        record_models(model, *vars(item).values())  # A middleware may also call request.model itself.
    for tool in (*tools, *(tool for item in middleware for tool in getattr(item, "tools", ()))):
        if not isinstance(tool, dict) and not is_function_code(tool):
            settings.steps.declare_tool(tool.name)
    # Any tool middleware adds a node for tools, which would change the graph of an agent that has none.
    has_tools = any(not isinstance(tool, dict) for tool in tools) or any(map(_provides_tools, middleware))
    own = [ModelSteps(), *([ToolSteps()] if has_tools else [])]
    options["store"] = recorded_store(settings.steps, options.get("store"))
    graph = create_plain_agent(model, tools, name=name, middleware=[*middleware, *own], **options)
    name_new_messages(graph)
    graph.__class__ = type(_DurableGraph.__name__, (_DurableGraph,), {"settings": settings})  # Copies keep the class.
    return graph


def _provides_tools(middleware: AgentMiddleware[Any, Any, Any]) -> bool:
    hooks = ("wrap_tool_call", "awrap_tool_call")
    wraps = any(getattr(type(middleware), name) is not getattr(AgentMiddleware, name) for name in hooks)
    return wraps or bool(getattr(middleware, "tools", ()))


def steps(agent: CompiledStateGraph[Any, Any, Any, Any]) -> list[InlineStep[Any]]:
    """Returns the agent's steps, for a worker or a sandbox that lists its declarations."""
    if not isinstance(agent, _DurableGraph):
        raise TypeError(f"the agent {agent.name} is not durable; create it with pawl.langchain.create_agent")
    return list(agent.settings.steps.declared.values())


class _DurableGraph(CompiledStateGraph[Any, Any, Any, Any]):
    """All other ways to run a graph use stream or astream."""

    settings: Settings

    def stream(self, *args: Any, **options: Any) -> Any:
        if in_function_code():
            raise Unsupported("invoke or stream", "await agent.ainvoke or use agent.astream in an async def function")
        shared.refuse_inside_tool_step(self.get_name())
        return super().stream(*args, **options)

    def astream(self, input: Any, config: RunnableConfig | None = None, **options: Any) -> Any:
        if in_function_code():
            return self._run(input, config, options)
        shared.refuse_inside_tool_step(self.get_name())
        return super().astream(input, config, **options)

    async def abulk_update_state(self, *args: Any, **options: Any) -> Any:
        if in_function_code() and Run not in (adapters := invocation_of("an agent")[1].adapters):
            adapters[Run] = uuid()
        token = inside_agent.set(True)
        try:
            return await super().abulk_update_state(*args, **options)
        finally:
            inside_agent.reset(token)

    async def _run(self, input: Any, config: RunnableConfig | None, options: dict[str, Any]) -> AsyncGenerator[Any]:
        shared.require_async_function()
        if not shared.is_forward_only():
            raise Unsupported("LangChain in a classic function", "declare the function with @pawl.durable")
        if self.settings.has_shell:
            raise Unsupported("ShellToolMiddleware", "each replay would start its shell, so run commands in a tool")
        run = Run(self.settings, options.get("context"), streams="messages" in (options.get("stream_mode") or ()))
        if run.streams and run.mode is None:
            refuse_undeclared_stream(self.get_name(), "create_agent")
        config = merge_configs(ensure_config(config), {"callbacks": [run.observer]})
        if has_decision := isinstance(input, Command) and input.resume is not None:
            check_resume(self.checkpointer, merge_configs(self.config, config))
        # A sub-agent that shares its parent's checkpointer resumes after an interrupt, and does not repeat its calls.
        savers = (isinstance(value, ExecutionSaver) for value in config.get("configurable", {}).values())
        resumes = self.checkpointer in (None, True) and any(savers)
        source = super().astream(run.with_message_ids(accept_stable_ids(input)), config, **options)
        assert inspect.isasyncgen(source)
        try:
            while True:
                with _inside(run, resumes):  # The caller's own code between two chunks does not belong to the run.
                    chunk = await anext(source, source)
                if chunk is source:
                    break
                yield chunk
        except GraphInterrupt as error:  # A sub-agent passes its interrupt to its parent.
            run.observer.interrupts = error.args[0]
            run.wait_for_decisions()
            raise
        except BaseException as error:
            run.fail(error)
            with _inside(run, resumes):
                await source.aclose()
            raise
        if has_decision and len(run.observer.tasks) == 1:
            shared.warn_once(f"the agent {self.get_name()} has ignored Command(resume=...), because it has finished")
        await run.conclude()


@contextlib.contextmanager
def _inside(run: Run, resumes: bool) -> Iterator[None]:
    previous, depth = inside_agent.get(), checkpointed_depth.get()
    inside_agent.set(True)
    checkpointed_depth.set(len(enclosing_runs.get()) if resumes else depth)
    try:
        with run.active(), tracing_context(enabled=False) if replaying() else contextlib.nullcontext():
            yield
    finally:
        inside_agent.set(previous)
        checkpointed_depth.set(depth)
