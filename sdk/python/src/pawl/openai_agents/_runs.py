"""Runs agents and their sub-agents in a function, and records the end of each run."""

import asyncio
import contextlib
import functools
import json
from collections.abc import AsyncIterator, Iterator
from dataclasses import replace
from typing import Any

import agents
from agents import Agent, FunctionTool, RunConfig, RunResult, RunResultStreaming, RunState
from agents.tool_context import ToolContext

from pawl._agents.approved_arguments import refuse_changed_arguments
from pawl._agents.publication import Mode, refuse_undeclared_stream
from pawl._agents.records import parse_object, start_function_tool
from pawl._agents.runs import AgentRun
from pawl._agents.single_run import note_sub_agent_error
from pawl._agents.steps import AgentSteps, Record, Unsupported, is_forward_only, tool_scope, warn_or_refuse
from pawl._agents.tool_calls import tool_calls
from pawl._calls import invocation_of, replaying
from pawl._errors import PawlError
from pawl._in_function import declared_errors_of, terminal_errors
from pawl._replay.branches import current_branch
from pawl._replay.event_loop import TaskBranch
from pawl._replay.failures import defect_classes, terminal_classes
from pawl._replay.future import enter
from pawl.openai_agents._copies import AgentCopies, output_guardrails
from pawl.openai_agents._events import DELTAS
from pawl.openai_agents._framework import observe_errors, sub_agent_arguments
from pawl.openai_agents._hooks import check_hooks
from pawl.openai_agents._invocation import validated_arguments
from pawl.openai_agents._io import SessionReads, durable_session
from pawl.openai_agents._model import DurableProvider, ModelCalls
from pawl.openai_agents._nested import intercept
from pawl.openai_agents._publication import Publication, current_publication, observed_guardrail
from pawl.openai_agents._settings import cache_key, current_cache_key

