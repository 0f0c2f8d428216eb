"""Limits the warnings about each step. When a database is down, thousands of attempts fail for the same reason."""

import threading

from pawl._threads import Engine, log

_MAX_LINES = 10
_PERIOD_SECONDS = 30.0


class StepLog:
    """Any thread may use it. Each step has its own limit, so that one that always fails does not hide the others."""

    def __init__(self, engine: Engine) -> None:
        self._engine = engine
        self._lock = threading.Lock()
        self._lines: dict[str, int] = {}  # requested in this period, by step
        self._warned: set[str] = set()

    def warn_once(self, function: str, message: str) -> bool:
        """Logs only the first message for each function, and reports whether this one was logged."""
        with self._lock:
            first = function not in self._warned
            self._warned.add(function)
        if first:
            log.warning("%s", message)
        return first

    def warn(self, step: str, message: str, *args: object, error: BaseException | None = None) -> None:
        with self._lock:
            if not self._lines:
                self._engine.post(self._engine.loop.call_later, _PERIOD_SECONDS, self.flush)
            lines = self._lines[step] = self._lines.get(step, 0) + 1
        if lines <= _MAX_LINES:
            log.warning(message, *args, exc_info=error)

    def flush(self) -> None:
        """Ends the period, and logs the number of suppressed lines."""
        with self._lock:
            counts, self._lines = self._lines, {}
        for step, lines in counts.items():
            if lines > _MAX_LINES:
                log.warning("suppressed %d further warnings about %s", lines - _MAX_LINES, step)
