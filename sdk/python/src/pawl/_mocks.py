"""The test kit's replacements for steps and children."""

import inspect
import threading
from collections.abc import Iterable, Iterator
from dataclasses import replace
from types import CodeType
from typing import Any

from pawl._calls import execution_id
from pawl._client.client import Client
from pawl._errors import CallError, Failure, Terminal
from pawl._payload import message_of, to_json
from pawl._replay.invocation import Code
from pawl._targets import is_remote
from pawl._worker.registration import Declaration


class Mock:
    """The replacement of a step or a child."""

    def __init__(self, results: tuple[Any, ...]) -> None:
        self.calls: list[dict[str, Any]] = []
        """The arguments of each attempt of a step, or of each execution of a child, by parameter name."""
        self._results = results or (None,)
        self._open: dict[str, Any] = {}  # the result for each child that may be replayed, by execution id
        self._lock = threading.Lock()

    def _next(self, arguments: dict[str, Any]) -> Any:
        with self._lock:
            self.calls.append(arguments)
            return self._results[min(len(self.calls), len(self._results)) - 1]

    def _run(self, /, **arguments: Any) -> Any:
        return _produce(self._next(arguments), arguments)

    def _replace(self, code: Code) -> Code:
        """Returns a function that runs the mock."""
        return replace(code, body=self._run_child, asynchronous=False, strict=code.forward_only)

    def _run_child(self, /, **arguments: Any) -> Any:
        if (id := execution_id()) not in self._open:
            self._open[id] = self._next(arguments)
        try:
            return _produce(self._open[id], arguments)
        except Exception as error:
            del self._open[id]  # A retry gets the next result.
            if isinstance(error, Terminal | CallError | AssertionError):
                raise
            kind, data = (error.type, error.data) if isinstance(error, Failure) else ("", None)
            raise Terminal(message_of(error), type=kind or type(error).__name__, data=data) from error


def _produce(result: Any, arguments: dict[str, Any]) -> Any:
    if isinstance(result, BaseException) or (inspect.isclass(result) and issubclass(result, BaseException)):
        raise result
    return result(**arguments) if callable(result) else result


def unused_mock_problem(name: str, declarations: list[Declaration], children: Iterable[str], client: Client) -> str:
    """Explains why an uncalled mock of an undeclared step could not apply, or returns the empty string."""
    started = {execution.name for execution in client.search()}
    if name in started:
        return f"it is a child; mock pawl.remote_function({name!r}) or pawl.workflow({name!r}) instead"
    if any(client.search_tasks(f"taskType = {to_json(name)} AND status IN (COMPLETED, FAILED)", limit=1)):
        return "the server or another process has run its tasks"
    foreign = started - {item.name for item in declarations} - set(children)  # These may use any task type.
    bodies = (getattr(inspect.unwrap(item._body), "__code__", None) for item in declarations)
    if foreign or is_remote(name) or name in _constants(bodies):
        return ""
    return f"nothing declares that name; correct it, or mock pawl.task({name!r})"


def _constants(values: Iterable[object]) -> Iterator[object]:
    """Yields the literals in code, which may refer to a task in a branch that the test has not reached."""
    for value in values:
        yield from _constants(value.co_consts) if isinstance(value, CodeType) else (value,)
