"""The replacement for agents.Runner."""

from collections.abc import Iterable
from typing import Any, overload

import agents
from agents import Agent, Runner, RunResult, RunResultStreaming, RunState

from pawl._agents.publication import Mode, check_mode
from pawl._agents.runs import current_run
from pawl._agents.steps import (
    AgentSteps,
    StepOptions,
    in_function_code,
    refuse_inside_tool_step,
    require_async_function,
)
from pawl._calls import invocation_of
from pawl._inline import InlineStep
from pawl._targets import late_declarations
from pawl.openai_agents._copies import check_agent, reachable
from pawl.openai_agents._runs import Runs
from pawl.openai_agents._tools import needs_step

Input = str | list[agents.TResponseInputItem] | RunState[Any]


class DurableRunner:
    """Runs agents in an async def function, with each model call and tool call as a step.

    It also runs their handoffs and the sub-agents from `Agent.as_tool`. Create it at module level. Outside a function,
    it behaves like `agents.Runner`. Instructions, hooks and guardrails are function code. Hooks and results refer to
    copies of the agents, so compare agents by name.

    Args:
        agent: The default starting agent. Each tool that it can reach gets its own step; all other tools share one.
        name: The prefix of the step names. The default is the agent's name.
        handoff_targets: Further agents whose tools get their own steps, such as the target of a custom `Handoff`.
        record_prompts: Whether the input of each model step contains the new messages of its turn.
        model_step: The retries and timeouts of model calls.
        tool_step: The retries and timeouts of tool calls, tool listings and session storage.
        publish: The default for this option of `run_streamed`. It does not apply to a run inside another run.

    Raises:
        TypeError: An agent uses a feature that cannot be durable, `handoff_targets` lacks an agent, or both `agent`
            and `name` are missing.
        ValueError: `publish` is invalid.
    """

    def __init__(
        self,
        agent: Agent[Any] | None = None,
        *,
        name: str | None = None,
        handoff_targets: Iterable[Agent[Any]] = (),
        record_prompts: bool = False,
        model_step: StepOptions | None = None,
        tool_step: StepOptions | None = None,
        publish: Mode | None = None,
    ) -> None:
        if isinstance(agent, str) or (name := name or (None if agent is None else agent.name)) is None:
            raise TypeError('DurableRunner takes an agent or a name, as in DurableRunner(name="support")')
        self._agent, self._record_prompts, self._publish = agent, record_prompts, check_mode(publish)
        self._known_agents = [known for known in (agent, *handoff_targets) if known is not None]
        self._steps = AgentSteps(name, model_step, tool_step)
        self._default_provider = agents.MultiProvider()  # All runs share its connections.
        self.steps()
        late_declarations[self._steps.name] = self.steps

    def steps(self) -> list[InlineStep[Any]]:
        """Returns the runner's steps, for a worker or a sandbox that lists its declarations."""
        for agent in reachable(self._known_agents):
            check_agent(agent)
            for tool in filter(needs_step, agent.tools):
                self._steps.declare_tool(tool.name)
        return list(self._steps.declared.values())

    @overload
    async def run(self, input: Input, *, starting_agent: Agent[Any] | None = None, **options: Any) -> RunResult: ...
    @overload
    async def run(self, starting_agent: Agent[Any], input: Input, **options: Any) -> RunResult: ...
    async def run(self, *args: Any, **options: Any) -> RunResult:
        """Runs an agent until it has a final output or needs an approval.

        Args:
            *args: The starting agent and the input, as in `agents.Runner.run`. The default agent is the runner's.
                A `RunState` must come from a result of this runner or from `load_state`.
            **options: The keyword arguments of `agents.Runner.run`.

        Raises:
            pawl.StepFailed: A call has no attempt left. For an HTTP error of the model, `data["status"]` is set.
            pawl.Canceled: The execution was canceled.
        """
        agent, input = self._take_arguments(args, options)
        if not in_function_code():
            return await Runner.run(agent, input, **options)
        return await self._runs().run(Runner, agent, input, options)

    @overload
    def run_streamed(
        self, input: Input, *, starting_agent: Agent[Any] | None = None, publish: Mode | None = None, **options: Any
    ) -> RunResultStreaming: ...
    @overload
    def run_streamed(
        self, starting_agent: Agent[Any], input: Input, *, publish: Mode | None = None, **options: Any
    ) -> RunResultStreaming: ...
    def run_streamed(self, *args: Any, publish: Mode | None = None, **options: Any) -> RunResultStreaming:
        """Like `run`, but also publishes the text to the execution's stream.

        The function gets the events of a model call when that call has finished.

        Args:
            *args: As in `run`.
            publish: "live" publishes the model's raw text as it arrives. "checked" publishes the final output after
                the guardrails have passed and the function has read all events; a classic function also publishes the
                text of earlier turns. "off" publishes nothing, and is the default inside another run. Elsewhere, a
                forward-only or strict function must set it, and other functions use "live" with a warning.
            **options: The keyword arguments of `agents.Runner.run_streamed`.
        """
        mode = check_mode(publish)
        agent, input = self._take_arguments(args, options)
        if not in_function_code():
            return Runner.run_streamed(agent, input, **options)
        default = self._publish if current_run() is None else "off"
        return self._runs().stream(Runner, agent, input, options, mode or default)

    async def load_state(self, agent: Agent[Any], state: str | dict[str, Any], /, **options: Any) -> RunState[Any]:
        """Deserializes an interrupted run, so that this runner can resume it.

        Args:
            agent: The starting agent of the interrupted run.
            state: The result of `RunState.to_json` or `to_string`. It may come from another execution.
            **options: The keyword arguments of `agents.RunState.from_json`.
        """
        if in_function_code():
            agent = self._runs().copies.of(agent)
        if isinstance(state, str):
            return await RunState.from_string(agent, state, **options)
        return await RunState.from_json(agent, state, **options)

    def session(self, session: agents.Session) -> agents.Session:
        """Returns a session whose methods are steps, for a function that reads or edits the history directly."""
        return self._runs().session(session) if in_function_code() else session

    def _take_arguments(self, args: tuple[Any, ...], options: dict[str, Any]) -> tuple[Agent[Any], Input]:
        """Returns the checked agent and input, and removes them from the options."""
        values = [*args, options.pop("input")] if "input" in options else list(args)
        if (agent := options.pop("starting_agent", None)) is None:
            agent = values.pop(0) if values and isinstance(values[0], Agent) else self._agent
        if agent is None or len(values) != 1:
            raise TypeError('a run takes an agent and an input, as in runner.run(agent, "Hello")')
        if not in_function_code():
            refuse_inside_tool_step(agent.name)
        elif isinstance(values[0], RunState):
            self._runs().copies.check_state(values[0])
        return agent, values[0]

    def _runs(self) -> Runs:
        require_async_function()
        adapters = invocation_of("DurableRunner")[1].adapters
        runs: Runs = adapters.setdefault(self, Runs(self._steps, self._record_prompts, self._default_provider))
        return runs
