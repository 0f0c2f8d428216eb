"""Entities: durable state by key, with methods that run one at a time."""

from __future__ import annotations

import contextlib
import dataclasses
import inspect
import sys
from collections.abc import Callable, Coroutine, Iterable, Iterator
from types import MethodType
from typing import Any, Concatenate, Generic, ParamSpec, TypeVar, Unpack, cast, overload

from pydantic import BaseModel, PydanticUserError, RootModel

from pawl._calls import invocation_of
from pawl._client.client import AsyncClient, Client, default_async_client, default_client
from pawl._declared_fields import declare_fields
from pawl._endpoints import Endpoint, MethodEndpoint
from pawl._envelope import remove_member
from pawl._errors import PayloadError
from pawl._payload import decoder_of
from pawl._replay.branches import current_branch
from pawl._replay.entity_state import ENTITY_KEY, decode_state
from pawl._replay.entity_version import VERSION_KEY, Migrate, StateVersion
from pawl._replay.invocation import Code, Invocation
from pawl._settings import Settings
from pawl._targets import Function, MessageOrder, Rules, _declare, declared_entities, remote_function
from pawl._threads import run_to_end
from pawl._values.shape import is_record, shape_of
from pawl.api.v1.entity_pb2 import GetEntityRequest
from pawl.api.v1.function_pb2 import RegisterFunctionRequest

E = TypeVar("E")
P = ParamSpec("P")
T = TypeVar("T")


class EntityRef(Generic[E]):
    """One entity of the class E, from `pawl.ref`. Each method is an attribute, as in `account.withdraw.run(5)`."""

    def __init__(self, entity: type[E] | str, key: str) -> None:
        if not isinstance(entity, str) and not (isinstance(entity, type) and entity in declared_entities):
            raise TypeError(f"pawl.ref takes a class with @pawl.entity or the name of one, but got {entity!r}")
        if not isinstance(key, str):
            raise TypeError(f"the entity key has the type {type(key).__name__}; convert it with str()")
        self._key = key
        self._class = dict if isinstance(entity, str) else entity
        self._methods = declared_entities.get(self._class, {})
        self._name = entity if isinstance(entity, str) else next(iter(self._methods.values()))._entity

    def __repr__(self) -> str:
        return f"<pawl.EntityRef {self._name} {self._key}>"

    def __getattr__(self, name: str) -> Endpoint[..., Any]:
        if name.startswith("_"):
            raise AttributeError(name)
        return self.method(name)

    @overload
    def method(self, method: Callable[Concatenate[E, P], Coroutine[Any, Any, T]]) -> Endpoint[P, T]: ...
    @overload
    def method(self, method: Callable[Concatenate[E, P], T]) -> Endpoint[P, T]: ...
    @overload
    def method(self, method: str) -> Endpoint[..., Any]: ...
    def method(self, method: Callable[..., Any] | str) -> Endpoint[..., Any]:
        """Returns a method in a form that type checkers verify, as in `account.method(Account.withdraw).run(5)`.

        Args:
            method: A public method of the class, or its name.

        Raises:
            AttributeError: The entity has no such method.
        """
        name = method if isinstance(method, str) else method.__name__
        if self._methods and name not in self._methods:
            advice = f"use {', '.join(self._methods)}, or read the fields with state()"
            raise AttributeError(f"the entity {self._name} has no method {name}; {advice}")
        return MethodEndpoint(self._methods.get(name) or remote_function(f"{self._name}.{name}"), self._key)

    def state(self, *, client: Client | None = None) -> E:
        """Returns the committed state without using a worker. A key without a state has the defaults.

        An older state is migrated for the caller, but not stored. A reference by name returns the stored fields.

        Args:
            client: The client to use. The default comes from the environment.

        Raises:
            PayloadError: The state has a newer version or does not fit the class, for example because it is masked.
            NotFound: No worker has registered the entity.
            RuntimeError: The caller is a durable function, which must call a method instead.
        """
        return run_to_end(self.state_async(client=(client or default_client())._async))

    async def state_async(self, *, client: AsyncClient | None = None) -> E:
        """Like `state`, for asyncio."""
        if current_branch.get() is not None:
            raise RuntimeError(f"a function cannot read the state of {self._name}; call a method that returns it")
        link = (client or default_async_client())._link
        await link.require("interaction")
        await link.hook(link.before_start)
        response = await link.call(GetEntityRequest(type=self._name, key=self._key))
        method, stored = next(iter(self._methods.values()), None), response.entity.state
        try:
            if isinstance(method, _MethodFunction):
                text, _ = method._state_version.upgrade(stored)
            else:
                text, _ = remove_member(stored, VERSION_KEY)
            state: E = decode_state(self._class, text)
        except PayloadError as error:
            raise PayloadError(f"state of {self._name} {self._key}: {error}") from None
        return state


