"""The calls that a function makes besides steps, tasks and children: timers, signals, values and state."""

import contextlib
import random as _random
import uuid as _uuid
from collections.abc import Coroutine, Iterator, Mapping
from datetime import UTC, datetime, timedelta
from typing import Any, NoReturn, ParamSpec, TypeVar, cast, overload

from pawl._client.execution import SignalType
from pawl._context import current_context, freeze_context
from pawl._duration import Duration, to_millis
from pawl._endpoints import Endpoint, SignalEndpoint, address
from pawl._errors import Defect, PayloadError
from pawl._payload import Decoder, decoder_of, digest, digest_value, encode, encode_object
from pawl._payload_type import payload_type
from pawl._replay.branches import Branch, current_branch
from pawl._replay.failures import Continue
from pawl._replay.future import Future, enter, invoke, outcome, perform
from pawl._replay.invocation import Invocation, current_invocation
from pawl._replay.records import CHILD, COMPENSATION, SEND, SIGNAL, SLEEP, STATE, STEP, VALUE, Call
from pawl._replay.results import sleep_call
from pawl._targets import Target, declare_remote
from pawl._values.defects import ambiguous_union
from pawl.api.v1.function_pb2 import CallKind

P = ParamSpec("P")
T = TypeVar("T")

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_generator = _random.SystemRandom()


def invocation_of(operation: str) -> tuple[Branch, Invocation]:
    branch, invocation = enter(operation), current_invocation.get()
    assert invocation is not None
    return branch, invocation


