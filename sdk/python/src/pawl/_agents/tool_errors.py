"""Decides which errors of a tool reach the framework in a forward-only function, and records them with their classes.

Any other error fails the tool's step, which is retried with its key and then waits. A model that saw such an error
could repeat a payment that has timed out.
"""

import contextlib
import contextvars
import inspect
from collections.abc import Awaitable, Callable, Iterator
from typing import Any

from pawl._agents.exact_types import pack_value, unpack_value
from pawl._agents.object_details import qualified_name
from pawl._agents.objects import is_data
from pawl._agents.provider_errors import Rejected
from pawl._agents.shared_data import attributes
from pawl._agents.single_run import allow_repeat, is_sub_agent_error, lose_result
from pawl._agents.steps import Record, call_step, in_function_code, is_forward_only
from pawl._context import NEEDS_IN_FUNCTION
from pawl._errors import Defect, PawlError, StepFailed, Terminal
from pawl._in_function import raise_if_canceled
from pawl._inline import InlineStep
from pawl._payload import MASKED_KEY, message_of
from pawl._replay.failures import BOOKKEEPING, DECLARED
from pawl._replay.future import enter
from pawl._replay.results import is_decision
from pawl._targets import Target

Classes = tuple[type[Exception], ...]

# The error classes that the running tool has declared. It is None under the classic rules.
declared_errors: contextvars.ContextVar[Classes | None] = contextvars.ContextVar("pawl.tool_errors", default=None)

_FIXED_TEXT = "recorded_text"  # marks a subclass that only restores the text of an error
_REFUSED_MCP_REQUESTS = (-32600, -32601, -32602)  # After these JSON-RPC errors, the server has not run the tool.


def reaches_framework(error: BaseException) -> bool:
    """Reports whether the framework must get an error of the running tool."""
    if (declared := declared_errors.get()) is None:
        return False
    if isinstance(error, Terminal):
        return getattr(error, "type", "") != "Canceled" and not _needs_fix(error)
    if isinstance(error, PawlError):  # A declaration of Exception must not hide a cancellation or a request to retry.
        declared = tuple(cls for cls in declared if issubclass(cls, PawlError))
    return isinstance(error, declared)


def _needs_fix(error: Terminal) -> bool:
    return getattr(error, "type", "") == NEEDS_IN_FUNCTION or isinstance(error, Defect | Rejected)


def call_effect_step(step: InlineStep[Any], closure: Callable[[], Record], input: Record) -> Record:
    """Calls a step that can have an effect before it raises Terminal, and raises that error in the function.

    The step completes with the error in its record, because a step that fails with Terminal counts as no effect.
    """

    def run() -> Record:
        try:
            return closure()
        except Terminal as error:
            return _record_terminal(error)

    raise_if_canceled()
    try:
        return _raise_recorded_terminal(step(run, input=input), step.name)
    except StepFailed:
        raise_if_canceled()
        raise


async def call_effect_step_async(
    step: InlineStep[Any], closure: Callable[[], Awaitable[Record]], input: Record
) -> Record:
    """Like call_effect_step, for an async def function."""

    async def run() -> Record:
        try:
            return await closure()
        except Terminal as error:
            return _record_terminal(error)

    return _raise_recorded_terminal(await call_step(step, run, input), step.name)


def _record_terminal(error: Terminal) -> Record:
    if _needs_fix(error):
        raise error
    return {"$error": error_record(error)["error"]}


def _raise_recorded_terminal(record: Record, step: str) -> Record:
    if isinstance(record, dict) and "$error" in record:  # A mock or an operator may supply any value.
        raise_if_canceled()
        raise restore_error({"error": record["$error"]}, step)
    return record


def note_function_error(error: BaseException, declared: Classes) -> None:
    """Notes whether a tool in function code may run again after it has raised an error."""
    previous = declared_errors.set(declared)
    # A sub-agent's Terminal says nothing about the payments that preceded it.
    is_own = isinstance(error, declared) or not is_sub_agent_error(error)
    (allow_repeat if is_own and reaches_framework(error) else lose_result)()
    declared_errors.reset(previous)


def is_repeatable(failure: StepFailed, declared: Classes) -> bool:
    """Reports whether a tool may run again after its step has failed. A later deployment may declare the error."""
    names = {cls.__name__ for root in declared for cls in _subclasses(root)}
    return is_decision(failure) or isinstance(failure, declared) or failure.type in names


def is_refused_mcp_request(error: BaseException | None) -> bool:
    """Reports whether an MCP server has rejected a request without running its tool."""
    details = getattr(error, "error", error)
    return is_mcp_error(error) and getattr(details, "code", None) in _REFUSED_MCP_REQUESTS


