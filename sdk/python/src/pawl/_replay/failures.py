"""Distinguishes bugs from the errors that end a function, and finds the failed calls that have caused an exception."""

from collections.abc import Iterable

from pawl._errors import BadSignal, CallError, Canceled, Defect, Dropped, Terminal
from pawl._replay.records import Record
from pawl._replay.scope import Fork

# The attribute of an exception that lists the errors of each batch in which it has ended an item.
_BATCHES = "_pawl_batches"
# The attribute of an exception that lists the effects which were called while it was in flight.
CLEANUP_CALLS = "_pawl_cleanup_calls"
# The attribute of an error that an agent's tool has declared. It is not a bug, even if its class is KeyError.
DECLARED = "_pawl_declared"
BOOKKEEPING = (_BATCHES, CLEANUP_CALLS, DECLARED)
_MAX_CAUSES = 32

# A forward-only execution makes no call while it handles one of these errors, because they are nearly always bugs.
PROGRAMMING_ERRORS = (NameError, TypeError, AttributeError, Defect)
# Code often catches the additional errors on purpose, so they are bugs only if they end a branch.
BRANCH_BUGS = (*PROGRAMMING_ERRORS, LookupError, ArithmeticError, AssertionError, ImportError)

terminal_classes: set[type[Exception]] = set()  # from pawl.terminal_errors
# These errors are not decisions, so they stall a forward-only execution although they are terminal in a classic one.
defect_classes: set[type[Exception]] = {Defect}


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


def is_bug(error: BaseException | None, classes: tuple[type[Exception], ...]) -> bool:
    """Reports whether an error has one of the classes, and is not the result of a decision or a time limit."""
    if not isinstance(error, classes) or isinstance(error, Dropped | TimeoutError) or DECLARED in vars(error):
        return False
    cause = terminal_cause(error)
    return cause is None or isinstance(cause, Defect)


def cleanup_calls(error: BaseException) -> list[Record]:
    """Returns the effects that were sent because of an error, or because of a bug that led to it."""
    records: list[Record] = []
    errors = [error]
    for current in errors:
        records += vars(current).get(CLEANUP_CALLS, ())
        related = [current.__context__, *(current.exceptions if isinstance(current, BaseExceptionGroup) else ())]
        errors += [e for e in related if e is not None and e not in errors and not isinstance(e, CallError)]
    return [record for record in records if record.id or record.entry]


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