def _unix_millis(when: datetime) -> int:
    if when.utcoffset() is None:
        raise ValueError(f"{when} has no time zone, so workers could disagree on it; derive it from pawl.now()")
    return max((when - _EPOCH) // timedelta(milliseconds=1), 1)


def wait_call(kind: CallKind, name: str, timeout: Duration | None, deadline: datetime | None) -> Call:
    """Returns a wait for a signal, a request or a callback."""
    if timeout is not None and deadline is not None:
        raise ValueError(f"the wait for {name} has both a timeout and a deadline; set only one")
    millis = 0 if timeout is None else max(to_millis(timeout), 1)
    return Call(kind, name, millis=millis, until=0 if deadline is None else _unix_millis(deadline))


def wait_fields(decoder: Decoder) -> str:
    """Returns NewCall.fields for a signal or a callback that the calling function decodes with the decoder."""
    if (branch := current_branch.get()) is None or not branch.machine.forward_only:
        return ""
    declared = payload_type(decoder)
    return declared.result if declared.paths else ""


def _signal_call(name: str, type: Any, timeout: Duration | None, deadline: datetime | None) -> Call:
    call, decoder = wait_call(SIGNAL, name, timeout, deadline), decoder_of(type)
    call.fields = wait_fields(decoder)
    if ambiguity := ambiguous_union(decoder.shape):  # The sender does not know the type, so it adds no tag.
        call.refusal = f"the type of the signal {name}: {ambiguity}"
    return call


def wait_in(operation: str, call: Call, returns: Any = None) -> Any:
    return perform(enter(operation), operation, invoke(call, decoder_of(returns)))


def sleep(duration: Duration) -> None:
    """Waits for a number of seconds or a timedelta, without holding a worker.

    Args:
        duration: The time to wait, at most 100 years.

    Raises:
        Canceled: The execution was canceled.
    """
    return wait_in("pawl.sleep", sleep_call(duration))  # type: ignore[no-any-return]


def sleep_until(when: datetime) -> None:
    """Waits until a time on the cluster's clock.

    Args:
        when: A datetime with a time zone.

    Raises:
        ValueError: The time has no time zone.
        Canceled: The execution was canceled.
    """
    millis = _unix_millis(when)
    return wait_in("pawl.sleep_until", Call(SLEEP, "sleep", digest=digest(f"@{millis}"), until=millis))  # type: ignore[no-any-return]


def after(duration: Duration) -> Future[None]:
    """Starts a timer like `sleep`, but does not wait for it."""
    branch = enter("pawl.after")
    return Future(branch, branch.machine.call(branch, sleep_call(duration)), decoder_of(None))


@overload
def wait_for(name: str, type: type[T], *, timeout: Duration | None = None, deadline: datetime | None = None) -> T: ...
@overload
def wait_for(
    name: str, type: Any = ..., *, timeout: Duration | None = None, deadline: datetime | None = None
) -> Any: ...
def wait_for(name: str, type: Any = Any, *, timeout: Duration | None = None, deadline: datetime | None = None) -> Any:
    """Returns the payload of the oldest unread signal with this name, even if it arrived before the call.

    Args:
        name: The name of the signal.
        type: The type to decode the payload into. The default is plain JSON.
        timeout: The longest wait, in seconds or as a timedelta. By default, there is no limit.
        deadline: An alternative to timeout: a datetime with a time zone, derived from `now`.

    Raises:
        TimedOut: No signal arrived in time.
        BadSignal: The payload does not fit the type.
        Canceled: The execution was canceled.
    """
    return wait_in("pawl.wait_for", _signal_call(name, type, timeout, deadline), type)


@overload
def receive(
    name: str, type: type[T], *, timeout: Duration | None = None, deadline: datetime | None = None
) -> Future[T]: ...
@overload
def receive(
    name: str, type: Any = ..., *, timeout: Duration | None = None, deadline: datetime | None = None
) -> Future[Any]: ...
def receive(
    name: str, type: Any = Any, *, timeout: Duration | None = None, deadline: datetime | None = None
) -> Future[Any]:
    """Like `wait_for`, but does not wait for the signal."""
    branch = enter("pawl.receive")
    return Future(branch, branch.machine.call(branch, _signal_call(name, type, timeout, deadline)), decoder_of(type))


class Signal(SignalType[T]):
    """A signal with a name and a payload type, which type checkers verify in the sender and in the function.

    Declare it as `shipped = pawl.Signal("shipped", Parcel)`, and send it with `execution.signal(shipped, parcel)`.
    It makes the same records as `wait_for`, so open executions can switch to it.

    Args:
        name: The name of the signal in the cluster.
        type: The type of the payload.

    Raises:
        TypeError: The name is empty, or the type is a union whose members have the same JSON.
    """

    @overload
    def __init__(self, name: str, type: type[T]) -> None: ...
    @overload
    def __init__(self, name: str, type: Any) -> None: ...
    def __init__(self, name: str, type: Any) -> None:
        if not isinstance(name, str) or not name:
            raise TypeError('pawl.Signal takes a name and a type, as in pawl.Signal("shipped", Parcel)')
        if refusal := _signal_call(name, type, None, None).refusal:
            raise TypeError(refusal)
        self.name, self._type = name, type
        declare_remote(SEND, name)

    def to(self, target: Target[..., Any] | str = "", /, *, key: str = "", id: str = "") -> Endpoint[[T], None]:
        """In a function, selects the receiver. Calling the result with a payload sends the signal exactly once.

        The call raises `StepFailed` with the type NotRunning or Exhausted if the signal cannot be delivered.

        Args:
            target: The function or workflow that the key belongs to, or its name.
            key: The execution key of an open execution.
            id: An execution id, instead of the target and the key.

        Raises:
            ValueError: The arguments do not select exactly one execution.
        """
        receiver = address(self.name, key, id)
        if bool(target) != bool(key):
            raise ValueError(f"{self.name}: use to(id=...) or to(function, key=...)")
        if target:
            receiver = {"definition": target if isinstance(target, str) else target.name, **receiver}
        return SignalEndpoint(self.name, decoder_of(self._type), receiver)

    def wait(self, *, timeout: Duration | None = None, deadline: datetime | None = None) -> T:
        """In a def function, returns the oldest unread payload. It has the options and errors of `pawl.wait_for`."""
        return cast(T, wait_for(self.name, self._type, timeout=timeout, deadline=deadline))

    def wait_async(
        self, *, timeout: Duration | None = None, deadline: datetime | None = None
    ) -> Coroutine[Any, Any, T]:
        """Like `wait`, for an async def function."""
        return cast(Coroutine[Any, Any, T], self.wait(timeout=timeout, deadline=deadline))

    def receive(self, *, timeout: Duration | None = None, deadline: datetime | None = None) -> Future[T]:
        """Like `wait`, but returns a future immediately."""
        return receive(self.name, self._type, timeout=timeout, deadline=deadline)


def _recorded(name: str, value: T) -> T:
    """Returns the recorded value with this name, or records the given one with the next commit."""
    branch = enter(f"pawl.{name.partition('.')[0]}")
    recorded: T = outcome(
        branch, branch.machine.call(branch, Call(VALUE, name, encode(value))), decoder_of(type(value))
    )
    return recorded


def now() -> datetime:
    """Returns the worker's time in UTC, in whole milliseconds. A replay returns the same time.

    In the test kit, it includes the skipped time.
    """
    clock = invocation_of("pawl.now")[1].clock
    return _EPOCH + timedelta(milliseconds=_recorded("now", int(clock() * 1000)))


def uuid() -> _uuid.UUID:
    """Returns a random UUID. A replay returns the same UUID."""
    return _recorded("uuid", _uuid.uuid4())


def random() -> float:
    """Returns a number in [0, 1). A replay returns the same number."""
    return _recorded("random", _generator.random())


def since(tag: str) -> bool:
    """Guards a change of the code. It is false in executions that had passed this point before the change.

    Args:
        tag: A name for the change. All calls with the same tag return the same value in one execution.
    """
    branch, invocation = invocation_of("pawl.since")
    if tag not in invocation.guards:
        matcher = branch.machine.matcher
        is_old = matcher.loaded and (matcher.past() or matcher.replies.unused)
        invocation.guards[tag] = _recorded(f"since.{tag}", not is_old)
    return invocation.guards[tag]


def set_state(values: Mapping[str, Any] | None = None, /, **more: Any) -> None:
    """Writes variables of the execution, which clients read without a worker. Together they may have 256 KiB.

    Search for them with a query such as `variables.stage = paid`.

    Args:
        values: JSON values by name.
        **more: Further values, as in `set_state(stage="paid")`.
    """
    branch, state = enter("pawl.set_state"), {**(values or {}), **more}
    try:
        text = encode_object(state)
    except PayloadError as error:
        branch.machine.abort(branch, f"arguments of pawl.set_state: {error}")
    branch.machine.call(branch, Call(STATE, "state", text, digest_value(state, text)))


def compensate(step: Target[P, Any], /, *args: P.args, **kwargs: P.kwargs) -> None:
    """Registers a call that the server runs if the function fails, times out or is canceled, newest first.

    Args:
        step: A step, a function, a workflow, an entity's method or a request. The remaining arguments are passed to it.

    Raises:
        TypeError: The target is a task or a signal, it has an option other than domain, or the
            arguments do not match its parameters.
    """
    branch = enter("pawl.compensate")
    if not isinstance(step, Target) or step._kind not in (STEP, CHILD):
        example = "pawl.compensate(refund, payment)"
        raise TypeError(f"pawl.compensate takes a step, function, method or request and its arguments, as in {example}")
    if step._inline:
        raise TypeError(f"the inline step {step.name} cannot be a compensation; use @pawl.step")
    call = step._new_call(branch, args, kwargs)
    if call.key or call.millis or step._undo is not None:
        raise TypeError(f"the compensation {step.name} cannot have the options key, delay and compensation")
    if step._raise_errors:
        raise TypeError(f"the compensation {step.name} cannot have the option on_error; no code receives its error")
    call.kind, call.compensated_by, call.child = COMPENSATION, "", step._kind == CHILD
    branch.machine.call(branch, call)


def canceled() -> bool:
    """Reports whether the execution was canceled. It stays true, and is the same at this point of every replay."""
    return enter("pawl.canceled").machine.canceled


@contextlib.contextmanager
def shield() -> Iterator[None]:
    """Protects the calls in a `with` block from a cancellation, and from the failure of another branch.

    They also run after a final cancellation. A time limit and `cancel --force` still interrupt them.
    """
    branch = enter("pawl.shield")
    branch.shields += 1
    try:
        yield
    finally:
        branch.shields -= 1


def continue_with(*args: Any, **kwargs: Any) -> NoReturn:
    """Starts the function again with these arguments and no records. The id, the state and unread signals remain."""
    branch, invocation = invocation_of("pawl.continue_with")
    if invocation.code.entity is not None:
        raise Defect("an entity's method cannot use pawl.continue_with; detach another call and return")
    try:
        signature = invocation.code.signature
        text = signature.input.encode(signature.bind(args, kwargs))
        if branch.machine.forward_only:  # The next round could not correct its input.
            signature.arguments(text)
    except PayloadError as error:
        branch.machine.abort(branch, f"arguments of pawl.continue_with: {error}")
    invocation.continues = True
    raise Continue(text)


@contextlib.contextmanager
def use_context(values: Mapping[str, str] | None = None, /, **more: str) -> Iterator[None]:
    """Adds entries to the request context of every execution that a `with` block starts.

    The cluster accepts 16 entries with 2,048 bytes in total, and stores them in clear text.

    Args:
        values: Entries whose keys need not be Python identifiers.
        **more: Further entries, as in `use_context(tenant="acme")`.

    Raises:
        TypeError: A value is not a string.
        RuntimeError: The caller is a durable function.
    """
    if current_branch.get() is not None:
        raise RuntimeError("a function cannot change its request context; set it at the start, or pass an argument")
    token = current_context.set(freeze_context({**current_context.get(), **(values or {}), **more}))
    try:
        yield
    finally:
        current_context.reset(token)


def execution_id() -> str:
    """Returns the id of the calling function's execution. A step finds it in `attempt`."""
    return invocation_of("pawl.execution_id")[1].execution_id


def replaying() -> bool:
    """Reports whether the running code has run before. Use it only for metrics and other diagnostics."""
    invocation = current_invocation.get()
    return invocation is not None and invocation.machine.replaying
