"""The warnings that a worker logs only once."""

import contextvars
import functools
from collections.abc import Iterable

from pawl._replay.records import STEP
from pawl._targets import is_remote
from pawl._threads import log

_MAX_WARNINGS = 1024  # Beyond this number, the least recent warning can be logged again.


@functools.lru_cache(_MAX_WARNINGS)
def warn_once(message: str) -> None:
    """Logs a warning, unless this process has already logged the same text."""
    contextvars.Context().run(log.warning, "%s", message)  # A replay discards the logs of its own context.


def warn_of_remote_declarations(steps: Iterable[str]) -> None:
    """Reports the served steps that the process also declares as remote steps."""
    if names := ", ".join(sorted(name for name in steps if is_remote(name, [STEP]))):
        warn_once(
            f"this program both serves and declares as remote: {names}; a remote call of such a step runs this "
            "program's own code, so rename or remove the own step if the call is meant for another service"
        )
