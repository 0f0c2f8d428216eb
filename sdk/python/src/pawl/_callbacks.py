"""Callback URLs, with which an outside system or a person completes a wait without a Pawl token."""

import asyncio
import uuid
from dataclasses import dataclass
from datetime import datetime
from typing import Any, TypeVar, overload

from pawl._calls import _recorded, wait_call, wait_fields
from pawl._duration import Duration
from pawl._payload import decoder_of
from pawl._replay.future import Future, enter
from pawl._replay.records import CALLBACK, CALLBACK_ID
from pawl._threads import engine
from pawl._values.defects import ambiguous_union
from pawl._worker.attempt import Attempt, Recorder, _current
from pawl.api.v1.task_pb2 import IssueCallbackRequest

T = TypeVar("T")


@dataclass(frozen=True)
class Callback:
    """The handle of a callback. It contains no secret, so a function can pass it to a step.

    Attributes:
        ref: The reference name of the wait.
        id: Distinguishes the wait from those of other executions.
    """

    ref: str
    id: str

    def url(self) -> str:
        """In a step of the same execution, returns a URL that completes the callback with a POST.

        The URL is a credential. Send it from this step, because Pawl masks it in the step's result. Each attempt gets
        the same URL. In a `StepEnvironment`, the URL is a placeholder.

        Raises:
            LookupError: The caller is not a step.
            NotFound: The handle belongs to another execution.
            Conflict: The server has no `--public-url`.
            LeaseLost: The attempt has ended, or another worker has the task.
        """
        return engine().submit(self._issue(_current("Callback.url"))).result()

    async def url_async(self) -> str:
        """Like `url`, but never blocks the event loop."""
        return await asyncio.wrap_future(engine().submit(self._issue(_current("Callback.url_async"))))

    async def _issue(self, attempt: Attempt) -> str:
        if isinstance(attempt._channel, Recorder):
            return f"https://pawl.invalid/callbacks/{self.ref}.{self.id}"
        if (key := (self.ref, self.id)) not in attempt._callback_urls:
            request = IssueCallbackRequest(task_id=attempt.task_id, lease=attempt.lease, ref=self.ref, id=self.id)
            attempt._callback_urls.setdefault(key, (await attempt._channel.call(request)).url)
        return attempt._callback_urls[key]


class CallbackFuture(Future[T]):
    """The body of the first valid POST to a callback URL, from `pawl.callback`."""

    handle: Callback
    """Pass it to the step that sends the URL."""

    async def _get(self) -> T:
        """Drops the callback if asyncio cancels the wait, so that its URL stops accepting answers."""
        branch, promise = self._enter(), self._promise
        try:
            if branch.asynchronous and branch.winding_down and branch.must_stop() and not promise.ended:
                branch.quit()
            return await super()._get()
        except asyncio.CancelledError:
            if not branch.canceled:  # A branch that loses a race drops only its own calls.
                self._machine.abandon_callback(branch, promise)
            raise


@overload
def callback(
    type: type[T], *, timeout: Duration | None = None, deadline: datetime | None = None
) -> CallbackFuture[T]: ...
@overload
def callback(
    type: Any = ..., *, timeout: Duration | None = None, deadline: datetime | None = None
) -> CallbackFuture[Any]: ...
def callback(
    type: Any = Any, *, timeout: Duration | None = None, deadline: datetime | None = None
) -> CallbackFuture[Any]:
    """Opens a wait for a POST to a callback URL, and returns its future immediately.

    Args:
        type: The type of the body. A body that does not fit is rejected, and the URL stays valid. The default is
            plain JSON.
        timeout: The time after which the future raises `TimedOut`. By default, there is no limit.
        deadline: An alternative to timeout: a datetime with a time zone, derived from `now`.
    """
    branch, decoder = enter("pawl.callback"), decoder_of(type)
    call = wait_call(CALLBACK, "callback", timeout, deadline)
    call.decoder, call.validated = decoder, type not in (Any, object, None)
    call.fields = wait_fields(decoder)
    if ambiguity := ambiguous_union(decoder.shape):
        call.refusal = f"the type of the callback: {ambiguity}"
    call.key = str(_recorded(CALLBACK_ID, uuid.uuid4()))
    promise = branch.machine.call(branch, call)
    assert promise.record is not None
    future: CallbackFuture[Any] = CallbackFuture(branch, promise, decoder)
    future.handle = Callback(promise.record.ref, call.key)
    return future
