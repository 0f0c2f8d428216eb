"""Inline steps, whose body is a closure in the code of a function."""

from __future__ import annotations

import contextvars
import copy
import inspect
import os
import sys
from collections.abc import Awaitable, Callable, Coroutine, Iterable
from types import FrameType
from typing import Any, Literal, TypedDict, TypeVar, Unpack, overload

from pawl._duration import Duration
from pawl._origin import Origin
from pawl._payload import encode
from pawl._replay.branches import Branch, current_branch
from pawl._replay.invocation import current_invocation
from pawl._replay.records import Call, Closure
from pawl._step_defaults import Retries
from pawl._targets import Step, Target, _declare, compensation_problem
from pawl._worker.attempt import attempt
from pawl.api.v1.execution_pb2 import StartExecutionRequest

T = TypeVar("T")


class _Options(TypedDict, total=False):
    was: str | Iterable[str]
    strict: bool | None
    park: bool
    read_only: bool
    compensation: Target[..., Any] | None
    retries: int | Retries | None
    timeout: Duration | None
    total_timeout: Duration | None
    progress_timeout: Duration | None


class InlineStep(Step[..., Any, T]):
    """A step that runs a closure and stores its result of type T, from `pawl.inline_step`."""

    _inline = True
    _ref_tag = ""
    _work_digest = 0
    _repeat_advice = ""

    def __init__(self, name: str, returns: Any, caller: FrameType, options: _Options) -> None:
        def run_closure(**_: Any) -> Any:
            closure = attempt()._closure
            assert closure is not None
            return closure.body()

        run_closure.__annotations__ = {"return": returns}
        self._call_site = _CallSite(run_closure, caller)
        super().__init__(run_closure, name, **options)

    @overload
    def __call__(self, closure: Callable[[], Awaitable[T]], /, *, input: Any = None) -> Coroutine[Any, Any, T]: ...
    @overload
    def __call__(self, closure: Callable[[], T], /, *, input: Any = None) -> T: ...
    def __call__(self, closure: Callable[[], Any], /, *, input: Any = None) -> Any:
        """In a function, runs the closure as a step. Anywhere else, also in another step, only calls the closure.

        An async def function must await the call. Use `call_async` there if the closure is synchronous.

        Args:
            closure: A callable without parameters. It may read the function's variables, but must not change them.
                An async def closure runs on the worker's event loop. Any other closure runs on a thread, and may
                return an awaitable.
            input: A JSON value that identifies the call. Replays, policies, mocks and the declared compensation use
                it as the step's arguments. Calls with equal inputs differ only by their order.
        """
        if current_branch.get() is not None:
            return self._call((closure,), {"input": input})
        self._check_direct_call()
        return closure() if Step._direct_call is None else Step._direct_call(self.name, closure)

    def _locate(self, body: Callable[..., Any]) -> Origin:
        return self._call_site

    def _local_body(self) -> None:
        return None

    def _start_request(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> StartExecutionRequest:
        raise TypeError(f"the inline step {self.name} cannot run as a job; call it in a function, or use @pawl.step")

    def _input(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        if len(args) != 1 or not callable(args[0]) or kwargs.keys() - {"input"}:
            if args and inspect.iscoroutine(args[0]):
                args[0].close()
            example = f'{self.name}(lambda: fetch(url), input={{"url": url}})'
            raise TypeError(f"an inline step takes a callable without parameters, as in {example}")
        return {} if kwargs.get("input") is None else kwargs["input"]

    def _encode(self, value: Any, in_function: bool) -> str:
        undo = self.compensation
        if isinstance(undo, Step) and isinstance(value, dict) and value.keys() <= set(undo._signature._names):
            return undo._signature.input.encode(value)  # The compensation may need type tags.
        return encode(value)

    def _new_call(self, branch: Branch, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Call:
        call, context = super()._new_call(branch, args, kwargs), contextvars.copy_context()
        context.run(current_branch.set, None)
        context.run(current_invocation.set, None)
        call.closure, call.ref_tag = Closure(args[0], context), self._ref_tag
        call.work_digest, call.repeat_advice = self._work_digest, self._repeat_advice
        call.refusal = call.refusal or compensation_problem(self.name, self.compensation, call.input)
        return call


class _CallSite(Origin):
    """The source line that declares an inline step. Running that line again replaces the declaration."""

    def __init__(self, body: Callable[..., Any], caller: FrameType) -> None:
        super().__init__(body)
        self._line, self._globals = caller.f_lineno, caller.f_globals
        self.place = os.path.abspath(caller.f_code.co_filename), caller.f_code.co_qualname

    def __str__(self) -> str:
        return f"pawl.inline_step ({self.place[0]}:{self._line})"

    def _matches(self, other: Origin) -> bool:
        return isinstance(other, _CallSite) and (self._line == other._line or self._globals is not other._globals)


@overload
def inline_step(name: str, returns: type[T], **options: Unpack[_Options]) -> InlineStep[T]: ...
@overload
def inline_step(name: str, returns: Any = ..., **options: Unpack[_Options]) -> InlineStep[Any]: ...
def inline_step(name: str, returns: Any = Any, **options: Unpack[_Options]) -> InlineStep[Any]:
    """Declares a step whose body is a closure, as in `ask(lambda: llm.complete(history))`.

    The cluster stores the result, but not the values that the closure captures. A worker that receives a retry replays
    the function to find the closure, so it must serve both the step and the function.

    Args:
        name: The name of the task type.
        returns: The type to decode the result into. The default is plain JSON.
        **options: was, strict, park, read_only, compensation, retries, timeout, total_timeout and progress_timeout,
            as in `step`.

    Raises:
        TypeError, ValueError: An argument is invalid, or the caller is a durable function.
    """
    if not isinstance(name, str) or not name:
        raise TypeError('pawl.inline_step takes a name and a result type, as in pawl.inline_step("ask", Answer)')
    if current_branch.get() is not None:
        raise TypeError(f"a worker registers steps at its start; declare the inline step {name} at module level")
    declaration: InlineStep[Any] = _declare(InlineStep(name, returns, sys._getframe(1), options))
    return declaration


def with_ref_tag(step: InlineStep[T], tag: str) -> InlineStep[T]:
    """Returns a copy of a step whose new calls have reference names that end with the tag."""
    tagged = copy.copy(step)
    tagged._ref_tag = tag
    return tagged


def with_work_digest(step: InlineStep[T], digest: int) -> InlineStep[T]:
    """Returns a copy of a step whose calls count as repeats of each other, even if their inputs differ."""
    marked = copy.copy(step)
    marked._work_digest = digest
    return marked


def set_repeat_advice(step: InlineStep[Any], advice: str) -> None:
    """Replaces the advice to give a repeated call a key, for a step whose user cannot do that."""
    step._repeat_advice = advice


def set_on_error(step: InlineStep[Any], on_error: Literal["raise"] | None) -> None:
    """Applies the option to every call of a step. An agent makes its own calls, so its user cannot set it there."""
    step._raise_errors = step.options(on_error=on_error)._raise_errors


def raises_errors(step: InlineStep[Any]) -> bool:
    """Reports whether set_on_error has made the step's calls receive their errors."""
    return step._raise_errors
