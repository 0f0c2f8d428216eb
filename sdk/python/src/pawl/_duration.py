"""Durations, which the API accepts as seconds or as a timedelta."""

import math
from datetime import timedelta

Duration = float | timedelta

_MAX_MILLIS = 100 * 365 * 24 * 3600 * 1000


def to_seconds(duration: Duration) -> float:
    return duration.total_seconds() if isinstance(duration, timedelta) else duration


def to_millis(duration: Duration) -> int:
    """Rounds up, but ignores the error of floating-point numbers. The maximum is 100 years."""
    return math.ceil(round(min(max(to_seconds(duration) * 1000, 0), _MAX_MILLIS), 3))
