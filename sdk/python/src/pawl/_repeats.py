"""Finds the possible repeats and waiting calls that a test ignores. Otherwise a wait could block forever."""

import threading
from collections.abc import Callable

from pawl._client.client import Client
from pawl._errors import ClusterError
from pawl._threads import run_to_end
from pawl._waiting_calls import WaitingCalls
from pawl.api.v1.task_pb2 import ListTasksRequest, Task

# The minimum real time that a test has to resolve a possible repeat or a waiting call.
_GRACE_SECONDS = 5.0
_ADVICE = "In a test, use the client's resume_as_new_work or complete_as_same_work."


class RepeatWatcher:
    """Calls on_stall with the execution id and the reason of each ignored possible repeat or waiting call."""

    def __init__(self, client: Client, on_stall: Callable[[str, str], None]) -> None:
        self._client, self._on_stall = client, on_stall
        self.waiting = WaitingCalls(client)
        self._reported: set[str] = set()  # task ids
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._poll, name="pawl-test-kit", daemon=True)
        self._thread.start()

    def explain(self, message: str) -> str:
        """Adds advice to the message of a stall if there are possible repeats, which then count as reported."""
        repeats = self._list() if "stalled" in message else []
        self._reported.update(task.id for task in repeats)
        return f"{message}\n{_ADVICE}" if repeats else message

    def report_all(self) -> None:
        for task in self._list():
            self._report(task)
        for call, message in self.waiting.unseen().items():
            self._report_waiting(call, message)

    def stop(self) -> None:
        self._stopped.set()
        self._thread.join()

    def _poll(self) -> None:
        seen: set[str] = set()
        waiting: dict[tuple[str, str], str] = {}
        while not self._stopped.wait(_GRACE_SECONDS):
            previous, waiting = waiting, self.waiting.unseen()
            for call in waiting.keys() & previous.keys():
                self._report_waiting(call, waiting[call])
            for task in self._list():
                if task.id in seen:
                    self._report(task)
                seen.add(task.id)

    def _report_waiting(self, call: tuple[str, str], message: str) -> None:
        self.waiting.seen.add(call)
        self._on_stall(call[0], message)

    def _report(self, task: Task) -> None:
        if task.id not in self._reported:
            self._reported.add(task.id)
            self._on_stall(task.execution_id, f"{task.reason}\n{_ADVICE}")

    def _list(self) -> list[Task]:
        try:
            page = run_to_end(self._client._link.call(ListTasksRequest(query="parked = true", limit=5000), limit=5))
        except (ClusterError, TimeoutError):  # The server is too old for this query, or unavailable.
            return []
        return [found.task for found in page.tasks if found.task.may_repeat]
