package tracing

import (
	"encoding/binary"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/pawlhq/pawl/fsm"
)

// The field numbers of OTLP's messages, which are stable.
const (
	requestResourceSpans = 1

	resourceSpansResource, resourceSpansScopeSpans = 1, 2
	resourceAttributes                             = 1
	scopeSpansScope, scopeSpansSpans               = 1, 2
	scopeName                                      = 1

	spanTraceID, spanID, spanTraceState, spanParentID = 1, 2, 3, 4
	spanName, spanKind, spanStart, spanEnd            = 5, 6, 7, 8
	spanAttributes, spanLinks, spanStatus, spanFlags  = 9, 13, 15, 16

	linkTraceID, linkSpanID, linkAttributes = 1, 2, 4
	statusCode                              = 3
	attributeKey, attributeValue            = 1, 2
	valueString, valueInt                   = 1, 3
)

// The values of OTLP's enumerations.
const (
	kindInternal = 1
	statusError  = 2
	flagSampled  = 1
)

// encoder writes ExportTraceServiceRequest messages without generated code. It builds no intermediate
// messages, and it registers no protobuf types in programs that embed a node.
// The result depends only on the spans and the resource.
type encoder struct {
	resource map[string]string
	b        []byte
}

func newEncoder(attributes map[string]string, cluster string) *encoder {
	resource := map[string]string{"pawl.cluster.id": cluster}
	maps.Copy(resource, attributes)
	return &encoder{resource: resource}
}

// encode returns a request. The caller owns it: an HTTP client can still read a body after the response.
func (e *encoder) encode(spans []fsm.Span) []byte {
	e.b = e.b[:0]
	resourceSpans := e.begin(requestResourceSpans)
	resource := e.begin(resourceSpansResource)
	for _, key := range slices.Sorted(maps.Keys(e.resource)) {
		e.textAttribute(resourceAttributes, key, e.resource[key])
	}
	e.end(resource)
	scopeSpans := e.begin(resourceSpansScopeSpans)
	scope := e.begin(scopeSpansScope)
	e.text(scopeName, "pawl")
	e.end(scope)
	for i := range spans {
		e.span(&spans[i])
	}
	e.end(scopeSpans)
	e.end(resourceSpans)
	return slices.Clone(e.b)
}

func (e *encoder) span(x *fsm.Span) {
	span := e.begin(scopeSpansSpans)
	e.bytes(spanTraceID, x.Trace[:])
	e.bytes(spanID, x.ID[:])
	if x.State != "" {
		e.text(spanTraceState, x.State)
	}
	if x.Parent != (fsm.SpanID{}) {
		e.bytes(spanParentID, x.Parent[:])
	}
	e.name(x)
	e.number(spanKind, kindInternal)
	if x.Collapsed {
		e.time(spanStart, x.End)
	} else {
		e.time(spanStart, x.Start)
	}
	e.time(spanEnd, x.End)
	e.attributes(x)
	for i := range x.Links {
		e.link(&x.Links[i])
	}
	if failed(x) {
		status := e.begin(spanStatus)
		e.number(statusCode, statusError)
		e.end(status)
	}
	e.b = binary.LittleEndian.AppendUint32(protowire.AppendTag(e.b, spanFlags, protowire.Fixed32Type), flagSampled)
	e.end(span)
}

var namePrefixes = [...]string{fsm.StartSpan: "start ", fsm.QueueSpan: "queue ", fsm.TaskSpan: "task ", fsm.ExecutionSpan: "execution "}

func (e *encoder) name(x *fsm.Span) {
	subject := x.Definition
	if x.Serial != 0 {
		subject = x.Type
	}
	name := e.begin(spanName)
	e.b = append(append(e.b, namePrefixes[x.Kind]...), validText(subject)...)
	e.end(name)
}