class _MethodFunction(Function[..., Any, Any]):
    """The function TYPE.METHOD. Its body is bound to the class only to remove self from the signature."""

    def __init__(
        self,
        cls: type,
        entity: str,
        method: str,
        version: int,
        dropped: Iterable[str],
        strict: bool | None,
        rules: Rules | None,
        message_order: MessageOrder | None,
        state_version: StateVersion,
        settings: Settings,
    ) -> None:
        self._state_version = state_version
        self._class, self._entity, self._unbound = cls, entity, getattr(cls, method)
        super().__init__(
            MethodType(self._unbound, cls),
            f"{entity}.{method}",
            version,
            dropped,
            strict=strict,
            rules=rules,
            message_order=message_order,
            settings=settings,
        )
        parameters = list(inspect.signature(self._unbound).parameters)
        with self._origin.locate_errors():
            if method in vars(EntityRef):
                raise TypeError(f"pawl.ref reserves the name {method}; rename the method")
            if parameters[:1] != ["self"]:
                raise TypeError("the first parameter of an entity's method must be self")
            if ENTITY_KEY in parameters:
                raise TypeError(f"the parameter {ENTITY_KEY} is reserved; read the key with pawl.entity_key()")

    def _registration(self) -> RegisterFunctionRequest:
        request = super()._registration()
        request.state_version = self._state_version.number
        with contextlib.suppress(NameError, PydanticUserError):  # _code reports an invalid class.
            request.state_fields = declare_fields(shape_of(self._class))
        return request

    def _code(self) -> Code:
        with self._origin.locate_errors(f"the state of {self._entity}: "):
            try:  # The annotations of the fields may name types that are defined after the class.
                decoder_of(self._class).encode(decode_state(self._class, "{}"), must_fit=True)
            except (NameError, PydanticUserError) as error:
                raise TypeError(f"its fields must have JSON types: {str(error).split('. ')[0]}") from None
        code = super()._code()
        return dataclasses.replace(code, body=self._unbound, entity=self._class, state_version=self._state_version)


@overload
def entity(cls: type[E], /) -> type[E]: ...
@overload
def entity(
    *,
    name: str | None = None,
    version: int = 1,
    dropped: str | Iterable[str] = (),
    tools: str | Iterable[str] = (),
    strict: bool | None = None,
    rules: Rules | None = None,
    state_version: int = 1,
    migrate: Migrate | None = None,
    message_order: MessageOrder | None = None,
    **settings: Unpack[Settings],
) -> Callable[[type[E]], type[E]]: ...
def entity(
    cls: type | None = None,
    /,
    *,
    name: str | None = None,
    version: int = 1,
    dropped: str | Iterable[str] = (),
    tools: str | Iterable[str] = (),
    strict: bool | None = None,
    rules: Rules | None = None,
    state_version: int = 1,
    migrate: Migrate | None = None,
    message_order: MessageOrder | None = None,
    **settings: Unpack[Settings],
) -> Any:
    """Declares an entity. Its fields are the state of one key, and its public methods are durable functions.

    The calls for one key run one at a time. Their changes to self commit together with their result, and a failed
    call changes nothing. Use `pawl.ref` to call a method. `self.other()` is a plain Python call.

    Args:
        cls: A dataclass or a pydantic model. Every field needs a default.
        name: The name in the cluster. The default is the name of the class.
        version: The version of all methods, as in `pawl.function`. All versions share the state.
        dropped: The names of calls that the methods no longer make.
        tools: The names of the methods to offer as MCP tools. Their docstrings are the descriptions.
        strict: Whether all methods are strict, as in `pawl.function`.
        rules: The release whose rules the methods follow. "0.6" makes them forward-only, like `pawl.durable`.
        state_version: The version of the fields, which is stored with the state. A worker leaves a call to other
            workers if the state has a higher version.
        migrate: Gets the JSON object of an older state and its version, and returns the object for `state_version`.
            It must be deterministic. Its result commits with the next call that completes, and an exception stalls
            the call. It does not run for a new key.
        message_order: The order in which the methods receive messages, as in `pawl.function`.
        **settings: time_limit, masked_fields and description for each method. They require the rules "0.6".

    Raises:
        TypeError, ValueError: The class or an option is invalid.
    """
    caller = sys._getframe(1)
    origin = f"@pawl.entity ({caller.f_code.co_filename}:{caller.f_lineno})"
    removed = (dropped,) if isinstance(dropped, str) else tuple(dropped)
    if not isinstance(tools, Iterable):
        raise TypeError(f"{origin}: tools is {tools!r}; use a list of method names")
    offered = (tools,) if isinstance(tools, str) else tuple(tools)
    versioning = StateVersion(state_version, migrate)
    if isinstance(masked := settings.get("masked_fields"), Iterator):  # Each method reads the names.
        settings["masked_fields"] = tuple(masked)

    def decorate(cls: type) -> type:
        if problem := _class_problem(cls) or versioning.problem():
            raise TypeError(f"{origin}: {problem}")
        methods = {
            m: _MethodFunction(
                cls, name or cls.__name__, m, version, removed, strict, rules, message_order, versioning, settings
            )
            for m in _public_methods(cls)
        }
        for method in offered:
            if method not in methods:
                raise ValueError(f"{origin}: tools has {method!r}; the allowed values are {', '.join(methods)}")
            methods[method]._tool = True
        declared_entities[cls] = {method: _declare(function) for method, function in methods.items()}
        return cls

    return decorate if cls is None else decorate(cls)


