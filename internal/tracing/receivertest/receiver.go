// Package receivertest runs an OTLP receiver for tests. It decodes requests with OTLP's generated message types,
// over HTTP and gRPC on one loopback port.
package receivertest

import (
	"compress/gzip"
	"context"
	"encoding/hex"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"sync"
	"testing"

	"connectrpc.com/connect"
	collector "go.opentelemetry.io/proto/slim/otlp/collector/trace/v1"
	common "go.opentelemetry.io/proto/slim/otlp/common/v1"
	trace "go.opentelemetry.io/proto/slim/otlp/trace/v1"
	"google.golang.org/protobuf/proto"
)

// Span is a received span, with its ids in hex.
type Span struct {
	*trace.Span
	Trace, ID, Parent string
	// Values holds the attributes of the span and of its resource.
	Values map[string]string
}

// Receiver records the spans that it accepts. Its methods are safe for concurrent use.
type Receiver struct {
	*httptest.Server

	mu        sync.Mutex
	spans     []Span
	intercept func(http.ResponseWriter, *http.Request) bool
}

// New returns a receiver that the caller must start with Start or StartTLS. It stops at the end of the test.
func New(t testing.TB) *Receiver {
	r := &Receiver{}
	const procedure = "/opentelemetry.proto.collector.trace.v1.TraceService/Export"
	mux := http.NewServeMux()
	mux.HandleFunc("POST /v1/traces", r.servePost)
	mux.Handle(procedure, connect.NewUnaryHandlerSimple(procedure, r.export))
	r.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		r.mu.Lock()
		intercept := r.intercept
		r.mu.Unlock()
		if intercept == nil || !intercept(w, request) {
			mux.ServeHTTP(w, request)
		}
	}))
	r.EnableHTTP2, r.Config.Protocols = true, new(http.Protocols)
	r.Config.Protocols.SetHTTP1(true)
	r.Config.Protocols.SetHTTP2(true)
	r.Config.Protocols.SetUnencryptedHTTP2(true)
	t.Cleanup(func() { r.CloseClientConnections(); r.Close() })
	return r
}

// Intercept passes each request to f first. If f returns true, it has handled the request. A nil f accepts all.
func (r *Receiver) Intercept(f func(http.ResponseWriter, *http.Request) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.intercept = f
}

// Spans returns the accepted spans, including copies.
func (r *Receiver) Spans() []Span {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.spans)
}

func (r *Receiver) servePost(w http.ResponseWriter, request *http.Request) {
	var reader io.Reader = request.Body
	var body []byte
	var err error
	if request.Header.Get("Content-Encoding") == "gzip" {
		reader, err = gzip.NewReader(reader)
	}
	if err == nil {
		body, err = io.ReadAll(reader)
	}
	var message collector.ExportTraceServiceRequest
	if err != nil || request.Header.Get("Content-Type") != "application/x-protobuf" || proto.Unmarshal(body, &message) != nil {
		http.Error(w, "malformed request", http.StatusBadRequest)
		return
	}
	_, _ = r.export(request.Context(), &message) // it never fails
	w.Header().Set("Content-Type", "application/x-protobuf")
}

func (r *Receiver) export(_ context.Context, request *collector.ExportTraceServiceRequest) (*collector.ExportTraceServiceResponse, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, resource := range request.ResourceSpans {
		for _, scope := range resource.ScopeSpans {
			for _, x := range scope.Spans {
				r.spans = append(r.spans, Span{
					Span: x, Trace: hex.EncodeToString(x.TraceId), ID: hex.EncodeToString(x.SpanId), Parent: hex.EncodeToString(x.ParentSpanId),
					Values: Values(slices.Concat(resource.Resource.GetAttributes(), x.Attributes)),
				})
			}
		}
	}
	return &collector.ExportTraceServiceResponse{}, nil
}

// Values converts string and integer attributes to text.
func Values(attributes []*common.KeyValue) map[string]string {
	values := map[string]string{}
	for _, a := range attributes {
		values[a.Key] = a.Value.GetStringValue()
		if number, ok := a.Value.GetValue().(*common.AnyValue_IntValue); ok {
			values[a.Key] = strconv.FormatInt(number.IntValue, 10)
		}
	}
	return values
}
