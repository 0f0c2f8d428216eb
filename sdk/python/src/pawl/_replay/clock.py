"""Stalls a forward-only execution whose own code reads the system clock.

As in guards.py, only a lookup by that code returns a wrapper. All other code gets the original objects. A stored
reference, as after `from time import time`, needs no lookup, so sampler.py detects its calls instead.
"""

import functools
import gc
import sys
import time
from collections.abc import Callable, Iterator
from datetime import date, datetime
from types import BuiltinFunctionType, CodeType, FrameType, FunctionType, MethodType, ModuleType
from typing import Any

from pawl._payload import _LIBRARIES
from pawl._replay.branches import current_branch
from pawl._replay.guards import find_on_thread, guard_module
from pawl._replay.hidden_clocks import check_validator
from pawl._replay.invocation import Code
from pawl._replay.nondeterminism import DATE_METHODS, TIME_CONVERSIONS, TIME_FUNCTIONS, Source, Use, source_of

_MAX_SCANNED = 20_000  # objects for each function, which limits the delay at a worker's start
_DATE_CLASSES = date, datetime  # Tests may replace the imported names later.
# asyncio and the worker call this clock many times in each step. A guard would slow them, so the sampler detects it.
_UNGUARDED = {"monotonic": time.monotonic}


@functools.cache
def install_clock_guards() -> None:
    names = (*TIME_FUNCTIONS, *TIME_CONVERSIONS, "clock_gettime", "clock_gettime_ns")
    guard_module(time, [name for name in names if hasattr(time, name) and name not in _UNGUARDED], _guard)
    for cls in _DATE_CLASSES:
        # A built-in class rejects setattr, and a subclass would not affect the modules that have imported it.
        (members,) = gc.get_referents(vars(cls))
        members.update({name: _GuardedClassMethod(members[name]) for name in DATE_METHODS if name in members})
    (getattr(sys, "_clear_internal_caches", None) or sys._clear_type_cache)()


class _GuardedClassMethod:
    def __init__(self, original: Any) -> None:
        self._original = original

    def __get__(self, instance: object, owner: type | None = None) -> Any:
        method = self._original.__get__(instance, owner)
        return method if current_branch.get() is None else _guard(method, sys._getframe(1))

    def __call__(self, *args: Any, **kwargs: Any) -> Any:
        return self._original(*args, **kwargs)


def _guard(original: Callable[..., Any], caller: FrameType) -> Callable[..., Any]:
    if type(original) is not BuiltinFunctionType:  # A mock is not a clock.
        return original
    if _forbidden_use(caller) is None:
        if original.__name__ not in TIME_CONVERSIONS:  # Only the sampler sees whether a conversion reads the clock.
            check_validator(caller)
        return original
    position = TIME_CONVERSIONS.get(original.__name__, sys.maxsize)  # of the optional time argument

    @functools.wraps(original)
    def guarded(*args: Any, **kwargs: Any) -> Any:
        reads = len(args) <= position or args[position] is None
        if reads and (branch := current_branch.get()) and (use := _forbidden_use(sys._getframe(1))):
            branch.machine.abort(branch, str(use))
        return original(*args, **kwargs)

    return guarded


def _forbidden_use(caller: FrameType) -> Use | None:
    branch = current_branch.get()
    return find_on_thread(Source.CLOCK, caller) if branch and branch.machine.forward_only else None


def reaches_unguarded_clock(code: Code) -> bool:
    """Reports whether a function or its helpers may read a clock without passing a guard. It skips steps."""
    package = str(getattr(code.body, "__module__", "")).partition(".")[0]
    inputs = (member.cls for shape in code.signature.input.shape.reachable for member in shape.members)
    pending: list[Any] = [*inputs, code.entity, code.body]
    seen: dict[int, object] = {}  # Keeping each object keeps its id unique.
    while pending and len(seen) < _MAX_SCANNED:
        if id(item := pending.pop()) in seen:
            continue
        seen[id(item)] = item
        if type(item) is not BuiltinFunctionType:
            pending += _references(item, package)
        elif source_of(item) is Source.CLOCK or (item.__self__ is time and item.__name__ in TIME_CONVERSIONS):
            return True
    return False


def _references(item: Any, package: str) -> Iterator[Any]:
    """Yields the objects that item may call. It avoids isinstance, which would initialize a lazy proxy."""
    if (cls := type(item)) is FunctionType:
        if _is_application(item.__globals__.get("__name__"), package):
            names = set(_names(item.__code__))
            yield from map(_UNGUARDED.get, names)
            yield from (values := [item.__globals__.get(name) for name in names])
            for module in (v for v in values if type(v) is ModuleType and _is_application(v.__name__, package)):
                yield from map(vars(module).get, names)
            yield from gc.get_referents(item.__defaults__, item.__kwdefaults__, *(item.__closure__ or ()))
        yield vars(item).get("__wrapped__")
    elif issubclass(cls, type):
        yield from [v for c in item.__mro__ if _is_application(c.__module__, package) for v in vars(c).values()]
    elif cls in (MethodType, classmethod, staticmethod, property) or _is_application(cls.__module__, package):
        yield from gc.get_referents(item)


def _names(code: CodeType) -> Iterator[str]:
    yield from code.co_names
    for constant in code.co_consts:
        yield from _names(constant) if isinstance(constant, CodeType) else ()


def _is_application(module: object, package: str) -> bool:
    root, file = str(module).partition(".")[0], getattr(sys.modules.get(str(module)), "__file__", None)
    return root == package or (root != "pawl" and isinstance(file, str) and not file.startswith(_LIBRARIES))
