"""Finds the failed calls behind an exception, so that one retry repeats all of them."""

from collections.abc import Iterable

from pawl._errors import CallError, Canceled
from pawl._replay.scope import Fork

# The attribute of an exception that lists the errors of each batch in which it has ended an item.
_BATCHES = "_pawl_batches"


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