func (e *encoder) attributes(x *fsm.Span) {
	e.textAttribute(spanAttributes, "pawl.execution.id", x.Exec.String())
	e.textAttribute(spanAttributes, "pawl.definition.name", x.Definition)
	if x.Serial == 0 {
		e.intAttribute("pawl.definition.version", int64(x.Version))
	} else {
		e.textAttribute(spanAttributes, "pawl.task.id", fsm.TaskID{Exec: x.Exec, Serial: x.Serial}.String())
		e.textAttribute(spanAttributes, "pawl.task.ref", x.Ref)
		e.intAttribute("pawl.task.attempt", int64(x.Retry)+1)
		e.textAttribute(spanAttributes, "pawl.queue", string(x.Queue))
		e.textAttribute(spanAttributes, "pawl.worker", x.Worker)
	}
	switch x.Kind {
	case fsm.TaskSpan:
		e.textAttribute(spanAttributes, "pawl.status", x.Task.String())
	case fsm.ExecutionSpan:
		e.textAttribute(spanAttributes, "pawl.status", x.Status.String())
	}
	switch {
	case x.Related.IsZero():
	case x.Kind == fsm.StartSpan:
		e.textAttribute(spanAttributes, "pawl.parent.id", x.Related.String())
	default:
		e.textAttribute(spanAttributes, "pawl.child.id", x.Related.String())
	}
	if x.Collapsed {
		e.intAttribute("pawl.duration_ms", int64(x.End-x.Start))
	}
}

func (e *encoder) link(l *fsm.SpanLink) {
	link := e.begin(spanLinks)
	e.bytes(linkTraceID, l.Trace[:])
	e.bytes(linkSpanID, l.Span[:])
	if l.Signal {
		e.textAttribute(linkAttributes, "pawl.link", "signal")
	} else {
		e.textAttribute(linkAttributes, "pawl.link", "start")
	}
	e.end(link)
}

// failed reports whether a span has the status Error. A cancellation or a termination is not an error.
func failed(x *fsm.Span) bool {
	return x.Status == fsm.Failed || x.Status == fsm.TimedOut ||
		x.Task == fsm.TaskStatusFailed || x.Task == fsm.TaskStatusFailedTerminal || x.Task == fsm.TaskStatusTimedOut
}

// textAttribute omits an empty value.
func (e *encoder) textAttribute(field protowire.Number, key, value string) {
	if value == "" {
		return
	}
	attribute := e.begin(field)
	e.text(attributeKey, key)
	wrapper := e.begin(attributeValue)
	e.text(valueString, value)
	e.end(wrapper)
	e.end(attribute)
}

func (e *encoder) intAttribute(key string, value int64) {
	attribute := e.begin(spanAttributes)
	e.text(attributeKey, key)
	wrapper := e.begin(attributeValue)
	e.number(valueInt, uint64(value))
	e.end(wrapper)
	e.end(attribute)
}

// begin starts a length-delimited field, with one byte for its length. The result is the argument of end.
func (e *encoder) begin(field protowire.Number) int {
	e.b = append(protowire.AppendTag(e.b, field, protowire.BytesType), 0)
	return len(e.b)
}

// end writes the length of a field, and moves its contents if the length needs more than one byte.
func (e *encoder) end(start int) {
	length := uint64(len(e.b) - start)
	if length >= 0x80 {
		var padding [binary.MaxVarintLen64]byte
		e.b = slices.Insert(e.b, start, padding[:protowire.SizeVarint(length)-1]...)
	}
	binary.PutUvarint(e.b[start-1:], length)
}

func (e *encoder) bytes(field protowire.Number, value []byte) {
	e.b = protowire.AppendBytes(protowire.AppendTag(e.b, field, protowire.BytesType), value)
}

func (e *encoder) text(field protowire.Number, value string) {
	e.b = protowire.AppendString(protowire.AppendTag(e.b, field, protowire.BytesType), validText(value))
}

func (e *encoder) number(field protowire.Number, value uint64) {
	e.b = protowire.AppendVarint(protowire.AppendTag(e.b, field, protowire.VarintType), value)
}

func (e *encoder) time(field protowire.Number, at fsm.Millis) {
	e.b = protowire.AppendFixed64(protowire.AppendTag(e.b, field, protowire.Fixed64Type), uint64(at)*uint64(time.Millisecond))
}

// validText replaces invalid UTF-8, because receivers reject the whole request for one such string.
func validText(s string) string {
	if utf8.ValidString(s) {
		return s
	}
	return strings.ToValidUTF8(s, "\uFFFD")
}
