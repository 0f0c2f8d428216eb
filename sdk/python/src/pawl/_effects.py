"""The effects that an entity's method has left without committing its state."""

import json
from dataclasses import dataclass


@dataclass(frozen=True)
class RemainingEffect:
    """A call that an entity's method made before it ended without committing its state.

    Attributes:
        ref: The reference name of the call.
        name: The name of the step, task type or child.
        task_id: The call's task, which belongs to the method's execution.
        idempotency_key: The key with which you can look up the effect in the other system.
        outcome: COMPLETED, UNKNOWN, or POSSIBLY_UNDONE if a registered compensation has run.
    """

    ref: str
    name: str
    task_id: str
    idempotency_key: str
    outcome: str


def remaining_effects(output: str) -> tuple[RemainingEffect, ...]:
    """Returns the effects in the output of a failure. Other workers may report any output."""
    listed = json.loads(output or "{}").get("pawl.remaining_effects")
    if not isinstance(listed, list):
        return ()
    members = "taskReferenceName", "name", "taskId", "idempotencyKey", "outcome"
    return tuple(RemainingEffect(*(str(x.get(m, "")) for m in members)) for x in listed if isinstance(x, dict))
