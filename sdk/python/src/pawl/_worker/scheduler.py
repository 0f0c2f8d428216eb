"""Runs the functions that are ready one after another, because threads that compete for the GIL waste CPU time.

A thread that is woken while another one holds the GIL goes to sleep again, and must be woken a second time. The
scheduler therefore wakes a thread only when the previous one is about to block.
"""

import functools
import time
from collections import deque
from collections.abc import Callable

from pawl._threads import Mailbox, run_in_thread

# If a function has waited this long, an earlier one blocks or computes. All waiting functions then start at once.
_LATE_SECONDS = 0.02
# The I/O thread is woken after this many turns, so that the cluster can work while the remaining functions run.
_MAX_DEFERRED = 32

# Runs a function until it waits, or wakes the thread that does so. It must not raise an exception.
Turn = Callable[[], object]
_Queue = deque[tuple[Turn, float]]  # with the time of each submission


class Scheduler:
    """The run queues of one worker. While a queue is not empty, a call of _start or _check_delay is scheduled."""

    def __init__(self, engine: Mailbox) -> None:
        self._engine = engine
        self._inline: _Queue = deque()  # These turns run the function's code, so they need a pool thread.
        self._wakeups: _Queue = deque()  # These turns wake the function's own thread.
        self._checking = False

    def submit(self, turn: Turn, inline: bool) -> None:
        """Queues a turn. Only the I/O thread may call it."""
        queue = self._inline if inline else self._wakeups
        queue.append((turn, time.monotonic()))
        if len(queue) == 1:
            self._engine.after_batch(self._start)

    def end_turn(self, callback: Callable[[], object]) -> None:
        """Posts a callback to the I/O thread, and wakes the next function. The caller must be about to block."""
        if self._engine.defer(callback) >= _MAX_DEFERRED or not (self._inline or self._wakeups):
            self._engine.wake()
        if self._wakeups and (turn := _pop(self._wakeups)):
            turn()

    def _start(self) -> None:
        if turn := _pop(self._inline):
            run_in_thread(functools.partial(self._run_inline, turn))
        if self._wakeups and (turn := _pop(self._wakeups)):
            turn()
        if self._checking:
            return
        if self._inline or self._wakeups:
            self._check_delay()
        else:
            self._engine.wake()

    def _run_inline(self, turn: Turn | None) -> None:
        while turn is not None:
            turn()
            turn = _pop(self._inline)

    def _check_delay(self) -> None:
        """Starts the turns that are late, and the deferred callbacks, which must not wait for a slow function."""
        now = time.monotonic()
        oldest = min(_oldest(self._inline, now), _oldest(self._wakeups, now))
        if now - oldest >= _LATE_SECONDS:
            while turn := _pop(self._inline):
                run_in_thread(turn)
            while turn := _pop(self._wakeups):
                turn()
        self._checking = bool(self._inline or self._wakeups)
        if self._checking:
            self._engine.loop.call_later(oldest + _LATE_SECONDS - now, self._check_delay)
        self._engine.wake()


def _pop(queue: _Queue) -> Turn | None:
    try:
        return queue.popleft()[0]
    except IndexError:  # Another thread may empty the queue at any time.
        return None


def _oldest(queue: _Queue, now: float) -> float:
    try:
        return queue[0][1]
    except IndexError:
        return now
