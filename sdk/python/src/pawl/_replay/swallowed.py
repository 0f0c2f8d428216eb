"""Finds a handler that swallows a cancellation without naming it, so that the test kit can warn.

The first frame of an error's traceback is the last one that the error has reached. Its source shows the handler.
"""

import ast
import builtins
import functools
import linecache
from collections.abc import Callable, Iterator
from types import FrameType
from typing import Any

from pawl._errors import Canceled
from pawl._payload import is_application_file

_NAMES = ("Canceled", "canceled")
_MAX_ERRORS = 100  # A loop may receive an error in each iteration.

Handler = ast.ExceptHandler | ast.Call  # an except clause, or a call of contextlib.suppress


class CancellationWatch:
    """Remembers the cancellation errors that one run of a function has received."""

    def __init__(self, warn: Callable[[str, str], None]) -> None:
        self._warn = warn
        self._errors: dict[Canceled, None] = {}

    def receive(self, error: Canceled) -> None:
        if len(self._errors) < _MAX_ERRORS:
            self._errors[error] = None

    def proceed(self, returns: bool) -> None:
        """Warns of the swallowed errors. Call it when the function makes an unshielded call or returns."""
        for error in self._errors:
            if location := self._handler_location(error, returns):
                self._warn(
                    location,
                    f"the handler at {location} swallows a cancellation, and the function continues; catch "
                    "pawl.StepFailed or pawl.TimedOut instead, or name pawl.Canceled if the function should continue",
                )

    def _handler_location(self, error: Canceled, returns: bool) -> str:
        if (traceback := error.__traceback__) is None:
            return ""
        frame = traceback.tb_frame
        file, handlers = frame.f_code.co_filename, []
        if is_application_file(file):
            handlers = [h for h in _enclosing_handlers(file, traceback.tb_lineno) if _catches(h, frame)]
        for handler in handlers:
            if _names_cancellation(handler, frame):
                return ""
            if not any(isinstance(node, ast.Raise) for node in ast.walk(handler)):
                return f"{file}:{handler.lineno}"
        if not handlers:
            return ""
        # Each handler may raise. The error has stopped in this frame if the function returns nevertheless.
        last = handlers[-1]
        always_raises = isinstance(last, ast.ExceptHandler) and isinstance(last.body[-1], ast.Raise)
        return f"{file}:{last.lineno}" if returns and not always_raises else ""


@functools.lru_cache(64)
def _parse(file: str) -> ast.AST:
    try:
        return ast.parse("".join(linecache.getlines(file)))
    except (SyntaxError, ValueError):  # The file has changed since its import.
        return ast.parse("")


def _contains(nodes: list[ast.stmt], line: int) -> bool:
    return nodes[0].lineno <= line <= (nodes[-1].end_lineno or 0)


@functools.lru_cache(256)
def _enclosing_handlers(file: str, line: int) -> list[Handler]:
    """Returns the handlers that protect a line within its function, in the order in which Python tries them."""
    handlers: list[Handler] = []
    for node in ast.walk(_parse(file)):  # It yields an outer node before an inner one.
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef) and _contains(node.body, line):
            handlers = []
        elif isinstance(node, ast.Try | ast.TryStar) and _contains(node.body, line):
            handlers[:0] = node.handlers
        elif isinstance(node, ast.With) and _contains(node.body, line):
            calls = (item.context_expr for item in node.items)
            handlers[:0] = (c for c in calls if isinstance(c, ast.Call) and _identifier(c.func) == "suppress")
    return handlers


def _classes(handler: Handler, frame: FrameType) -> Iterator[Any]:
    """Yields the classes that a handler catches, as far as global names identify them."""
    pending: list[Any] = [*handler.args] if isinstance(handler, ast.Call) else [handler.type or BaseException]
    for item in pending:
        if isinstance(item, ast.Tuple):
            pending += item.elts
        elif isinstance(item, ast.AST):
            pending.append(Canceled if _identifier(item) == "Canceled" else _resolve(item, frame))
        elif isinstance(item, tuple):
            pending += item
        elif isinstance(item, type):
            yield item


def _resolve(node: ast.AST, frame: FrameType) -> Any:
    if isinstance(node, ast.Attribute):
        return getattr(_resolve(node.value, frame), node.attr, None)
    return frame.f_globals.get(node.id, vars(builtins).get(node.id)) if isinstance(node, ast.Name) else None


def _catches(handler: Handler, frame: FrameType) -> bool:
    return any(cls in Canceled.__mro__ for cls in _classes(handler, frame))


def _names_cancellation(handler: Handler, frame: FrameType) -> bool:
    return Canceled in _classes(handler, frame) or _mentions_cancellation(handler)


def _mentions_cancellation(tree: ast.AST) -> bool:
    nodes = ast.walk(tree)
    return any(_identifier(n) in _NAMES or (isinstance(n, ast.Constant) and n.value == "Canceled") for n in nodes)


def _identifier(node: ast.AST) -> str:
    return node.attr if isinstance(node, ast.Attribute) else node.id if isinstance(node, ast.Name) else ""
