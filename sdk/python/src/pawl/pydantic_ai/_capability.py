"""The capability that connects an agent to Pawl."""

from collections.abc import Callable, Mapping
from datetime import UTC, datetime
from typing import Any

from pydantic_ai import Agent, AgentRunResult, RunContext, ToolDefinition
from pydantic_ai.agent import AbstractAgent, EventStreamHandler
from pydantic_ai.capabilities import AbstractCapability, CombinedCapability, WrapRunHandler
from pydantic_ai.durable_exec import (
    JSON_CODEC,
    BaseDurabilityCapability,
    DurabilityEngineSpec,
    conversation_id_from_run_id,
    replay_scope,
)
from pydantic_ai.exceptions import (
    AgentRunError,
    ModelRetry,
    ToolFailed,
    ToolFailedError,
    ToolRetryError,
    UnexpectedModelBehavior,
)
from pydantic_ai.external_events import ExternalEventWaiter
from pydantic_ai.messages import ToolCallPart
from pydantic_ai.models import Model
from pydantic_ai.toolsets import AbstractToolset, DynamicToolset, ExternalToolset, FunctionToolset, WrapperToolset

from pawl._agents.publication import Mode, check_mode
from pawl._agents.single_run import allow_repeat
from pawl._agents.steps import (
    AgentSteps,
    StepOptions,
    Unsupported,
    in_function_code,
    refuse_inside_tool_step,
    runs_in_function,
    tool_scope,
)
from pawl._agents.tool_calls import tool_calls
from pawl._agents.tool_errors import note_function_error, raise_terminal_of
from pawl._calls import invocation_of, now, replaying, uuid
from pawl._errors import Canceled, DefectAfterEffect
from pawl._in_function import declared_errors_of, terminal_errors
from pawl._inline import InlineStep
from pawl._replay.event_loop import DirectExecutor
from pawl._replay.failures import defect_classes
from pawl._targets import late_declarations
from pawl.pydantic_ai._approvals import ApprovalRecorder, approved_arguments, note_raw_arguments
from pawl.pydantic_ai._backend import Backend, current_call, is_timeout, parse_finished_calls, step_stream, tool_input
from pawl.pydantic_ai._delegation import intercept_sub_agents
from pawl.pydantic_ai._external_events import CallbackWaiter
from pawl.pydantic_ai._models import SharedModel, StepModel
from pawl.pydantic_ai._outputs import check_declared, check_output_type
from pawl.pydantic_ai._runs import RunRecorder
from pawl.pydantic_ai._settings import has_limiter
from pawl.pydantic_ai._timestamps import stamp_requests
from pawl.pydantic_ai._version import check_optional_modules

terminal_errors(AgentRunError)
defect_classes.add(UnexpectedModelBehavior)


