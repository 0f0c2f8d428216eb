"""Runs the framework's UI adapters, such as AG-UI, in a function, and relays their responses to an HTTP client."""

import asyncio
import contextlib
import itertools
import json
from collections.abc import AsyncGenerator
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from pydantic_ai.agent import AbstractAgent

from pawl._agents.steps import AgentSteps, Record, call_step, emit_delta
from pawl._client.execution import AsyncExecution
from pawl._duration import Duration, to_millis
from pawl._errors import Canceled
from pawl._replay.future import enter
from pawl._targets import Target
from pawl._worker.attempt import emit_async
from pawl.pydantic_ai._capability import agent_steps
from pawl.pydantic_ai._runs import ui_errors

if TYPE_CHECKING:  # Starlette is an optional dependency.
    from starlette.requests import Request
    from starlette.responses import Response

_HEADERS = ("accept", "content-type")  # Other headers may contain credentials.
_BODY, _END_OF_BATCH = "http.body", "http.batch"


@dataclass
class UIRequest:
    """The HTTP request of a chat frontend, which `ui_response` passes to a function.

    Attributes:
        body: The JSON body, or None if it is invalid.
        headers: The Accept and Content-Type headers.
    """

    body: Any
    headers: dict[str, str]

    async def dispatch(self, adapter: Any, /, *, agent: AbstractAgent[Any, Any], **options: Any) -> None:
        """In an async def function, runs the agent and publishes the response. It raises the error of a failed run.

        Args:
            adapter: A UI adapter class, such as `AGUIAdapter` or `VercelAIAdapter`.
            agent: An agent with `PawlDurability`.
            **options: Further arguments of the adapter's `dispatch_request`.
        """
        from starlette.requests import Request

        async def receive() -> Record:
            return {"type": "http.request", "body": json.dumps(self.body).encode()}

        headers = [(name.encode(), value.encode()) for name, value in self.headers.items()]
        request, steps = Request({"type": "http", "method": "POST", "headers": headers}, receive), agent_steps(agent)
        errors: list[Exception] = []
        token = ui_errors.set(errors)
        try:
            response = await adapter.dispatch_request(request, agent=agent, keepalive_interval=None, **options)
            await _publish_response(steps, response)
        finally:
            ui_errors.reset(token)
        if errors:
            raise errors[0]


async def _publish_response(steps: AgentSteps, response: Any) -> None:
    """Publishes the new events whenever the agent waits. One batch thus contains all events of a model response."""
    texts: list[str] = []
    ready = asyncio.Event()

    async def read() -> None:
        try:
            if not hasattr(response, "body_iterator"):
                texts.append(response.body.decode())
                return
            async for text in response.body_iterator:
                texts.append(text)
                ready.set()
        finally:
            ready.set()

    branch, reader = enter("an agent"), asyncio.create_task(read())
    head = {"status": response.status_code, "headers": dict(response.headers)}
    try:
        for number in itertools.count():
            await ready.wait()
            await branch.machine.run_others(branch)
            text, last = "".join(texts), reader.done()
            texts.clear()
            ready.clear()
            await _publish_batch(steps, text, {"number": number, "last": last, **({} if number else head)})
            if last:
                return await reader
    except Canceled:
        await reader  # The agent stops by itself, after its tools have registered their compensations.
        raise
    finally:
        reader.cancel()


async def _publish_batch(steps: AgentSteps, text: str, batch: Record) -> None:
    async def closure() -> Record:
        await emit_delta(_BODY, text)
        await emit_async({"type": _END_OF_BATCH, **batch})
        return {}

    await call_step(steps.io, closure, {"operation": "respond"})


async def ui_response(
    function: Target[..., Any], request: "Request", /, *args: Any, timeout: Duration = 600, **kwargs: Any
) -> "Response":
    """In a Starlette or FastAPI route, starts a function that calls `UIRequest.dispatch`, and returns its response.

    The execution continues if the client disconnects. The header Pawl-Execution-Id contains its id.

    Args:
        function: A function whose first parameter is a `UIRequest`. It also receives args and kwargs.
        request: The route's request.
        timeout: The longest wait for the next events, in seconds or as a timedelta.

    Raises:
        TimeoutError: The function has published nothing within the timeout.
        ExecutionFailed: The execution has failed before it responded.
    """
    from starlette.responses import StreamingResponse

    try:
        body = await request.json()
    except ValueError:
        body = None  # The adapter rejects it.
    headers = {name: request.headers[name] for name in _HEADERS if name in request.headers}
    execution = await function.start_async(UIRequest(body, headers), *args, **kwargs)
    batches = _read_batches(execution, to_millis(timeout) / 1000)
    first, head = await anext(batches)

    async def texts() -> AsyncGenerator[str]:
        async with contextlib.aclosing(batches):
            yield first
            async for text, _ in batches:
                yield text

    return StreamingResponse(texts(), head["status"], {**head["headers"], "Pawl-Execution-Id": execution.id})


async def _read_batches(execution: AsyncExecution[Any], timeout: float) -> AsyncGenerator[tuple[str, Record]]:
    """Yields each complete batch once, even if its step was retried."""
    texts: dict[str, str] = {}
    expected = 0
    async with contextlib.aclosing(execution.stream()) as chunks:
        while chunk := await asyncio.wait_for(anext(chunks, None), timeout):
            kind = chunk.data.get("type") if isinstance(chunk.data, dict) else None
            if kind == _BODY:
                texts[chunk.ref] = ("" if chunk.first else texts[chunk.ref]) + chunk.data["delta"]
            elif kind == _END_OF_BATCH and chunk.data["number"] == expected:
                expected += 1
                yield texts.pop(chunk.ref, ""), chunk.data
                if chunk.data["last"]:
                    return
    await execution.result()
    raise RuntimeError(
        f"execution {execution.id} has ended without a complete response; await UIRequest.dispatch in it"
    )
