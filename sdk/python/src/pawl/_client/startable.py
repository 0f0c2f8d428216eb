"""The base class of everything that a client can start."""

from typing import Any, Generic, ParamSpec, TypeVar

from pawl._context import inherited_context
from pawl._errors import PayloadError
from pawl._payload import Decoder, decoder_of, encode
from pawl._replay.records import CHILD, STEP, TASK
from pawl.api.v1.execution_pb2 import StartExecutionRequest
from pawl.api.v1.function_pb2 import CallKind, RegisterFunctionRequest

P = ParamSpec("P")
T = TypeVar("T")


class Startable(Generic[P, T]):
    """The base class of `pawl.Target`. It encodes the parameters P in a start request, and decodes the result T.

    The defaults describe the highest version of a function that another program serves.
    """

    name: str
    version = 0
    _kind: CallKind = CHILD
    _returns: Any = Any
    _wraps = True  # The other side knows how the SDKs wrap payloads.
    _scope = ""  # For a method or a request, the receiver to which idempotency keys are scoped.
    _options: StartExecutionRequest | None = None

    @property
    def _result(self) -> Decoder:
        return decoder_of(self._returns)

    def _input(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        if len(args) + bool(kwargs) > 1:
            raise TypeError(f"{self.name}() takes keyword arguments or one positional value, because it is remote")
        return args[0] if args and (args[0] is not None or self._wraps) else kwargs

    def _encode(self, value: Any, in_function: bool) -> str:
        return encode(value, self._wraps)

    def _registration(self) -> RegisterFunctionRequest | None:
        """Returns the request that registers the target, if this process declares its code."""
        return None

    def _scheduled_input(self, input: Any) -> Any:
        """Returns the start input for the input argument of put_schedule."""
        return {} if input is None else input

    def _start_request(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> StartExecutionRequest:
        if self._kind == TASK:
            raise TypeError(f"the task type {self.name} can only be called in a function")
        try:
            text = self._encode(self._input(args, kwargs), in_function=False)
        except PayloadError as error:
            raise PayloadError(f"input of {self.name}: {error}") from None
        request = StartExecutionRequest(name=self.name, version=self.version, input=text, job=self._kind == STEP)
        if context := inherited_context():
            request.context.update(context)
        if self._options is not None:
            request.MergeFrom(self._options)
        return request


def as_startable(target: Startable[Any, Any] | str) -> Startable[Any, Any]:
    """Validates the target argument of a client method. A string is the name of a function or a workflow."""
    if isinstance(target, str):
        named: Startable[Any, Any] = Startable()
        named.name = target
        return named
    if not isinstance(target, Startable):
        raise TypeError(f"{target!r} is not a function, a step, a pawl.workflow or a name")
    return target
