"""The runner, and the durable copies of the application's agents."""

import contextlib
import copy
from collections.abc import AsyncIterator, Iterable, Iterator
from dataclasses import replace
from typing import Any

import agents
from agents import Agent, Handoff, RunConfig, Runner, RunResult, RunResultStreaming, RunState
from agents.sandbox import SandboxAgent

from pawl._agents.records import parse_object
from pawl._agents.steps import (
    AgentSteps,
    StepOptions,
    Unsupported,
    in_function_code,
    refuse_inside_tool_step,
    require_async_function,
)
from pawl._agents.tool_calls import tool_calls
from pawl._calls import invocation_of, replaying
from pawl._errors import PawlError
from pawl._in_function import terminal_errors
from pawl._inline import InlineStep
from pawl._replay.future import enter
from pawl._replay.invocation import terminal_classes
from pawl._targets import late_declarations
from pawl.openai_agents._io import DurableServer, DurableSession, SessionReads
from pawl.openai_agents._model import DurableProvider, ModelCalls
from pawl.openai_agents._tools import check_tool, durable_tool, needs_step

terminal_errors(
    agents.MaxTurnsExceeded,
    agents.ModelBehaviorError,
    agents.ModelRefusalError,
    agents.ModelTimeoutError,
    agents.ToolTimeoutError,
    agents.InputGuardrailTripwireTriggered,
    agents.OutputGuardrailTripwireTriggered,
    agents.ToolInputGuardrailTripwireTriggered,
    agents.ToolOutputGuardrailTripwireTriggered,
)

Input = str | list[agents.TResponseInputItem] | RunState[Any]


class DurableRunner:
    """Runs an agent and its handoffs in an async def function, with each model call and tool call as a step.

    Create it at module level. Outside a function, it behaves like `agents.Runner`. Instructions, hooks and guardrails
    are function code. Hooks and results refer to copies of the agents, so compare agents by name.

    Args:
        agent: The starting agent. The runner does not change it.
        name: The prefix of the step names. The default is the agent's name.
        handoff_targets: The agents that are passed to `agents.handoff`, which does not expose its target.
        record_prompts: Whether the input of each model step contains the new messages of its turn.
        model_step: The retries and timeouts of model calls.
        tool_step: The retries and timeouts of tool calls, tool listings and session storage.

    Raises:
        TypeError: An agent uses a feature that cannot be durable, or `handoff_targets` lacks an agent.
    """

    def __init__(
        self,
        agent: Agent[Any],
        *,
        name: str | None = None,
        handoff_targets: Iterable[Agent[Any]] = (),
        record_prompts: bool = False,
        model_step: StepOptions | None = None,
        tool_step: StepOptions | None = None,
    ) -> None:
        self._agent, self._record_prompts = agent, record_prompts
        self._handoff_targets = list(handoff_targets)
        self._steps = AgentSteps(name or agent.name, model_step, tool_step)
        self._default_provider = agents.MultiProvider()  # All runs share its connections.
        self.steps()
        late_declarations[self._steps.name] = self.steps

    def steps(self) -> list[InlineStep[Any]]:
        """Returns the runner's steps, for a worker or a sandbox that lists its declarations."""
        for agent in _reachable([self._agent, *self._handoff_targets]):
            _check_agent(agent)
            for tool in filter(needs_step, agent.tools):
                self._steps.declare_tool(tool.name)
        return list(self._steps.declared.values())

    async def run(self, input: Input, *, starting_agent: Agent[Any] | None = None, **options: Any) -> RunResult:
        """Runs the agent until it has a final output or needs an approval.

        Args:
            input: A message, a list of items, or the state of an interrupted run of the same execution.
            starting_agent: Another agent to run with this runner's steps, such as `result.last_agent`.
            **options: The keyword arguments of `agents.Runner.run`.

        Raises:
            pawl.StepFailed: A call has no attempt left. For an HTTP error of the model, `data["status"]` is set.
            pawl.Canceled: The execution was canceled.
        """
        agent = starting_agent or self._agent
        if not in_function_code():
            refuse_inside_tool_step(agent.name)
            return await Runner.run(agent, input, **options)
        with _unwrap_pawl_errors():
            result = await Runner.run(**self._arguments(agent, input, options))
        _record_approvals(result)
        return result

    def run_streamed(
        self, input: Input, *, starting_agent: Agent[Any] | None = None, **options: Any
    ) -> RunResultStreaming:
        """Like `run`, but also sends tokens to the execution's stream as they arrive.

        The function must read `stream_events()` to its end. It gets the merged events after each model call.
        """
        agent = starting_agent or self._agent
        if not in_function_code():
            refuse_inside_tool_step(agent.name)
            return Runner.run_streamed(agent, input, **options)
        result = Runner.run_streamed(**self._arguments(agent, input, options))
        events = result.stream_events

        async def stream_events() -> AsyncIterator[agents.StreamEvent]:
            with _unwrap_pawl_errors():
                async for event in events():
                    yield event
            _record_approvals(result)

        vars(result)["stream_events"] = stream_events
        return result

    def _arguments(self, agent: Agent[Any], input: Input, options: dict[str, Any]) -> dict[str, Any]:
        require_async_function()
        invocation = invocation_of("DurableRunner")[1]
        copies = invocation.adapters.setdefault(self, _AgentCopies(self._steps, self._record_prompts))
        if isinstance(input, RunState):
            copies.check_state(input)
        config = options.get("run_config") or {}
        if isinstance(config, dict):
            config = RunConfig(**{"model_provider": self._default_provider, **config})
        if config.sandbox is not None or config.input_queue is not None:
            feature = "RunConfig.input_queue" if config.sandbox is None else "RunConfig.sandbox"
            raise Unsupported(feature, "call agents.Runner in a step instead")
        no_retries = agents.ModelSettings(retry=agents.ModelRetrySettings(max_retries=0))
        options["run_config"] = replace(
            config,
            model=copies.models.wrap(config.model),
            model_provider=DurableProvider(copies.models, config.model_provider),
            model_settings=(config.model_settings or agents.ModelSettings()).resolve(no_retries),
            tracing_disabled=config.tracing_disabled or invocation.quiet or replaying(),
        )
        if options.get("session") is not None:
            options["session"] = DurableSession(self._steps, options["session"], copies.session_reads)
        return {"starting_agent": copies.of(agent), "input": input, **options}


