package tracing

import (
	"context"
	"encoding/pem"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/google/go-cmp/cmp"
	collector "go.opentelemetry.io/proto/slim/otlp/collector/trace/v1"
	trace "go.opentelemetry.io/proto/slim/otlp/trace/v1"
	rpcstatus "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/tracing/receivertest"
)

var someExec = fsm.ExecID{Hi: 7<<16 | 8<<12, Lo: 2<<62 | 1<<56}

func exampleSpans() []fsm.Span {
	task := fsm.Span{
		Kind: fsm.TaskSpan, Task: fsm.TaskStatusFailed, Serial: 3, Retry: 1, Trace: fsm.TraceID{1}, ID: fsm.SpanID{2}, Parent: fsm.SpanID{3},
		Start: 1000, End: 1500, Exec: someExec, Definition: "order", Type: "charge", Ref: strings.Repeat("r", fsm.MaxName), Worker: "w\xff", Queue: "eu:charge",
		State: "vendor=1", Links: []fsm.SpanLink{{Trace: fsm.TraceID{4}, Span: fsm.SpanID{5}, Signal: true}},
	}
	end := fsm.Span{
		Kind: fsm.ExecutionSpan, Status: fsm.Completed, Collapsed: true, Version: 2, Trace: fsm.TraceID{6}, ID: fsm.SpanID{7},
		Start: 1000, End: 9000, Exec: someExec, Definition: "order",
	}
	return []fsm.Span{task, end}
}

func sendExamples(t *testing.T, pairs ...string) *failure {
	t.Helper()
	config := mustConfig(t, pairs...)
	c := newClient(config)
	defer c.http.CloseIdleConnections()
	return c.send(t.Context(), newEncoder(config, "c1").encode(exampleSpans()))
}

func TestReceiverDecodesEveryField(t *testing.T) {
	r := receivertest.New(t)
	r.Start()
	if f := sendExamples(t, "OTLP_ENDPOINT="+r.URL, "OTEL_SERVICE_NAME=orders", "OTEL_RESOURCE_ATTRIBUTES=service.name=x, region=eu%20west"); f != nil {
		t.Fatal(f.err)
	}
	task, end := r.Spans()[0], r.Spans()[1]
	if diff := cmp.Diff(task.Values, map[string]string{
		"service.name": "orders", "region": "eu west", "pawl.cluster.id": "c1", "pawl.execution.id": someExec.String(), "pawl.definition.name": "order",
		"pawl.task.id": fsm.TaskID{Exec: someExec, Serial: 3}.String(), "pawl.task.ref": strings.Repeat("r", fsm.MaxName), "pawl.task.attempt": "2",
		"pawl.queue": "eu:charge", "pawl.worker": "w\uFFFD", "pawl.status": "FAILED",
	}); diff != "" {
		t.Errorf("attributes (-got +want):\n%s", diff)
	}
	if task.Name != "task charge" || task.Trace != (fsm.TraceID{1}).String() || task.ID != "0200000000000000" || task.Parent != "0300000000000000" ||
		task.StartTimeUnixNano != 1e9 || task.EndTimeUnixNano != 1.5e9 || task.Status.GetCode() != trace.Status_STATUS_CODE_ERROR ||
		task.Kind != trace.Span_SPAN_KIND_INTERNAL || task.Flags != 1 || task.TraceState != "vendor=1" || len(task.ProtoReflect().GetUnknown()) > 0 {
		t.Errorf("got %v", task.Span)
	}
	if l := task.Links[0]; l.TraceId[0] != 4 || l.SpanId[0] != 5 || receivertest.Values(l.Attributes)["pawl.link"] != "signal" {
		t.Errorf("got the link %v", l)
	}
	if end.Name != "execution order" || end.Parent != "" || end.Status != nil || end.StartTimeUnixNano != 9e9 ||
		end.Values["pawl.duration_ms"] != "8000" || end.Values["pawl.definition.version"] != "2" {
		t.Errorf("got %v", end.Span)
	}
}

func TestReusedMessageKeepsNothingOfItsEarlierSpan(t *testing.T) {
	var reused trace.Span
	for _, x := range append(exampleSpans(), exampleSpans()...) {
		var fresh trace.Span
		setSpan(&fresh, &x)
		if setSpan(&reused, &x); !proto.Equal(&reused, &fresh) {
			t.Errorf("got %v, want %v", &reused, &fresh)
		}
	}
}

