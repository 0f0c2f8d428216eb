"""Runs a worker until it is idle or its deadline is near. Everything here runs on the I/O thread."""

from __future__ import annotations

import asyncio
import os
import time
from collections.abc import Callable

from pawl._serverless.request import WakeError
from pawl._threads import log
from pawl._worker.worker import Service

CONNECT_SECONDS = 10.0
UNREACHABLE = "the worker cannot connect to the cluster; check PAWL_ADDR, its token, and that the route supports HTTP/2"
_IDLE_SECONDS = 2.0
_POLL_SECONDS = 0.05
_MAX_MARGIN_SECONDS = 5.0

_active: set[Invocation] = set()


def check_process() -> None:
    """Raises WakeError if the process must not start another worker."""
    if any(invocation.stuck for invocation in _active):
        raise WakeError(503, "the process is about to exit, because a step has ignored its cancellation")


class Invocation:
    """Holds the deadlines of one request. It raises WakeError if the step budget leaves no time to accept tasks."""

    def __init__(self, duration: float, step_budget: float | None) -> None:
        margin = min(duration / 4, _MAX_MARGIN_SECONDS)
        usable = duration - margin
        budget = usable / 2 if step_budget is None else step_budget
        if usable - budget < 1:
            problem = f"a step budget of {budget:.1f}s does not fit into an invocation of {duration:.1f}s"
            raise WakeError(500, f"{problem}; raise the timeout or lower step_budget")
        self.stuck = False
        self._interrupt_at = time.monotonic() + usable
        self._drain_at = self._interrupt_at - budget
        self._grace = margin * 0.75

    async def run(self, service: Service, disconnected: Callable[[], bool]) -> int:
        """Returns the worker's progress once no step is running. It ends the process if a step does not stop."""
        _active.add(self)
        try:
            await self._serve(service, disconnected)
            service.request_stop()
            await self._drain(service)
        finally:
            _active.remove(self)
            _exit_if_all_stuck()  # The response would let the platform freeze the process.
        if not service.ended.done():
            service.kill()
            raise WakeError(503, "the cluster did not acknowledge the last results before the deadline")
        service.ended.result()
        if not service.work_stream.connected:
            raise WakeError(503, UNREACHABLE)
        return service.work_stream.progress

    async def _serve(self, service: Service, disconnected: Callable[[], bool]) -> None:
        idle_at, seen = time.monotonic() + CONNECT_SECONDS, (False, 0)
        while not (service.ended.done() or disconnected() or any(other.stuck for other in _active)):
            now, stream = time.monotonic(), service.work_stream
            if seen != (seen := (stream.connected, stream.progress)):
                idle_at = now + _IDLE_SECONDS
            if now >= self._drain_at or (now >= idle_at and not stream.busy):
                return
            await asyncio.sleep(_POLL_SECONDS)

    async def _drain(self, service: Service) -> None:
        stream, give_up_at = service.work_stream, 0.0
        while stream.running_steps or not service.ended.done():
            if (now := time.monotonic()) >= self._interrupt_at:
                give_up_at = give_up_at or now + self._grace
                for job in stream.running_steps.copy():
                    job.attempt._expired = True
                    job.stop(lost=False)
                if self.stuck and not stream.running_steps:  # The step has ended after all, and must report.
                    self.stuck, give_up_at = False, now + self._grace
                elif now >= give_up_at:
                    if not stream.running_steps:
                        return
                    if not self.stuck:
                        names = ", ".join(sorted({job.attempt.step for job in stream.running_steps.copy()}))
                        log.error(
                            "steps did not stop at the end of the invocation; the process must exit: %s. "
                            "Save checkpoints in long steps, or raise step_budget, max_duration "
                            "and the platform's timeout",
                            names,
                        )
                    self.stuck = True
                    _exit_if_all_stuck()
            await asyncio.sleep(_POLL_SECONDS)


def _exit_if_all_stuck() -> None:
    """A stuck step keeps its lease until the exit, so it cannot run after its retry or its compensation."""
    if _active and all(invocation.stuck for invocation in _active):
        os._exit(1)
