package transport

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"connectrpc.com/grpchealth"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// begin answers for a node that waits for others.
func begin(t *testing.T) (*Starting, *net.TCPListener, *site) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	s := AnswerStarting(ln.(*net.TCPListener), TLS{}, "v1", slog.New(slog.DiscardHandler), func() string { return "1 of 3 nodes found" }, nil)
	t.Cleanup(s.Close)
	plain := new(http.Protocols)
	plain.SetUnencryptedHTTP2(true)
	return s, ln.(*net.TCPListener), &site{url: "http://" + ln.Addr().String(), h1: &http.Client{}, h2: &http.Client{Transport: &http.Transport{Protocols: plain}}}
}

func TestNodeThatStartsAnswersProbes(t *testing.T) {
	_, _, s := begin(t)
	if code, body := s.get(t, "/livez"); code != http.StatusOK || body != "ok\n" {
		t.Errorf("livez: got %d %q", code, body)
	}
	for _, path := range []string{"/readyz", "/readyz?verbose"} {
		if code, body := s.get(t, path); code != http.StatusServiceUnavailable || !strings.Contains(body, "[-] cluster: 1 of 3 nodes found\n") {
			t.Errorf("%s: got %d %q", path, code, body)
		}
	}
	if code, body := s.get(t, "/health"); code != http.StatusServiceUnavailable || !strings.Contains(body, `"healthy":false`) || !strings.Contains(body, "1 of 3") {
		t.Errorf("health: got %d %q", code, body)
	}
	if code, body := s.get(t, "/actuator/health"); code != http.StatusServiceUnavailable || !strings.Contains(body, "DOWN") {
		t.Errorf("actuator/health: got %d %q", code, body)
	}
	got, err := grpchealth.NewClient(s.h2, s.url, connect.WithGRPC()).Check(t.Context(), &grpchealth.CheckRequest{Service: apiv1connect.TaskServiceName})
	if err != nil || got.Status != grpchealth.StatusNotServing {
		t.Errorf("gRPC health: got %v, %v", got, err)
	}
}

func TestEventSourceReconnectsToAStartingNode(t *testing.T) {
	_, _, s := begin(t)
	if got := openEvents(t, s, "/streams/x", "Accept", wire.EventStream)(); !strings.HasPrefix(got, `event: failure|data: {"code":"no_leader"`) {
		t.Errorf("got %q, want a failure event", got)
	}
	if code, body := s.get(t, "/streams/x"); code != http.StatusServiceUnavailable {
		t.Errorf("another client got %d %s, want 503", code, body)
	}
}

func TestNodeThatStartsRefusesCallsInTheirOwnShape(t *testing.T) {
	_, _, s := begin(t)
	for _, c := range []struct{ method, path, body string }{
		{"POST", "/api/workflow/x", "{}"}, {"GET", "/api/tasks/poll/x?workerid=w", ""}, {"GET", "/api/metadata/taskdefs", ""},
		{"POST", "/api/tasks", strings.Repeat("x", 1<<20)}, {"GET", "/actuator/prometheus", ""},
	} {
		req, err := http.NewRequestWithContext(t.Context(), c.method, s.url+c.path, bytes.NewReader([]byte(c.body)))
		if err != nil {
			t.Fatal(err)
		}
		resp, err := s.h1.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		var answer struct {
			Status    int
			Message   string
			Retryable bool
		}
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil {
			t.Fatal(err)
		}
		if err := json.Unmarshal(body, &answer); err != nil || resp.StatusCode != http.StatusServiceUnavailable || resp.Header.Get("Retry-After") != "1" ||
			answer.Status != 503 || !answer.Retryable || !strings.Contains(answer.Message, "1 of 3 nodes found") {
			t.Errorf("%s %s: got %s, Retry-After %q, %s (%v)", c.method, c.path, resp.Status, resp.Header.Get("Retry-After"), body, err)
		}
	}
	for name, options := range map[string][]connect.ClientOption{"connect": nil, "json": {connect.WithProtoJSON()}, "grpc": {connect.WithGRPC()}, "grpc-web": {connect.WithGRPCWeb()}} {
		_, err := apiv1connect.NewExecutionServiceClient(s.h2, s.url, options...).Start(t.Context(), &apiv1.StartExecutionRequest{})
		unavailable(t, name, err)
		stream, err := apiv1connect.NewWorkerServiceClient(s.h2, s.url, options...).Work(t.Context())
		if err == nil {
			_ = stream.Send(&apiv1.WorkRequest{}) // it may be refused by then
			_, err = stream.Receive()
			_ = stream.CloseResponse()
		}
		unavailable(t, name+" stream", err)
	}
	resp, err := s.h1.Post(s.url+"/webhooks/x", "text/plain", nil)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusServiceUnavailable || resp.Header.Get("Retry-After") == "" {
		t.Errorf("a delivery: got %s", resp.Status)
	}
}

func unavailable(t *testing.T, what string, err error) {
	t.Helper()
	refused, ok := err.(*connect.Error) //nolint:errorlint // as clients have it
	if !ok || refused.Code() != connect.CodeUnavailable || refused.Meta().Get("Retry-After") != "1" || len(refused.Details()) != 1 {
		t.Errorf("%s: got %v; want unavailable with a detail and Retry-After", what, err)
		return
	}
	v, err := refused.Details()[0].Value()
	if d, ok := v.(*apiv1.ErrorDetail); err != nil || !ok || d.Code != string(wire.CodeNoLeader) || !d.Definite {
		t.Errorf("%s: got detail %v, %v", what, v, err)
	}
}

func TestNodeTakesTheListenerOverFromItsStart(t *testing.T) {
	first, ln, s := begin(t)
	if code, _ := s.get(t, "/livez"); code != http.StatusOK {
		t.Fatalf("livez: got %d", code)
	}
	first.Close()
	first.Close()
	after := newHTTP(context.Background(), http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) }), slog.New(slog.DiscardHandler))
	done := make(chan error, 1)
	go func() { done <- after.Serve(ln) }()
	if code, _ := s.get(t, "/livez"); code != http.StatusTeapot {
		t.Errorf("after the start: got %d", code)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	_ = after.Shutdown(ctx)
	<-done
}