class PawlDurability(BaseDurabilityCapability[Any]):
    """Runs an agent's model calls and tool calls as steps when an async def function runs the agent.

    Create the agent at module level, as in `Agent(model, name="support", capabilities=[PawlDurability()])`.
    Outside a function, the agent runs as usual. Instructions, hooks and output validators are function code.

    Args:
        name: The prefix of the step names. The default is the agent's name.
        publish: What each run sends to the execution's stream: "checked" sends the final output after all validators
            and hooks, "live" sends the model's raw text as it arrives, and "off" sends nothing. A forward-only function
            must set it to stream a run. A run inside another run sends nothing.
        stream: In a classic function without publish, whether `agent.run` also streams tokens. A streamed run does.
        raw_stream: In a classic function without publish, whether clients get the model's tokens immediately. By
            default, an agent with stream transforms or output validators publishes each response after they have run.
        record_prompts: Whether the input of each model step contains the new messages of its turn.
        model_step: The retries and timeouts of model calls.
        tool_step: The retries and timeouts of tool calls and tool listings.
        models: Further models by key. Select one with its key, as in `run(model="large")` or `ModelFallback("large")`.
        event_stream_handler: Receives the agent's events inside steps, so it may perform I/O.

    Raises:
        TypeError: The agent has a custom toolset class, max_concurrency, or an output function without
            `pawl.in_function`, or is created in a function.
        ValueError: publish is invalid, or is combined with stream or raw_stream.
    """

    engine_spec = DurabilityEngineSpec(
        engine_name="Pawl",
        durable_unit_noun="step",
        durable_container_noun="function",
        codec=JSON_CODEC,
        serialization_failure=lambda error: DefectAfterEffect(f"the result is not JSON: {error}", type="PayloadError"),
        toolset_lifecycles={"function": "enter-always", "mcp": "enter-outside-durable", "dynamic": "enter-never"},
        unsupported_runtime_toolset_kinds=frozenset({"function", "mcp", "dynamic"}),
        cancellation_error_types=(Canceled,),
        thread_wakeable_loop=False,
    )

    def __init__(
        self,
        *,
        name: str | None = None,
        publish: Mode | None = None,
        stream: bool = False,
        raw_stream: bool = False,
        record_prompts: bool = False,
        model_step: StepOptions | None = None,
        tool_step: StepOptions | None = None,
        models: Mapping[str, Model] | None = None,
        event_stream_handler: EventStreamHandler[Any] | None = None,
    ) -> None:
        if check_mode(publish) and (stream or raw_stream):
            raise ValueError("publish replaces stream and raw_stream; remove those options")
        shared = {key: SharedModel(model) for key, model in (models or {}).items()}
        super().__init__(name=name, models=shared, event_stream_handler=event_stream_handler)
        self._record_prompts, self._step_options = record_prompts, (model_step, tool_step)
        self._publish, self._stream, self._raw_stream = publish, stream or publish == "live", raw_stream
        self._has_event_handler = event_stream_handler is not None
        self._backend: Backend | None = None

    @property
    def in_durable_context(self) -> bool:
        """Whether the caller is the code of a function."""
        return in_function_code()

    @property
    def has_wrap_run_event_stream(self) -> bool:
        """Whether `agent.run` makes streamed requests."""
        return (self._stream and in_function_code()) or super().has_wrap_run_event_stream

    def for_agent(self, agent: AbstractAgent[Any, Any]) -> AbstractCapability[Any]:
        """Returns a copy for the agent, and declares its steps."""
        if has_limiter(agent):  # It would connect the event loops of different executions.
            raise Unsupported("max_concurrency or a shared ConcurrencyLimiter", "limit its steps with a policy")
        check_output_type(agent.output_type)
        check_optional_modules()
        bound = super().for_agent(agent)
        parts: list[AbstractCapability[Any]] = []
        bound.apply(parts.append)
        backend = next(part for part in parts if isinstance(part, PawlDurability)).get_durable_operation_backend()
        recorder = RunRecorder(backend.steps, self._publish, self._raw_stream)
        return CombinedCapability([recorder, ApprovalRecorder(), bound])

    def get_durable_operation_backend(self) -> Backend:
        """Returns the object that runs the framework's operations as inline steps."""
        if self._backend is None:
            steps = AgentSteps(self.name, *self._step_options)
            self._backend = Backend(steps, self._record_prompts, self._has_event_handler)
            self._declare_tools()
            late_declarations[self.name] = self._declare_tools  # @agent.tool adds tools after this point.
        return self._backend

    def external_event_waiter(self) -> ExternalEventWaiter:
        """Returns the waiter for `HandleDeferredToolCalls` and `AskUser`. Its resume tokens are callback URLs."""
        return CallbackWaiter()

    def get_default_run_id(self) -> str | None:
        """Returns an id that is the same in every replay."""
        return str(uuid()) if in_function_code() else None

    def get_default_conversation_id(self, run_id: str) -> str | None:
        """Returns an id that is the same in every replay."""
        return conversation_id_from_run_id(run_id) if in_function_code() else None

    def get_run_clock(self) -> Callable[[], datetime] | None:
        """Returns the recorded clock for the deadline of a run."""
        return (lambda: now() if in_function_code() else datetime.now(UTC)) if in_function_code() else None

    def get_wrapper_model(self, model: Model) -> Model | None:
        """Connects the model to the execution's stream while a model step runs."""
        return StepModel(model, stream) if (stream := step_stream.get(None)) else None

    async def wrap_run(self, ctx: RunContext[Any], *, handler: WrapRunHandler) -> AgentRunResult[Any]:
        """Runs synchronous callbacks without threads, and discards the spans of replayed work."""
        if not in_function_code():
            refuse_inside_tool_step(self.name)
            return await handler()
        start = _run_starts()[ctx.run_id] = now()
        try:
            with Agent.using_thread_executor(DirectExecutor()), replay_scope(is_replaying=replaying):
                result = await super().wrap_run(ctx, handler=handler)
            stamp_requests(result.all_messages(), ctx.run_id, start)
            parse_finished_calls(result.all_messages())
            return result
        except UnexpectedModelBehavior:
            self.get_durable_operation_backend().check_history(ctx.messages)
            raise
        finally:
            stamp_requests(ctx.messages, ctx.run_id, start)

    async def prepare_tools(self, ctx: RunContext[Any], tool_defs: list[ToolDefinition]) -> list[ToolDefinition]:
        """Sets deterministic timestamps on a new request before history processors read it."""
        _stamp(ctx)
        return await super().prepare_tools(ctx, tool_defs)

    async def after_node_run(self, ctx: RunContext[Any], **arguments: Any) -> Any:
        """Sets deterministic timestamps on the requests that the node has added."""
        _stamp(ctx)
        return await super().after_node_run(ctx, **arguments)

    async def before_tool_validate(self, ctx: RunContext[Any], *, call: ToolCallPart, args: Any, **_: Any) -> Any:
        """Observes the arguments after the application's hooks have run."""
        if in_function_code():
            note_raw_arguments(call, args)
        return args

    async def after_tool_validate(self, ctx: RunContext[Any], *, call: ToolCallPart, args: Any, **_: Any) -> Any:
        """Restores the arguments that an approved call had when its approval was requested."""
        return approved_arguments(ctx, call, args) if in_function_code() else args

    async def wrap_tool_execute(self, ctx: RunContext[Any], *, call: ToolCallPart, **arguments: Any) -> Any:
        """Prevents a tool call after a cancellation."""
        if not in_function_code():
            return await super().wrap_tool_execute(ctx, call=call, **arguments)
        token = current_call.set(call)
        try:
            with tool_calls().single_run(tool_input(call)), tool_scope():
                arguments["args"] = await self.get_durable_operation_backend().start_tool(call, arguments["args"])
                try:
                    return await super().wrap_tool_execute(ctx, call=call, **arguments)
                except (ModelRetry, ToolRetryError, ToolFailed, ToolFailedError) as signal:
                    if not is_timeout(str(signal)) or issubclass(TimeoutError, self._declared_errors(call)):
                        allow_repeat()
                    raise
        finally:
            current_call.reset(token)

    async def on_tool_execute_error(self, ctx: RunContext[Any], *, call: ToolCallPart, **arguments: Any) -> Any:
        """Gives the application's hooks the Terminal of a tool that is a step."""
        sources = self.get_durable_operation_backend().sources_of(call)
        try:
            with raise_terminal_of(sources[0].function if sources else None):
                return await super().on_tool_execute_error(ctx, call=call, **arguments)
        except Exception as error:
            if in_function_code():
                note_function_error(error, self._declared_errors(call))
            raise

    def _declared_errors(self, call: ToolCallPart) -> tuple[type[Exception], ...]:
        tools = self.get_durable_operation_backend().sources_of(call)
        return declared_errors_of(*tools, *(tool.function for tool in tools))

    async def wrap_output_process(self, ctx: RunContext[Any], **arguments: Any) -> Any:
        """Refuses an output function that the agent's declaration does not contain."""
        if in_function_code() and (output := arguments["output_context"]).has_function:
            assert self.agent is not None
            check_declared(self.agent.output_type, output.function_name)
        return await super().wrap_output_process(ctx, **arguments)

    def _declare_tools(self) -> None:
        assert self.agent is not None
        for toolset in self.agent.toolsets:
            toolset.apply(self._declare_toolset)

    def _declare_toolset(self, toolset: AbstractToolset[Any]) -> None:
        backend = self.get_durable_operation_backend()
        if isinstance(toolset, FunctionToolset):
            backend.toolsets[toolset.id] = toolset
            for name, tool in toolset.tools.items():
                if not (
                    isinstance(self, _SubAgentDurability) or runs_in_function(tool) or runs_in_function(tool.function)
                ):
                    backend.steps.declare_tool(name)
        elif not (isinstance(toolset, DynamicToolset | ExternalToolset | WrapperToolset) or _is_mcp(toolset)):
            advice = "return it from a DynamicToolset with an id, so that its calls run in steps"
            raise Unsupported(f"the toolset class {type(toolset).__name__}", advice)


