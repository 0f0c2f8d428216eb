"""Reports network I/O and unrecorded randomness in function code. A replay would repeat one, and change the other."""

import functools
import inspect
import os
import random
import socket
import ssl
import sys
import threading
from collections.abc import Callable, Iterator
from types import FrameType
from typing import Any

from pawl._replay.branches import Branch, current_branch
from pawl._replay.event_loop import waiting_frames
from pawl._replay.invocation import current_invocation

_NETWORK = "uses the network at {}, and every replay repeats that; move the call into a step"
_RANDOM = (
    "draws a random value at {}, and a replay gets another one; use pawl.random() or pawl.uuid(), or draw it in a step"
)
_WAKEUPS = ("call_soon_threadsafe", "_make_self_pipe")
_UNCHECKED_VARIABLE = "PAWL_UNCHECKED_MODULES"

# These modules, and the callbacks that they run, may use the network and random values.
_TELEMETRY = (
    "logging loguru structlog opentelemetry logfire sentry_sdk ddtrace datadog statsd newrelic elasticapm "
    "prometheus_client langfuse langsmith agents.tracing importlib debugpy"
)
# The defaults that these modules generate are recorded.
_DECODERS = ("pawl._payload", "pawl._values", "pawl._replay.defaults", "pawl._replay.entity_")
# These modules return a random value to their caller. Other libraries use theirs internally, for example as ids.
_GENERATORS = ("random", "secrets", "uuid", "pydantic.main", __name__)


@functools.cache
def watch_nondeterminism() -> None:
    """Wraps the sources. An audit hook would miss requests on open connections, and slow down the whole process."""
    for name in ("connect", "connect_ex", "send", "sendall"):
        _wrap(socket.socket, name, _NETWORK)
    _wrap(ssl.SSLSocket, "send", _NETWORK)
    _wrap(os, "urandom", _RANDOM)
    # Most functions of the random module are methods of one generator, so imported names are also covered.
    for owner in (random, getattr(random.choice, "__self__", None), random.SystemRandom):
        for name in ("random", "getrandbits", "randbytes"):
            _wrap(owner, name, _RANDOM)


def _wrap(owner: object, name: str, problem: str) -> None:
    if not hasattr(owner, name):  # A test has replaced the source with a mock.
        return
    original: Callable[..., Any] = getattr(owner, name)

    @functools.wraps(original)
    def watched(*args: Any, **kwargs: Any) -> Any:
        if (branch := current_branch.get()) is not None and branch.machine.thread == threading.get_ident():
            _report(branch, problem, sys._getframe(1))
        return original(*args, **kwargs)

    setattr(owner, name, watched if inspect.isclass(owner) else _Builtin(watched, owner, name))


class _Builtin:
    """A callable that, like the built-in function that it replaces, does not become a method in a class."""

    def __init__(self, function: Callable[..., Any], owner: object, name: str) -> None:
        self._function, self.__name__, self.__module__ = function, name, getattr(owner, "__name__", "random")

    def __call__(self, *args: Any, **kwargs: Any) -> Any:
        return self._function(*args, **kwargs)

    def __reduce__(self) -> str:
        return self.__name__


def _report(branch: Branch, problem: str, caller: FrameType) -> None:
    culprit = _responsible_frame(caller, problem)
    if culprit is None or any(_is_exempt(frame, problem) for frame in _stack(caller)):
        return
    reason = "the function " + problem.format(f"{culprit.f_code.co_filename}:{culprit.f_lineno}")
    reason += f" (if a module only reports telemetry, list it in {_UNCHECKED_VARIABLE})"
    if branch.machine.strict:
        branch.machine.abort(branch, reason)
    branch.machine.warnings.add(reason)


def _responsible_frame(caller: FrameType, problem: str) -> FrameType | None:
    """Returns the innermost frame of the application, or None if the SDK or a library acts on its own behalf."""
    for frame in _stack(caller):
        module, code = _module(frame), frame.f_code
        is_dataclass_init = code.co_name == "__init__" and code.co_filename == "<string>"
        if module in _GENERATORS or is_dataclass_init:
            continue
        if problem is _NETWORK and module == waiting_frames.__module__ and code.co_name == "resume":
            return _waiting_application()  # A library sends from its own task.
        # asyncio wakes another thread through a socket.
        if module.startswith("pawl.") or (module.startswith("asyncio.") and code.co_name in _WAKEUPS):
            return None
        if _is_application(frame):
            return frame
        if problem is _RANDOM:
            return None
    return None


def _waiting_application() -> FrameType | None:
    for frame in waiting_frames():
        if _is_exempt(frame, _NETWORK):
            break
        if not _module(frame).startswith("pawl.") and _is_application(frame):
            return frame
    return None


def _is_application(frame: FrameType) -> bool:
    package, file = _module(frame).partition(".")[0], frame.f_code.co_filename
    invocation = current_invocation.get()
    if invocation is not None and package == str(getattr(invocation.code.body, "__module__", "")).partition(".")[0]:
        return True  # The application may be installed like a library.
    return package not in sys.stdlib_module_names and "site-packages" not in file and "dist-packages" not in file


def _is_exempt(frame: FrameType, problem: str) -> bool:
    module, name = _module(frame), frame.f_code.co_qualname
    if problem is _RANDOM and (module.startswith(_DECODERS) or ("validate" in name and not _is_application(frame))):
        return True
    is_wrapper = "<locals>" in name or "wrap" in name  # A tracing decorator runs ordinary function code.
    modules = f"{'' if is_wrapper else _TELEMETRY} {os.environ.get(_UNCHECKED_VARIABLE, '')}".replace(",", " ")
    return any(f"{module}.".startswith(f"{prefix}.") for prefix in modules.split())


def _stack(frame: FrameType | None) -> Iterator[FrameType]:
    while frame is not None:
        yield frame
        frame = frame.f_back


def _module(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__", ""))
