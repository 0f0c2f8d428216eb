"""Finds the line of function code that is responsible for network I/O, a random value or a read of the clock.

guards.py and sampler.py detect the calls. docs/internals/sdk-checks.md describes both.
"""

import datetime
import dis
import enum
import os
import random
import socket
import time
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import takewhile
from types import BuiltinFunctionType, FrameType

from pawl._replay.event_loop import waiting_frames
from pawl._replay.ownership import Owner, module_of, owner_of

_WAKEUPS = ("call_soon_threadsafe", "_make_self_pipe")
_UNCHECKED_VARIABLE = "PAWL_UNCHECKED_MODULES"

# These modules, and the callbacks that they run, may use the network, random values and the clock.
_TELEMETRY = (
    "logging loguru structlog opentelemetry logfire sentry_sdk ddtrace datadog statsd newrelic elasticapm "
    "prometheus_client langfuse langsmith agents.tracing importlib debugpy"
)
# The defaults that these modules generate are recorded.
_DECODERS = ("pawl._payload", "pawl._values", "pawl._replay.defaults", "pawl._replay.entity_")
# Pawl records the tool arguments that these frameworks validate.
_AGENT_FRAMEWORKS = ("agents.", "langchain", "langgraph", "pydantic_ai")
# These modules return a generated value to their caller. Other libraries use theirs internally, for example as ids.
_GENERATORS = ("random", "secrets", "uuid", "pydantic.main", "pawl._replay.guards")

SOCKET_METHODS = ("connect", "connect_ex", "send", "sendall")
GENERATOR_METHODS = ("random", "getrandbits")
DATE_METHODS = ("now", "utcnow", "today")
TIME_FUNCTIONS = ("time", "time_ns", "monotonic", "monotonic_ns", "perf_counter", "perf_counter_ns")
# These functions read the clock if the caller omits the time, which leaves this number of arguments.
TIME_CONVERSIONS = {"localtime": 0, "gmtime": 0, "ctime": 0, "asctime": 0, "strftime": 1}
SOURCE_NAMES = frozenset((*SOCKET_METHODS, *GENERATOR_METHODS, *DATE_METHODS, *TIME_FUNCTIONS, "urandom"))

# Most functions of the random module are methods of this generator.
shared_generator: object = vars(random)["_inst"]
# Tests may replace the attributes of the modules later.
_DATE, _SOCKET = datetime.date, socket.SocketType


class Source(enum.Enum):
    """A source of nondeterminism. The value is the template of its message."""

    NETWORK = "uses the network at {}, and every replay repeats that; move the call into a step"
    RANDOM = (
        "draws a random value at {}, and a replay gets another one; "
        "use pawl.random() or pawl.uuid(), or draw it in a step"
    )
    CLOCK = "reads the system clock at {}, and a replay gets another time; use pawl.now(), or read it in a step"


@dataclass(frozen=True)
class Use:
    """A line of function code that uses a source."""

    source: Source
    location: str
    certain: bool  # If false, the line may belong to a library.

    def __str__(self) -> str:
        problem = self.source.value.format(self.location)
        return f"the function {problem} (if a module only reports telemetry, list it in {_UNCHECKED_VARIABLE})"


def source_of(function: object) -> Source | None:
    """Classifies a built-in function or a bound built-in method."""
    if type(function) is not BuiltinFunctionType:
        return None
    name, receiver = function.__name__, function.__self__
    if name in TIME_FUNCTIONS and receiver is time:
        return Source.CLOCK
    if name in DATE_METHODS and _DATE in getattr(receiver, "__mro__", ()):
        return Source.CLOCK
    if name in GENERATOR_METHODS and receiver is shared_generator:
        return Source.RANDOM
    if name == "urandom" and function.__module__ == os.name:
        return Source.RANDOM
    return Source.NETWORK if name in SOCKET_METHODS and isinstance(receiver, _SOCKET) else None


def omits_time(function: object, caller: FrameType) -> bool:
    """Reports whether a frame is about to call one of TIME_CONVERSIONS without a time.

    A profile function does not receive the arguments of a built-in function, so their number comes from the bytecode.
    A call that unpacks its arguments has another opcode, and is not reported.
    """
    if type(function) is not BuiltinFunctionType or function.__self__ is not time:
        return False
    opcode, count = caller.f_code.co_code[caller.f_lasti : caller.f_lasti + 2]
    return dis.opname[opcode] == "CALL" and count == TIME_CONVERSIONS[function.__name__]


