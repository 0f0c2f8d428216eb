"""Intercepts the runs that tools start through agents.Runner. All other runs pass through unchanged."""

import contextlib
import contextvars
import threading
from collections.abc import Iterator
from typing import Any, Protocol

import agents
from agents import Agent, RunResult, RunResultStreaming, Usage
from agents.run import AgentRunner, get_default_agent_runner, set_default_agent_runner

from pawl._agents.sub_agent_keys import without_key


class Interceptor(Protocol):
    """Handles a run in place of the framework's runner, which it receives as its first argument."""

    async def run(self, runner: Any, agent: Agent[Any], input: Any, options: dict[str, Any]) -> RunResult: ...

    def stream(self, runner: Any, agent: Agent[Any], input: Any, options: dict[str, Any]) -> RunResultStreaming: ...


_interceptor: contextvars.ContextVar[Interceptor | None] = contextvars.ContextVar("pawl.interceptor", default=None)
_installation = threading.Lock()


@contextlib.contextmanager
def intercept(interceptor: Interceptor | None) -> Iterator[None]:
    """Passes the runs that start in this block, or in its tasks, to the interceptor. None turns interception off."""
    with _installation:  # The application may replace the default runner at any time.
        if interceptor is not None and not isinstance(runner := get_default_agent_runner(), _InterceptingRunner):
            set_default_agent_runner(_InterceptingRunner(runner))
    previous = _interceptor.get()
    _interceptor.set(interceptor)
    try:
        yield
    finally:
        _interceptor.set(previous)


class _InterceptingRunner(AgentRunner):
    def __init__(self, inner: AgentRunner) -> None:
        self._inner = inner

    def run(self, starting_agent: Agent[Any], input: Any, **options: Any) -> Any:
        if (interceptor := _interceptor.get()) is None:
            return self._inner.run(starting_agent, input, **options)
        return interceptor.run(self._inner, starting_agent, input, options)

    def run_streamed(self, starting_agent: Agent[Any], input: Any, **options: Any) -> RunResultStreaming:
        if (interceptor := _interceptor.get()) is None:
            return self._inner.run_streamed(starting_agent, input, **options)
        return interceptor.stream(self._inner, starting_agent, input, options)

    def run_sync(self, starting_agent: Agent[Any], input: Any, **options: Any) -> RunResult:
        if _interceptor.get() is None:
            return self._inner.run_sync(starting_agent, input, **options)
        return super().run_sync(starting_agent, input, **options)  # It calls self.run.


class TokenMeter:
    """An interceptor that counts the tokens of the agents that run inside a tool step."""

    def __init__(self) -> None:
        self._runs: list[RunResult | RunResultStreaming | agents.RunErrorDetails] = []

    async def run(self, runner: Any, agent: Agent[Any], input: Any, options: dict[str, Any]) -> RunResult:
        try:
            with without_key():
                result: RunResult = await runner.run(agent, input, **options)
        except agents.AgentsException as error:
            self._runs += [error.run_data] if error.run_data else []
            raise
        self._runs.append(result)
        return result

    def stream(self, runner: Any, agent: Agent[Any], input: Any, options: dict[str, Any]) -> RunResultStreaming:
        with without_key():
            result: RunResultStreaming = runner.run_streamed(agent, input, **options)
        self._runs.append(result)
        return result

    def usage(self) -> Usage:
        """Returns the total. It counts each response once, although a resumed run also lists the earlier responses."""
        total = Usage()
        for response in {id(response): response for run in self._runs for response in run.raw_responses}.values():
            total.add(response.usage)
        return total
