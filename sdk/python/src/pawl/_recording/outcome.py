"""The outcome of a replay."""

from dataclasses import dataclass, field
from typing import Any, Literal

Status = Literal["completed", "failed", "canceled", "continued", "waiting", "stalled"]


@dataclass(frozen=True)
class ReplayCall:
    """A call that has no record.

    Attributes:
        ref: The reference name that the call would get.
        name: The name of the step, task type, child or signal.
        input: The arguments as plain JSON.
    """

    ref: str
    name: str
    input: Any


@dataclass
class Replay:
    """The outcome of `pawl.replay`.

    Attributes:
        status: How the function has ended. "waiting" means that it needs a result that the recording lacks.
        result: The function's result if it has completed, and otherwise None.
        reason: The reason for a failure or a stall.
        error: The exception that has stalled the function, with its traceback, or None.
        new_calls: The effects, waits, replies and compensations that have no record. None of them has run.
        differences: One description for each difference from the recording. A stall comes first.
    """

    status: Status
    result: Any = None
    reason: str = ""
    error: BaseException | None = None
    new_calls: list[ReplayCall] = field(default_factory=list)
    differences: list[str] = field(default_factory=list)

    def assert_same(self) -> None:
        """Checks that the function has made the recorded calls and reached the recorded outcome.

        Raises:
            AssertionError: The function has stalled, an effect is new or unused, or arguments or the outcome have
                changed outside the masked paths. The message describes the first difference.
        """
        __tracebackhide__ = True  # pytest shows the caller instead.
        if self.differences:
            more = f" (and {len(self.differences) - 1} more)" if len(self.differences) > 1 else ""
            raise AssertionError(f"the replay differs from the recording: {self.differences[0]}{more}") from self.error
