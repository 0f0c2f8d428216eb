"""Finds the calls of forward-only executions that wait for a fix, so that a test fails instead of waiting too."""

from collections.abc import Iterable
from contextlib import suppress

from pawl._client.client import Client
from pawl._client.records import Remedy, WaitReason
from pawl._errors import ClusterError, NotFound
from pawl._threads import run_to_end
from pawl.api.v1.execution_pb2 import ExplainExecutionRequest, GetExecutionRequest, ListExecutionsRequest
from pawl.api.v1.task_pb2 import GetTaskRequest

_MAX_EXECUTIONS = 1000
_REQUEST_SECONDS = 5
_ADVICE = (
    "In production, this call waits for a fix or an operator. To catch its error in the function, make the call with "
    '.options(on_error="raise"), or raise pawl.Terminal in the step. To test the wait, use Sandbox.wait_stalled.'
)


def stalled_calls(reasons: Iterable[WaitReason]) -> list[tuple[WaitReason, Remedy]]:
    """Selects the stalls of calls. The worker reports the stalls of function code."""
    return [(r, r.remedy) for r in reasons if r.kind == "stalled" and r.remedy and r.remedy.call]


class WaitingCalls:
    """Remembers which waiting calls the test has seen."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self.seen: set[tuple[str, str]] = set()  # execution ids and calls

    def ignore_caller(self, execution_id: str) -> None:
        """Marks the call of a child as seen. The kit terminates a stalled child, which parks that call."""
        with suppress(NotFound):
            if parent := self._client.call(GetExecutionRequest(execution_id=execution_id)).execution.parent_task_id:
                task = self._client.call(GetTaskRequest(task_id=parent)).task
                self.seen.add((task.execution_id, task.ref))

    def unseen(self) -> dict[tuple[str, str], str]:
        """Returns the failure message for each waiting call that the test has not seen."""
        link, messages = self._client._link, {}
        request = ListExecutionsRequest(query="stalled = true", limit=_MAX_EXECUTIONS)
        try:
            for execution in run_to_end(link.call(request, _REQUEST_SECONDS)).executions:
                if not execution.forward_only:
                    continue
                response = run_to_end(link.call(ExplainExecutionRequest(id=execution.id), _REQUEST_SECONDS))
                for reason, remedy in stalled_calls(map(WaitReason._of, response.reasons)):
                    if (call := (remedy.execution_id, remedy.call)) not in self.seen:
                        messages[call] = f"{reason.text}\n{remedy.error.get('stack', '')}{_ADVICE}"
        except (ClusterError, TimeoutError):  # The test has killed the leader, or deleted the execution.
            pass
        return messages
