"""The compensations that have failed or did not run."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from types import EllipsisType
from typing import Self

from pawl.api.v1 import execution_pb2 as pb

_MAX_NUMBER = 2**32 - 1


@dataclass(frozen=True)
class RemainingCompensation:
    """A compensation that has failed or did not run.

    Attributes:
        number: Identifies it in `compensate`. No other compensation of the execution ever gets this number.
        name: The step or the definition that it runs.
        input: Its input as JSON, or empty if that exceeds 4 KiB.
        reason: Why it has failed or did not run.
        idempotency_key: The key of its failed attempts, or empty if it has not started.
        compensated_key: The idempotency key of the step that it undoes, or empty if the code has registered it.
        earlier_round: Whether the function has received new input since it was recorded.
        in_doubt: Whether a restart or a rerun may have repeated its work, which may be a duplicate or still valid.
    """

    number: int
    name: str
    input: str
    reason: str
    idempotency_key: str
    compensated_key: str
    earlier_round: bool
    in_doubt: bool

    @classmethod
    def _of(cls, c: pb.RemainingCompensation) -> Self:
        return cls(
            c.number, c.name, c.input, c.reason, c.idempotency_key, c.compensated_key, c.earlier_round, c.in_doubt
        )


def selection_request(
    execution_id: str, reason: str, build: str, run: Iterable[int] | EllipsisType, dismiss: Iterable[int] | EllipsisType
) -> pb.ResolveCompensationsRequest:
    """Returns the request for a selection, which must not be empty."""
    request = pb.ResolveCompensationsRequest(
        execution_id=execution_id,
        reason=reason,
        build=build,
        run=_numbers("run", run),
        dismiss=_numbers("dismiss", dismiss),
    )
    if not request.run and not request.dismiss:
        raise ValueError("run and dismiss are both empty; name at least one compensation by its number")
    return request


def _numbers(field: str, value: Iterable[int] | EllipsisType) -> list[int]:
    if isinstance(value, EllipsisType):
        return []
    numbers = list(value) if isinstance(value, Iterable) else [0]
    if not all(type(n) is int and 0 < n <= _MAX_NUMBER for n in numbers):
        raise ValueError(f"{field}: must be a list of the numbers that compensations() returns, not {value!r}")
    return numbers