func TestInvalidUTF8IsReplacedInEveryField(t *testing.T) {
	const bad = "\xff"
	span := fsm.Span{Kind: fsm.TaskSpan, Serial: 1, Definition: bad, Type: bad, Ref: bad, Worker: bad, Queue: bad, State: bad}
	body := newEncoder(Config{resource: map[string]string{bad: bad}}, bad).encode([]fsm.Span{span})
	if got := strings.Count(string(body), "\uFFFD"); got != 9 {
		t.Errorf("got %d replacement characters, want 9", got)
	}
}

// A test that uses sdktest links this package, and may also link the OpenTelemetry exporters. The program would
// panic at startup if both registered the same protobuf names.
func TestMessageNamesDifferFromThoseOfTheOpenTelemetrySDK(t *testing.T) {
	if got := proto.MessageName(&trace.Span{}); got != "opentelemetry.proto.slim.trace.v1.Span" {
		t.Errorf("got %s, want a name in the slim package", got)
	}
}

func TestEveryTransportDelivers(t *testing.T) {
	for _, secure := range []bool{false, true} {
		r, certificate := receivertest.New(t), ""
		if secure {
			r.StartTLS()
			certificate = filepath.Join(t.TempDir(), "ca.pem")
			if err := os.WriteFile(certificate, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: r.Certificate().Raw}), 0o600); err != nil {
				t.Fatal(err)
			}
		} else {
			r.Start()
		}
		for _, protocol := range []string{"http/protobuf", "grpc"} {
			for _, compression := range []string{"none", "gzip"} {
				r.Intercept(func(_ http.ResponseWriter, q *http.Request) bool {
					if gzipped := q.Header.Get("Content-Encoding")+q.Header.Get("Grpc-Encoding") == "gzip"; gzipped != (compression == "gzip") || q.Header.Get("Authorization") != "Bearer x" {
						t.Errorf("%s, %s: got the headers %v", protocol, compression, q.Header)
					}
					if got := q.UserAgent(); got != "Pawl-OTLP-Exporter-Go/dev" {
						t.Errorf("%s: got the User-Agent %q, want Pawl's", protocol, got)
					}
					return false
				})
				f := sendExamples(t, "OTLP_ENDPOINT="+r.URL, "OTLP_PROTOCOL="+protocol, "OTLP_COMPRESSION="+compression,
					"OTLP_CERTIFICATE="+certificate, "OTLP_HEADERS=authorization=Bearer%20x")
				if f != nil {
					t.Errorf("%s, %s: %v", protocol, compression, f.err)
				}
			}
		}
		if got := len(r.Spans()); got != 8 {
			t.Errorf("got %d spans, want 8", got)
		}
	}
}

