"""Passes steps from the I/O thread to their thread or event loop, and takes back those that do not start."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING

from pawl._threads import Mailbox, run_in_thread

if TYPE_CHECKING:
    from pawl._worker.job import Job

# A task that has not started after this time, or after a third of its timeout, returns to its queue.
RETURN_SECONDS = 3.0
# After this wait, a task may have reached a timeout that only the cluster knows. No timeout is below one second.
LATE_SECONDS = 0.75
# A step does not start this close to its timeout. The remaining time lets its return reach the cluster.
_MARGIN_SECONDS = 0.3
# This is shorter, so that the node has stopped dispatching before the first tasks return.
_BLOCKED_SECONDS = 2.0
_MAX_QUICK_RETURNS = 3
_MAX_PATIENCE_SECONDS = 600.0
_MAX_REMEMBERED = 4096  # returned tasks


class Handover:
    """Decides whether a step starts or returns to its queue. Only `claim` and `loop_for` are for other threads.

    Both sides remove the job from one dict, which is atomic, so a returned step can never start. Blocks are measured
    in calls of `check`, so a freeze of the whole process does not count. Timeouts use the clock, as in the cluster.
    """

    def __init__(self, step_loop: Callable[[], Mailbox], async_steps: Iterable[str]) -> None:
        self.watched_loop: Mailbox | None = None
        self.blocked_steps: frozenset[str] = frozenset()  # They need the event loop, which is blocked.
        self._step_loop = step_loop
        self._loop_steps = set(async_steps)  # It also gets the def steps that have needed the loop.
        self._unstarted: dict[Job, bool] = {}  # The value is true if the job waits for a thread.
        self._returned: dict[str, int] = {}  # the number of returns by task id, oldest first
        self._loop_probe, self._pool_probe = _Probe(), _Probe()
        self._longest_block = 0.0

    @property
    def lacks_threads(self) -> bool:
        """Reports whether the process cannot start a thread, which stops all tasks."""
        return self._pool_probe.pending

    @property
    def blocked_seconds(self) -> float:
        """Returns how long some tasks have been unable to start, or 0."""
        if self.lacks_threads:
            return RETURN_SECONDS + self._pool_probe.seconds
        return max(self._loop_probe.seconds, LATE_SECONDS) if self.blocked_steps else 0

    def offer(self, job: Job, needs_thread: bool) -> None:
        self._unstarted[job] = needs_thread

    def claim(self, job: Job) -> bool:
        """Reports whether the caller may start the step. It must be called before any code of the step runs."""
        if job.lost or time.monotonic() - job.since >= job.timeout - _MARGIN_SECONDS:
            return False  # `take_expired` returns the job.
        return self._unstarted.pop(job, None) is not None

    def unstarted(self) -> list[Job]:
        return list(self._unstarted.copy())

    def loop_for(self, step: str) -> Mailbox:
        """Returns the event loop for steps, and notes that this step depends on it."""
        self._loop_steps.add(step)
        mailbox = self.watched_loop = self._step_loop()
        return mailbox

    def check(self, interval: float) -> None:
        """Lets an interval pass."""
        self._check_loop(interval)
        self._pool_probe.seconds += interval
        for job in self.unstarted():
            job.waited += interval

    def take_expired(self, now: float) -> list[Job]:
        """Returns the jobs that must go back to their queues. Their steps can no longer start."""
        taken = []
        for job in self.unstarted():
            if (job.lost or self._expired(job, now)) and (needs_thread := self._unstarted.pop(job, None)) is not None:
                taken.append(job)
                if job.lost:
                    continue
                self._remember(job)
                if not needs_thread:
                    self._suspect_loop()
                elif not self._pool_probe.pending:
                    run_in_thread(self._pool_probe.start())
        return taken

    def _suspect_loop(self) -> None:
        """Reports a block early, because the node would otherwise dispatch a returned step to this worker again."""
        if (mailbox := self.watched_loop) is not None and not mailbox.loop.is_closed():
            if not self._loop_probe.pending:
                self._probe_loop(mailbox)
            self._loop_probe.suspected, self.blocked_steps = True, frozenset(self._loop_steps.copy())

    def _probe_loop(self, mailbox: Mailbox) -> None:
        self._longest_block = max(self._longest_block, self._loop_probe.seconds)
        mailbox.post(self._loop_probe.start())

    def _check_loop(self, interval: float) -> None:
        probe, mailbox = self._loop_probe, self.watched_loop
        if mailbox is None or mailbox.loop.is_closed():
            self._loop_probe = probe = _Probe()
        elif probe.pending:
            probe.seconds += interval
        else:
            self._probe_loop(mailbox)
        blocked = probe.suspected or probe.seconds >= _BLOCKED_SECONDS
        self.blocked_steps = frozenset(self._loop_steps.copy() if blocked else ())

    def _expired(self, job: Job, now: float) -> bool:
        """A task that keeps coming back has no other worker. It waits longer, so regular blocks cannot starve it."""
        if self._returned.get(job.attempt.task_id, 0) < _MAX_QUICK_RETURNS:
            return has_waited_too_long(job, now)
        limit = min(max(2 * self._longest_block, RETURN_SECONDS), _MAX_PATIENCE_SECONDS)
        return job.waited > limit or now - job.since >= 2 * job.timeout / 3

    def _remember(self, job: Job) -> None:
        self._returned[job.attempt.task_id] = self._returned.get(job.attempt.task_id, 0) + 1
        if len(self._returned) > _MAX_REMEMBERED:
            del self._returned[next(iter(self._returned))]


def has_waited_too_long(job: Job, now: float) -> bool:
    return job.waited > RETURN_SECONDS or now - job.since >= job.timeout / 3


class _Probe:
    """A callback that shows whether an event loop or the thread pool runs new work."""

    def __init__(self) -> None:
        self.pending = False
        self.suspected = False  # A step has been returned since the probe started.
        self.seconds = 0.0

    def start(self) -> Callable[[], None]:
        self.pending, self.suspected, self.seconds = True, False, 0
        return self._answer

    def _answer(self) -> None:
        self.pending = False
