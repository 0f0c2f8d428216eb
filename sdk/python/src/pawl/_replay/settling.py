"""Ends branches without abandoning their effects."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from pawl._errors import Dropped
from pawl._payload import explain
from pawl._replay.branches import Branch
from pawl._replay.failures import terminal_cause
from pawl._replay.records import (
    CANCELED,
    CHILD,
    COMPLETED,
    DETACHED,
    DROPPED,
    EFFECTS,
    OPEN,
    RULES_0_3,
    Interrupt,
    Promise,
)

if TYPE_CHECKING:
    from pawl._replay.machine import Machine

# After its return, a function waits for at most this many rounds of calls of its other branches.
_MAX_ROUNDS = 10_000


def _is_open_effect(promise: Promise) -> bool:
    record = promise.record
    return record is not None and record.kind in EFFECTS and record.outcome != DROPPED and not promise.ended


def _open_effects(machine: Machine) -> Iterator[Promise]:
    return (promise for branch in machine.branches for promise in branch.owned if _is_open_effect(promise))


def _interrupt(machine: Machine, promise: Promise) -> None:
    """Keeps an effect from starting. If it is running, it still gets its result."""
    call, record = promise.call, promise.record
    if call is None or record is None or call.kind in DETACHED:
        return
    if call.shielded or call.handles_error or call.interrupted:
        return
    call.interrupted = True
    if record.outcome == OPEN and not call.queued:
        machine.outbox.append(Interrupt(record.ref))


def wind_down(branch: Branch) -> bool:
    """Lets a branch that waits for an effect get its result, and stops it at its next call.

    It returns False, and changes nothing, if the branch waits for anything else.
    """
    effects = [promise for promise in branch.awaited if _is_open_effect(promise)]
    if not effects and not branch.shields:
        return False
    for promise in effects:
        if promise.owner is branch and not branch.machine.unwinding_bug:  # Fixed code would still need the effect.
            _interrupt(branch.machine, promise)
    branch.winding_down = True
    return True


def discard_result(machine: Machine, promise: Promise) -> None:
    """Treats an effect's outcome as unknown if it has completed while its branch was winding down."""
    if promise.call and promise.call.interrupted and promise.record and promise.record.outcome == COMPLETED:
        machine._repeats.add_unknown(promise)


def stop_loser(current: Branch, promise: Promise) -> None:
    """Stops a branch after a cancellation or a failure beside it, so that it can still register compensations."""
    branch = promise.branch
    if branch is None or wind_down(branch):
        return
    nested = [owned for owned in branch.owned if owned.branch is not None]
    if not nested:
        current.machine.cancel(current, promise)
    branch.winding_down = bool(nested)
    for owned in reversed(nested):
        stop_loser(current, owned)


async def settle(current: Branch) -> None:
    """Stops the other branches before a failure. They first get the results of their effects."""
    machine, unwound = current.machine, {current}
    machine.arrivals.close()
    for branch in machine.branches:
        branch.doomed = branch is not current
    for promise in list(_open_effects(machine)):
        _interrupt(machine, promise)
    while True:
        await machine.run_others(current)
        others = [branch for branch in reversed(machine.branches) if branch is not current]
        awaited = [p for b in others for p in b.awaited if _is_open_effect(p)]
        awaited += [p for b in others if b.shields for p in b.owned if p.call and (p.waiters or p.callback)]
        if awaited:
            await machine.wait(current, *awaited[:1])
            for promise in filter(_is_open_effect, awaited):
                await machine.wait(current, promise)
            continue
        waiting = [b for b in others if b not in unwound and not b.shields]
        if not waiting:
            break
        owners = {branch.promise.owner for branch in waiting}
        for branch in waiting:
            if branch not in owners:  # Inner branches run their clean-up code first.
                unwound.add(branch)
                branch.interrupted = True
                branch.interrupt()
    machine.drop_unread()


def _is_abandoned(promise: Promise) -> bool:
    if promise.call is not None and (promise.call.shielded or promise.call.kind in DETACHED):
        return False
    while not promise.lost and promise.owner is not None:
        promise = promise.owner.promise
    return promise.lost


def _must_finish(current: Branch, promise: Promise) -> bool:
    """Reports whether a return waits for an open effect. A strict function stalls if the effect is a child."""
    machine, record = current.machine, promise.record
    if _is_abandoned(promise):
        return False
    if record is None or record.kind != CHILD or machine.cancellations:
        return True
    if machine.strict:
        machine.refuse_to_guess(
            f"the strict function ends while its child {record.ref} is open; wait for the child, cancel its future, "
            f"or start it with {record.name}.detach in new executions; a started child keeps running during this stall"
        )
        current.quit()
    machine.rules_matter = f"returns while its child {record.ref} is open"
    return machine.rules != RULES_0_3 or (promise.call is not None and promise.call.shielded)


async def finish_effects(current: Branch) -> bool:
    """Waits for the effects that the code has not waited for. It reports whether a cancellation has skipped one."""
    machine, skipped = current.machine, False
    machine.arrivals.close()
    for _ in range(_MAX_ROUNDS):
        await machine.run_others(current)
        effects = [p for p in _open_effects(machine) if _must_finish(current, p)]
        if not effects:
            return skipped or any(r.outcome == CANCELED and not p.lost for r, p in machine.unread.items())
        for promise in effects:
            await machine.wait(current, promise)
            skipped |= not promise.dropped and promise.record is not None and promise.record.outcome == CANCELED
    machine.abort(current, "a branch keeps calling steps after the function has returned; cancel it, or wait for it")


def refuse_unfinished_work(current: Branch) -> None:
    """Stalls a forward-only execution whose return would hide a bug in a branch, or stop a branch halfway."""
    machine = current.machine
    for error in machine.unread_errors.values():
        if terminal_cause(error) is None and not isinstance(error, Dropped):
            machine.abort(current, f"a branch raised an exception that is not terminal: {explain(error)}", error=error)
    for branch in machine.branches:
        scope, stopped = branch.scope, branch.canceled or branch.winding_down
        if scope.last_call and not stopped and (branch.shields or scope.shielded or scope.discarded):
            machine.refuse_to_guess(
                f"the function ends, which would abandon a task halfway, after its call {scope.last_call}; "
                "keep the task or future in a variable, and wait for it before the function returns or continues"
            )
            current.quit()
