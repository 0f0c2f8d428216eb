"""Requests to a running function, which replies to them or rejects them."""

from __future__ import annotations

import re
import sys
from collections.abc import Coroutine, Mapping
from datetime import datetime
from typing import Any, Generic, TypeVar, cast, overload

from pydantic import PydanticUserError

from pawl._calls import invocation_of, wait_call
from pawl._duration import Duration
from pawl._endpoints import Endpoint, RequestEndpoint, address
from pawl._error_report import error_output
from pawl._errors import Failure, PayloadError
from pawl._payload import decoder_of
from pawl._replay.branches import Branch, current_branch
from pawl._replay.future import Future, enter, outcome, perform, wait_or_drop
from pawl._replay.records import CHILD, REQUEST, Record
from pawl._replay.results import reply_call
from pawl._targets import declare_remote, declared_requests, request_tools, request_types
from pawl._tools import check_tool_option, request_tool

T = TypeVar("T")
R = TypeVar("R")

_NAME = re.compile(r"[A-Za-z0-9_-]{1,64}")


class RequestType(Generic[T, R]):
    """A request with the payload type T and the reply type R, from `pawl.request`.

    Attributes:
        function: The name of the function that receives the request.
        name: The name of the request, without the function.
        starts: Whether the request may start the function.
    """

    def __init__(self, function: str, name: str, type: Any, returns: Any, starts: bool) -> None:
        self.function, self.name, self.starts = function, name, starts
        self._replies_on_read = returns is ...
        self._payload, self._reply = decoder_of(type), decoder_of(None if returns is ... else returns)

    def __repr__(self) -> str:
        return f"<pawl.RequestType {self.function}.{self.name}>"

    def to(self, *, key: str = "", id: str = "", start: Mapping[str, Any] | None = None) -> Endpoint[[T], R]:
        """Selects the execution that receives the request. Run, start or call the result with the payload.

        A rejection raises `ExecutionFailed` in a client, and `StepFailed` in a function. The cluster uses the error
        types NotRunning, BadRequest, Unanswered and Exhausted.

        Args:
            key: The execution key of an open execution.
            id: An execution id, instead of the key.
            start: The function's arguments by name. The request starts it if no execution with the key is open.

        Raises:
            ValueError: Both or neither of key and id are set, or start is not allowed.
        """
        name = f"{self.function}.{self.name}"
        target = address(name, key, id)
        if start is not None and not (self.starts and key):
            raise ValueError(f"{name}: start needs a key, and starts=True in the declaration of the request")
        return RequestEndpoint(self.function, self.name, self._payload, self._reply, target, start)

    def wait(self, *, timeout: Duration | None = None, deadline: datetime | None = None) -> Request[T, R]:
        """In a def function, returns the oldest unread request. The SDK rejects payloads that do not fit their type.

        Args:
            timeout: The longest wait, in seconds or as a timedelta. By default, there is no limit.
            deadline: An alternative to timeout: a datetime with a time zone, derived from `pawl.now`.

        Raises:
            TimedOut: No valid request arrived in time.
            Canceled: The execution was canceled.
        """
        operation = f"{self.name}.wait"

        async def next_request() -> Request[T, R]:
            future = self.receive(timeout=timeout, deadline=deadline)
            await wait_or_drop(future._enter(), future._promise)
            return await future

        return cast("Request[T, R]", perform(enter(operation), operation, next_request()))

    def wait_async(
        self, *, timeout: Duration | None = None, deadline: datetime | None = None
    ) -> Coroutine[Any, Any, Request[T, R]]:
        """Like `wait`, for an async def function."""
        return cast("Coroutine[Any, Any, Request[T, R]]", self.wait(timeout=timeout, deadline=deadline))

    def receive(self, *, timeout: Duration | None = None, deadline: datetime | None = None) -> Future[Request[T, R]]:
        """Like `wait`, but returns a future immediately."""
        branch, invocation = invocation_of(f"{self.name}.receive")
        if (function := invocation.code.name) != self.function:
            advice = f'declare it as pawl.request("{function}", "{self.name}", ...)'
            raise TypeError(f"{function} cannot receive the request {self.function}.{self.name}; {advice}")
        call = wait_call(REQUEST, self.name, timeout, deadline)
        call.decoder, call.replies_on_read = self._payload, self._replies_on_read
        future: _RequestFuture[T, R] = _RequestFuture(branch, branch.machine.call(branch, call), self._payload)
        future.request_type = self
        return future


