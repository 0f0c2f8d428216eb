"""Steps, functions and the other things that a function can call or a client can start."""

from __future__ import annotations

import contextlib
import copy
import functools
import inspect
from collections.abc import Callable, Coroutine, Iterable, Mapping, Sequence
from types import MethodType
from typing import (
    Any,
    ClassVar,
    Concatenate,
    Generic,
    Literal,
    ParamSpec,
    Self,
    TypeVar,
    Unpack,
    cast,
    get_args,
    overload,
)

from pawl._client.client import AsyncClient, Client, default_async_client, default_client
from pawl._client.execution import AsyncExecution, Execution
from pawl._client.startable import Startable
from pawl._context import IN_FUNCTION_CAVEAT, NEEDS_IN_FUNCTION, current_tool, freeze_context
from pawl._declared_fields import declare_fields
from pawl._duration import Duration, to_millis
from pawl._errors import PayloadError, Terminal
from pawl._input_schema import input_schema
from pawl._origin import Origin, is_defined_in_class, mark_coroutine_function, receiver_of
from pawl._payload import Decoder, LossyValue, Signature, decoder_of, digest, digest_value, message_of
from pawl._replay.arguments import Parameters
from pawl._replay.branches import Branch, current_branch
from pawl._replay.foreign_threads import refuse_foreign_thread
from pawl._replay.future import enter, invoke, perform
from pawl._replay.invocation import Code, current_invocation
from pawl._replay.matcher import Declares
from pawl._replay.records import (
    CALLBACK_ID,
    CHILD,
    KEYED,
    MESSAGE_ORDERS,
    PROTOCOL,
    RULES,
    SEND,
    START,
    STEP,
    TASK,
    Call,
)
from pawl._resources import resource
from pawl._settings import Settings, function_settings, refuse_classic_options
from pawl._step_defaults import Retries, step_defaults
from pawl._threads import run_to_end
from pawl._tools import check_tool_option, function_tool
from pawl._triggers import Cron, Event, check_triggers
from pawl._values.defects import lost_field
from pawl.api.v1.execution_pb2 import StartExecutionRequest
from pawl.api.v1.function_pb2 import CallKind, NewCall, RegisterFunctionRequest, ToolDeclaration, TriggerList

P = ParamSpec("P")
Q = ParamSpec("Q")
Owner = TypeVar("Owner")
R = TypeVar("R")
T = TypeVar("T")

_STRATEGIES = {
    "fail": StartExecutionRequest.FAIL,
    "return_existing": StartExecutionRequest.RETURN_EXISTING,
    "fail_if_running": StartExecutionRequest.FAIL_ON_RUNNING,
}
_CONFLICTS = {"fail": NewCall.FAIL, "return_existing": NewCall.JOIN, "fail_if_running": NewCall.FAIL_IF_RUNNING}

# The steps and functions of this process, by the place of their definition, so that a second import replaces them.
_declared: dict[tuple[str, str, str], Step[..., Any, Any] | Function[..., Any, Any]] = {}
_remotes: set[tuple[int, str]] = set()  # the kinds and names of all remote targets
declared_requests: dict[str, dict[str, bool]] = {}  # the option starts, by function name and request name
request_tools: dict[tuple[str, str], ToolDeclaration] = {}  # by function name and request name
request_types: dict[tuple[str, str], tuple[Decoder, Decoder]] = {}  # the payload and the reply, by the same key
declared_entities: dict[type, dict[str, Function[..., Any, Any]]] = {}  # the methods of each class, by name
# The own and remote steps that declare a compensation, by the compensation's name and the step's name.
compensated_steps: dict[str, dict[str, Step[..., Any, Any] | Remote[Any]]] = {}
# Each callback declares the steps for the tools that an agent has gained since its creation.
late_declarations: dict[str, Callable[[], object]] = {}

OnContinue = Literal["hold", "keep", "discard"]
Rules = Literal["0.3", "0.4", "0.6"]
MessageOrder = Literal["arrival", "code"]


