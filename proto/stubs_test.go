package proto_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/internal/apistub"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1client"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
)

// These tests compare internal/apistub with apiv1connect, which Connect's own plugin generates.

// stubs holds the constructors of one of the two packages.
type stubs struct {
	client  func(connect.HTTPClient, string, ...connect.ClientOption) apiv1client.ExecutionServiceClient
	handler func(...connect.HandlerOption) (string, http.Handler)
}

var (
	reference = stubs{apiv1connect.NewExecutionServiceClient, func(options ...connect.HandlerOption) (string, http.Handler) {
		return apiv1connect.NewExecutionServiceHandler(echo{}, options...)
	}}
	shared = stubs{apistub.NewExecutionServiceClient, func(options ...connect.HandlerOption) (string, http.Handler) {
		return apistub.NewExecutionServiceHandler(echo{}, options...)
	}}
)

// echo implements Get. The execution id selects the result.
type echo struct {
	apistub.UnimplementedExecutionServiceHandler
}

func (echo) Get(ctx context.Context, req *apiv1.GetExecutionRequest) (*apiv1.GetExecutionResponse, error) {
	call, _ := connect.CallInfoForHandlerContext(ctx)
	call.ResponseHeader().Set("Echo", call.RequestHeader().Get("Echo"))
	call.ResponseTrailer().Set("Method", call.HTTPMethod())
	switch req.ExecutionId {
	case "":
		return nil, nil
	case "missing":
		err := connect.NewError(connect.CodeNotFound, errors.New("no such execution"))
		detail, _ := connect.NewErrorDetail(req)
		err.AddDetail(detail)
		return nil, err
	}
	return &apiv1.GetExecutionResponse{Execution: &apiv1.Execution{Id: strings.Repeat(req.ExecutionId, 4)}}, nil
}

func (echo) Watch(_ context.Context, _ *apiv1.WatchExecutionRequest, stream *connect.ServerStream[apiv1.WatchExecutionResponse]) error {
	return stream.Send(&apiv1.WatchExecutionResponse{})
}

// transcript is an HTTP client that calls a handler directly. It records the traffic, and the arguments of interceptors.
type transcript struct {
	handler http.Handler
	corrupt string // "request" or "response" selects a body that is replaced with invalid data
	lines   []string
}

func (tr *transcript) add(values ...any) { tr.lines = append(tr.lines, fmt.Sprintln(values...)) }

func (tr *transcript) Do(req *http.Request) (*http.Response, error) {
	var body []byte
	if req.Body != nil {
		body, _ = io.ReadAll(req.Body)
	}
	tr.add(req.Method, req.URL, req.Header, body)
	if tr.corrupt == "request" {
		body = []byte{0xff}
	}
	received := httptest.NewRequest(req.Method, req.URL.String(), bytes.NewReader(body))
	received.Header = req.Header.Clone()
	w := httptest.NewRecorder()
	tr.handler.ServeHTTP(w, received)
	res := w.Result()
	tr.add(res.Status, res.Header, w.Body.Bytes(), res.Trailer)
	if tr.corrupt == "response" {
		res.Body = io.NopCloser(bytes.NewReader([]byte{0xff}))
	}
	return res, nil
}

func (tr *transcript) interceptor() connect.Option {
	return connect.WithInterceptors(connect.UnaryInterceptorFunc(func(next connect.UnaryFunc) connect.UnaryFunc {
		return func(ctx context.Context, req connect.AnyRequest) (connect.AnyResponse, error) {
			tr.add(reflect.TypeOf(req.Any()), req.Any(), req.Spec(), req.Peer())
			res, err := next(ctx, req)
			if err == nil {
				res.Header().Set("Intercepted", req.HTTPMethod())
				tr.add(reflect.TypeOf(res.Any()), res.Any(), res.Header(), res.Trailer())
			}
			return res, err
		}
	}))
}

// record calls the service in every way that the test covers.
func (s stubs) record(t *testing.T, corrupt string, options []connect.ClientOption) []string {
	tr := &transcript{corrupt: corrupt}
	var prefix string
	prefix, tr.handler = s.handler(tr.interceptor(), connect.WithReadMaxBytes(200), connect.WithCompressMinBytes(100))
	tr.add(prefix)
	client := s.client(tr, "http://node/", append(slices.Clip(options), tr.interceptor(), connect.WithReadMaxBytes(500))...)
	for _, id := range []string{"e1", "", "missing", "\xff", strings.Repeat("c", 50), strings.Repeat("r", 150), strings.Repeat("q", 300)} {
		ctx, call := connect.NewClientContext(t.Context())
		call.RequestHeader().Set("Echo", "hello")
		res, err := client.Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: id})
		tr.add(res == nil, res, err, call.ResponseHeader(), call.ResponseTrailer())
	}
	tr.add(client.Start(t.Context(), nil))
	stream, err := client.Watch(t.Context(), &apiv1.WatchExecutionRequest{})
	if err != nil {
		t.Fatal(err)
	}
	tr.add(stream.Receive(), stream.Receive(), stream.Err(), stream.Close())
	return tr.lines
}

func TestSharedStubsBehaveLikeConnectStubs(t *testing.T) {
	for _, c := range []struct {
		name, corrupt string
		options       []connect.ClientOption
	}{
		{name: "Connect"},
		{name: "invalid request", corrupt: "request"},
		{name: "invalid response", corrupt: "response"},
		{name: "JSON", options: []connect.ClientOption{connect.WithProtoJSON()}},
		{name: "GET", options: []connect.ClientOption{connect.WithHTTPGet()}},
		{name: "gzip", options: []connect.ClientOption{connect.WithSendGzip()}},
		{name: "gRPC", options: []connect.ClientOption{connect.WithGRPC()}},
		{name: "gRPC-Web", options: []connect.ClientOption{connect.WithGRPCWeb()}},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, want := shared.record(t, c.corrupt, c.options), reference.record(t, c.corrupt, c.options)
			if len(got) != len(want) {
				t.Fatalf("got %d events, want %d", len(got), len(want))
			}
			for i := range got {
				if got[i] != want[i] {
					t.Errorf("event %d:\n got %swant %s", i, got[i], want[i])
				}
			}
		})
	}
}

// directClient is an HTTP client that calls a handler without a network.
type directClient struct{ http.Handler }

func (c directClient) Do(req *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	c.ServeHTTP(w, req)
	return w.Result(), nil
}

func BenchmarkUnaryCall(b *testing.B) {
	for name, s := range map[string]stubs{"apiv1connect": reference, "apistub": shared} {
		b.Run(name, func(b *testing.B) {
			_, handler := s.handler(connect.WithCompressMinBytes(1 << 10))
			client := s.client(directClient{handler}, "http://node")
			b.ReportAllocs()
			for b.Loop() {
				if _, err := client.Get(b.Context(), &apiv1.GetExecutionRequest{ExecutionId: "e1"}); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