class _AgentCopies:
    """The durable agents of one function. Its runs share them, because an approval refers to an agent's identity."""

    def __init__(self, steps: AgentSteps, record_prompts: bool) -> None:
        self._steps, self.models = steps, ModelCalls(steps, record_prompts)
        self.session_reads: SessionReads = {}
        self._copies: dict[int, tuple[Agent[Any], Agent[Any]]] = {}  # Keeping the original keeps its id unique.

    def of(self, agent: Agent[Any]) -> Agent[Any]:
        if id(agent) in self._copies:
            return self._copies[id(agent)][1]
        _check_agent(agent)
        durable = copy.copy(agent)
        self._copies[id(agent)] = self._copies[id(durable)] = agent, durable
        durable.model = self.models.wrap(agent.model)
        durable.tools = [durable_tool(self._steps, tool) for tool in agent.tools]
        durable.handoffs = [self._handoff(to) if isinstance(to, Handoff) else self.of(to) for to in agent.handoffs]
        if agent.mcp_servers:
            self._wrap_servers(durable)
        return durable

    def check_state(self, state: RunState[Any]) -> None:
        """Refuses a state that may refer to the original agents, whose tools would run again in every replay."""
        if not (interruptions := state.get_interruptions()):  # A state exposes its agents only through these items.
            raise Unsupported("a RunState without interruptions", "pass result.to_input_list()")
        if any(self.of(item.agent) is not item.agent for item in interruptions):
            advice = "keep result.to_state() in a variable while the function waits, and pass it to the same runner"
            raise Unsupported("a RunState that was deserialized or comes from another runner", advice)

    def _handoff(self, original: Handoff[Any, Any]) -> Handoff[Any, Any]:
        async def invoke(context: agents.RunContextWrapper[Any], arguments: str) -> Agent[Any]:
            return self.of(await original.on_invoke_handoff(context, arguments))

        return replace(original, on_invoke_handoff=invoke)

    def _wrap_servers(self, agent: Any) -> None:
        list_tools = agent.get_mcp_tools

        async def get_mcp_tools(run_context: agents.RunContextWrapper[Any]) -> list[agents.Tool]:
            return [durable_tool(self._steps, tool) for tool in await list_tools(run_context)]

        agent.mcp_servers = [DurableServer(self._steps, server) for server in agent.mcp_servers]
        agent.get_mcp_tools = get_mcp_tools


def _record_approvals(result: RunResult | RunResultStreaming) -> None:
    for item in result.interruptions:
        arguments = parse_object(item.arguments or "{}")
        tool_calls().require_approval({"id": item.call_id, "name": item.name, "arguments": arguments})


@contextlib.contextmanager
def _unwrap_pawl_errors() -> Iterator[None]:
    """Raises Pawl's errors and terminal errors as they are. The framework wraps those of a tool in a UserError."""
    try:
        yield
    except (agents.UserError, PawlError) as error:
        cause = error if isinstance(error, PawlError) else error.__cause__
        if cause is None or not isinstance(cause, (PawlError, *terminal_classes)):
            raise
        enter("DurableRunner").receive(cause)
        raise cause from cause.__cause__


def _reachable(roots: list[Agent[Any]]) -> list[Agent[Any]]:
    """Returns the agents and all their handoff targets. Raises TypeError if a target is unknown."""
    found = list(roots)
    for agent in found:
        found += [to for to in agent.handoffs if isinstance(to, Agent) and not any(to is known for known in found)]
    targets = {to.agent_name for agent in found for to in agent.handoffs if isinstance(to, Handoff)}
    if unknown := ", ".join(sorted(targets - {agent.name for agent in found})):
        raise TypeError(f"handoff() does not expose its target; list {unknown} in DurableRunner(handoff_targets=[...])")
    return found


def _check_agent(agent: Agent[Any]) -> None:
    if isinstance(agent, SandboxAgent):
        raise Unsupported(f"the SandboxAgent {agent.name}", "call agents.Runner in a step instead")
    for tool in agent.tools:
        check_tool(tool)
    for server in agent.mcp_servers:
        if server.custom_data_extractor is not None:
            raise Unsupported(f"the custom_data_extractor of the MCP server {server.name}", "use the tool's output")