def find_use(source: Source, caller: FrameType) -> Use | None:
    """Returns the responsible line, or None if the SDK, a library or an exempt module acts on its own behalf."""
    culprit = _responsible_frame(caller, source)
    if culprit is None or any(_is_exempt(frame, source) for frame in _stack(caller)):
        return None
    return Use(source, f"{culprit.f_code.co_filename}:{culprit.f_lineno}", owner_of(culprit) is Owner.APPLICATION)


def find_validator_read(caller: FrameType) -> str:
    """Returns the line of a clock read that find_use ignores because a validation runs it, or the empty string.

    It omits the default factories whose values Pawl records.
    """
    if (culprit := _responsible_frame(caller, Source.CLOCK)) is None:
        return ""
    frames = list(_stack(caller))
    start = next((index for index, frame in enumerate(frames) if _validates(frame)), None)
    if start is None or any(map(_is_unchecked, frames)):
        return ""
    modules = [module_of(frame) for frame in takewhile(lambda frame: not _is_application(frame), frames[start:])]
    if any(module.startswith(_AGENT_FRAMEWORKS) for module in modules):
        return ""
    callback = next(filter(_is_application, reversed(frames[:start])), culprit)
    if any(module.startswith(_DECODERS) for module in modules) and _is_factory(callback):
        return ""
    return f"{culprit.f_code.co_filename}:{culprit.f_lineno}"


def _is_application(frame: FrameType) -> bool:
    return not module_of(frame).startswith("pawl.") and owner_of(frame) is Owner.APPLICATION


def _is_factory(frame: FrameType) -> bool:
    """Reports whether the frame's function needs no argument, unlike a validator."""
    code = frame.f_code
    defaults = getattr(frame.f_globals.get(code.co_name), "__defaults__", None) or ()
    return code.co_argcount <= len(defaults)


def _responsible_frame(caller: FrameType, source: Source) -> FrameType | None:
    for frame in _stack(caller):
        module, code = module_of(frame), frame.f_code
        is_dataclass_init = code.co_name == "__init__" and code.co_filename == "<string>"
        if (module in _GENERATORS and (source, module) != (Source.CLOCK, "uuid")) or is_dataclass_init:
            continue
        if source is Source.NETWORK and module == waiting_frames.__module__ and code.co_name == "resume":
            return _waiting_application()  # A library sends from its own task.
        # asyncio wakes another thread through a socket.
        if module.startswith("pawl.") or (module.startswith("asyncio.") and code.co_name in _WAKEUPS):
            return None
        if (owner := owner_of(frame)) is Owner.APPLICATION:
            return frame
        if source is Source.RANDOM:
            return frame if owner is Owner.UNKNOWN else None
        if source is Source.CLOCK and code.co_name not in DATE_METHODS:  # Django's timezone.now returns the time.
            return None
    return None


def _waiting_application() -> FrameType | None:
    for frame in waiting_frames():
        if _is_exempt(frame, Source.NETWORK):
            break
        if _is_application(frame):
            return frame
    return None


def _is_exempt(frame: FrameType, source: Source) -> bool:
    return (source is not Source.NETWORK and _validates(frame)) or _is_unchecked(frame)


def _validates(frame: FrameType) -> bool:
    module, name = module_of(frame), frame.f_code.co_qualname
    # The OpenAI Agents SDK validates the arguments of a tool, which Pawl records, with a model's constructor.
    validates = "validate" in name or (module == "pydantic.main" and module_of(frame.f_back or frame) == "agents.tool")
    return module.startswith(_DECODERS) or (validates and owner_of(frame) is not Owner.APPLICATION)


def _is_unchecked(frame: FrameType) -> bool:
    module, name = module_of(frame), frame.f_code.co_qualname
    is_wrapper = "<locals>" in name or "wrap" in name  # A tracing decorator runs ordinary function code.
    modules = f"{'' if is_wrapper else _TELEMETRY} {os.environ.get(_UNCHECKED_VARIABLE, '')}".replace(",", " ")
    return any(f"{module}.".startswith(f"{prefix}.") for prefix in modules.split())


def _stack(frame: FrameType | None) -> Iterator[FrameType]:
    while frame is not None:
        yield frame
        frame = frame.f_back
