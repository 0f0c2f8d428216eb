package transport

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"connectrpc.com/connect"
	"connectrpc.com/grpchealth"

	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

func (s *site) get(t *testing.T, path string) (int, string) {
	t.Helper()
	resp, err := s.h1.Get(s.url + path)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(body)
}

func TestHealthTellsTheTruthEverywhere(t *testing.T) {
	var sick atomic.Bool
	s := serve(t, Check{Name: "leader", Run: func(context.Context) error { return nil }}, Check{Name: "disk", Run: func(context.Context) error {
		if sick.Load() {
			return errors.New("below\nreserve")
		}
		return nil
	}})
	health := grpchealth.NewClient(s.h2, s.url)
	grpcStatus := func() grpchealth.Status {
		t.Helper()
		resp, err := health.Check(t.Context(), &grpchealth.CheckRequest{Service: apiv1connect.WorkerServiceName})
		if err != nil {
			t.Fatal(err)
		}
		return resp.Status
	}
	if code, body := s.get(t, "/readyz"); code != http.StatusOK || body != "ok\n" {
		t.Errorf("readyz: got %d %q", code, body)
	}
	if code, body := s.get(t, "/readyz?verbose"); code != http.StatusOK || !strings.Contains(body, "[+] disk ok\n") || !strings.Contains(body, "readyz check passed") {
		t.Errorf("readyz?verbose: got %d %q", code, body)
	}
	if got := grpcStatus(); got != grpchealth.StatusServing {
		t.Errorf("gRPC health: got %v", got)
	}
	sick.Store(true)
	if code, body := s.get(t, "/readyz"); code != http.StatusServiceUnavailable || body != "[-] disk: below reserve\nreadyz check failed\n" {
		t.Errorf("readyz of a sick node: got %d %q", code, body)
	}
	if got := grpcStatus(); got != grpchealth.StatusNotServing {
		t.Errorf("gRPC health of a sick node: got %v", got)
	}
	if code, body := s.get(t, "/livez?verbose"); code != http.StatusOK || !strings.Contains(body, "livez check passed") {
		t.Errorf("livez: got %d %q", code, body)
	}
	sick.Store(false)
	s.server.AnnounceShutdown()
	probe := httptest.NewRecorder()
	s.server.closeAfterAnnouncement(http.HandlerFunc(s.server.readyz)).ServeHTTP(probe, httptest.NewRequest(http.MethodGet, "/readyz", nil))
	if h := probe.Header(); probe.Code != http.StatusServiceUnavailable || h.Get(FailedChecksHeader) != "serving" || h.Get("Connection") != "close" {
		t.Errorf("readyz after the announcement of a shutdown: got %d %v", probe.Code, h)
	}
	s.server.Drain()
	if code, body := s.get(t, "/readyz"); code != http.StatusServiceUnavailable || !strings.Contains(body, "[-] serving") {
		t.Errorf("readyz while draining: got %d %q", code, body)
	}
	if code, _ := s.get(t, "/livez"); code != http.StatusOK {
		t.Errorf("livez while draining: got %d", code)
	}
	_, err := health.Check(t.Context(), &grpchealth.CheckRequest{Service: "other"})
	if connect.CodeOf(err) != connect.CodeNotFound {
		t.Errorf("health of an unknown service: got %v", err)
	}
}

func TestOtherOriginsMayNotChangeAnything(t *testing.T) {
	s := serve(t)
	for site, want := range map[string]int{"cross-site": http.StatusForbidden, "same-origin": http.StatusOK} {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, s.url+apiv1connect.QueueServiceListProcedure, strings.NewReader(`{}`))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Content-Type", "application/json")
		req.Header.Set("Sec-Fetch-Site", site)
		resp, err := s.h1.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != want {
			t.Errorf("%s: got %d, want %d", site, resp.StatusCode, want)
		}
	}
}

func TestMountedPathsStandBehindTheSameLimits(t *testing.T) {
	m := newMachine()
	server := New(Deps{Proposer: m, Views: m, Parking: m, Cluster: m, Events: m.open})
	server.Mount(gate.KillLeaderRoute, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) }))
	for size, want := range map[int]int{10: http.StatusNoContent, wire.MaxRequestBytes + 1: http.StatusRequestEntityTooLarge} {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "/dev/kill-leader", strings.NewReader(strings.Repeat("x", size)))
		if err != nil {
			t.Fatal(err)
		}
		w := &recorder{header: make(http.Header), code: http.StatusOK}
		server.Handler().ServeHTTP(w, req)
		if w.code != want {
			t.Errorf("%d bytes: got %d, want %d", size, w.code, want)
		}
	}
}

