"""Warns of the clock reads that do not stall a forward-only execution, although a replay gets another time.

Native code calls a default factory such as datetime.now without passing a guard, and validators are exempt from the
guards. Working programs contain such reads, so they cause only a warning.
"""

import functools
import inspect
import time
from collections.abc import Iterator
from itertools import islice
from types import FrameType
from typing import Any

from pydantic import BaseModel

from pawl._replay.branches import current_branch
from pawl._replay.invocation import Code
from pawl._replay.nondeterminism import TIME_CONVERSIONS, Source, find_use, find_validator_read, source_of
from pawl._values.clock_types import clock_type_warning, clock_types, field_location
from pawl._values.shape import is_record, shape_of

# The functions of pydantic that create a model or a dataclass, and their modules.
CONSTRUCTORS = frozenset(
    ("__init__", "model_construct", "model_validate", "model_validate_json", "validate_python", "validate_json")
)
_DATACLASSES = "pydantic._internal._dataclasses"
_CONSTRUCTOR_MODULES = ("pydantic.main", "pydantic.type_adapter", _DATACLASSES)
_MAX_INSPECTED = 100  # objects for each call of a constructor


def check_input_types(code: Code) -> None:
    """Warns if the function's input has a past or future type."""
    if code.warn is None:
        return
    for name, location in clock_types(code.signature.input.shape):
        body = getattr(inspect.unwrap(code.body), "__code__", None)
        location = location or (f"{body.co_filename}:{body.co_firstlineno}" if body else code.name)
        code.warn(location, clock_type_warning(name, location))


def check_validator(caller: FrameType) -> None:
    """Warns if a frame that reads the clock runs during a validation in a forward-only execution."""
    branch = current_branch.get()
    if branch and branch.machine.forward_only and branch.machine.warn and (location := find_validator_read(caller)):
        branch.machine.warn(
            location,
            f"a validator or a default reads the system clock at {location}, and a replay gets another time; "
            "use pawl.now() in the function's body, or read the clock in a step",
        )


def check_constructor(frame: FrameType, result: Any) -> None:
    """Warns if one of CONSTRUCTORS, which returns to function code, has read the clock in native code."""
    module, branch = frame.f_globals.get("__name__"), current_branch.get()
    if module not in _CONSTRUCTOR_MODULES or not branch or not branch.machine.forward_only or not frame.f_back:
        return
    if (warn := branch.machine.warn) is None:
        return
    given: set[str] | None = None
    if frame.f_code.co_name == "__init__":
        variables = frame.f_locals
        result = variables.get(frame.f_code.co_varnames[0])
        if module == _DATACLASSES:  # A dataclass does not remember which fields were set.
            names = getattr(result, "__dataclass_fields__", ())
            given = {*islice(names, len(variables.get("args", ()))), *variables.get("kwargs", ())}
    if module != _DATACLASSES and (type(result) is not list and not isinstance(result, BaseModel)):
        return
    defaults = list(_clock_defaults(result, given))
    types = clock_types(shape_of(type(result))) if is_record(type(result)) else ()
    if not (defaults or types) or (use := find_use(Source.CLOCK, frame.f_back)) is None:
        return
    for cls, field in defaults:
        declaration = f" ({line})" if (line := _declaration(cls, field)) else ""
        warn(
            use.location,
            f"the default of {cls.__name__}.{field}{declaration} reads the system clock at {use.location}, and a "
            f"replay gets another time; pass {field}=pawl.now(), or create the object in a step",
        )
    for name, location in types:
        warn(location or use.location, clock_type_warning(name, location or use.location))


_declaration = functools.lru_cache(1024)(field_location)


def _clock_defaults(root: Any, given: set[str] | None) -> Iterator[tuple[Any, str]]:
    """Yields the class and the name of each field that a native clock has filled, also in nested models."""
    values = [root]
    for value in values:
        nested: Any = ()
        cls: Any = type(value)
        if cls in (list, tuple, dict):
            nested = value.values() if cls is dict else value
        elif issubclass(cls, BaseModel) or (value is root and given is not None):
            if (known := getattr(value, "__pydantic_fields_set__", given)) is None:  # The validation has failed.
                continue
            yield from ((cls, name) for name in _clock_fields(cls) if name not in known)
            nested = getattr(value, "__dict__", {}).values()
        values.extend(islice(nested, max(_MAX_INSPECTED - len(values), 0)))


@functools.lru_cache(1024)
def _clock_fields(cls: Any) -> tuple[str, ...]:
    fields = getattr(cls, "__pydantic_fields__", None) or getattr(cls, "model_fields", {})
    return tuple(name for name, info in fields.items() if _is_native_clock(info.default_factory))


def _is_native_clock(factory: Any) -> bool:
    arguments = 0
    while isinstance(factory, functools.partial):
        factory, arguments = factory.func, arguments + len(factory.args)
    if getattr(factory, "__self__", None) is time and factory.__name__ in TIME_CONVERSIONS:
        return arguments == TIME_CONVERSIONS[factory.__name__]
    return source_of(factory) is Source.CLOCK
