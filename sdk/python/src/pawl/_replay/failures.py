"""Distinguishes bugs from the errors that end a function, and finds the failed calls that have caused an exception."""

from collections.abc import Iterable

from pawl._errors import BadSignal, CallError, Canceled, Terminal
from pawl._replay.scope import Fork

# The attribute of an exception that lists the errors of each batch in which it has ended an item.
_BATCHES = "_pawl_batches"
_MAX_CAUSES = 32

terminal_classes: set[type[Exception]] = set()  # from pawl.terminal_errors


class Continue(BaseException):
    """Carries the new input from continue_with to the top of the function."""


def terminal_cause(error: BaseException, depth: int = 0) -> BaseException | None:
    """Returns the error that ends the function, or None if error is or contains a bug. It follows `raise ... from`."""
    if isinstance(error, BaseExceptionGroup):
        causes = [terminal_cause(inner, depth + 1) for inner in error.exceptions]
        return None if None in causes else next((c for c in causes if isinstance(c, Canceled)), causes[0])
    if isinstance(error, CallError | Terminal | Continue) or (isinstance(error, BadSignal) and error._ref):
        return error
    cause = terminal_cause(error.__cause__, depth + 1) if error.__cause__ and depth < _MAX_CAUSES else None
    return error if cause is None and isinstance(error, tuple(terminal_classes)) else cause


def link_to_batch(error: BaseException, batch: Fork) -> None:
    """Links the error of an item to those of the other items, because the code receives only one of them."""
    if batch.errors is not None:
        batch.errors.append(error)
        vars(error).setdefault(_BATCHES, []).append(batch.errors)


def failed_calls(errors: Iterable[BaseException], siblings: bool = True) -> list[CallError]:
    """Returns the errors of calls, oldest first. It follows `raise ... from`, groups and optionally batches."""
    found: dict[str, CallError] = {}
    visited: set[int] = set()
    pending: list[BaseException | list[BaseException] | None] = [*errors]
    while pending:
        if (item := pending.pop()) is None or id(item) in visited:
            continue
        visited.add(id(item))
        if isinstance(item, list):
            pending += item
            continue
        if siblings:
            pending += vars(item).get(_BATCHES, ())
        if isinstance(item, BaseExceptionGroup):
            pending += item.exceptions
        elif not isinstance(item, CallError):
            pending.append(item.__cause__)
        elif not isinstance(item, Canceled):
            found[item.ref] = item
    return sorted(found.values(), key=lambda error: error._entry)


def newest_failure(error: BaseException) -> int:
    """Returns the journal entry of the newest failed call that has caused the error, or 0."""
    calls = failed_calls([error], siblings=False)
    return calls[-1]._entry if calls else 0
