"""Waits for the end of an execution, or for one of its state values."""

import time
from collections.abc import AsyncGenerator
from contextlib import aclosing, suppress
from typing import Any

from pawl._client.link import Link
from pawl._client.records import object_of
from pawl._duration import Duration, to_seconds
from pawl._errors import ClusterError
from pawl._transport.namespace import with_namespace_flag
from pawl._transport.nodes import Backoff
from pawl.api.v1 import execution_pb2 as pb

_POLL_SECONDS = 30  # Proxies close requests that are silent for a minute.
_LAST_POLL_SLACK_SECONDS = 1
_STALL_LOOKUP_SECONDS = 0.2  # The caller's timeout has already passed.


class Waiter:
    """Performs one wait, which continues across failovers. After the timeout, it raises TimeoutError."""

    def __init__(self, link: Link, id: str, position: str, timeout: Duration | None) -> None:
        self._link, self._id, self._position = link, id, position
        self._deadline = None if timeout is None else time.monotonic() + to_seconds(timeout)

    async def until_end(self, refs: tuple[str, ...]) -> pb.WaitExecutionResponse:
        """Returns when the execution, or a task with one of the reference names, has ended."""
        request = pb.WaitExecutionRequest(execution_id=self._id, at_least=self._position, until_refs=refs)
        deadline, backoff = self._deadline, Backoff(0.005, 1)
        latest = pb.Execution()
        while True:
            began = time.monotonic()
            left = None if deadline is None else max(deadline - began, 0.001)
            request.timeout_millis = int(1000 * min(left or _POLL_SECONDS, _POLL_SECONDS))
            try:
                response: pb.WaitExecutionResponse = await self._link.call(
                    request, left and left + _LAST_POLL_SLACK_SECONDS
                )
                if response.ended or response.HasField("reached"):
                    return response
                latest = response.execution
            except ClusterError as error:
                if not error.temporary:
                    raise
            except TimeoutError:
                pass
            if deadline is not None and time.monotonic() >= deadline:
                raise self._timeout("is still open", latest)
            if time.monotonic() - began < _POLL_SECONDS / 2:  # A node that is shutting down responds at once.
                await self._link.sleep(backoff.next())

    async def until_state(self, name: str) -> tuple[Any, pb.Execution]:
        """Returns the value and the execution. The value is None if the execution has ended without it."""
        latest = pb.Execution()
        with suppress(TimeoutError):
            async with aclosing(self._state_versions()) as versions:
                async for latest in versions:
                    value = object_of(latest.variables).get(name)
                    if value is not None or latest.status not in (pb.Execution.RUNNING, pb.Execution.PAUSED):
                        return value, latest
        with suppress(ClusterError, TimeoutError):  # A watch does not report every stall.
            request = pb.WaitExecutionRequest(execution_id=self._id, timeout_millis=1)
            latest = (await self._link.call(request, _STALL_LOOKUP_SECONDS)).execution
        raise self._timeout(f"has no state value {name!r}", latest)

    async def _state_versions(self) -> AsyncGenerator[pb.Execution, None]:
        """Yields the execution now, and whenever its state may have changed. A watch does not carry the values."""
        yield (execution := await self._read())
        request = pb.WatchExecutionRequest(execution_id=self._id, at_least=self._position)
        async with aclosing(self._link.follow(lambda: request, self._deadline)) as messages:
            async for message in messages:
                if _may_change_state(message, execution.function):
                    yield await self._read()

    async def _read(self) -> pb.Execution:
        """Returns the execution. It retries during an outage, and raises TimeoutError after the deadline."""
        deadline = self._deadline
        request, backoff = pb.GetExecutionRequest(execution_id=self._id), Backoff(0.005, 1)
        while True:
            limit = None if deadline is None else max(deadline - time.monotonic(), _LAST_POLL_SLACK_SECONDS)
            try:
                response: pb.GetExecutionResponse = await self._link.call(request, limit)
                return response.execution
            except ClusterError as error:
                if not error.temporary:
                    raise
            await self._link.sleep(backoff.next(), deadline)

    def _timeout(self, problem: str, latest: pb.Execution) -> TimeoutError:
        """Returns the error of a wait that has timed out. latest is the last state that the wait has seen."""
        reason = (latest.stall_reason or "a call is parked") if latest.stalled else latest.blocking_stall
        advice = with_namespace_flag(f"run `pawl execution why {self._id}`", self._link.settings.namespace)
        stall = reason and f"; the execution is stalled: {reason}; {advice}"
        error = TimeoutError(f"execution {self._id} {problem} after the timeout{stall}")
        vars(error)["stall_reason"] = reason
        return error


def _may_change_state(message: pb.WatchExecutionResponse, function: bool) -> bool:
    """Skips the steps of a function, so that a large batch does not cause a read for each result."""
    if message.ended or message.HasField("execution"):
        return True
    return any(
        not change.task_id or (change.kind == "task_completed" and (not function or change.ref.startswith("state")))
        for change in message.changes
    )
