"""The exceptions of the SDK."""

from datetime import timedelta
from typing import Any

from pawl._advice import Advice
from pawl._effects import RemainingEffect
from pawl._plans import RepairPlan
from pawl.api.v1.common_pb2 import ErrorDetail


class PawlError(Exception):
    """The base class of the SDK's exceptions."""


class PayloadError(PawlError, ValueError):
    """A value is not JSON, is too large, or does not fit its declared type."""


class Failure(PawlError):
    """An error of a step with a type and JSON data, which the caller finds in `StepFailed`. The step is retried.

    Args:
        message: The description of the error.
        type: A name that callers can compare. The default is the name of the subclass, or else "Error".
        data: A JSON value. It is omitted if it exceeds 64 KiB.
    """

    def __init__(self, message: str = "", *, type: str = "", data: Any = None) -> None:
        super().__init__(message)
        self.type = type
        self.data = data


class Terminal(Failure):
    """An error that is not retried. A function that raises it runs its compensations and fails."""


class Defect(Terminal):
    """A bug or a wrong configuration that the SDK has detected. It is not terminal in a forward-only execution."""


class DefectAfterEffect(Defect):
    """A defect of a step that has had its effect. A forward-only execution parks the call instead of retrying it."""


class Exhausted(Failure):
    """An error after which further attempts would cost too much. A forward-only execution parks the call."""


class RetryAfter(Failure):
    """Raised by a step when a provider has asked for a delay, as in a Retry-After header.

    Under a policy with retryAfter, all tasks with the same key wait that long, and the failure uses no attempt.
    Without such a policy, it uses an attempt, and the delay applies only if the caller is a forward-only function.

    Args:
        seconds: The delay. The other parameters are those of `Failure`.
    """

    def __init__(self, seconds: float | timedelta, message: str = "", *, type: str = "", data: Any = None) -> None:
        self.seconds = seconds.total_seconds() if isinstance(seconds, timedelta) else float(seconds)
        super().__init__(message or f"retry after {self.seconds:g} s", type=type, data=data)

    def __reduce__(self) -> tuple[Any, ...]:
        return self.__class__, (self.seconds, str(self)), self.__dict__


class Snooze(PawlError):
    """Raised by a step to run again after a number of seconds, without using an attempt."""

    def __init__(self, seconds: float) -> None:
        super().__init__(seconds)
        self.seconds = seconds


class CallError(PawlError):
    """The recorded failure of a call. A function that does not catch it runs its compensations and ends.

    It is built from the record, so it is the same in every replay and does not contain the step's own exception.

    Attributes:
        ref: The reference name of the call.
        name: The name of the step, task type, child or signal.
        type: The type of the original error, such as "KeyError".
        message: The message of the original error.
        data: The data of a `Failure`, or None.
        remaining_effects: The effects of the unsuccessful entity methods among the child and its descendants.
    """

    remaining_effects: tuple[RemainingEffect, ...] = ()
    _earlier_error = ""  # It is private, because a function may pass the public members of vars(error) to a call.
    _outcome = "failed"
    _entry = 0  # the position of the failure in the journal
    _decided = False  # The call has not set on_error, so in a forward-only execution the failure is terminal.

    def __init__(self, ref: str, name: str, type: str, message: str, data: Any = None) -> None:
        super().__init__(ref, name, type, message, data)
        self.ref = ref
        self.name = name
        self.type = type
        self.message = message
        self.data = data

    @property
    def earlier_error(self) -> str:
        """Set if a child with a key did not run, because this is the error of an earlier execution with that key.

        The text names that execution, and the calls that prevent a new attempt.
        """
        return self._earlier_error

    def __str__(self) -> str:
        return f"{self.ref} {self._outcome}" + (f": {self.message}" if self.message else "")


class StepFailed(CallError):
    """A step, task or child has no attempt left, or a request, a method or the sending of a signal has failed."""


class TimedOut(CallError):
    """A wait for a signal, request or callback timed out, or the last attempt of another call did."""

    _outcome = "timed out"


class StepTimedOut(TimedOut, StepFailed):
    """The last attempt of a step, task or child timed out."""


class Canceled(CallError):
    """The cancellation of the execution interrupted a call.

    Code that catches it can make further calls, unless the cancellation is final. `except Exception` and
    `except CallError` catch it too, so handle a failed call with `except StepFailed`.
    """

    _outcome = "was canceled"
    _of_effect = False  # The call was a step, a task, a child or a start.


class BadSignal(PawlError):
    """A signal does not fit its type. The signal is consumed, so the function can wait for the next one.

    If the function does not catch the error, the signal is rejected and the call waits again.

    Attributes:
        name: The name of the signal.
        payload: The payload as plain JSON.
    """

    _ref = ""  # of the wait

    def __init__(self, name: str, payload: Any, problem: str) -> None:
        super().__init__(name, payload, problem)
        self.name = name
        self.payload = payload

    def __str__(self) -> str:
        return f"signal {self.name}: {self.args[2]}"


class Dropped(PawlError):
    """The future was canceled, and has no result."""