_RUN_ERRORS = (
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
terminal_errors(*_RUN_ERRORS)
defect_classes.update((agents.ModelBehaviorError, agents.ModelTimeoutError, agents.ToolTimeoutError))


class Runs:
    """The runs of one DurableRunner in one function. The parameter runner of its methods is the framework's runner."""

    def __init__(self, steps: AgentSteps, record_prompts: bool, default_provider: agents.ModelProvider) -> None:
        self._steps, self._default_provider = steps, default_provider
        self._models = ModelCalls(steps, record_prompts)
        self._session_reads: SessionReads = {}
        self.copies = AgentCopies(steps, self._models, self._delegate)

    async def run(self, runner: Any, agent: Agent[Any], input: Any, options: Record) -> RunResult:
        agent, options = self.copies.of(agent), self._options(options)
        run = self._new_run(options)
        with _record_failure(run), _activate(run, Publication("off"), options):
            result: RunResult = await runner.run(agent, input, **options)
        _record_end(run, result)
        return result

    def stream(
        self, runner: Any, agent: Agent[Any], input: Any, options: Record, mode: Mode | None
    ) -> RunResultStreaming:
        agent, options = self.copies.of(agent), self._options(options)
        run, publication = self._new_run(options), _publication(agent, input, options["run_config"], mode)
        with _activate(run, publication, options):
            result: RunResultStreaming = runner.run_streamed(agent, input, **options)
        stream = _Stream(run, publication, result)
        vars(result).update(stream_events=stream.events, cancel=stream.cancel)
        return result

    def session(self, session: agents.Session) -> agents.Session:
        return durable_session(self._steps, session, self._session_reads)

    def _new_run(self, options: Record) -> AgentRun:
        context = options.get("context")
        return AgentRun(self._steps, context.context if isinstance(context, agents.RunContextWrapper) else context)

    def _options(self, options: Record) -> Record:
        check_hooks(options.get("hooks"))
        session = None if options.get("session") is None else self.session(options["session"])
        return {**options, "session": session, "run_config": self._config(options.get("run_config") or {})}

    def _config(self, config: RunConfig | Record) -> RunConfig:
        if isinstance(config, dict):
            config = RunConfig(**{"model_provider": self._default_provider, **config})
        if config.sandbox is not None or config.input_queue is not None:
            feature = "RunConfig.input_queue" if config.sandbox is None else "RunConfig.sandbox"
            raise Unsupported(feature, "call agents.Runner in a step instead")
        no_retries = agents.ModelSettings(retry=agents.ModelRetrySettings(max_retries=0))
        return replace(
            config,
            model=self._models.wrap(config.model),
            model_provider=DurableProvider(self._models, config.model_provider),
            model_settings=(config.model_settings or agents.ModelSettings()).resolve(no_retries),
            input_guardrails=config.input_guardrails and list(map(observed_guardrail, config.input_guardrails)),
            tracing_disabled=config.tracing_disabled or invocation_of("DurableRunner")[1].quiet or replaying(),
        )

    def _delegate(self, tool: FunctionTool) -> Any:
        """Returns an on_invoke_tool that runs a tool from Agent.as_tool as function code."""

        async def invoke(context: ToolContext[Any], arguments: str) -> Any:
            input = {"id": context.tool_call_id, "name": tool.name, "arguments": parse_object(arguments or "{}")}
            with tool_scope(), intercept(sub_agent := _SubAgent(self)), tool_calls().resumable_run(input) as run:
                tool_calls().start(context.tool_call_id, tool.name)
                await start_function_tool(self._steps, input)
                errors: list[Exception] = []
                observed = observe_errors(tool, errors) if is_forward_only() else tool
                output = await observed.on_invoke_tool(context, _recorded_arguments(tool, input, arguments))
                if sub_agent.error is not None:
                    raise sub_agent.error
                if errors and run.has_tool_effects() and not isinstance(errors[0], declared_errors_of(tool)):
                    run.has_result = False  # A model that received the error could repeat the effects.
                return output

        vars(invoke)["validate"] = functools.partial(sub_agent_arguments, tool)
        return invoke


def _recorded_arguments(tool: FunctionTool, input: Record, arguments: str) -> str:
    """Returns the JSON text that gives a sub-agent the values with which its call was approved or has first started.

    The framework validates that text, and has no hook for the validated values.
    """
    if (current := sub_agent_arguments(tool, arguments)) is None:
        return arguments
    approved = tool_calls().arguments.restore(input, lambda: current)
    wanted = tool_calls().pin_arguments(input, approved or current)
    for text in (arguments, json.dumps(wanted | json.loads(arguments or "{}")), json.dumps(wanted)):
        if sub_agent_arguments(tool, text) == wanted:
            return text
    if approved is not None or wanted != current or is_forward_only():
        refuse_changed_arguments(f"call {input['id']}", input, "its validators do not return the recorded values")
    return arguments


class _SubAgent:
    """An interceptor that makes the run inside Agent.as_tool durable."""

    def __init__(self, runs: Runs) -> None:
        self._runs = runs
        self.error: Exception | None = None  # a Pawl error or a bug, which the tool's error handler must not hide

    async def run(self, runner: Any, agent: Agent[Any], input: Any, options: Record) -> RunResult:
        with self._keep_error():
            return await self._runs.run(runner, agent, input, _detach_call(options))

    def stream(self, runner: Any, agent: Agent[Any], input: Any, options: Record) -> RunResultStreaming:
        with self._keep_error():
            result = self._runs.stream(runner, agent, input, _detach_call(options), "off")
        events = result.stream_events

        async def stream_events() -> AsyncIterator[agents.StreamEvent]:
            with self._keep_error():
                async for event in events():
                    yield event

        vars(result)["stream_events"] = stream_events
        return result

    @contextlib.contextmanager
    def _keep_error(self) -> Iterator[None]:
        try:
            yield
        except Exception as error:
            self.error = None if isinstance(error, _RUN_ERRORS) else error
            raise


def _detach_call(options: Record) -> Record:
    """Gives a sub-agent's context a copy of the parent's tool call.

    The framework caches an interrupted result until that call is garbage collected. A result that refers to the call
    itself would stay in memory, once for each replay.
    """
    if isinstance(context := options.get("context"), ToolContext) and context.tool_call is not None:
        context.tool_call = context.tool_call.model_copy()
    return options


class _Stream:
    """Replaces the methods of a streamed result, to record the run's end and to publish its withheld text."""

    def __init__(self, run: AgentRun, publication: Publication, result: RunResultStreaming) -> None:
        self._run, self._publication, self._result = run, publication, result
        self._events, self._cancel = result.stream_events, result.cancel
        self._canceled = self._abandoned = False
        self._machine, self._task = enter("DurableRunner").machine, result.run_loop_task
        self._watch()

    def cancel(self, *args: Any, **kwargs: Any) -> None:
        self._canceled = True
        self._cancel(*args, **kwargs)

    async def events(self) -> AsyncIterator[agents.StreamEvent]:
        source, self._abandoned = self._events(), False
        with _record_failure(self._run):
            while (event := await anext(source, None)) is not None:
                is_delta = event.type == "raw_response_event" and event.data.type in DELTAS
                earlier = _child_tasks() if is_delta and self._publication.withheld else None
                try:
                    yield event
                except GeneratorExit:
                    self._abandoned = True
                    self._watch()
                    raise
                if earlier is not None:  # A background check must finish while the reader can still stop the text.
                    for task in [task for task in _child_tasks() if task not in earlier]:
                        await asyncio.wait([task])
        if not self._canceled or self._result.final_output is not None or self._result.interruptions:
            _record_end(self._run, self._result)
        if not self._canceled:
            await self._publication.release(self._run, self._result.final_output)

    def _watch(self) -> None:
        """Records the end when the run's task finishes, because the function may stop reading the events."""
        branch = current_branch.get()  # The garbage collector can close a generator outside its function.
        if self._task is not None and branch is not None and branch.machine is self._machine:
            self._task.add_done_callback(self._on_done)

    def _on_done(self, task: asyncio.Task[Any]) -> None:
        if self._machine.stopping or self._run.ended or task.cancelled():
            return
        error = asyncio.Task.exception(task)  # The task's own method would count as a read by the function.
        if error is None and (self._result.final_output is not None or self._result.interruptions):
            _record_end(self._run, self._result)
        elif self._abandoned and not self._canceled:  # Otherwise the reader receives and records the error.
            self._run.fail(error or agents.AgentsException("the run has ended without an output"))


def _child_tasks() -> list[asyncio.Task[Any]]:
    branches = (promise.branch for promise in enter("DurableRunner").owned)
    return [branch.task for branch in branches if isinstance(branch, TaskBranch) and branch.task is not None]


def _publication(agent: Agent[Any], input: Any, config: RunConfig, mode: Mode | None) -> Publication:
    """Returns the publication of a streamed run. It reports live text that a guardrail could not stop."""
    advice = 'pass publish="checked" to publish the text after the checks'
    if is_forward_only():
        if mode is None:
            refuse_undeclared_stream(agent.name, "DurableRunner or run_streamed")
    elif mode in (None, "live") and (guardrails := output_guardrails(agent) + (config.output_guardrails or [])):
        warn_or_refuse(f"live tokens ahead of the output guardrail {guardrails[0].get_name()}", advice)
    elif mode is None:
        feature = "run_streamed without the publish option (a guardrail that reads the events cannot stop live tokens)"
        warn_or_refuse(feature, f'{advice}, or publish="live" if there are none')
    checks = [] if isinstance(input, RunState) else agent.input_guardrails + (config.input_guardrails or [])
    return Publication(mode or "live", checks)


@contextlib.contextmanager
def _activate(run: AgentRun, publication: Publication, options: Record) -> Iterator[None]:
    previous, previous_key = current_publication.get(), current_cache_key.get()
    current_cache_key.set(cache_key(options))
    current_publication.set(publication)
    try:
        with run.active(), intercept(None):
            yield
    finally:
        current_publication.set(previous)
        current_cache_key.set(previous_key)


def _record_end(run: AgentRun, result: RunResult | RunResultStreaming) -> None:
    for item in result.interruptions:
        input = {"id": item.call_id, "name": item.name, "arguments": parse_object(item.arguments or "{}")}
        validate = functools.partial(validated_arguments, item.agent.tools, item.qualified_name, item.arguments)
        tool_calls().require_approval(input, validate)
    if result.interruptions:
        run.pause([item.call_id or "" for item in result.interruptions])
    else:
        result.final_output = run.finish(result.final_output)


@contextlib.contextmanager
def _record_failure(run: AgentRun) -> Iterator[None]:
    try:
        with _unwrap_pawl_errors():
            yield
    except asyncio.CancelledError as error:
        note_sub_agent_error(error)
        raise
    except Exception as error:
        run.fail(error)
        raise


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
