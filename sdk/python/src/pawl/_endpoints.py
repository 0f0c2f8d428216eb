"""Targets that are bound to one receiver: a method of an entity, and a request or a signal to an execution."""

import json
from collections.abc import Callable, Mapping
from typing import Any, ParamSpec, TypeVar

from pawl._envelope import decode_unwrapped, join_object, remove_member, split_object, unwrap
from pawl._errors import PayloadError
from pawl._payload import Decoder, encode, encode_object, to_json
from pawl._replay.branches import Branch
from pawl._replay.entity_state import ENTITY_KEY
from pawl._replay.records import SEND, Call
from pawl._targets import Target, find_function
from pawl._values.tags import TAGS_KEY
from pawl.api.v1.execution_pb2 import StartExecutionRequest
from pawl.api.v1.function_pb2 import RegisterFunctionRequest

P = ParamSpec("P")
T = TypeVar("T")


class Endpoint(Target[P, T]):
    """A method of one entity, or a request or a signal to one execution.

    Its execution keys are scoped to that receiver, and a repeated key returns the existing call by default.
    """

    _on_conflict = "return_existing"

    def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> T:
        """In a def function, makes the call and returns its result. An async def function awaits `call_async`."""
        result: T = self._call(args, kwargs)
        return result


class MethodEndpoint(Endpoint[..., Any]):
    def __init__(self, method: Target[..., Any], key: str) -> None:
        self.name, self.version, self._method, self._scope = method.name, method.version, method, key
        self._forward_only, self._foreign = method._forward_only, method._foreign

    @property
    def _result(self) -> Decoder:
        return self._method._result

    def _input(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        arguments = self._method._input(args, kwargs)
        return {ENTITY_KEY: self._scope, "arguments": arguments}

    def _encode(self, value: Any, in_function: bool) -> str:
        text = self._method._encode(value["arguments"], in_function)
        if ENTITY_KEY in text and ENTITY_KEY in split_object(text):
            raise PayloadError(f"the field {ENTITY_KEY} is reserved; pass the key to pawl.ref")
        return f'{{"{ENTITY_KEY}":{to_json(self._scope)}{"" if text == "{}" else ","}{text[1:]}'

    def _decode_input(self, text: str) -> Any:
        return self._method._decode_input(remove_member(text, ENTITY_KEY)[0])

    def _with_defaults(self, value: Any) -> Any:
        return self._method._with_defaults(value["arguments"])

    def _scheduled_input(self, input: Any) -> Any:
        return {**json.loads(encode_object(input)), ENTITY_KEY: self._scope}

    def _refusal(self) -> str:
        return self._method._refusal()

    def _registration(self) -> RegisterFunctionRequest | None:
        return self._method._registration()

    def _local_body(self) -> Callable[..., Any] | None:
        return self._method._local_body()


class RequestEndpoint(Endpoint[..., Any]):
    _compensable = False

    def __init__(
        self,
        function: str,
        name: str,
        payload: Decoder,
        reply: Decoder,
        target: dict[str, str],
        start: Mapping[str, Any] | None,
    ) -> None:
        self.name, self._function, self._payload, self._reply = f"{function}.{name}", function, payload, reply
        self._target, self._start = target, start
        (self._scope,) = target.values()
        if start is not None and (receiver := find_function(function)) is not None:
            self._forward_only = receiver._forward_only

    @property
    def _result(self) -> Decoder:
        return self._reply

    def _input(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        return {**self._target, "start": self._start, "payload": _sole_argument(self.name, args, kwargs)}

    def _encode(self, value: Any, in_function: bool) -> str:
        members = {key: to_json(item) for key, item in self._target.items()}
        if isinstance(self._start, Mapping) and (function := find_function(self._function)) is not None:
            members["start"] = function._encode(function._input((), dict(self._start)), in_function)
        elif self._start is not None:
            members["start"] = encode(self._start)
        payload = self._payload.encode(value["payload"], must_fit=True, raw=not in_function)
        members["payload"], members[TAGS_KEY] = unwrap(payload)
        return join_object(members)

    def _decode_input(self, text: str) -> Any:
        members, start, payload = split_object(text), None, None
        if "start" in members and (function := find_function(self._function)) is not None:
            start = function._decode_input(members["start"])
        if members.get("payload", "null") != "null":
            payload = decode_unwrapped(self._payload, members["payload"], members.get(TAGS_KEY, ""))
        return start, payload

    def _with_defaults(self, value: Any) -> Any:
        if isinstance(self._start, Mapping) and (function := find_function(self._function)) is not None:
            return {**value, "start": function._with_defaults(self._start)}
        return value

    def _new_call(self, branch: Branch, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Call:
        call = super()._new_call(branch, args, kwargs)
        call.foreign = branch.machine.forward_only and find_function(self._function) is None
        return call

    def _scheduled_input(self, input: Any) -> Any:
        return json.loads(self._encode(self._input((input,), {}), in_function=False))

    def _registration(self) -> RegisterFunctionRequest | None:
        function = find_function(self._function)
        return None if function is None else function._registration()


class SignalEndpoint(Endpoint[..., None]):
    _kind = SEND
    _returns = None

    def __init__(self, name: str, payload: Decoder, target: dict[str, str]) -> None:
        self.name, self._payload, self._target = name, payload, target

    def _input(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        return {**self._target, "payload": _sole_argument(self.name, args, kwargs)}

    def _encode(self, value: Any, in_function: bool) -> str:
        members = {key: to_json(item) for key, item in self._target.items()}
        return join_object(members | {"payload": self._payload.encode(value["payload"], must_fit=True)})

    def _decode_input(self, text: str) -> Any:
        return self._payload.decode(split_object(text)["payload"])

    def _start_request(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> StartExecutionRequest:
        raise TypeError(f"the signal {self.name} cannot be started; {self._client_usage()}")

    def _client_usage(self) -> str:
        return "use execution.signal(...)"


def address(name: str, key: str, id: str) -> dict[str, str]:
    """Returns the input field that selects the receiver of a request or a signal."""
    if bool(key) == bool(id) or not isinstance(key or id, str):
        raise ValueError(f"{name}: set exactly one of key and id to a non-empty string")
    return {"key": key} if key else {"id": id}


def _sole_argument(name: str, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
    if kwargs or len(args) > 1:
        raise TypeError(f"{name} takes its payload as one positional argument")
    return args[0] if args else None