type recorder struct {
	header http.Header
	code   int
}

func (r *recorder) Header() http.Header         { return r.header }
func (r *recorder) Write(b []byte) (int, error) { return len(b), nil }
func (r *recorder) WriteHeader(code int)        { r.code = code }

func TestServeEndsWithAnErrorWhenTheListenerFails(t *testing.T) {
	s := serve(t)
	if got := s.server.Serve(t.Context(), brokenListener{}); got == nil || !errors.Is(got, errDisk) {
		t.Errorf("got %v, want the listener's error", got)
	}
}

type brokenListener struct{}

func (brokenListener) Accept() (net.Conn, error) { return nil, errDisk }
func (brokenListener) Close() error              { return nil }
func (brokenListener) Addr() net.Addr            { return &net.TCPAddr{} }

func TestHealthKnowsEveryServiceThatIsServed(t *testing.T) {
	s := serve(t)
	health := grpchealth.NewClient(s.h2, s.url)
	for _, name := range []string{
		"", apiv1connect.DefinitionServiceName, apiv1connect.ExecutionServiceName, apiv1connect.TaskServiceName, apiv1connect.WorkerServiceName,
		apiv1connect.QueueServiceName, apiv1connect.ClusterServiceName, apiv1connect.SettingServiceName, apiv1connect.SchemaServiceName,
		apiv1connect.EventServiceName, apiv1connect.ScheduleServiceName, apiv1connect.ListenerServiceName, apiv1connect.IntegrationServiceName,
		grpchealth.HealthV1ServiceName,
	} {
		if got, err := health.Check(t.Context(), &grpchealth.CheckRequest{Service: name}); err != nil || got.Status != grpchealth.StatusServing {
			t.Errorf("%q: got %v, %v", name, got, err)
		}
	}
}

func TestWarningsAreToldAndKeepNoClientsAway(t *testing.T) {
	s := serve(t, Check{Name: "room", Run: func(context.Context) error { return errors.New("the disk is nearly full") }, Warns: true})
	if code, body := s.get(t, "/readyz"); code != http.StatusOK || body != "ok\n" {
		t.Errorf("readyz: got %d %q", code, body)
	}
	if code, body := s.get(t, "/readyz?verbose"); code != http.StatusOK || !strings.Contains(body, "[!] room: the disk is nearly full\n") {
		t.Errorf("readyz?verbose: got %d %q", code, body)
	}
	if code, body := s.get(t, "/health"); code != http.StatusOK || !strings.Contains(body, `"healthy":true`) {
		t.Errorf("health: got %d %q", code, body)
	}
}

func TestFiguresAreWhatPrometheusReads(t *testing.T) {
	s := serve(t)
	s.get(t, "/api/metadata/taskdefs/nope") // 404
	for _, path := range []string{"/metrics", "/actuator/prometheus"} {
		resp, err := s.h1.Get(s.url + path)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil {
			t.Fatal(err)
		}
		if kind := resp.Header.Get("Content-Type"); resp.StatusCode != http.StatusOK || kind != "text/plain; version=0.0.4; charset=utf-8" {
			t.Errorf("%s: got %s %s", path, resp.Status, kind)
		}
		for _, want := range []string{
			`pawl_workflows{status="RUNNING"} 0`, "# TYPE pawl_calls_seconds histogram",
			`pawl_calls_seconds_count{call="GET /metadata/taskdefs/{`, `code="404"} 1`,
		} {
			if !strings.Contains(string(body), want) {
				t.Errorf("%s has no %s in\n%s", path, want, body)
			}
		}
	}
}

func TestUnreadyErrorFailsACheckThatOtherwiseWarns(t *testing.T) {
	s := serve(t, Check{Name: "history", Run: func(context.Context) error { return &UnreadyError{Reason: "copying"} }, Warns: true})
	if code, body := s.get(t, "/readyz"); code != http.StatusServiceUnavailable || !strings.Contains(body, "[-] history: copying\n") {
		t.Errorf("got %d %q, want 503 with the reason", code, body)
	}
}
