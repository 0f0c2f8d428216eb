package pawlotel

import (
	"testing"

	"go.opentelemetry.io/otel/trace"

	pawl "github.com/pawlhq/pawl/sdk"
)

const ids = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331"

func TestTraceContextSurvivesARoundTrip(t *testing.T) {
	for want, sampled := range map[pawl.TraceContext]bool{{Parent: ids + "-01", State: "a=1,b=2"}: true, {Parent: ids + "-00"}: false} {
		ctx := propagator{}.WithParent(t.Context(), want)
		span := trace.SpanContextFromContext(ctx)
		if !span.IsRemote() || span.IsSampled() != sampled || span.SpanID().String() != "b7ad6b7169203331" {
			t.Errorf("span context is %+v, want the remote parent %v", span, want)
		}
		if got := (propagator{}).Current(ctx); got != want {
			t.Errorf("Current returned %v, want %v", got, want)
		}
	}
}

func TestMalformedParentIsIgnored(t *testing.T) {
	for _, parent := range []string{"", "garbage", ids, "00-00000000000000000000000000000000-b7ad6b7169203331-01"} {
		ctx := propagator{}.WithParent(t.Context(), pawl.TraceContext{Parent: parent, State: "a=1"})
		if got := (propagator{}).Current(ctx); got != (pawl.TraceContext{}) {
			t.Errorf("Current returned %v after the parent %q, want no trace", got, parent)
		}
	}
}

func TestContextWithoutASpanCostsNoAllocation(t *testing.T) {
	ctx := t.Context()
	if n := testing.AllocsPerRun(100, func() { propagator{}.Current(ctx) }); n != 0 {
		t.Errorf("Current made %v allocations, want 0", n)
	}
}
