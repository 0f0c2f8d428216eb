"""Refuses output functions that are not marked as function code, because every replay would repeat their effects."""

import inspect
from collections.abc import Iterator, Sequence
from typing import Any

from pydantic_ai import NativeOutput, PromptedOutput, TextOutput, ToolOutput

from pawl._agents.steps import Unsupported
from pawl._in_function import is_in_function

_ADVICE = "it runs again in every replay, so move its effects into steps and add @pawl.in_function"


def check_output_type(output_type: Any) -> None:
    for function in _functions(output_type):
        if not is_in_function(function):
            raise Unsupported(f"the unmarked output function {_name(function)}", _ADVICE)


def check_declared(output_type: Any, name: str | None) -> None:
    """Checks the output function of one run. The framework exposes only its name, or None for a union."""
    if not any(name in (None, _name(function)) for function in _functions(output_type)):
        feature = f"the output function {name}" if name else "an output function"
        raise Unsupported(f"{feature} as an option of one run", f"declare it in Agent(output_type=...); {_ADVICE}")


def has_text_function(output: Any) -> bool:
    if isinstance(output, Sequence) and not isinstance(output, str):
        return any(map(has_text_function, output))
    return isinstance(output, TextOutput)


def _name(function: Any) -> str:
    return getattr(function, "__name__", type(function).__name__)


def _functions(output: Any) -> Iterator[Any]:
    if inspect.isfunction(output) or inspect.ismethod(output):
        yield output
    elif isinstance(output, TextOutput):
        yield output.output_function
    elif isinstance(output, ToolOutput):
        yield from _functions(output.output)
    elif isinstance(output, NativeOutput | PromptedOutput):
        yield from _functions(output.outputs)
    elif isinstance(output, Sequence) and not isinstance(output, str):
        for item in output:
            yield from _functions(item)