def is_mcp_error(error: BaseException | None) -> bool:
    """Compares class names, because the MCP client is an optional dependency and has renamed the class."""
    return any(cls.__name__.upper() == "MCPERROR" for cls in type(error).__mro__)


@contextlib.contextmanager
def raise_terminal_of(tool: Any) -> Iterator[None]:
    """Raises the Terminal of a step or a function that is used as a tool, as a direct call of its body would."""
    try:
        yield
    except StepFailed as failure:
        is_target = isinstance(inspect.unwrap(tool, stop=lambda item: isinstance(item, Target)), Target)
        if not (is_target and is_decision(failure) and in_function_code() and is_forward_only()):
            raise
        classes = [cls for cls in _subclasses(Terminal) if cls.__name__ == failure.type]
        error = _create(classes[0] if len(classes) == 1 else Terminal, [failure.message], failure.message)
        vars(error).update(type=failure.type, data=failure.data)
        raise error from failure


def error_record(error: Exception) -> Record:
    """Returns the record of a tool that has raised an error for the framework. Raises the error if it cannot."""
    try:
        _create(type(error), [], "")
    except TypeError:
        raise error from error.__cause__
    members = {name: pack_loosely(value) for name, value in attributes(error).items() if name not in BOOKKEEPING}
    members |= {name: {"value": None} for name, value in vars(error).items() if value is None}
    arguments = [pack_loosely(value) for value in (error.args if is_data(error.args) else [message_of(error)])]
    details = {"type": type(error).__name__, "message": message_of(error), "class": qualified_name(type(error))}
    return {"error": {**details, MASKED_KEY: {"arguments": arguments, "attributes": members}}}


def restore_error(record: Record, tool: str) -> Exception:
    """Reverses error_record. An error from a mock, which names no class, becomes Terminal."""
    details = record["error"] if isinstance(record["error"], dict) else {"message": str(record["error"])}
    message, name = str(details.get("message", "")), str(details.get("type", ""))
    if "class" not in details:
        return Terminal(message, type=name)
    namesakes = [cls for cls in _subclasses(Exception) if cls.__name__ == name and _FIXED_TEXT not in vars(cls)]
    classes = [cls for cls in namesakes if qualified_name(cls) == details["class"]] or namesakes
    if len(set(map(qualified_name, classes))) != 1:
        branch = enter("an agent")
        reason = f"the tool {tool} has raised {details['class']}, but this code lacks that class; restore it"
        branch.machine.abort(branch, reason, mismatch=True)
    stored = details.get(MASKED_KEY)
    data = stored if isinstance(stored, dict) else {}  # A recording has a placeholder.
    arguments = [_unpack(item, tool, name) for item in data.get("arguments", [{"value": message}])]
    members = {key: _unpack(item, tool, f"{name}.{key}") for key, item in data.get("attributes", {}).items()}
    return _create(classes[-1], arguments, message, members | {DECLARED: True})


def _create(cls: type[Exception], arguments: list[Any], message: str, members: Record | None = None) -> Exception:
    """Creates an error without its constructor, whose parameters are unknown."""
    error = cls.__new__(cls, *arguments)
    error.args = tuple(arguments)
    for name, value in (members or {}).items():
        object.__setattr__(error, name, value)
    if message_of(error) == message or _FIXED_TEXT in vars(cls) or not message:
        return error
    # The class builds its text from an attribute that is not recorded.
    namespace = {_FIXED_TEXT: message, "__str__": lambda _: message, "__module__": cls.__module__}
    return _create(type(cls.__name__, (cls,), namespace), arguments, message, members)


def _subclasses(root: type[Exception]) -> list[type[Exception]]:
    found = [root]
    for cls in found:
        found += type.__subclasses__(cls)
    return list(dict.fromkeys(found))


def pack_loosely(value: Any, nested: bool = False) -> Record:
    """Stores data exactly. Of any other object, such as an HTTP response, it stores the public attributes with data."""
    with contextlib.suppress(Exception):  # A serializer may raise anything.
        return pack_value(value)
    members = {} if nested else {k: pack_loosely(v, True) for k, v in attributes(value).items() if k[:1] != "_"}
    return {"attributes": {name: item for name, item in members.items() if "value" in item}}


def _unpack(item: Record, tool: str, path: str) -> Any:
    if "value" in item:
        return unpack_value(item, tool)
    return _PartialObject(path, {name: _unpack(value, tool, path) for name, value in item["attributes"].items()})


class _PartialObject:
    """Stands for an attribute of an error that is not data."""

    def __init__(self, path: str, members: Record) -> None:
        vars(self).update(members)
        self._path = path

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):  # Copies and debuggers look for such attributes.
            raise AttributeError(name)
        advice = "catch the error in the tool, and raise one whose attributes are data"
        raise AttributeError(f"{self._path}.{name} was not recorded with the tool's error; {advice}")
