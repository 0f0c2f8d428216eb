"""The plan of a retry, rerun, restart or upgrade."""

from dataclasses import dataclass
from typing import Self

from pawl.api.v1 import repair_pb2 as pb


@dataclass(frozen=True)
class PlannedCall:
    """A call or a message in a plan.

    Attributes:
        ref: The reference name.
        task_id: The id of the newest attempt.
        outcome: COMPLETED, FAILED, UNKNOWN or NOT_STARTED before the repair, or None for a message. A call with an
            unknown outcome may have had its effect.
    """

    ref: str
    task_id: str
    outcome: str | None

    @classmethod
    def _of(cls, call: pb.PlannedCall) -> Self:
        return cls(call.ref, call.task_id, pb.PlannedCall.Outcome.Name(call.outcome) if call.outcome else None)


@dataclass(frozen=True)
class RepairGroup:
    """The calls with one name that a repair treats in the same way.

    Attributes:
        action: KEEP, SAME_KEY, NEW_KEY, AFTER_FAILURE, REDELIVER or DISCARD.
        name: The name of the step, task type, child or message.
        definition: The function or workflow that has made the calls.
        count: The number of calls.
        calls: The first 20 calls.
        needs_confirmation: Whether the plan needs confirmation because of these calls.
        strict: Whether the calls are strict.
    """

    action: str
    name: str
    definition: str
    count: int
    calls: tuple[PlannedCall, ...]
    needs_confirmation: bool
    strict: bool

    @classmethod
    def _of(cls, group: pb.RepairGroup) -> Self:
        action, calls = pb.RepairGroup.Action.Name(group.action), tuple(map(PlannedCall._of, group.calls))
        return cls(action, group.name, group.definition, group.count, calls, group.needs_confirmation, group.strict)


@dataclass(frozen=True)
class RepairPlan:
    """The effects of a repair on an execution and its descendants.

    Attributes:
        execution_id: The execution that the repair addresses.
        digest: Pass it as `confirm` to accept exactly this plan.
        needs_confirmation: Whether the repair may repeat an effect, or continues past an error handler.
        summary: The plan in words.
        groups: At most 100 groups. Those that need confirmation come first.
        incomplete: Whether some calls are missing from the groups.
        notes: The warnings and advice that the groups do not express. The summary includes them.
    """

    execution_id: str
    digest: str
    needs_confirmation: bool
    summary: str
    groups: tuple[RepairGroup, ...]
    incomplete: bool
    notes: tuple[str, ...]

    def __str__(self) -> str:
        return self.summary

    @classmethod
    def _of(cls, plan: pb.RepairPlan) -> Self:
        groups = tuple(map(RepairGroup._of, plan.groups))
        return cls(
            plan.execution_id,
            plan.digest,
            plan.needs_confirmation,
            plan.summary,
            groups,
            plan.incomplete,
            tuple(plan.notes),
        )
