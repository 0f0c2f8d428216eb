"""The durable copies of the application's agents."""

import copy
from collections.abc import Callable, Iterable
from typing import Any

import agents
from agents import Agent, FunctionTool, Handoff, RunState
from agents.sandbox import SandboxAgent

from pawl._agents.steps import AgentSteps, Unsupported, in_function_code
from pawl.openai_agents._framework import agent_of, copy_with_agent
from pawl.openai_agents._hooks import check_hooks
from pawl.openai_agents._io import DurableServer
from pawl.openai_agents._model import ModelCalls
from pawl.openai_agents._publication import observed_guardrail
from pawl.openai_agents._tools import check_tool, durable_tool

_ABSENT = object()


class AgentCopies:
    """The durable agents of one function.

    Each agent and tool has one copy for all runs, because an approval refers to their identities. Before each run and
    each turn, a copy receives the changes that the function has made to its original.
    """

    def __init__(self, steps: AgentSteps, models: ModelCalls, delegate: Callable[[FunctionTool], Any]) -> None:
        """delegate returns the durable on_invoke_tool for a tool from Agent.as_tool."""
        self._steps, self._models, self._delegate = steps, models, delegate
        self._pairs: dict[int, tuple[Any, Any]] = {}  # each original and its copy, by the ids of both
        self._copied: dict[int, dict[str, Any]] = {}  # the attributes of each original at its last update

    def of(self, agent: Agent[Any]) -> Agent[Any]:
        """Returns the up-to-date copy of an agent. The argument may be an original or a copy."""
        return self._agent(agent, set())

    def check_state(self, state: RunState[Any]) -> None:
        """Refuses a state that may refer to the original agents, whose tools would run again in every replay."""
        if not (interruptions := state.get_interruptions()):  # A state exposes its agents only through these items.
            raise Unsupported("a RunState without interruptions", "pass result.to_input_list()")
        if any(self.of(item.agent) is not item.agent for item in interruptions):
            advice = "replace RunState.from_json or from_string with the load_state method of the runner"
            raise Unsupported("a RunState that was deserialized by the framework or comes from another runner", advice)

    def _agent(self, agent: Agent[Any], visited: set[int]) -> Agent[Any]:
        durable: Agent[Any] = self._copy(agent, self._new_agent)
        if id(durable) in visited:
            return durable
        visited.add(id(durable))
        for name, value in self._changes(durable).items():
            setattr(durable, name, list(value) if type(value) is list else value)
        check_agent(durable)
        check_hooks(durable.hooks)
        # A hook may have changed the copy, so these attributes can contain both originals and copies.
        durable.model = self._copy(durable.model, self._models.wrap)
        lists = {
            "tools": [self._tool(tool, visited) for tool in durable.tools],
            "handoffs": [self._handoff(target, visited) for target in durable.handoffs],
            "input_guardrails": [self._copy(item, observed_guardrail) for item in durable.input_guardrails],
            "mcp_servers": [self._copy(item, self._new_server) for item in durable.mcp_servers],
        }
        vars(durable).update(lists)  # The framework rejects an assignment to tools during concurrent runs.
        return durable

    def _tool(self, tool: Any, visited: set[int]) -> Any:
        if (agent := agent_of(self._original(tool))) is None:
            return self._current_copy(tool, lambda original: durable_tool(self._steps, original))
        target = self._agent(agent, visited)

        def create(original: FunctionTool) -> FunctionTool:
            durable = copy_with_agent(original, target)
            durable.on_invoke_tool = self._delegate(original)
            return durable

        return self._current_copy(tool, create)

    def _handoff(self, handoff: Agent[Any] | Handoff[Any, Any], visited: set[int]) -> Any:
        if not isinstance(handoff, Handoff):
            return self._agent(handoff, visited)
        target = None if (agent := agent_of(handoff)) is None else self._agent(agent, visited)

        def create(original: Handoff[Any, Any]) -> Handoff[Any, Any]:
            async def invoke(context: agents.RunContextWrapper[Any], arguments: str) -> Agent[Any]:
                return self.of(await original.on_invoke_handoff(context, arguments))

            durable = copy.copy(original) if target is None else copy_with_agent(original, target)
            durable.on_invoke_handoff = invoke
            return durable

        return self._current_copy(handoff, create)

    def _original(self, item: Any) -> Any:
        return self._pairs[id(item)][0] if id(item) in self._pairs else item

    def _copy(self, item: Any, create: Callable[[Any], Any]) -> Any:
        if id(item) not in self._pairs:
            durable = create(item)
            self._pairs[id(item)] = self._pairs[id(durable)] = item, durable  # This also keeps the ids unique.
        return self._pairs[id(item)][1]

    def _current_copy(self, item: Any, create: Callable[[Any], Any]) -> Any:
        """Returns the copy of a tool or a handoff. It rebuilds the copy in place if the original has changed."""
        is_new, durable = id(item) not in self._pairs, self._copy(item, create)
        if self._changes(durable) and not is_new:
            vars(durable).update(vars(create(self._original(item))))
        return durable

    def _changes(self, durable: Any) -> dict[str, Any]:
        """Returns the attributes of the original that have changed since the previous call."""
        current, previous = dict(vars(self._original(durable))), self._copied.get(id(durable), {})
        for name in ("get_all_tools", "get_mcp_tools"):  # A copy has its own versions of these methods.
            current.pop(name, None)
        self._copied[id(durable)] = {name: list(v) if type(v) is list else v for name, v in current.items()}
        return {name: value for name, value in current.items() if not _is_same(value, previous.get(name, _ABSENT))}

    def _new_server(self, server: Any) -> DurableServer:
        return DurableServer(self._steps, server)

    def _new_agent(self, original: Agent[Any]) -> Agent[Any]:
        durable = copy.copy(original)
        all_tools, mcp_tools = durable.get_all_tools, durable.get_mcp_tools

        async def get_all_tools(run_context: agents.RunContextWrapper[Any]) -> list[agents.Tool]:
            if in_function_code():
                self.of(durable)  # The framework calls this method at the start of each turn.
            return await all_tools(run_context)

        async def get_mcp_tools(run_context: agents.RunContextWrapper[Any]) -> list[agents.Tool]:
            return [durable_tool(self._steps, tool) for tool in await mcp_tools(run_context)]

        vars(durable).update(get_all_tools=get_all_tools, get_mcp_tools=get_mcp_tools)
        return durable


