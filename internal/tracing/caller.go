package tracing

import (
	"strconv"

	"github.com/pawlhq/pawl/fsm"
)

// notSampled is the context of every caller whose decision not to sample is final.
var notSampled = &fsm.SpanContext{}

// Caller returns the value of fsm.Command.Caller for a request with these headers. It returns nil if the cluster's
// settings turn tracing off, or if traceparent is missing or malformed. The result is read only.
func Caller(settings fsm.TracingSettings, traceparent, tracestate string) *fsm.SpanContext {
	if !settings.On {
		return nil
	}
	c, ok := fsm.ParseSpanContext(traceparent, tracestate)
	switch {
	case !ok:
		return nil
	case settings.ByParent && !c.Sampled:
		return notSampled
	}
	return new(c)
}

// describe returns settings in the terms of OTEL_TRACES_SAMPLER.
func describe(s fsm.TracingSettings) string {
	sampler := "traceidratio " + strconv.FormatFloat(float64(s.Threshold)/float64(fsm.SampleAll), 'g', 6, 64)
	switch {
	case !s.On:
		return "tracing off"
	case s.Threshold == fsm.SampleAll:
		sampler = "always_on"
	case s.Threshold == 0:
		sampler = "always_off"
	}
	if s.ByParent {
		sampler = "parentbased_" + sampler
	}
	return "the sampler " + sampler
}
