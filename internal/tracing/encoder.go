package tracing

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	collector "go.opentelemetry.io/proto/slim/otlp/collector/trace/v1"
	common "go.opentelemetry.io/proto/slim/otlp/common/v1"
	resource "go.opentelemetry.io/proto/slim/otlp/resource/v1"
	trace "go.opentelemetry.io/proto/slim/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/pawlhq/pawl/fsm"
)

// flagSampled is the sampled flag of W3C Trace Context.
const flagSampled = 1

// scopes holds the messages of earlier requests. Reusing them avoids about 25 allocations for each span.
var scopes = sync.Pool{New: func() any { return &trace.ScopeSpans{Scope: &common.InstrumentationScope{Name: "pawl"}} }}

// encoder converts spans to OTLP requests. It is safe for concurrent use.
type encoder struct {
	resource      *resource.Resource
	namespaceName func(fsm.Namespace) string
}

func newEncoder(config Config, cluster string) *encoder {
	values := map[string]string{"pawl.cluster.id": cluster}
	maps.Copy(values, config.resource)
	var a attributes
	for _, key := range slices.Sorted(maps.Keys(values)) {
		a.addText(validText(key), values[key])
	}
	return &encoder{&resource.Resource{Attributes: a}, config.NamespaceName}
}

// encode returns a serialised ExportTraceServiceRequest, which depends only on the spans and the resource.
func (e *encoder) encode(spans []fsm.Span) []byte {
	scope := scopes.Get().(*trace.ScopeSpans)
	defer scopes.Put(scope)
	scope.Spans = scope.Spans[:0]
	for i := range spans {
		span := extend(&scope.Spans)
		setSpan(span, &spans[i])
		if n := spans[i].Exec.Namespace(); n != fsm.DefaultNamespace {
			(*attributes)(&span.Attributes).addText("pawl.namespace", e.namespaceName(n))
		}
	}
	body, err := proto.Marshal(&collector.ExportTraceServiceRequest{
		ResourceSpans: []*trace.ResourceSpans{{Resource: e.resource, ScopeSpans: []*trace.ScopeSpans{scope}}},
	})
	if err != nil { // only invalid UTF-8 causes an error, and validText has replaced it
		panic(fmt.Errorf("encode spans: %w", err))
	}
	return body
}

var namePrefixes = [...]string{fsm.StartSpan: "start ", fsm.QueueSpan: "queue ", fsm.TaskSpan: "task ", fsm.ExecutionSpan: "execution "}

// setSpan overwrites a message, and reuses the memory of its attributes.
func setSpan(span *trace.Span, x *fsm.Span) {
	subject := x.Definition
	if x.Serial != 0 {
		subject = x.Type
	}
	*span = trace.Span{
		TraceId: x.Trace[:], SpanId: x.ID[:], TraceState: validText(x.State), Flags: flagSampled,
		Name: namePrefixes[x.Kind] + validText(subject), Kind: trace.Span_SPAN_KIND_INTERNAL,
		StartTimeUnixNano: unixNanos(x.Start), EndTimeUnixNano: unixNanos(x.End), Attributes: appendAttributes(span.Attributes[:0], x),
	}
	if x.Parent != (fsm.SpanID{}) {
		span.ParentSpanId = x.Parent[:]
	}
	if x.Collapsed {
		span.StartTimeUnixNano = span.EndTimeUnixNano
	}
	for i := range x.Links {
		span.Links = append(span.Links, linkMessage(&x.Links[i]))
	}
	if failed(x) {
		span.Status = &trace.Status{Code: trace.Status_STATUS_CODE_ERROR}
	}
}

func appendAttributes(a attributes, x *fsm.Span) attributes {
	a.addText("pawl.execution.id", x.Exec.String())
	a.addText("pawl.definition.name", x.Definition)
	if x.Serial == 0 {
		a.addInt("pawl.definition.version", int64(x.Version))
	} else {
		a.addText("pawl.task.id", fsm.TaskID{Exec: x.Exec, Serial: x.Serial}.String())
		a.addText("pawl.task.ref", x.Ref)
		a.addInt("pawl.task.attempt", int64(x.Retry)+1)
		a.addText("pawl.queue", string(x.Queue))
		a.addText("pawl.worker", x.Worker)
	}
	switch x.Kind {
	case fsm.TaskSpan:
		a.addText("pawl.status", x.Task.String())
	case fsm.ExecutionSpan:
		a.addText("pawl.status", x.Status.String())
	}
	switch {
	case x.Related.IsZero():
	case x.Kind == fsm.StartSpan:
		a.addText("pawl.parent.id", x.Related.String())
	default:
		a.addText("pawl.child.id", x.Related.String())
	}
	if x.Collapsed {
		a.addInt("pawl.duration_ms", int64(x.End-x.Start))
	}
	return a
}

func linkMessage(l *fsm.SpanLink) *trace.Span_Link {
	var a attributes
	if l.Signal {
		a.addText("pawl.link", "signal")
	} else {
		a.addText("pawl.link", "start")
	}
	return &trace.Span_Link{TraceId: l.Trace[:], SpanId: l.Span[:], Attributes: a}
}

type attributes []*common.KeyValue

// addText omits an empty value.
func (a *attributes) addText(key, value string) {
	if value == "" {
		return
	}
	v := a.add(key)
	if text, ok := v.Value.(*common.AnyValue_StringValue); ok {
		text.StringValue = validText(value)
	} else {
		v.Value = &common.AnyValue_StringValue{StringValue: validText(value)}
	}
}

func (a *attributes) addInt(key string, value int64) {
	a.add(key).Value = &common.AnyValue_IntValue{IntValue: value}
}

// add appends an attribute and returns its value, which the caller must overwrite.
func (a *attributes) add(key string) *common.AnyValue {
	attribute := extend(a)
	if attribute.Key = key; attribute.Value == nil {
		attribute.Value = &common.AnyValue{}
	}
	return attribute.Value
}

// extend appends a message to a list and returns it. A message from the list's spare capacity is reused without a reset.
func extend[List ~[]*Message, Message any](list *List) *Message {
	n := len(*list)
	if *list = slices.Grow(*list, 1)[:n+1]; (*list)[n] == nil {
		(*list)[n] = new(Message)
	}
	return (*list)[n]
}

func unixNanos(at fsm.Millis) uint64 { return uint64(at) * uint64(time.Millisecond) }

// failed reports whether a span has the status Error. A cancellation or a termination is not an error.
func failed(x *fsm.Span) bool {
	return x.Status == fsm.Failed || x.Status == fsm.TimedOut ||
		x.Task == fsm.TaskStatusFailed || x.Task == fsm.TaskStatusFailedTerminal || x.Task == fsm.TaskStatusTimedOut
}

// validText replaces invalid UTF-8, which protobuf strings must not contain.
func validText(s string) string {
	if utf8.ValidString(s) {
		return s
	}
	return strings.ToValidUTF8(s, "\uFFFD")
}