@overload
def ref(entity: type[E], key: str) -> EntityRef[E]: ...
@overload
def ref(entity: str, key: str) -> EntityRef[dict[str, Any]]: ...
def ref(entity: type[Any] | str, key: str) -> EntityRef[Any]:
    """Refers to one entity, without a request. An entity needs no creation.

    Args:
        entity: A class with `@pawl.entity`, or the name of an entity that another program serves.
        key: 1 to 255 bytes.

    Raises:
        TypeError: The class is not an entity, or the key is not a string.
    """
    return EntityRef(entity, key)


def entity_key() -> str:
    """Returns the key of the entity whose method is running. Raises RuntimeError anywhere else."""
    return _method_invocation("pawl.entity_key").entity_key


def delete_entity() -> None:
    """Deletes the entity's state if the calling method completes. The next call starts with the defaults."""
    _method_invocation("pawl.delete_entity").deletes_entity = True


def _method_invocation(operation: str) -> Invocation:
    if current_branch.get() is None or (invocation := invocation_of(operation)[1]).code.entity is None:
        raise RuntimeError(f"{operation} works only in an entity's method that is called through pawl.ref")
    return invocation


def _class_problem(cls: Any) -> str:
    if not inspect.isclass(cls):
        return f"the decorator needs a class, but got {cls!r}; to set the name, use name="
    if not is_record(cls) or issubclass(cls, RootModel):
        return f"{cls.__name__} must be a dataclass or a pydantic model; put @dataclass below @pawl.entity"
    if issubclass(cls, BaseModel):
        frozen = cls.model_config.get("frozen")
        required = [name for name, field in cls.model_fields.items() if field.is_required()]
    elif "__dataclass_params__" in vars(cls):
        frozen = vars(cls)["__dataclass_params__"].frozen
        fields = dataclasses.fields(cast(Any, cls))
        required = [f.name for f in fields if f.default is f.default_factory is dataclasses.MISSING]
    else:
        return f"the subclass {cls.__name__} needs its own @dataclass below @pawl.entity"
    if frozen:
        return f"{cls.__name__} is frozen, so its methods cannot change the state; remove frozen=True"
    if required:
        return f"a new {cls.__name__} starts with the defaults; add a default to {', '.join(required)}"
    return "" if _public_methods(cls) else f"{cls.__name__} has no public method; add one"


def _public_methods(cls: type) -> list[str]:
    """Returns the names of the instance methods, without pydantic's own methods, validators and serializers."""
    members = {name: item for base in reversed(cls.__mro__) for name, item in vars(base).items()}
    decorators = getattr(cls, "__pydantic_decorators__", None)
    kinds = "model_validators", "field_validators", "model_serializers", "field_serializers"
    hooks = {"model_post_init", *(name for kind in kinds for name in getattr(decorators, kind, ()))}
    return [
        name
        for name, item in members.items()
        if inspect.isfunction(item) and name[0] != "_" and name not in hooks and item is not vars(BaseModel).get(name)
    ]