class Target(Startable[P, T]):
    """A step, function, JSON workflow or task type, with the parameters P and the result type T."""

    was: tuple[str, ...] = ()
    _on_conflict = "fail"
    _compensable = True  # False for a request, whose input fits no other definition.
    _inline = False
    _domain = ""
    _conflict = NewCall.JOIN
    _strict_call: bool | None = None
    _raise_errors = False
    _read_only = False
    _forward_only = False
    _foreign = False  # Another program declares the result.
    _undo: Target[..., Any] | None = None
    _client_options: tuple[str, ...] = ()  # the options that are set, but are invalid for a call in a function

    def options(
        self,
        *,
        key: str = "",
        on_conflict: Literal["fail", "return_existing", "fail_if_running"] | None = None,
        correlation: str = "",
        priority: int = 0,
        domains: Mapping[str, str] | None = None,
        created_by: str = "",
        context: Mapping[str, str] | None = None,
        delay: Duration | None = None,
        domain: str | None = None,
        compensation: Target[..., Any] | None = None,
        strict: bool | None = None,
        build: str = "",
        on_error: Literal["raise"] | None = None,
    ) -> Self:
        """Returns a copy of the target with these options, which replace any earlier ones.

        In a function, a child, method or request takes key, on_conflict, delay and strict, and a child or method takes
        compensation. A step or task takes key, domain and strict, and a signal takes key. All of them take on_error.
        The other options apply only to `start` and `run`.

        Args:
            key: The execution key, scoped to the target's name. By default, every start creates an execution.
                For a step or task in a function, calls with the same key are the same work within that execution.
            on_conflict: The behaviour if the key is in use. "fail" raises `AlreadyExists`, and "return_existing"
                returns that execution. "fail_if_running" (FAIL_ON_RUNNING in the CLI) raises only while it is open.
                The default is "return_existing" for requests, methods and calls in a function, and otherwise "fail".
                In a function, a conflict raises `StepFailed` with the type AlreadyExists.
            correlation: An id to search by. It need not be unique.
            priority: From 0 to 99. Tasks with a higher priority are dispatched first.
            domains: The worker domain for each task type, or for "*".
            created_by: A name to record with the execution.
            context: Entries for the request context. They override those of `use_context`.
            delay: The execution is created now, and begins after this time.
            domain: Only workers with this `step_domain` or `domain` run the step or task.
            compensation: A function, or a method of the same entity, that takes the same arguments. If the caller
                fails or is canceled, the compensation runs if and only if this call has completed.
            strict: Whether this call is strict. It overrides the options of the step and of the calling function.
            build: Run the execution on this build, such as "shop/4f2a", even if it is not promoted.
            on_error: With "raise", a forward-only function receives any error of this call as `StepFailed`, by default
                after five retries of a step. Otherwise an error other than `Terminal` waits for a fix. A recorded call
                keeps its choice, and classic executions ignore the option.

        Raises:
            ValueError: on_conflict or on_error is invalid, the domain is empty, or both key and compensation are set.
            TypeError: The context has a value that is not a string, or the domain or compensation does not apply.
        """
        if on_conflict is not None and on_conflict not in _STRATEGIES:
            raise ValueError(f"on_conflict is {on_conflict!r}; the allowed values are {', '.join(_STRATEGIES)}")
        if on_error not in (None, "raise"):
            raise ValueError(f'on_error is {on_error!r}; use "raise", or omit the option so that errors wait for a fix')
        self._check_call_options(domain, compensation)
        if key and compensation is not None:
            raise ValueError(
                f"{self.name}: key cannot be combined with a compensation, because another call with this key would "
                "get the result of work that was undone; give the key to the calling function instead"
            )
        other = copy.copy(self)
        other._domain, other._undo = domain or "", compensation
        other._strict_call, other._raise_errors = strict, on_error == "raise"
        other._conflict = _CONFLICTS[on_conflict] if key and on_conflict else NewCall.JOIN
        other._options = StartExecutionRequest(
            key=key,
            strategy=_STRATEGIES[on_conflict or (self._on_conflict if key else "fail")],
            correlation=correlation,
            priority=priority,
            task_to_domain=domains,
            created_by=created_by,
            context=dict(freeze_context(context or {})),
            delay_millis=to_millis(delay or 0),
            build=build,
        )
        other._client_options = _client_options(self._kind, other._options, on_conflict)
        return other

    def find(self, key: str, *, client: Client | None = None) -> Execution[T]:
        """Returns the newest execution with an execution key, even if it is archived.

        Args:
            key: The execution key.
            client: The client to use. The default comes from the environment.

        Raises:
            NotFound: No execution has the key.
        """
        return Execution(run_to_end((client or default_client())._async._find(self, key)))

    async def find_async(self, key: str, *, client: AsyncClient | None = None) -> AsyncExecution[T]:
        """Like `find`, for asyncio."""
        return await (client or default_async_client())._find(self, key)

    def start(self, /, *args: P.args, **kwargs: P.kwargs) -> Execution[T]:
        """Starts an execution with the default client. It has the errors of `Client.start`. A step runs as a job."""
        self._require_outside_function()
        return default_client().start(self, *args, **kwargs)

    def run(self, /, *args: P.args, **kwargs: P.kwargs) -> T:
        """Starts an execution with the default client, and waits for its result. It has the errors of `Client.run`."""
        self._require_outside_function()
        return default_client().run(self, *args, **kwargs)

    async def start_async(self, /, *args: P.args, **kwargs: P.kwargs) -> AsyncExecution[T]:
        """Like `start`, for asyncio."""
        self._require_outside_function()
        return await default_async_client().start(self, *args, **kwargs)

    async def run_async(self, /, *args: P.args, **kwargs: P.kwargs) -> T:
        """Like `run`, for asyncio."""
        self._require_outside_function()
        return await default_async_client().run(self, *args, **kwargs)

    def call_async(self, /, *args: P.args, **kwargs: P.kwargs) -> Coroutine[Any, Any, T]:
        """In an async def function, calls the target. Type checkers require the `await` even if its body is a def."""
        if not enter(f"{self.name}.call_async").asynchronous:
            raise TypeError(f"a def function calls {self.name}(...) instead of {self.name}.call_async(...)")
        return cast(Coroutine[Any, Any, T], self._call(args, kwargs))

    def detach(self, /, *args: P.args, **kwargs: P.kwargs) -> Any:
        """In a function, starts an execution that outlives the caller, and returns its id."""
        branch = enter(f"{self.name}.detach")
        if self._kind != CHILD:
            raise TypeError(
                f"{self.name} cannot be detached, because it is not a function or a workflow; "
                "call it from a new @pawl.durable function, and detach that function"
            )
        if self._undo is not None:
            raise TypeError(f"a detached call of {self.name} cannot have a compensation; wait for the call instead")
        call = self._new_call(branch, args, kwargs)
        call.kind = START

        async def started() -> Any:
            return (await invoke(call, decoder_of(Any)))["workflowId"]

        return perform(branch, self.name, started())

    def __repr__(self) -> str:
        return f"<pawl.{type(self).__name__} {self.name}>"

    def _check_call_options(self, domain: str | None, undo: Target[..., Any] | None) -> None:
        if domain is not None and self._kind not in (STEP, TASK):
            raise TypeError(f"{self.name}: domain applies only to a step or a task; a start takes domains")
        if domain is not None and not (domain and isinstance(domain, str)):
            raise ValueError(f"{self.name}: domain is {domain!r}; set step_domain in the worker or the sandbox")
        if undo is None:
            return
        if self._kind != CHILD or not self._compensable:
            advice = "use @pawl.step(compensation=...) or pawl.compensate"
            raise TypeError(f"{self.name}: the option compensation applies only to a child or a method; {advice}")
        valid = isinstance(undo, Target) and undo._kind == CHILD and undo._compensable and undo._options is None
        if not valid or undo._scope not in ("", self._scope):
            advice = "use a function or a method of the same pawl.ref, without options"
            raise TypeError(f"{self.name}: compensation is {undo!r}; {advice}")
        self._check_same_arguments(undo)

    def _check_compensation(self, compensation: Target[..., Any]) -> None:
        if self._read_only:
            raise ValueError(f"{self.name}: a read_only step has no effect to undo, so it cannot have a compensation")
        if not isinstance(compensation, Target) or compensation._kind != STEP:
            raise TypeError(f"{self.name}: compensation is {compensation!r}; it must be a step")
        if compensation._inline:
            raise TypeError(f"the inline step {compensation.name} cannot be a compensation; use @pawl.step")
        self._check_same_arguments(compensation)

    def _check_same_arguments(self, undo: Target[..., Any]) -> None:
        if (body := self._local_body()) is None or (undo_body := undo._local_body()) is None:
            return
        names = [p.name for p in inspect.signature(body).parameters.values() if p.kind != p.VAR_KEYWORD]
        try:
            inspect.signature(undo_body).bind(**dict.fromkeys(names))
        except TypeError as error:
            raise TypeError(
                f"{self.name}: its compensation {undo.name} must take the same arguments: {error}"
            ) from None

    def _local_body(self) -> Callable[..., Any] | None:
        return None

    def _start_request(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> StartExecutionRequest:
        if self._undo is not None:
            raise TypeError(f"{self.name}: the option compensation applies only to a call in a function")
        if self._raise_errors:
            raise TypeError(f"{self.name}: the option on_error applies only to a call in a function")
        request = super()._start_request(args, kwargs)
        if self._forward_only and (problem := self._input_problem(request.input)):
            raise PayloadError(f"input of {self.name}: {problem}")
        if self._domain:
            request.task_to_domain[self.name] = self._domain
        return request

    def _input_problem(self, text: str) -> str:
        """Returns the reason why the target would reject an encoded input, or the empty string."""
        try:
            self._decode_input(text)
        except Exception as error:  # A validator may raise anything.
            return message_of(error) or type(error).__name__
        return ""

    def _decode_input(self, text: str) -> Any:
        """Decodes an input as the target will. Returns None if its types are unknown."""

    def _client_usage(self) -> str:
        return f"use {self.name}.start(...) or {self.name}.run(...)"

    def _require_outside_function(self) -> None:
        if current_branch.get() is not None:
            raise RuntimeError(f"a function cannot use a client; call {self.name}(...) or {self.name}.detach(...)")

    def _new_call(self, branch: Branch, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Call:
        if self._client_options:
            names = ", ".join(self._client_options)
            raise TypeError(f"{self.name}.options({names}) applies to start and run, and not to a call in a function")
        value = self._input(args, kwargs)
        refusal = self._refusal()
        try:
            text = self._encode(value, in_function=True)
        except LossyValue as error:
            text, refusal = error.text, f"arguments of {self.name}: {error}"
        except PayloadError as error:
            branch.machine.abort(branch, f"arguments of {self.name}: {error}")
        if self._kind == CHILD and branch.machine.forward_only and (problem := self._input_problem(text)):
            refusal = refusal or f"arguments of {self.name}: {problem}"
        call = Call(self._kind, self.name, text, digest_value(value, text), self.was, self.version)
        call.refusal, call.foreign = refusal, self._foreign
        if branch.machine.matcher.loaded and branch.machine.forward_only:
            call.arguments, call.with_defaults, call.decode = value, self._with_defaults, self._decode_input
        if (self._raise_errors or self._read_only) and (run := current_invocation.get()) and run.code.forward_only:
            call.raise_errors, call.read_only = self._raise_errors, self._read_only
        if (options := self._options) is not None:
            call.key, call.millis, call.domain = options.key, options.delay_millis, self._domain
            call.compensated_by = "" if self._undo is None else self._undo.name
            call.strict, call.conflict = None if self._kind == SEND else self._strict_call, self._conflict
            if call.key and self._kind not in KEYED:
                call.digest = digest(f"{call.digest}\n{call.key}")
        return call

    def _with_defaults(self, value: Any) -> Any:
        """Returns a result of _input in the structure of its JSON, with the defaults of any parameters."""
        return value

    def _refusal(self) -> str:
        """Returns the reason why a function must not make a new call, or the empty string."""
        return ""

    def _call(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        if current_branch.get() is None:
            advice = self._client_usage()
            raise RuntimeError(f"only a @pawl.function can call {self.name} directly; elsewhere, {advice}")
        branch = enter(self.name)
        return perform(branch, self.name, invoke(self._new_call(branch, args, kwargs), self._result))


def _client_options(kind: CallKind, options: StartExecutionRequest, on_conflict: str | None) -> tuple[str, ...]:
    """Returns the names of the given options that a call in a function does not support."""
    given = {
        "delay": options.delay_millis and kind != CHILD,
        "on_conflict": on_conflict not in (None, "return_existing") and kind != CHILD,
        "domains": options.task_to_domain,
        **{name: getattr(options, name) for name in ("correlation", "priority", "created_by", "context", "build")},
    }
    return tuple(name for name, value in given.items() if value)


class _Declaration(Target[P, T]):
    """A target whose code is in this process."""

    queue: str

    def __init__(self, body: Callable[..., Any], name: str | None) -> None:
        if not callable(body):
            raise TypeError(f"the decorator needs a function, but got {body!r}; to set the name, write name={body!r}")
        if inspect.isgeneratorfunction(body) or inspect.isasyncgenfunction(body):
            raise TypeError(f"{body.__name__} is a generator; return a value, and stream with pawl.emit in a step")
        if (receiver := receiver_of(body)) == "cls" or (receiver and self._kind != STEP):
            advice = "only a step can be an instance method, so declare this at module level"
            raise TypeError(f"{Origin(body)} is a method, and a worker has no value for {receiver}; {advice}")
        functools.update_wrapper(cast(Any, self), body, updated=())
        self.name = name or body.__name__
        self._body = body
        self._origin = self._locate(body)
        self._asynchronous = inspect.iscoroutinefunction(body)
        self._signatures: list[Signature] = []  # shared with the copies that options makes
        if self._asynchronous:
            mark_coroutine_function(self)

    def _locate(self, body: Callable[..., Any]) -> Origin:
        return Origin(body)

    @functools.cached_property
    def _signature(self) -> Signature:
        if not self._signatures:  # Annotations may name types that are defined after the function.
            with self._origin.locate_errors():
                self._signatures.append(Signature(self._body, self.name))
        return self._signatures[0]

    @functools.cached_property
    def _result(self) -> Decoder:
        return self._signature.result

    def _local_body(self) -> Callable[..., Any] | None:
        return self._body

    def _input(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        return self._signature.bind(args, kwargs)

    def _encode(self, value: Any, in_function: bool) -> str:
        if not in_function and (conflict := self._origin.conflict(self.queue)):
            raise ValueError(conflict)
        return self._signature.input.encode(value, must_fit=in_function and self._kind == STEP, raw=not in_function)

    def _decode_input(self, text: str) -> Any:
        return self._signature.arguments(text)

    def _with_defaults(self, value: Any) -> Any:
        defaults = self._signature.input.defaults
        return Parameters(value, defaults) if defaults else value

    def _refusal(self) -> str:
        lost = lost_field(self._result.shape)
        return f"result of {self.name}: {lost}" if lost else self._origin.conflict(self.queue)


class Step(_Declaration[P, T], Generic[P, R, T]):
    """A unit of work with effects, from `@pawl.step`. R is T, or a coroutine of T if the body is async."""

    _kind = STEP
    _transactional = False
    _method: _Method | None = None
    _instance: object = None  # set if the step was read from an instance, as in billing.charge
    _subclass: type | None = None  # set if the step was read from a class that inherits it
    _direct_call: ClassVar[Callable[[str, Callable[[], Any]], Any] | None] = None  # a hook of the test kit

    def __init__(
        self,
        body: Callable[P, R],
        name: str | None = None,
        was: str | Iterable[str] = (),
        strict: bool | None = None,
        compensation: Target[..., Any] | None = None,
        retries: int | Retries | None = None,
        timeout: Duration | None = None,
        total_timeout: Duration | None = None,
        progress_timeout: Duration | None = None,
        park: bool = False,
        shared: bool = False,
        read_only: bool = False,
    ) -> None:
        super().__init__(body, name)
        if receiver_of(body):
            self._method = _Method(body)
            self._body = self._method.bind_to_resource()
        self.was = (was,) if isinstance(was, str) else tuple(was)
        self.queue, self.strict, self.compensation = self.name, bool(strict), compensation
        self._declared_strict, self._shared, self._read_only = strict, shared, read_only
        with self._origin.locate_errors():
            self._defaults = step_defaults(
                retries, timeout=timeout, total_timeout=total_timeout, progress_timeout=progress_timeout
            )
            if park:
                self._defaults.park = True
            if compensation is not None:
                self._check_compensation(compensation)
                for name in (compensation.name, *compensation.was):
                    compensated_steps.setdefault(name, {})[self.name] = self

    def __set_name__(self, owner: type, attribute: str) -> None:
        if self._method is not None and self._method.owner is None:
            self._method.owner, self._method.attribute = owner, attribute

    @overload
    def __get__(self: Step[Concatenate[Owner, Q], R, T], instance: object, owner: type[Owner]) -> Step[Q, R, T]: ...
    @overload
    def __get__(self, instance: object, owner: type | None = None) -> Self: ...
    def __get__(self, instance: object, owner: type | None = None) -> Any:
        if (method := self._method) is None or method.owner is None:
            return self
        if instance is None and owner and owner is not method.owner and issubclass(owner, method.owner):
            inherited = copy.copy(self)
            inherited._subclass = owner
            return inherited
        if not isinstance(instance, method.owner):
            return self
        bound = copy.copy(self)
        bound._instance, bound._body = instance, MethodType(method.body, instance)
        return bound

    def _subclass_problem(self) -> str:
        """A call records only the step's name, so it cannot select a subclass."""
        method, wanted = self._method, self._subclass
        if method is None or wanted is None:
            return ""
        if method.served and all(isinstance(instance, wanted) for instance in method.served.values()):
            return ""
        advice = f"call {method.body.__qualname__}, or declare a step with its own name in {wanted.__name__}"
        return f"the inherited step {self.name} runs on the worker's resource for its base class; {advice}"

    def _refusal(self) -> str:
        method, undo = self._method, self.compensation
        if method and (problem := self._subclass_problem()):
            return problem
        if method and method.served and self._instance is not None and id(self._instance) not in method.served:
            advice = f"call {method.body.__qualname__}(...) on the class, and pass any differences as arguments"
            return f"the function calls {self.name} on an instance that is not the worker's resource; {advice}"
        if undo and isinstance(undo, Step) and undo._method is not None and (refusal := undo._refusal()):
            return refusal
        return super()._refusal()

    def _input(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        method, instance = self._method, self._instance
        if method and (problem := self._subclass_problem()) and current_branch.get() is None:
            raise TypeError(problem)
        if method and instance is not None and id(instance) not in method.served and current_branch.get() is None:
            advice = f"start {method.body.__qualname__} on the class, and pass any differences as arguments"
            raise TypeError(f"a job runs on the worker's resource, and not on this instance; {advice}")
        try:
            return self._signature.bind(args, kwargs)
        except TypeError as error:
            if method or not is_defined_in_class(self._body):
                raise
            advice = "name its first parameter self, without an annotation"
            raise TypeError(f"{error}; if {self._origin} is an instance method, {advice}") from None

    def _new_call(self, branch: Branch, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Call:
        call = super()._new_call(branch, args, kwargs)
        call.compensated_by = self.compensation.name if self.compensation else ""
        if call.strict is None:
            call.strict = self.strict or self._declared_strict
        return call

    def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> R:
        """In a function, makes a recorded call. Anywhere else, also in another step, only calls the body."""
        if current_branch.get() is not None:
            result: R = self._call(args, kwargs)
            return result
        self._check_direct_call()
        body: Callable[[], R] = functools.partial(self._body, *args, **kwargs)
        return body() if Step._direct_call is None else cast(R, Step._direct_call(self.name, body))

    def _check_direct_call(self) -> None:
        refuse_foreign_thread(self.name)
        if tool := current_tool.get():
            raise Terminal(
                f"the tool {tool} is a step, so {self.name} would run without its own idempotency key, policies and "
                f"compensation; add @pawl.in_function to the tool, {IN_FUNCTION_CAVEAT}",
                type=NEEDS_IN_FUNCTION,
            )


class _Method:
    """The body of a step that is declared in a class. A worker calls it on the resource of that class."""

    def __init__(self, body: Callable[..., Any]) -> None:
        self.body = body
        self.owner: type | None = None
        self.attribute = ""
        self.served: dict[int, object] = {}  # the instances of this process's workers, by id

    def bind_to_resource(self) -> Callable[..., Any]:
        """Returns a callable with the parameters after self. It honours an override in a subclass."""

        @functools.wraps(self.body)
        def call(_: object, /, *args: Any, **kwargs: Any) -> Any:
            return getattr(resource(self.require_owner()), self.attribute)(*args, **kwargs)

        return MethodType(call, self)

    def require_owner(self) -> type:
        if self.owner is None:
            advice = f"make @pawl.step its outermost decorator, or write pawl.step(instance.{self.body.__name__})"
            raise TypeError(f"{self.body.__qualname__} is a method; {advice}")
        return self.owner


class Function(_Declaration[P, T], Generic[P, R, T]):
    """A durable function, from `@pawl.durable` or `@pawl.function`."""

    _kind = CHILD
    _entity = ""  # the entity type, if the function is a method

    def __init__(
        self,
        body: Callable[P, R],
        name: str | None = None,
        version: int = 1,
        dropped: str | Iterable[str] = (),
        on_continue: OnContinue | None = None,
        triggers: Sequence[Cron | Event] = (),
        tool: bool | str = False,
        strict: bool | None = None,
        rules: Rules | None = None,
        message_order: MessageOrder | None = None,
        settings: Settings | None = None,
    ) -> None:
        super().__init__(body, name)
        self._forward_only = rules == "0.6"
        with self._origin.locate_errors():
            check_triggers(triggers)
            check_tool_option(tool)
            self._settings = function_settings(settings or {}, self._forward_only)
            if self._forward_only:
                refuse_classic_options(strict, on_continue)
        self.triggers, self._tool = tuple(triggers), tool
        if version < 1:
            raise ValueError(f"{self.name}: version is {version}; it must be at least 1")
        if on_continue not in (None, *get_args(OnContinue)):
            raise ValueError(f"{self.name}: on_continue is {on_continue!r}; the allowed values are hold, keep, discard")
        if rules is not None and rules not in RULES:
            raise ValueError(f'{self.name}: rules is {rules!r}; the allowed values are "0.3" and "0.4", or "0.6"')
        if message_order not in (None, *MESSAGE_ORDERS):
            raise ValueError(
                f'{self.name}: message_order is {message_order!r}; the allowed values are "arrival" and "code"'
            )
        self.strict, self.rules, self.message_order = bool(strict) or self._forward_only, rules, message_order
        self.version, self.on_continue = version, on_continue or "hold"
        self.dropped = frozenset((dropped,) if isinstance(dropped, str) else dropped)
        if "callback" in self.dropped:
            self.dropped |= {CALLBACK_ID}
        self.queue = f"{self.name}.v{version}"

    def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> R:
        """In a function, runs this one as a child and returns its result."""
        result: R = self._call(args, kwargs)
        return result

    def _registration(self) -> RegisterFunctionRequest:
        request = RegisterFunctionRequest(name=self.name, version=self.version, entity=self._entity, strict=self.strict)
        # A client may start a function whose annotations only the worker can resolve.
        with contextlib.suppress(TypeError):
            request.input_fields = declare_fields(self._signature.input.shape)
        for name, starts in sorted(declared_requests.get(self.name, {}).items()):
            request.requests.add(name=name, starts=starts)
        if self._forward_only:
            request.forward_only = True
            request.settings.CopyFrom(self._settings)
            request.settings.input_schema = input_schema(self._signature)
        if request.entity or request.requests:
            request.protocol = PROTOCOL
        return request

    def _add_tools(self, request: RegisterFunctionRequest) -> None:
        """Completes a worker's registration. A disabled tool deletes the declaration of earlier code."""
        signature = self._signature
        with self._origin.locate_errors():
            request.tool.CopyFrom(function_tool(self._tool, self._body, signature))
        for item in request.requests:
            item.tool.CopyFrom(request_tools.get((self.name, item.name), ToolDeclaration()))

    def _trigger_list(self) -> TriggerList:
        message, signature = TriggerList(), self._signature
        for trigger in self.triggers:
            with self._origin.locate_errors(f"trigger {trigger.name}: "):
                message.triggers.append(trigger._message(signature))
        return message

    def _code(self) -> Code:
        return Code(
            self.name,
            self.version,
            self.dropped,
            self._body,
            self._signature,
            self._asynchronous,
            self.on_continue,
            strict=self.strict,
            rules=self.rules,
            message_order=self.message_order,
        )


class Remote(Target[..., T]):
    """A target that another program serves. It takes keyword arguments, or one positional value."""

    _foreign = True
    _transactional = False

    def __init__(
        self,
        kind: CallKind,
        name: str,
        returns: Any,
        version: int = 0,
        wraps: bool = True,
        read_only: bool = False,
        compensation: Target[..., Any] | None = None,
    ) -> None:
        self._kind, self.name, self._returns, self.version, self._wraps = kind, name, returns, version, wraps
        self._read_only, self._compensation = read_only, compensation
        if compensation is not None:
            self._check_compensation(compensation)
            for undo in (compensation.name, *compensation.was):
                compensated_steps.setdefault(undo, {}).setdefault(name, self)  # An own step of this name runs instead.
        declare_remote(kind, name)

    def __call__(self, /, *args: Any, **kwargs: Any) -> T:
        """In a def function, makes the call and returns its result."""
        result: T = self._call(args, kwargs)
        return result

    def _new_call(self, branch: Branch, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Call:
        call = super()._new_call(branch, args, kwargs)
        if (undo := self._compensation) is not None:
            call.compensated_by = undo.name
            if isinstance(undo, Step) and undo._method is not None:
                call.refusal = call.refusal or undo._refusal()
            call.refusal = call.refusal or compensation_problem(self.name, undo, call.input)
        return call


def compensation_problem(step: str, undo: Target[..., Any] | None, input: str) -> str:
    """Returns the reason why a compensation could not run with the input of a step, or the empty string."""
    if not isinstance(undo, Step):
        return ""
    try:
        if unknown := undo._signature.unknown_keys(input):
            raise PayloadError(f"it has no parameter {', '.join(unknown)}")
        undo._signature.arguments(input)
    except PayloadError as error:
        return f"the input of {step} does not fit its compensation {undo.name}: {error}"
    return ""


def _declare(declaration: Any) -> Any:
    declaration._origin.activate(declaration.queue, served=False)
    _declared[declaration.queue, *declaration._origin.place] = declaration
    return declaration


def declare_remote(kind: CallKind, name: str) -> None:
    _remotes.add((kind, name))


def is_remote(name: str, kinds: Iterable[int] = (STEP, TASK)) -> bool:
    return any((kind, name) in _remotes for kind in kinds)


def find_function(name: str) -> Function[..., Any, Any] | None:
    """Returns the highest version of a function that this process declares."""
    versions = [item for item in declared() if item.name == name and isinstance(item, Function)]
    return max(versions, key=lambda item: item.version, default=None)


def declared() -> list[Step[..., Any, Any] | Function[..., Any, Any]]:
    """Returns all steps, functions and entity methods that this process has declared so far."""
    if current_branch.get() is None:
        for declare in list(late_declarations.values()):
            declare()
    return list(_declared.values())


def declares(steps: Iterable[str], functions: Iterable[Code]) -> Declares:
    """Returns the test for the names that a worker serves or refers to."""
    served = {(STEP, name) for name in steps} | {(CHILD, code.name) for code in functions}
    return lambda kind, name: (kind, name) in served or (kind, name) in _remotes


class _StepDecorator:
    def __init__(self, *options: Any) -> None:
        self._options = options

    @overload
    def __call__(self, body: Callable[P, Coroutine[Any, Any, T]]) -> Step[P, Coroutine[Any, Any, T], T]: ...
    @overload
    def __call__(self, body: Callable[P, T]) -> Step[P, T, T]: ...
    def __call__(self, body: Callable[..., Any]) -> Any:
        return _declare(Step(body, *self._options))


class _FunctionDecorator:
    def __init__(self, *options: Any) -> None:
        self._options = options

    @overload
    def __call__(self, body: Callable[P, Coroutine[Any, Any, T]]) -> Function[P, Coroutine[Any, Any, T], T]: ...
    @overload
    def __call__(self, body: Callable[P, T]) -> Function[P, T, T]: ...
    def __call__(self, body: Callable[..., Any]) -> Any:
        return _declare(Function(body, *self._options))


@overload
def step(body: Callable[P, Coroutine[Any, Any, T]], /) -> Step[P, Coroutine[Any, Any, T], T]: ...
@overload
def step(body: Callable[P, T], /) -> Step[P, T, T]: ...
@overload
def step(
    *,
    name: str | None = None,
    was: str | Iterable[str] = (),
    strict: bool | None = None,
    compensation: Target[..., Any] | None = None,
    retries: int | Retries | None = None,
    timeout: Duration | None = None,
    total_timeout: Duration | None = None,
    progress_timeout: Duration | None = None,
    park: bool = False,
    shared: bool = False,
    read_only: bool = False,
) -> _StepDecorator: ...
def step(
    body: Callable[..., Any] | None = None,
    /,
    *,
    name: str | None = None,
    was: str | Iterable[str] = (),
    strict: bool | None = None,
    compensation: Target[..., Any] | None = None,
    retries: int | Retries | None = None,
    timeout: Duration | None = None,
    total_timeout: Duration | None = None,
    progress_timeout: Duration | None = None,
    park: bool = False,
    shared: bool = False,
    read_only: bool = False,
) -> Any:
    """Declares a step: a unit of work with effects, which runs at least once for each call.

    The retries and timeouts are defaults, so an operator's edit of the step's task type overrides them. Durations are
    seconds or a timedelta, rounded up to whole seconds.

    A step may be a method. Call it on its class, as in `Billing.charge(order)`, and pass an instance in the worker's
    `resources`.

    Args:
        body: A def or async def function. Its annotations decide how its arguments and result are decoded.
        name: The name of the task type. The default is the Python name.
        was: The earlier names of a renamed step. Their records match, and the worker also serves their queues.
        strict: Whether a replay that passes other arguments stalls, instead of getting the recorded result. So does
            new code that may repeat a recorded call. By default, a step is strict if its function is.
        compensation: A step with the same parameters that undoes any attempt of this one if the function fails.
        retries: The number of attempts after the first, or a `Retries` policy. The default is 5, or 23 hours of
            retries if a forward-only function calls the step without on_error.
        timeout: The time limit of one attempt, which is then retried. By default, there is none.
        total_timeout: The time limit of all attempts and their delays. By default, there is none.
        progress_timeout: An attempt times out after this time without a `checkpoint`. By default, there is no limit.
        park: Whether a function's call waits for an operator when it has no attempt left, instead of failing. See
            `Client.resume_parked`. A terminal error still fails the call. Forward-only functions ignore this option.
        shared: Whether any worker that serves the step may run this program's calls of it. By default, they run only
            on workers that serve the calling function, or that serve no function.
        read_only: Whether the step only reads. A forward-only function may then call it again after a failure or a
            lost race, and a failed child with a key can run again although this step has completed. Never set it on a
            step with an effect. It cannot be combined with a compensation. Classic executions ignore it.

    Raises:
        TypeError, ValueError: The body or an option is invalid.
    """
    decorate = _StepDecorator(
        name, was, strict, compensation, retries, timeout, total_timeout, progress_timeout, park, shared, read_only
    )
    return decorate if body is None else decorate(body)


@overload
def function(body: Callable[P, Coroutine[Any, Any, T]], /) -> Function[P, Coroutine[Any, Any, T], T]: ...
@overload
def function(body: Callable[P, T], /) -> Function[P, T, T]: ...
@overload
def function(
    *,
    name: str | None = None,
    version: int = 1,
    dropped: str | Iterable[str] = (),
    on_continue: OnContinue | None = None,
    triggers: Sequence[Cron | Event] = (),
    tool: bool | str = False,
    strict: bool | None = None,
    rules: Rules | None = None,
    message_order: MessageOrder | None = None,
    **settings: Unpack[Settings],
) -> _FunctionDecorator: ...
def function(
    body: Callable[..., Any] | None = None,
    /,
    *,
    name: str | None = None,
    version: int = 1,
    dropped: str | Iterable[str] = (),
    on_continue: OnContinue | None = None,
    triggers: Sequence[Cron | Event] = (),
    tool: bool | str = False,
    strict: bool | None = None,
    rules: Rules | None = None,
    message_order: MessageOrder | None = None,
    **settings: Unpack[Settings],
) -> Any:
    """Declares a classic function, which fails and compensates if a step runs out of retries. Prefer `durable`.

    The body may run again from its first line at any time, and calls that have ended then return their recorded
    results. Effects, clocks and random numbers therefore belong in steps.

    Args:
        body: A def or async def function. Its annotations decide how its arguments and result are decoded.
        name: The name in the cluster. The default is the Python name.
        version: At least 1. Each version has its own queue, so keep the old code until its executions have ended.
        dropped: The names of calls that the function no longer makes.
        on_continue: Whether `continue_with` keeps the compensations, discards them, or holds them for an operator.
            The default is "hold". A strict function stalls instead of holding them.
        triggers: Up to 20 `Cron` and `Event` triggers. Only those of the highest version apply. A worker creates,
            changes and deletes them at its start, but keeps an operator's edits.
        tool: True or a description offers the function as an MCP tool. True uses the docstring. The schemas come from
            the annotations; describe a parameter with `Annotated[T, pydantic.Field(description=...)]`.
        strict: Whether the function stalls instead of guessing. Its steps, tasks and children are strict unless they
            opt out. It also stalls if it repeats a call with an unknown outcome without a key, skips a recorded effect,
            joins an execution that has another input, or returns while a child is open.
        rules: The release whose rules new executions follow; "0.4" by default. Under "0.3", a return cancels the open
            children, a call that equals a dropped call is new work, and the function's result has no type tags. A step
            result that cannot be stored fails its call, and a trigger's input is unwrapped only if it does not fit.
            "0.6" declares a forward-only function, like `durable`.
        message_order: The winner of a wait on several signals or requests that have already arrived. With "arrival",
            the default, the oldest message wins. With "code", the wait that the code made first wins, and
            `asyncio.wait` lists every finished task as done. An execution keeps its order until it is restarted.
        **settings: time_limit, masked_fields and description, as in `durable`. They require the rules "0.6".

    Raises:
        TypeError, ValueError: The body or an option is invalid.
    """
    decorate = _FunctionDecorator(
        name, version, dropped, on_continue, triggers, tool, strict, rules, message_order, settings
    )
    return decorate if body is None else decorate(body)


@overload
def remote_step(
    name: str, returns: type[T], *, read_only: bool = False, compensation: Target[..., Any] | None = None
) -> Remote[T]: ...
@overload
def remote_step(
    name: str, returns: Any = ..., *, read_only: bool = False, compensation: Target[..., Any] | None = None
) -> Remote[Any]: ...
def remote_step(
    name: str, returns: Any = Any, *, read_only: bool = False, compensation: Target[..., Any] | None = None
) -> Remote[Any]:
    """Refers to a step that another program serves, in any language.

    Args:
        name: The name of the task type.
        returns: The type to decode the result into. The default is plain JSON.
        read_only: Whether the step only reads, as in `step`.
        compensation: A remote or an own step that undoes this one, as in `step`. Repeat the compensation that the
            other program declares, because Pawl runs only the caller's.

    Raises:
        TypeError, ValueError: The compensation is not a step, or is combined with read_only.
    """
    return Remote(STEP, name, returns, read_only=read_only, compensation=compensation)


@overload
def remote_function(name: str, returns: type[T], *, version: int = 0) -> Remote[T]: ...
@overload
def remote_function(name: str, returns: Any = ..., *, version: int = 0) -> Remote[Any]: ...
def remote_function(name: str, returns: Any = Any, *, version: int = 0) -> Remote[Any]:
    """Refers to a function that another program serves. Version 0 selects the highest.

    Args:
        name: The registered name.
        returns: The type to decode the result into. The default is plain JSON.
        version: The version to start.
    """
    return Remote(CHILD, name, returns, version)


@overload
def workflow(name: str, returns: type[T], *, version: int = 0) -> Remote[T]: ...
@overload
def workflow(name: str, returns: Any = ..., *, version: int = 0) -> Remote[Any]: ...
def workflow(name: str, returns: Any = dict, *, version: int = 0) -> Remote[Any]:
    """Refers to a JSON workflow. Version 0 selects the highest.

    Args:
        name: The registered name.
        returns: The type to decode the result into. The default is plain JSON.
        version: The version to start.
    """
    return Remote(CHILD, name, returns, version, wraps=False)


@overload
def task(name: str, returns: type[T], *, read_only: bool = False) -> Remote[T]: ...
@overload
def task(name: str, returns: Any = ..., *, read_only: bool = False) -> Remote[Any]: ...
def task(name: str, returns: Any = dict, *, read_only: bool = False) -> Remote[Any]:
    """Refers to the task type of any worker, or to a built-in type such as HTTP. It has Conductor's defaults.

    Args:
        name: The name of the task type.
        returns: The type to decode the result into. The default is plain JSON.
        read_only: Whether the task only reads, as in `step`.
    """
    return Remote(TASK, name, returns, wraps=False, read_only=read_only)