func TestOnlyTemporaryFailuresAreRetried(t *testing.T) {
	partial := &collector.ExportTraceServiceResponse{PartialSuccess: &collector.ExportTracePartialSuccess{RejectedSpans: 1, ErrorMessage: "too old"}}
	status := func(code int, header, value string, body proto.Message) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set(header, value)
			w.WriteHeader(code)
			b, _ := proto.Marshal(body)
			_, _ = w.Write(b)
		})
	}
	grpc := func(code connect.Code, retryInfo []byte) http.Handler {
		return connect.NewUnaryHandlerSimple(exportProcedure, func(context.Context, *collector.ExportTraceServiceRequest) (*collector.ExportTraceServiceResponse, error) {
			err := connect.NewError(code, nil)
			if code == 0 {
				return partial, nil
			} else if retryInfo != nil {
				detail, _ := connect.NewErrorDetail(&anypb.Any{TypeUrl: "type.googleapis.com/google.rpc.RetryInfo", Value: retryInfo})
				err.AddDetail(detail)
			}
			return nil, err
		})
	}
	hang := http.HandlerFunc(func(_ http.ResponseWriter, q *http.Request) { _, _ = io.Copy(io.Discard, q.Body); <-q.Context().Done() })
	type result struct {
		Temporary bool
		After     time.Duration
		Lost      uint64
	}
	for _, x := range []struct {
		protocol, text string
		handler        http.Handler // nil for a receiver that is down
		want           result
	}{
		{"", "429", status(429, "Retry-After", "7", nil), result{true, 7 * time.Second, 0}},
		{"", "503", status(503, "Retry-After", "soon", nil), result{true, 0, 0}},
		{"", "401", status(401, "A", "", nil), result{false, 0, allSpans}},
		{"", "bad span", status(400, "Content-Type", "application/x-protobuf", &rpcstatus.Status{Message: "bad span"}), result{false, 0, allSpans}},
		{"", "307", status(307, "Location", "/elsewhere", nil), result{false, 0, allSpans}},
		{"", "too old", status(200, "Content-Type", "application/x-protobuf", partial), result{false, 0, 1}},
		{"", "deadline", hang, result{true, 0, 0}}, {"", "refused", nil, result{true, 0, 0}},
		{"grpc", "unavailable", grpc(connect.CodeUnavailable, nil), result{true, 0, 0}},
		{"grpc", "resource_exhausted", grpc(connect.CodeResourceExhausted, []byte{0x0a, 2, 0x08, 9}), result{true, 9 * time.Second, 0}},
		{"grpc", "resource_exhausted", grpc(connect.CodeResourceExhausted, nil), result{false, 0, allSpans}},
		{"grpc", "too old", grpc(0, nil), result{false, 0, 1}},
		{"grpc", "deadline", hang, result{true, 0, 0}}, {"grpc", "refused", nil, result{true, 0, 0}},
	} {
		r, timeout := receivertest.New(t), ""
		r.Intercept(func(w http.ResponseWriter, q *http.Request) bool { x.handler.ServeHTTP(w, q); return true })
		if r.Start(); x.handler == nil {
			r.Close()
		} else if x.text == "deadline" {
			timeout = "20"
		}
		f := sendExamples(t, "OTLP_TRACES_ENDPOINT="+r.URL+"/v1/traces?key=s3cret", "OTLP_PROTOCOL="+x.protocol, "OTLP_TIMEOUT="+timeout)
		if f == nil {
			t.Fatalf("%s %s: got no failure", x.protocol, x.text)
		}
		got := result{f.temporary, f.retryAfter, f.rejected}
		if f.temporary {
			got.Lost = 0
		}
		if text := f.err.Error(); got != x.want || timeout == "" && !strings.Contains(text, x.text) || strings.Contains(text, "s3cret") {
			t.Errorf("%s: got %+v and %q, want %+v and %q", x.protocol, got, text, x.want, x.text)
		}
	}
}

func FuzzReceiverResponse(f *testing.F) {
	f.Add([]byte{0x0a, 5, 0x08, 1, 0x12, 1, 'x'})
	f.Fuzz(func(t *testing.T, body []byte) {
		if failed := partialFailure(body); failed != nil && (failed.temporary || len(failed.err.Error()) > 8*maxMessage) {
			t.Errorf("got %+v", failed)
		}
		if delay := retryDelay(body); delay < 0 || delay > maxRetryAfter || statusFailure(400, body) == nil {
			t.Errorf("got a delay of %v", delay)
		}
	})
}

func BenchmarkEncodeSpan(b *testing.B) {
	x := exampleSpans()[0]
	x.Ref, x.Worker, x.State, x.Links = "charge", "worker-1", "", nil
	spans, e := make([]fsm.Span, MaxBatch), newEncoder(Config{}, "c1")
	for i := range spans {
		spans[i] = x
	}
	for i := 0; i < b.N; i += MaxBatch {
		e.encode(spans)
	}
}

func TestOnlySpansOutsideTheDefaultNamespaceNameTheirNamespace(t *testing.T) {
	const billing fsm.Namespace = 1024
	other := someExec
	other.Hi |= uint64(billing)
	e := newEncoder(Config{NamespaceName: func(n fsm.Namespace) string { return map[fsm.Namespace]string{billing: "billing"}[n] }}, "c1")
	if body := string(e.encode([]fsm.Span{{Exec: other}})); !strings.Contains(body, "pawl.namespace") || !strings.Contains(body, "billing") {
		t.Errorf("a span of billing lacks its namespace: %q", body)
	}
	if body := string(e.encode([]fsm.Span{{Exec: someExec}})); strings.Contains(body, "pawl.namespace") {
		t.Errorf("a span of the default namespace has the attribute: %q", body)
	}
}
