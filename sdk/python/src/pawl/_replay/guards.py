"""Stalls a strict function before it uses the network or draws an unrecorded random value.

The guards are descriptors. Only a lookup by function code returns a wrapper. Steps and all other code get the original
objects, because libraries such as Numba recognize a function by its identity.

The alternatives do not suffice. Audit hooks miss os.urandom and requests on open connections. A permanent profile
function makes code several times slower, and Python 3.11 has no sys.monitoring.
"""

import functools
import importlib
import inspect
import os
import random
import socket
import ssl
import sys
import threading
from collections.abc import Callable, Iterable
from types import FrameType, ModuleType
from typing import Any

from pawl._replay.branches import current_branch
from pawl._replay.invocation import Code
from pawl._replay.nondeterminism import (
    GENERATOR_METHODS,
    SOCKET_METHODS,
    Source,
    Use,
    find_use,
    shared_generator,
    source_of,
)

# Receives a function and the frame that looks it up, and returns that function or a wrapper.
Guard = Callable[[Callable[..., Any], FrameType], Callable[..., Any]]


def guard_strict_functions(functions: Iterable[Code]) -> None:
    """Installs the guards permanently if one of the functions is strict. Otherwise it changes nothing."""
    if any(code.strict for code in functions):
        install_guards()


@functools.cache
def install_guards() -> None:
    for name in SOCKET_METHODS:
        _guard_method(socket.socket, name, Source.NETWORK)
    _guard_method(ssl.SSLSocket, "send", Source.NETWORK)
    for name in (*GENERATOR_METHODS, "randbytes"):
        _guard_method(random.SystemRandom, name, Source.RANDOM)
    guard_module(os, ["urandom"], _guard_source)
    guard_module(random, GENERATOR_METHODS, _guard_source)
    # Functions such as randint call these methods of a private generator, so imported names are also covered.
    for name in GENERATOR_METHODS:
        setattr(shared_generator, name, _wrap(getattr(shared_generator, name), Source.RANDOM))


def _guard_method(owner: type, name: str, source: Source) -> None:
    original = inspect.getattr_static(owner, name, None)
    if inspect.isclass(owner) and hasattr(original, "__get__"):  # A test may have installed a mock.
        setattr(owner, name, _GuardedMethod(original, source))


class _GuardedMethod:
    def __init__(self, original: Any, source: Source) -> None:
        self._original, self._source = original, source

    def __get__(self, instance: object, owner: type | None = None) -> Any:
        method = self._original.__get__(instance, owner)
        if current_branch.get() is None or find_on_thread(self._source, sys._getframe(1)) is None:
            return method
        return _wrap(method, self._source)

    def __call__(self, *args: Any, **kwargs: Any) -> Any:
        """Serves libraries that take the method from the dictionary of its class in order to instrument it."""
        return self._original(*args, **kwargs)


def guard_module(module: ModuleType, names: Iterable[str], guard: Guard) -> None:
    """Gives the module a class with a property for each name. The module's dictionary does not change."""
    members: dict[str, Any] = {name: _guarded_function(name, guard) for name in names}
    # Without a lookup hook, Python 3.14 optimizes a frequent lookup to read the dictionary, and skips the property.
    members["__getattr__"] = lambda self, name: ModuleType.__getattribute__(self, name)
    # cloudpickle recognizes a module by its exact type.
    members["__reduce__"] = lambda self: (importlib.import_module, (self.__name__,))
    guarded: Any = _ModuleClass("module", (type(module),), {"__module__": "builtins", **members})
    module.__class__ = guarded


class _ModuleClass(type):
    def __instancecheck__(cls, instance: object) -> bool:
        """Keeps isinstance(value, type(os)) true for all modules."""
        return isinstance(instance, ModuleType)


def _guard_source(function: Callable[..., Any], caller: FrameType) -> Callable[..., Any]:
    source = source_of(function)  # A mock is not a source.
    return function if source is None or find_on_thread(source, caller) is None else _wrap(function, source)


def _guarded_function(name: str, guard: Guard) -> property:
    def get(module: ModuleType) -> Any:
        try:
            function = module.__dict__[name]
        except KeyError:
            raise AttributeError(name) from None
        return function if current_branch.get() is None else guard(function, sys._getframe(1))

    def assign(module: ModuleType, value: object) -> None:
        module.__dict__[name] = value

    def delete(module: ModuleType) -> None:
        get(module)
        del module.__dict__[name]

    return property(get, assign, delete)


def _wrap(original: Callable[..., Any], source: Source) -> Callable[..., Any]:
    @functools.wraps(original)
    def guarded(*args: Any, **kwargs: Any) -> Any:
        if (branch := current_branch.get()) is not None and (
            use := find_on_thread(source, sys._getframe(1))
        ) is not None:
            if branch.machine.strict and use.certain:
                branch.machine.abort(branch, str(use))
            branch.machine.warnings.add(str(use))
        return original(*args, **kwargs)

    return guarded


def find_on_thread(source: Source, caller: FrameType) -> Use | None:
    branch = current_branch.get()
    return find_use(source, caller) if branch and branch.machine.thread == threading.get_ident() else None
