"""The only module that imports OpenTelemetry. _tracing loads it on demand."""

from collections.abc import Callable

from opentelemetry import context
from opentelemetry.trace import NonRecordingSpan, SpanContext, TraceFlags, get_current_span, set_span_in_context
from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator

_w3c = TraceContextTextMapPropagator()


class _FunctionParent(NonRecordingSpan):
    """The parent of a function's spans. It is unsampled during a replay, so a parent-based sampler discards them."""

    def __init__(self, live: SpanContext, replaying: Callable[[], bool]) -> None:
        super().__init__(live)
        flags = TraceFlags(live.trace_flags & ~TraceFlags.SAMPLED)
        self._unsampled = SpanContext(live.trace_id, live.span_id, True, flags, live.trace_state)
        self._replaying = replaying

    def get_span_context(self) -> SpanContext:
        return self._unsampled if self._replaying() else super().get_span_context()


def current() -> tuple[str, str]:
    headers: dict[str, str] = {}
    _w3c.inject(headers)
    return headers.get("traceparent", ""), headers.get("tracestate", "")


def attach(trace: tuple[str, str], replaying: Callable[[], bool] | None) -> None:
    parent = _w3c.extract({"traceparent": trace[0], "tracestate": trace[1]})
    if replaying is not None:
        parent = set_span_in_context(_FunctionParent(get_current_span(parent).get_span_context(), replaying), parent)
    context.attach(parent)
