"""The rule for a context in a forward-only function: each field is recordable data, or is marked as untracked."""

from types import SimpleNamespace
from typing import Any

from pydantic import BaseModel

from pawl._agents.context import ContextSnapshot
from pawl._agents.objects import MAX_DEPTH, children_of, fields_of, is_data, is_mutable
from pawl._agents.shared_data import SCALARS, attributes
from pawl._errors import DefectAfterEffect
from pawl._untracked import is_untracked
from pawl._values.shape import is_record

_MARK = "wrap it in pawl.untracked() if no replay needs its changes, as for a client, and otherwise use plain data"


def context_problem(context: Any, label: str = "context") -> str:
    """Describes the first part of a context whose changes a replay would lose, or returns the empty string."""
    if is_untracked(context) or isinstance(context, SCALARS):
        return ""
    if (members := _members(context)) is None:
        return f"the {label} is a {type(context).__name__}, which Pawl cannot record; {_MARK}"
    recorded = fields_of(context)
    for name, value in members.items():
        if is_untracked(value):
            continue
        if problem := _value_problem(value, str(name), 0):
            return f"the {label} field {problem}"
        if name not in recorded and (is_mutable(value) or not isinstance(context, tuple | frozenset)):
            return f"the {label} has the member {name}, which Pawl does not record; make it a public dataclass field"
    return ""


def _members(context: Any) -> dict[Any, Any] | None:
    """Returns everything that a context holds, or None if its class keeps state outside its attributes."""
    if isinstance(context, dict):
        return dict(context)
    if isinstance(context, list):
        return fields_of(context)
    if isinstance(context, tuple | frozenset):
        return dict(enumerate(context))
    constructor: object = type(context).__new__
    if isinstance(context, BaseModel | SimpleNamespace) or constructor is object.__new__:
        found = attributes(context)
        private = found.pop("__pydantic_private__", {})
        found.pop("__orig_class__", None)
        return found | fields_of(context) | {name: value for name, value in private.items() if value is not None}
    return None


def _value_problem(value: Any, path: str, depth: int) -> str:
    if isinstance(value, SCALARS):
        return ""
    if is_untracked(value):
        return f"{path} is untracked, but is nested in data; move it to its own field, or mark the outer object"
    if depth >= MAX_DEPTH:
        return f"{path.partition('.')[0]} is nested too deeply or contains itself; {_MARK}"
    advice = f"move it to its own field, and {_MARK}" if depth else _MARK
    is_object = is_record(type(value)) and not isinstance(value, tuple)
    if is_object and (hidden := (_members(value) or {}).keys() - fields_of(value).keys()):
        return f"{path} has the attribute {min(hidden)}, which is not a field of {type(value).__name__}; {advice}"
    if isinstance(value, set | frozenset | dict) and not is_data(list(value)):
        return f"{path} has a key or an item that Pawl cannot record; {advice}"
    if not is_object and not isinstance(value, dict | list | tuple | set | frozenset):
        return f"{path} is a {type(value).__name__}, which Pawl cannot record; {advice}"
    problems = (_value_problem(child, f"{path}.{key}", depth + 1) for key, child in children_of(value).items())
    return next(filter(None, problems), "")


class DeclaredSnapshot(ContextSnapshot):
    """The snapshot of a context that context_problem accepts. It shares only the untracked objects."""

    def _shared_data(self, context: Any) -> set[tuple[Any, ...]]:
        members = {} if is_untracked(context) else _members(context) or {}
        return {(name, id(value)) for name, value in members.items() if is_untracked(value)}

    def _check_shared_data(self, context: Any, before: set[tuple[Any, ...]], tool: str) -> None:
        replaced = sorted(str(name) for name, _ in before - self._shared_data(context))
        problem = f"it has replaced the untracked field {replaced[0]}" if replaced else context_problem(context)
        if problem:
            message = f"the tool {tool} has run, but a replay could not restore its change: {problem}"
            raise DefectAfterEffect(message, type="InvalidContext")

    def _is_shareable(self, name: str, value: Any) -> bool:
        return is_untracked(value)