class _SubAgentDurability(PawlDurability):
    """Makes one run of a plain agent durable with the steps of the agent that has started it."""

    def __init__(self, parent: AgentSteps) -> None:
        super().__init__(name=parent.name)
        self._parent = parent

    def get_durable_operation_backend(self) -> Backend:
        if self._backend is None:
            self._backend = Backend(self._parent, record_prompts=False)
            self._declare_tools()
        return self._backend


intercept_sub_agents(_SubAgentDurability)


def _run_starts() -> dict[str | None, datetime]:
    """Returns the recorded start times of the function's agent runs, by run id."""
    starts: dict[str | None, datetime] = invocation_of("an agent")[1].adapters.setdefault(PawlDurability, {})
    return starts


def _stamp(ctx: RunContext[Any]) -> None:
    if in_function_code() and (start := _run_starts().get(ctx.run_id)) is not None:
        stamp_requests(ctx.messages, ctx.run_id, start)


def _is_mcp(toolset: AbstractToolset[Any]) -> bool:
    """Compares class names, because the MCP client is an optional dependency."""
    return any(base.__name__ == "MCPToolset" for base in type(toolset).__mro__)


def steps(agent: AbstractAgent[Any, Any]) -> list[InlineStep[Any]]:
    """Returns the agent's steps, for a worker or a sandbox that lists its declarations.

    Raises:
        TypeError: The agent does not have the capability `PawlDurability`.
    """
    return list(agent_steps(agent).declared.values())


def agent_steps(agent: AbstractAgent[Any, Any]) -> AgentSteps:
    if (durability := PawlDurability.from_agent(agent)) is None:
        raise TypeError(f"the agent {agent.name} is not durable; add capabilities=[PawlDurability()]")
    durability._declare_tools()
    return durability.get_durable_operation_backend().steps
