"""Warns if function code reads the system clock, uses the network or draws a random value. It replaces no object.

A profile function observes the calls on the function's own thread. That makes the code several times slower, so each
function has a budget of events.

A read of the clock stalls a forward-only execution. That must not depend on the budget, so a function has no limit if
it may bypass the guards of clock.py.
"""

import contextvars
import sys
import threading
import time
from collections import deque
from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import partial
from types import FrameType
from typing import Any

from pawl._replay.branches import current_branch
from pawl._replay.clock import reaches_unguarded_clock
from pawl._replay.hidden_clocks import CONSTRUCTORS, check_constructor, check_input_types, check_validator
from pawl._replay.invocation import Code
from pawl._replay.machine import Machine
from pawl._replay.nondeterminism import (
    DATE_METHODS,
    SOURCE_NAMES,
    TIME_CONVERSIONS,
    TIME_FUNCTIONS,
    Source,
    Use,
    find_use,
    omits_time,
    source_of,
)
from pawl._threads import log

# An event is a call or a return. A worker spends about 10 ms on each function in each period.
WORKER_EVENTS = 20_000
TEST_EVENTS = 1_000_000
_PERIOD_SECONDS = 600
# Since Python 3.12, setting a profile function instruments all running code again.
_EVENTS_PER_START = 200
_EVENTS_PER_STACK_WALK = 20
_MAX_LOCATIONS = 100

# The sources that are written in Python, by the names of their functions and modules.
_PYTHON_SOURCES = {
    "send": ("ssl", Source.NETWORK),
    **dict.fromkeys((*DATE_METHODS, *(f"fake_{name}" for name in TIME_FUNCTIONS)), ("freezegun.api", Source.CLOCK)),
}

# pytest hides the log of a test that passes, so the plugin takes the warnings from here.
recent_warnings: deque[str] = deque(maxlen=_MAX_LOCATIONS)


class Samplers:
    """The samplers of a worker, a sandbox or a check. They log one warning for each source line."""

    def __init__(self, events: int, replays: bool = False, watches_cancellations: bool = False) -> None:
        self._events, self._replays, self._watches_cancellations = events, replays, watches_cancellations
        self._samplers: dict[str, Sampler] = {}  # by queue
        self._lock = threading.Lock()
        self._locations: set[str] = set()

    def attach(self, functions: Mapping[str, Code]) -> dict[str, Code]:
        """Returns copies of the functions with their samplers."""
        return {queue: self._attach(queue, code) for queue, code in functions.items()}

    def _attach(self, queue: str, code: Code) -> Code:
        warn = partial(self._warn, code.name)
        if queue not in self._samplers:
            self._samplers[queue] = Sampler(self._events, self._replays, lambda use: warn(use.location, str(use)))
            if code.forward_only and reaches_unguarded_clock(code):
                self._samplers[queue].remove_limit()
            if code.forward_only and code.warn is None:  # Otherwise the sandbox's worker has checked the input.
                check_input_types(replace(code, warn=warn))
        sampler = self._samplers[queue]
        return replace(code, sampler=sampler, warn=warn, watches_cancellations=self._watches_cancellations)

    def _warn(self, function: str, location: str, text: str) -> None:
        with self._lock:
            if location in self._locations or len(self._locations) >= _MAX_LOCATIONS:
                return
            self._locations.add(location)
        recent_warnings.append(message := f"{function}: {text}")
        contextvars.Context().run(log.warning, "%s", message)  # The function's context would silence it in a replay.


class Sampler:
    """Observes the runs of one function. Concurrent runs share the budget, which is therefore approximate."""

    def __init__(self, events: int, replays: bool, on_clock: Callable[[Use], None] | None = None) -> None:
        """If replays is false, the sampler skips code that has run before."""
        self._events, self._replays, self._on_clock = events, replays, on_clock
        self._remaining, self._period_start = events, time.monotonic()
        self._profile = self._observe  # Each lookup of a method would return another object.

    def remove_limit(self) -> None:
        self._events, self._remaining, self._replays = sys.maxsize, sys.maxsize, True

    def has_budget(self) -> bool:
        if self._remaining <= 0 and (now := time.monotonic()) - self._period_start >= _PERIOD_SECONDS:
            self._remaining, self._period_start = self._events, now
        return self._remaining > 0

    def start(self, machine: Machine) -> None:
        if self._remaining <= 0 or machine.stopping or (machine.replaying and not self._replays):
            return
        if sys.getprofile() is None and threading.getprofile() is None:  # A profiler has priority.
            self._remaining -= _EVENTS_PER_START
            sys.setprofile(self._profile)

    def stop(self) -> None:
        if sys.getprofile() is self._profile:
            sys.setprofile(None)

    def _observe(self, frame: FrameType, event: str, function: Any) -> None:
        self._remaining -= 1
        if self._remaining < 0:
            sys.setprofile(None)
        elif event == "c_call":
            name = getattr(function, "__name__", "")
            if name in SOURCE_NAMES and (source := source_of(function)) is not None:
                self._report(source, frame)
            elif name in TIME_CONVERSIONS and omits_time(function, frame):
                self._report(Source.CLOCK, frame)
        elif event == "call" and frame.f_code.co_name in _PYTHON_SOURCES:
            module, source = _PYTHON_SOURCES[frame.f_code.co_name]
            if frame.f_globals.get("__name__") == module and frame.f_back is not None:
                self._report(source, frame.f_back)
        elif event == "return" and frame.f_code.co_name in CONSTRUCTORS:
            try:  # noqa: SIM105
                check_constructor(frame, function)  # For this event, the third argument is the result.
            except Exception:  # The function would receive the exception.
                pass

    def _report(self, source: Source, caller: FrameType) -> None:
        self._remaining -= _EVENTS_PER_STACK_WALK
        try:
            if (branch := current_branch.get()) is None:
                return
            if (use := find_use(source, caller)) is None:
                if source is Source.CLOCK:
                    check_validator(caller)
                return
            if source is not Source.CLOCK:
                branch.machine.warnings.add(str(use))
            elif branch.machine.forward_only:
                self.remove_limit()
                branch.machine.stall(str(use))
            elif self._on_clock is not None:  # The warnings of a machine would keep its execution on its build.
                self._on_clock(use)
        except Exception:  # The function would receive the exception, for example from a log handler.
            self._remaining = 0
