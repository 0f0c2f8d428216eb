"""Lets a test call a step without a cluster."""

import contextlib
import inspect
import uuid
from collections.abc import Awaitable, Callable, Iterator, Mapping
from typing import Any, Self

from pawl._context import current_context, freeze_context
from pawl._payload import encode_signal
from pawl._resources import ResourceOption, Resources, current_resources
from pawl._targets import Step
from pawl._worker.attempt import Attempt, Recorder, current_attempt


class StepEnvironment:
    """A `with` block in which a direct call of a step gets an attempt, resources and a request context.

    It needs no server, and applies to all threads. The step runs once, without middleware, mocks or JSON encoding.

    Args:
        resources: As in `pawl.Worker`.
        context: Entries for the request context.
        checkpoint: The checkpoint of an earlier attempt. By default, there is none.
        number: The number of the attempt.
        idempotency_key: The key of every call. By default, each call gets a new one.
        step_domain: As in `pawl.Worker`.

    Attributes:
        checkpoints: The values that steps have passed to `pawl.checkpoint`, as plain JSON.
        chunks: The values that steps have passed to `pawl.emit`, as plain JSON.
    """

    def __init__(
        self,
        *,
        resources: ResourceOption = (),
        context: Mapping[str, str] | None = None,
        checkpoint: Any = None,
        number: int = 1,
        idempotency_key: str = "",
        step_domain: str = "",
    ) -> None:
        self._resources, self._context = Resources(resources), freeze_context(context or {})
        self._checkpoint = "" if checkpoint is None else encode_signal(checkpoint)
        self._number, self._key, self._step_domain = number, idempotency_key, step_domain
        self._recorder = Recorder()
        self.checkpoints, self.chunks = self._recorder.checkpoints, self._recorder.chunks

    def __enter__(self) -> Self:
        self._previous, Step._direct_call = Step._direct_call, self._call
        return self

    def __exit__(self, *_: object) -> None:
        Step._direct_call = self._previous

    def _call(self, name: str, body: Callable[[], Any]) -> Any:
        if current_attempt.get() is not None:  # A step that another step calls shares its attempt.
            return body()
        attempt = Attempt(
            "local", "local", name, name, self._number, 0, self._key or str(uuid.uuid4()), {}, self._recorder
        )
        attempt.context = freeze_context({**self._context, **current_context.get()})
        attempt._checkpoint, attempt.step_domain = self._checkpoint, self._step_domain

        async def complete(result: Awaitable[Any]) -> Any:
            with self._activate(attempt):
                return await result

        with self._activate(attempt):
            result = body()
        return complete(result) if inspect.iscoroutine(result) else result

    @contextlib.contextmanager
    def _activate(self, attempt: Attempt) -> Iterator[None]:
        with contextlib.ExitStack() as stack:
            stack.callback(current_attempt.reset, current_attempt.set(attempt))
            stack.callback(current_context.reset, current_context.set(attempt.context))
            stack.callback(current_resources.reset, current_resources.set(self._resources))
            yield
