"""Lets the test kit expose functions that depend on the order of a set.

That order depends on the hash seed, which differs between workers but is fixed within a test process. Python has no
hook for iterating over a set. The kit therefore recompiles the functions under test, and the application code that
they refer to, so that every second run of an execution iterates over sets in reverse. The ordinary comparison of
two runs then finds any difference in their calls.
"""

import ast
import contextlib
import functools
import inspect
import linecache
import os
import sys
import sysconfig
import weakref
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from numbers import Number
from types import CodeType, FunctionType, MethodType, ModuleType, SimpleNamespace
from typing import Any
from uuid import UUID

from pawl._replay.invocation import Invocation, current_invocation

# The result of these functions and methods depends on the order of an iterable argument.
_BUILTINS = frozenset(("list", "tuple", "iter", "enumerate", "zip", "map", "filter", "dict", "sorted", "min", "max"))
_CONSUMERS = frozenset(("join", "extend", "fromkeys", "deque", "chain", "islice", "batched", "product", "combinations"))
_LIBRARIES = tuple(
    directory + os.sep
    for directory in (os.path.dirname(__file__), *map(sysconfig.get_path, ("stdlib", "purelib", "platlib")))
)


@dataclass
class _Order:
    """The order of sets in the latest run of an execution."""

    run: weakref.ref[Invocation]
    reverse: bool = False
    location: str = ""


_orders: dict[str, _Order] = {}  # by execution id


class SetOrder:
    """The functions that one sandbox has instrumented."""

    def __init__(self) -> None:
        self._originals: dict[FunctionType, CodeType] = {}

    def instrument(self, bodies: Iterable[Callable[..., Any]]) -> None:
        """Replaces the code of the bodies and their helpers. Code without a source file is left unchanged."""
        for function in _reachable(bodies):
            code = function.__code__
            source = "".join(linecache.getlines(code.co_filename))
            found = _compile(code.co_filename, source).get((code.co_qualname, code.co_firstlineno), [])
            if len(found) == 1 and found[0].co_freevars == code.co_freevars and "_set_order" in _names(found[0]):
                self._originals.setdefault(function, code)
                function.__code__ = found[0]

    def restore(self) -> None:
        """Gives all functions their original code."""
        while self._originals:
            function, code = self._originals.popitem()
            function.__code__ = code
        _orders.clear()

    def advice(self, execution_id: str) -> str:
        """Returns a suffix for the reason of a stall, if the execution has iterated over a set."""
        if (order := _orders.get(execution_id)) is None:
            return ""
        return f"\n{order.location} iterates over a set, whose order differs between workers; use sorted()"


def iterated(value: Any) -> Any:
    """Instrumented code passes each iterable through this function."""
    return list(value)[::-1] if _reverses(value) else value


def popped(value: Any) -> Any:
    """Instrumented code passes the receiver of each pop() through this function."""
    if not isinstance(value, set) or not _reverses(value):
        return value
    *_, last = value
    value.remove(last)
    return SimpleNamespace(pop=lambda: last)


def called(function: Any) -> Any:
    """Instrumented code passes each possible consumer through this function. Application code keeps its sets."""
    if not inspect.isbuiltin(function) and getattr(function, "__module__", "") not in sys.stdlib_module_names:
        return function
    return lambda *args, **kwargs: function(*map(iterated, args), **kwargs)


def _reverses(value: Any) -> bool:
    if type(value) not in (set, frozenset) or len(value) < 2 or (run := current_invocation.get()) is None:
        return False
    if run.machine.stopping or run.quiet or run.logs_replay or all(map(_has_stable_hash, value)):
        return False
    order = _orders.setdefault(run.execution_id, _Order(weakref.ref(run)))
    if order.run() is not run:
        order.run, order.reverse = weakref.ref(run), not order.reverse
    frame = sys._getframe()
    while frame.f_globals is globals() and frame.f_back is not None:
        frame = frame.f_back
    order.location = f"{frame.f_code.co_filename}:{frame.f_lineno}"
    return order.reverse