def _is_same(value: Any, previous: Any) -> bool:
    if type(value) is list and type(previous) is list:
        return list(map(id, value)) == list(map(id, previous))
    return value is previous


def reachable(roots: Iterable[Agent[Any]]) -> list[Agent[Any]]:
    """Returns the agents with all their handoff targets and sub-agents. Raises TypeError if a target is unknown."""
    found = list(roots)
    listed = {agent.name for agent in found}  # A listed agent takes precedence, so that its steps keep their names.
    for agent in found:
        handoffs = [to for to in agent.handoffs if not (isinstance(to, Handoff) and to.agent_name in listed)]
        for item in (*handoffs, *agent.tools):
            target = item if isinstance(item, Agent) else agent_of(item)
            if target is not None and not any(target is known for known in found):
                found.append(target)
    targets = {to.agent_name for agent in found for to in agent.handoffs if isinstance(to, Handoff)}
    if unknown := ", ".join(sorted(targets - {agent.name for agent in found})):
        raise TypeError(f"a custom Handoff hides its target; list {unknown} in DurableRunner(handoff_targets=[...])")
    return found


def output_guardrails(start: Agent[Any]) -> list[agents.OutputGuardrail[Any]]:
    """Returns the output guardrails of an agent and of all its known handoff targets."""
    found = [start]
    for agent in found:
        targets = (to if isinstance(to, Agent) else agent_of(to) for to in agent.handoffs)
        found += [to for to in targets if to is not None and not any(to is known for known in found)]
    return [guardrail for agent in found for guardrail in agent.output_guardrails]


def check_agent(agent: Agent[Any]) -> None:
    """Raises Unsupported if the agent itself uses a feature that cannot be durable."""
    if isinstance(agent, SandboxAgent):
        raise Unsupported(f"the SandboxAgent {agent.name}", "call agents.Runner in a step instead")
    for tool in agent.tools:
        check_tool(tool)
    for server in agent.mcp_servers:
        if server.custom_data_extractor is not None:
            raise Unsupported(f"the custom_data_extractor of the MCP server {server.name}", "use the tool's output")