class ExecutionFailed(PawlError):
    """An execution ended as FAILED, TIMED_OUT or TERMINATED.

    `type`, `message` and `data` describe the error of a function or a method, or the rejection of a request.
    `remaining_effects` has the effects of the unsuccessful entity methods among the execution and its descendants.
    """

    remaining_effects: tuple[RemainingEffect, ...] = ()

    def __init__(
        self, execution_id: str, status: str, reason: str, type: str = "", data: Any = None, message: str = ""
    ) -> None:
        super().__init__(execution_id, status, reason, type, data)
        self.execution_id = execution_id
        self.status = status
        self.reason = reason
        self.message = message or reason
        self.type = type
        self.data = data

    def __str__(self) -> str:
        text = f"execution {self.execution_id}: {self.status}: {self.reason}"
        refs = ", ".join(effect.ref for effect in self.remaining_effects)
        return f"{text} (remaining effects: {refs})" if refs else text


class ClusterError(PawlError):
    """A request to the cluster has failed.

    Attributes:
        code: A stable error code, such as "not_found".
        message: The description of the error.
        definite: If false, the write may have been applied.
        field: The invalid field of the request, if any.
        problems: The path and the message of each problem in a document.
        execution_id: The execution that has the execution key, for `AlreadyExists`.
        retry_after: The delay in seconds that the cluster suggests, or 0.
        plan: For a `Conflict`, the plan of a repair that only lacks confirmation. Otherwise None.
        advice: The CLI commands that the message recommends for a forward-only function or a build.
    """

    advice: tuple[Advice, ...] = ()
    _development_cluster = ""  # the id of the `pawl dev` server that refused a request for another cluster
    _from_proxy = False  # The HTTP response does not identify a Pawl node.

    def __init__(self, code: str, message: str, definite: bool = True) -> None:
        super().__init__(code, message, definite)
        self.code = code
        self.message = message
        self.definite = definite
        self.field = ""
        self.problems: list[tuple[str, str]] = []
        self.execution_id = ""
        self.retry_after = 0.0
        self.leader = ""
        self.plan: RepairPlan | None = None

    def __str__(self) -> str:
        problems = (f"{path}: {text}" if path else text for path, text in self.problems)
        return "; ".join([self.message, *(text for text in problems if text not in self.message)])

    @property
    def temporary(self) -> bool:
        """Whether the same request may succeed later."""
        return self.code in _TEMPORARY


class NotFound(ClusterError):
    """The execution, task, definition or schedule does not exist."""


class AlreadyExists(ClusterError):
    """The key is in use by `execution_id`, or a different definition has the same name and version."""


class Conflict(ClusterError):
    """The current state does not allow the operation."""


class Overloaded(ClusterError):
    """The cluster is at capacity. Nothing was changed, unless `definite` is false."""


class QuotaExceeded(Overloaded):
    """The namespace has reached its quota of open executions. Nothing was started, and the client does not retry."""


class NoNamespace(ClusterError):
    """The selected namespace does not exist, or has been deleted."""


class Unavailable(ClusterError):
    """No node could be reached, or there was no leader."""


class LeaseLost(ClusterError):
    """The task has been dispatched again, or has ended in another way."""


class Unauthenticated(ClusterError):
    """The request has no credential, or its token is invalid, expired or revoked."""


class PermissionDenied(ClusterError):
    """The caller lacks the permission that the message names."""


class Misconfigured(ClusterError):
    """The TLS settings, a proxy or the address is wrong, or the cluster is too old for namespaces.

    The message names the necessary change.
    """


_UNAVAILABLE = ("no_leader", "not_leader", "draining", "unavailable", "unreachable")
_RETRY_LATER = ("overloaded", "busy", "unproven", "unsearched")
_TEMPORARY = {*_UNAVAILABLE, *_RETRY_LATER, "unknown_outcome", "deadline", "canceled", "deadline_exceeded"}
_CLASSES: dict[str, type[ClusterError]] = {
    **dict.fromkeys(("not_found", "no_definition"), NotFound),
    **dict.fromkeys(("conflict", "duplicate_request", "not_migratable", "nothing_waits"), Conflict),
    **dict.fromkeys(("overloaded", "busy", "exhausted"), Overloaded),
    **dict.fromkeys(_UNAVAILABLE, Unavailable),
    **dict.fromkeys(("tls", "tls_required", "wrong_cluster", "no_streams", "namespaces_unsupported"), Misconfigured),
    "already_exists": AlreadyExists,
    "no_namespace": NoNamespace,
    "stale_lease": LeaseLost,
    "unauthenticated": Unauthenticated,
    "permission_denied": PermissionDenied,
}


def cluster_error(code: str, message: str, definite: bool = True) -> ClusterError:
    return _CLASSES.get(code, ClusterError)(code, message, definite)


def from_detail(detail: ErrorDetail) -> ClusterError:
    create = QuotaExceeded if detail.code == "exhausted" and detail.field == "max_open" else cluster_error
    error = create(detail.code, detail.message, detail.definite)
    error.field, error.execution_id, error.leader = detail.field, detail.execution_id, detail.leader_address
    error.problems = [(problem.path, problem.message) for problem in detail.problems]
    error.retry_after = detail.retry_after_millis / 1000
    error.plan = RepairPlan._of(detail.plan) if detail.HasField("plan") else None
    error.advice = tuple(map(Advice._of, detail.advice))
    return error
