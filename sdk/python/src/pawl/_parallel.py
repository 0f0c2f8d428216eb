"""Parallel branches. Only one branch runs at a time, in the same order in every replay. Their steps run in parallel."""

import inspect
from collections.abc import Callable, Coroutine, Iterable
from typing import Any, ParamSpec, TypeVar, overload

from pawl._calls import invocation_of
from pawl._errors import Canceled
from pawl._replay.batch import Batch
from pawl._replay.branches import Body, Branch
from pawl._replay.future import Future, enter, invoke, outcome, perform
from pawl._replay.records import Promise
from pawl._replay.settling import stop_loser
from pawl._targets import Target

P = ParamSpec("P")
T = TypeVar("T")
Item = TypeVar("Item")
F = TypeVar("F", bound=Future[Any])


async def _apply(branch: Branch, work: Any, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
    if isinstance(work, Target):
        return await invoke(work._new_call(branch, args, kwargs), work._result)
    if isinstance(work, Future) or (branch.asynchronous and inspect.isawaitable(work)):
        return await work
    result = work(*args, **kwargs)
    if not inspect.isawaitable(result) or isinstance(result, Future):
        return result
    if branch.asynchronous:
        return await result
    if inspect.iscoroutine(result):
        result.close()
    raise TypeError(f"a def function cannot run the async def branch {work!r}; make both def or both async def")


def _body(work: Any) -> Body:
    async def alternative(branch: Branch) -> Any:
        try:
            result = await _apply(branch, work, (), {})
        except Exception as error:  # It would end the race, or be lost.
            branch.machine.check_error(
                error, (Exception,), "a branch of a race raised an exception that is not terminal"
            )
            raise
        await branch.machine.end_alternative(branch)
        return result

    return alternative


@overload
def spawn(work: Callable[P, Coroutine[Any, Any, T]], /, *args: P.args, **kwargs: P.kwargs) -> Future[T]: ...
@overload
def spawn(work: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> Future[T]: ...
def spawn(work: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
    """Starts a step, task or child without waiting for it. Any other callable runs as a parallel branch.

    Args:
        work: A target or a callable. The remaining arguments are passed to it.

    Raises:
        TypeError: work is not callable.
    """
    branch, invocation = invocation_of("pawl.spawn")
    if isinstance(work, Target):
        return Future(branch, branch.machine.spawn_call(branch, work._new_call(branch, args, kwargs)), work._result)
    if not callable(work):
        raise TypeError("pawl.spawn takes a callable and its arguments, as in pawl.spawn(charge, order)")
    promise = branch.machine.spawn(branch, lambda child: _apply(child, work, args, kwargs))
    invocation.unread[promise] = None
    return Future(branch, promise, None)


@overload
def each(work: Callable[[Item], Coroutine[Any, Any, T]], items: Iterable[Item], *, limit: int = 0) -> list[T]: ...
@overload
def each(work: Callable[[Item], T], items: Iterable[Item], *, limit: int = 0) -> list[T]: ...
def each(work: Callable[[Any], Any], items: Iterable[Any], *, limit: int = 0) -> Any:
    """Calls work for each item, at most limit at once, and returns the results in the order of the items.

    After an error, it starts no more items, waits for those that are running, and raises the first error.

    Args:
        work: A target or a callable that takes one item.
        items: The items, in the same order in every replay.
        limit: The maximum number of parallel calls. 0 means no limit.

    Raises:
        TypeError: work is not callable, or items is a set.
    """
    branch = enter("pawl.each")
    if not callable(work):
        raise TypeError("pawl.each takes a callable and then the items, as in pawl.each(resize, images)")
    if isinstance(items, set | frozenset):
        raise TypeError("the order of a set differs between workers; pass sorted(items) to pawl.each")
    return perform(branch, "pawl.each", _each(work, list(items), limit))


async def _each(work: Callable[[Any], Any], items: list[Any], limit: int) -> list[Any]:
    parent = enter("pawl.each")
    results: list[Any] = [None] * len(items)

    async def run_item(branch: Branch, index: int) -> None:
        results[index] = await _apply(branch, work, (items[index],), {})

    batch = Batch(parent, len(items), limit, run_item, inline=isinstance(work, Target))
    try:
        await _join(parent, batch.branches)
    finally:
        batch.close()
    if batch.failed is not None:
        outcome(parent, batch.failed, None)
    return results


async def _join(parent: Branch, branches: list[Promise], first: bool = False) -> Promise | None:
    """Waits for all branches, or for the first. It cancels them if asyncio cancels the parent."""
    try:
        if first:
            return await parent.machine.wait(parent, *branches)
        for promise in branches:
            await parent.machine.wait(parent, promise)
    except BaseException:
        if not parent.machine.stopping and not parent.doomed:
            for promise in reversed(branches):
                parent.machine.cancel(parent, promise)
        raise
    return None


def race(*alternatives: Callable[[], T] | Future[T]) -> T:
    """Runs the alternatives in parallel, and returns the result of the first that ends, or raises its error.

    It stops the others, drops their calls, and waits for their `finally` blocks. It does not cancel a future.

    Args:
        *alternatives: At least one future, or callable without parameters.
    """
    branch = enter("pawl.race")
    if not alternatives or not all(callable(a) or inspect.isawaitable(a) for a in alternatives):
        raise TypeError("pawl.race takes callables or futures, as in pawl.race(lambda: quote(1), pawl.after(60))")
    result: T = perform(branch, "pawl.race", _race(alternatives))
    return result


async def _race(alternatives: tuple[Any, ...]) -> Any:
    parent = enter("pawl.race")
    machine = parent.machine
    branches = [machine.spawn(parent, _body(a), inline=isinstance(a, Future | Target)) for a in alternatives]
    winner = await _join(parent, branches, first=True)
    assert winner is not None
    machine.arrivals.concurrent.compare(
        a._promise if isinstance(a, Future) else branch for a, branch in zip(alternatives, branches, strict=True)
    )
    interrupted = (machine.cancellations and isinstance(winner.error, Canceled)) or parent.must_stop()
    for promise in reversed(branches):
        (stop_loser if interrupted else machine.cancel)(parent, promise)
    losers = [(a, branch) for a, branch in zip(alternatives, branches, strict=True) if branch is not winner]
    _mark_losers(alternative for alternative, _ in losers)
    for alternative, branch in losers:
        if isinstance(alternative, Future) and branch.last_read is alternative._promise.record:
            machine.abandoned.pass_over(alternative._promise)
    await _join(parent, branches)
    for alternative in alternatives:
        if isinstance(alternative, Coroutine):  # A loser may not have started.
            alternative.close()
    return outcome(parent, winner, None)


def _mark_losers(alternatives: Iterable[Any]) -> None:
    """Notes that the code has gone on without these futures, so its return need not wait for them."""
    for future in alternatives:
        if isinstance(future, Future) and not (promise := future._promise).lost:
            promise.lost = True
            future._machine.stop_awaiting(promise)
            future._machine.abandoned.add(future._machine, promise)


def select(*futures: F) -> F:
    """Waits until one of the futures has ended, and returns the one that ended first. It cancels nothing.

    Among signals and requests, it returns the one that arrived first.
    """
    branch = enter("pawl.select")
    if not futures:
        raise TypeError("pawl.select needs at least one future")

    async def first() -> F:
        current = futures[0]._enter()
        winner = await current.machine.wait(current, *(future._promise for future in futures))
        _mark_losers(future for future in futures if future._promise is not winner)
        return next(future for future in futures if future._promise is winner)

    result: F = perform(branch, "pawl.select", first())
    return result
