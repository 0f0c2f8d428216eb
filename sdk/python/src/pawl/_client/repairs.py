"""The requests that repair an execution or resolve its parked calls."""

from collections.abc import Iterable
from typing import Any

from pawl._client.link import Link
from pawl._payload import encode_signal
from pawl._threads import log
from pawl._transport.namespace import with_namespace_flag
from pawl.api.v1 import execution_pb2 as pb
from pawl.api.v1.task_pb2 import ResolveParkedRequest

Repair = pb.RetryExecutionRequest | pb.RerunExecutionRequest | pb.RestartExecutionRequest | pb.UpgradeExecutionRequest

# An older node ignores these fields, and would run a dry run.
_PLAN_FIELDS = frozenset(("dry_run", "confirm", "require_confirmation", "calls", "steps", "discard_messages", "build"))


def retry_request(resume_children: bool, calls: str | Iterable[str], steps: str | Iterable[str]) -> Repair:
    calls, steps = ([names] if isinstance(names, str) else names for names in (calls, steps))
    return pb.RetryExecutionRequest(resume_subworkflows=resume_children, calls=calls, steps=steps)


def resolve_request(result: Any, error: str | None, confirmed: bool, **flags: bool) -> pb.ResolveCallRequest:
    """Returns the request for the selected action. Raises ValueError unless exactly one is selected."""
    for name, flag in {**flags, "confirmed": confirmed}.items():
        if not isinstance(flag, bool):
            raise TypeError(f"{name} is {flag!r}; use True, or omit it")
    if not isinstance(error, str | None):
        raise TypeError(f"error has the type {type(error).__name__}; pass the message as a string")
    actions = {"result": result is not ..., "error": error is not None, **flags}
    if len(selected := [name for name in actions if actions[name]]) != 1:
        raise ValueError(
            f"resolve got {' and '.join(selected) or 'no action'}; set exactly one of {', '.join(actions)}"
        )
    if confirmed and selected != ["not_happened"]:
        raise ValueError(f"confirmed applies only to not_happened, but the action is {selected[0]}")
    text = "" if result is ... else encode_signal(result)
    return pb.ResolveCallRequest(action=selected[0].upper(), result=text, error=error, confirmed=confirmed)


def log_resolution(execution_id: str, response: pb.ResolveCallResponse, namespace: str) -> None:
    """Logs the warnings of an accepted resolution."""
    if response.warning:
        log.warning("execution %s: %s", execution_id, with_namespace_flag(response.warning, namespace))
    if response.result_problem:
        log.warning(
            "execution %s: resolved a call with an incomplete result: %s", execution_id, response.result_problem
        )


async def send_repair(link: Link, request: Repair) -> Any:
    """Returns the response, and logs its warning unless the caller has confirmed all that it describes."""
    if any(field.name in _PLAN_FIELDS for field, _ in request.ListFields()):
        await link.require("repairs")
    response = await link.call(request)
    warning = response.warning or (response.plan.needs_confirmation and response.plan.summary)
    if warning and not request.dry_run and (not request.confirm or response.plan.warnings):
        log.warning("execution %s: %s", request.execution_id, warning)
    return response


async def require_bulk_options(link: Link, options: dict[str, Any]) -> None:
    if any(options.get(name) for name in _PLAN_FIELDS - {"dry_run"}):  # Bulk had dry runs before plans.
        await link.require("repairs")
    if options.get("final"):
        await link.require("cancel_final")


async def resolve_parked(link: Link, request: ResolveParkedRequest) -> int:
    await link.require("repairs")
    return int((await link.call(request)).count)