def _has_stable_hash(item: Any) -> bool:
    return all(map(_has_stable_hash, item)) if isinstance(item, tuple) else isinstance(item, Number | UUID)


def _wrap(hook: str, value: ast.expr) -> ast.expr:
    function = ast.parse(f"__import__('pawl')._set_order.{hook}", mode="eval").body
    for node in ast.walk(function):
        ast.copy_location(node, value)
    return ast.copy_location(ast.Call(function, [value], []), value)


def _instrument(node: ast.AST) -> None:
    match node:
        case ast.For() | ast.comprehension():
            node.iter = _wrap("iterated", node.iter)
        case ast.Starred(ctx=ast.Load()) | ast.YieldFrom() | ast.Assign(targets=[ast.Tuple() | ast.List()]):
            node.value = _wrap("iterated", node.value)
        case ast.Call(func=ast.Attribute(attr="pop") as method, args=[]):
            method.value = _wrap("popped", method.value)
        case ast.Call(func=ast.Name(id="sorted" | "min" | "max"), keywords=[]):
            pass  # Only a key function can cause ties.
        case ast.Call(func=ast.Name(id=name) | ast.Attribute(attr=name)) if name in _BUILTINS or name in _CONSUMERS:
            node.func = _wrap("called", node.func)


@functools.lru_cache(256)
def _compile(filename: str, source: str) -> dict[tuple[str, int], list[CodeType]]:
    """Returns the instrumented code objects of a file by their qualified names and first lines."""
    try:
        tree = ast.parse(source, filename)
    except SyntaxError:  # The file has changed since its import, or is a notebook cell.
        return {}
    for node in list(ast.walk(tree)):
        _instrument(node)
    codes: dict[tuple[str, int], list[CodeType]] = {}
    for code in _nested(compile(tree, filename, "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT, dont_inherit=True)):
        codes.setdefault((code.co_qualname, code.co_firstlineno), []).append(code)
    return codes


def _nested(code: CodeType) -> Iterator[CodeType]:
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _nested(constant)


def _names(code: CodeType) -> set[str]:
    return {name for nested in _nested(code) for name in nested.co_names}


def _reachable(bodies: Iterable[Callable[..., Any]]) -> Iterator[FunctionType]:
    """Yields the bodies, and the application's functions and methods that they refer to."""
    pending: list[Any] = list(bodies)
    packages = {_package(body) for body in pending}  # The application may be installed like a library.
    seen: set[int] = set()
    for item in pending:
        if id(item) in seen:
            continue
        seen.add(id(item))
        if type(item) in (MethodType, staticmethod, classmethod, property, functools.partial):
            pending += [getattr(item, name, None) for name in ("__func__", "__self__", "fget", "func")]
        elif not issubclass(type(item), FunctionType | type):
            pending.append(type(item))
        elif _package(item) in packages or not _is_library(item.__module__):
            if isinstance(item, FunctionType):
                yield item
                pending += _references(item)
            else:
                pending += [*vars(item).values(), *item.__bases__]


def _references(function: FunctionType) -> list[Any]:
    names = _names(function.__code__)
    found = [function.__globals__.get(name) for name in names]
    found += [vars(module).get(name) for module in found if type(module) is ModuleType for name in names]
    for cell in function.__closure__ or ():
        with contextlib.suppress(ValueError):  # The variable is not assigned yet.
            found.append(cell.cell_contents)
    with contextlib.suppress(NameError):
        found += [function.__globals__.get(a) if isinstance(a, str) else a for a in function.__annotations__.values()]
    return found


def _package(item: Any) -> str:
    return str(getattr(item, "__module__", "")).partition(".")[0]


def _is_library(module: str) -> bool:
    file = getattr(sys.modules.get(module), "__file__", None)
    return file is None or file.startswith(_LIBRARIES)
