"""The retries and timeouts that a step declares. The cluster stores them as the step's default task type."""

import math
from dataclasses import KW_ONLY, dataclass
from typing import Literal

from pawl._duration import Duration, whole_seconds
from pawl.api.v1.function_pb2 import StepDefaults

_BACKOFFS = {"exponential": StepDefaults.EXPONENTIAL, "linear": StepDefaults.LINEAR, "fixed": StepDefaults.FIXED}


@dataclass(frozen=True)
class Retries:
    """The retry policy of a step, as in `@pawl.step(retries=pawl.Retries(delay=2, max_delay=300))`.

    Attributes:
        count: The number of attempts after the first. 0 turns retries off. Without a count, the step keeps the
            default limit of `step`, so a forward-only function retries it for 23 hours.
        delay: The delay before the first retry. The default is 1 second.
        max_delay: The longest delay. The default is 60 seconds.
        backoff: How the delay grows. The default is "exponential", which doubles it.
    """

    count: int | None = None
    _: KW_ONLY
    delay: Duration | None = None
    max_delay: Duration | None = None
    backoff: Literal["exponential", "linear", "fixed"] | None = None


def step_defaults(retries: int | Retries | None, **timeouts: Duration | None) -> StepDefaults:
    """Returns the options of a step as a message without a name. Raises ValueError for an invalid option."""
    defaults = StepDefaults()
    for name, timeout in timeouts.items():
        if timeout is not None:
            setattr(defaults, f"{name}_seconds", whole_seconds(name, timeout, minimum=1))
    if retries is None:
        return defaults
    policy = retries if isinstance(retries, Retries) else Retries(retries)
    if policy.count is not None:
        if type(policy.count) is not int or not 0 <= policy.count < 2**31:
            raise ValueError(f"retries is {policy.count!r}; use an integer of at least 0, or pawl.Retries")
        defaults.retries = policy.count
    if policy.delay is not None:
        defaults.retry_delay_seconds = whole_seconds("delay", policy.delay, minimum=0)
    if policy.max_delay is not None:
        minimum = max(defaults.retry_delay_seconds, 1)
        defaults.max_retry_delay_seconds = whole_seconds("max_delay", policy.max_delay, minimum)
    if policy.backoff is not None:
        if policy.backoff not in _BACKOFFS:
            raise ValueError(f"backoff is {policy.backoff!r}; the allowed values are {', '.join(_BACKOFFS)}")
        defaults.backoff = _BACKOFFS[policy.backoff]
    return defaults


def shortest_timeout(defaults: StepDefaults) -> float:
    """Returns the shortest timeout in seconds, or infinity if the step declares none."""
    timeouts = defaults.timeout_seconds, defaults.total_timeout_seconds, defaults.progress_timeout_seconds
    return min((seconds for seconds in timeouts if seconds), default=math.inf)
