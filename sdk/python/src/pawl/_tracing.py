"""Propagates the W3C trace context if opentelemetry-api is installed. The SDK creates no spans."""

import functools
import sys
from collections.abc import Callable
from types import ModuleType

# The values of traceparent and tracestate.
TraceContext = tuple[str, str]
NO_TRACE: TraceContext = "", ""


def current_trace() -> TraceContext:
    """Returns the context of the caller's span."""
    # A program that has not imported OpenTelemetry has no span, and must not pay for the import.
    if "opentelemetry.trace" not in sys.modules or (otel := _load()) is None:
        return NO_TRACE
    trace: TraceContext = otel.current()
    return trace


def attach_trace(trace: TraceContext, replaying: Callable[[], bool] | None = None) -> None:
    """Makes trace the parent of new spans. The caller must run in a contextvars.Context of its own."""
    if trace[0] and (otel := _load()) is not None:
        otel.attach(trace, replaying)


@functools.cache
def _load() -> ModuleType | None:
    try:
        from pawl import _otel
    except ImportError:
        return None
    return _otel