class Request(Generic[T, R]):
    """A request that a function has received. If the function ends without a reply, it fails with Unanswered.

    Attributes:
        value: The payload.
    """

    def __init__(self, type: RequestType[T, R], future: Future[Any], record: Record, value: T) -> None:
        self.value = value
        self._type, self._machine, self._record = type, future._machine, record
        self._answered = False

    def reply(self, result: R) -> None:
        """Sends the result to the caller. It does not wait, and commits together with an earlier `set_state`.

        Raises:
            RuntimeError: The request already has a reply, or was declared without `returns`.
        """
        branch = self._begin_answer()
        try:
            text = self._type._reply.encode(result, must_fit=True)
        except PayloadError as error:
            self._machine.abort(branch, f"the reply to {self._record.ref}: {error}")
        self._machine.call(branch, reply_call(self._record, text))

    def reject(self, message: str, *, type: str = "Rejected", data: Any = None) -> None:
        """Fails the request. The function continues.

        Args:
            message: The description of the error.
            type: A name that the caller can compare.
            data: A JSON value. It is omitted if it exceeds 64 KiB.

        Raises:
            RuntimeError: The request already has a reply, or was declared without `returns`.
        """
        text = error_output(Failure(message, type=type, data=data), stack=False)
        self._machine.call(self._begin_answer(), reply_call(self._record, text, rejects=True))

    def _begin_answer(self) -> Branch:
        branch, ref = enter("a reply to a request"), self._record.ref
        if branch.machine is not self._machine:
            branch.machine.abort(branch, "the function answers a request of another execution or of an earlier run")
        if self._type._replies_on_read:
            raise RuntimeError(f"the SDK has already replied to {ref}; add returns= to its pawl.request declaration")
        if self._answered:
            raise RuntimeError(f"the request {ref} already has a reply; call reply or reject only once")
        self._answered = True
        return branch


class _RequestFuture(Future[Request[T, R]]):
    """Returns the same Request on every read, so that a second reply is detected."""

    request_type: RequestType[T, R]
    _request: Request[T, R] | None = None

    async def _get(self) -> Request[T, R]:
        branch, promise = self._enter(), self._promise
        await self._machine.wait(branch, promise)
        if self._request is None:
            assert promise.record is not None
            self._request = Request(self.request_type, self, promise.record, outcome(branch, promise, self._decoder))
        return self._request


@overload
def request(
    function: str, name: str, type: type[T], *, starts: bool = False, tool: bool | str = False
) -> RequestType[T, None]: ...
@overload
def request(
    function: str, name: str, type: type[T], *, returns: type[R], starts: bool = False, tool: bool | str = False
) -> RequestType[T, R]: ...
@overload
def request(
    function: str, name: str, type: type[T], *, returns: Any, starts: bool = False, tool: bool | str = False
) -> RequestType[T, Any]: ...
@overload
def request(
    function: str, name: str, type: Any = ..., *, returns: type[R], starts: bool = False, tool: bool | str = False
) -> RequestType[Any, R]: ...
@overload
def request(
    function: str, name: str, type: Any = ..., *, returns: Any = ..., starts: bool = False, tool: bool | str = False
) -> RequestType[Any, Any]: ...
def request(
    function: str, name: str, type: Any = Any, *, returns: Any = ..., starts: bool = False, tool: bool | str = False
) -> RequestType[Any, Any]:
    """Declares a request to a running function. A worker that serves the function registers it as FUNCTION.NAME.

    Args:
        function: The name of the function.
        name: 1 to 64 letters, digits, underscores and hyphens.
        type: The type of the payload. The default is plain JSON.
        returns: The type of the reply. If it is omitted, the SDK replies with None when the code reads the request.
        starts: Whether a caller may start the function with this request.
        tool: True or a description offers the request as an MCP tool, with schemas from type and returns.

    Raises:
        TypeError, ValueError: The declaration is invalid.
    """
    caller = sys._getframe(1)
    origin = f"pawl.request ({caller.f_code.co_filename}:{caller.f_lineno})"
    if not isinstance(function, str) or not function or not isinstance(name, str):
        raise TypeError(f'{origin}: pass two names and a type, as in pawl.request("order", "add_item", Item)')
    if not _NAME.fullmatch(name):
        raise ValueError(f"{origin}: name is {name!r}; use 1 to 64 letters, digits, underscores and hyphens")
    if current_branch.get() is not None:
        raise TypeError(f"{origin}: a worker registers requests at its start; declare {name} at module level")
    try:
        declaration: RequestType[Any, Any] = RequestType(function, name, type, returns, starts)
    except (NameError, PydanticUserError) as error:
        raise TypeError(f"{origin}: type and returns must be JSON types: {str(error).split('. ')[0]}") from None
    try:
        check_tool_option(tool)
        offered = request_tool(tool, function, name, declaration._payload, declaration._reply)
    except TypeError as error:
        raise TypeError(f"{origin}: {error}") from None
    if declared_requests.setdefault(function, {}).setdefault(name, starts) != starts:
        raise ValueError(f"{origin}: {function}.{name} is also declared with starts={not starts}; keep one declaration")
    if type is not Any or returns is not ... or (function, name) not in request_types:  # A sender may omit both.
        request_types[function, name] = declaration._payload, declaration._reply
    if tool:  # A sender in the same process may declare the request again without this option.
        request_tools[function, name] = offered
    declare_remote(CHILD, f"{function}.{name}")
    return declaration
