"""Gives a step its own dependencies and metadata, and records its changes to them."""

import contextlib
from collections.abc import AsyncIterator, Iterator
from dataclasses import replace
from typing import Any

from pydantic_ai import RunContext

from pawl._agents.context import context_digest
from pawl._agents.steps import AgentSteps, Record, context_lock, is_forward_only, snapshot_context, warn_once

_LABELS = {"deps": "context", "metadata": "metadata"}  # by attribute of RunContext
_MEMBERS = {"deps": "context", "metadata": "runMetadata"}  # The framework uses "metadata" for a deferred call.


class StepContext:
    """The RunContext of one step call.

    A forward-only function records both attributes for every step. A classic one records only the dependencies of a
    tool, and warns about other changes.
    """

    def __init__(self, steps: AgentSteps, ctx: RunContext[Any], name: str, is_tool: bool) -> None:
        self._ctx, self._name = ctx, name
        self._snapshots = {
            attribute: snapshot_context(steps, getattr(ctx, attribute), name, _LABELS[attribute])
            for attribute in _recorded_attributes(is_tool)
        }

    def for_attempt(self, **changes: Any) -> RunContext[Any]:
        copies = {attribute: snapshot.for_attempt() for attribute, snapshot in self._snapshots.items()}
        return replace(self._ctx, **copies, **changes)

    @contextlib.contextmanager
    def warn_of_lost_changes(self) -> Iterator[None]:
        before = {name: context_digest(getattr(self._ctx, name)) for name in _MEMBERS.keys() - self._snapshots.keys()}
        yield
        for name in (name for name, digest in before.items() if context_digest(getattr(self._ctx, name)) != digest):
            warn_once(f"{self._name} changes ctx.{name}, and a replay loses that change; use @pawl.durable")

    def changes(self, own: RunContext[Any]) -> Record:
        """Returns the members for the step's record."""
        found = {_MEMBERS[name]: snapshot.changes(getattr(own, name)) for name, snapshot in self._snapshots.items()}
        return {member: changes for member, changes in found.items() if changes}

    def apply(self, record: Record) -> None:
        """Applies the members from changes, and removes them from the record."""
        for name, snapshot in self._snapshots.items():
            snapshot.apply(record.pop(_MEMBERS[name], {}))


def _recorded_attributes(is_tool: bool) -> tuple[str, ...]:
    return tuple(_MEMBERS) if is_forward_only() else ("deps",) if is_tool else ()


def lock_of(ctx: RunContext[Any], is_tool: bool) -> contextlib.AbstractAsyncContextManager[None]:
    """Returns the lock that a step holds if it gets the context."""
    return context_lock(*(getattr(ctx, name) for name in _recorded_attributes(is_tool)))


@contextlib.asynccontextmanager
async def shared_with_step(steps: AgentSteps, ctx: RunContext[Any], name: str) -> AsyncIterator[StepContext]:
    """Returns the context for a step that is not a tool."""
    async with lock_of(ctx, is_tool=False):
        yield StepContext(steps, ctx, name, is_tool=False)
