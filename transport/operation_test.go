package transport

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
	"github.com/pawlhq/pawl/transport/conductor"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/service"
)

func panicOf(f func()) (message string) {
	defer func() { message = fmt.Sprint(recover()) }()
	f()
	return ""
}

func TestMissingRowStopsTheStart(t *testing.T) {
	without := func(name string) []gate.Operation {
		return slices.DeleteFunc(gate.Operations(), func(op gate.Operation) bool { return op.Name == name })
	}
	services := service.All(nil, nil)
	complete := newRouter(gate.Operations(), nil)
	for name, start := range map[string]func(){
		"POST /api/workflow": func() { newRouter(without("POST /api/workflow"), nil) },
		apiv1connect.ClusterServiceBackupProcedure: func() {
			newRouter(without(apiv1connect.ClusterServiceBackupProcedure), nil).addProcedures(services, nil)
		},
		"GET /debug":   func() { complete.mount("GET /debug", http.NotFoundHandler()) },
		"POST /upload": func() { complete.mount("POST /upload", ConsoleFile{http.NotFoundHandler()}) },
	} {
		if got := panicOf(start); !strings.Contains(got, name+" has no row") {
			t.Errorf("%s: got the panic %q, want one that names the missing row", name, got)
		}
	}
}

func TestTableHasNoRowWithoutAnOperation(t *testing.T) {
	s := serve(t).server
	for name, op := range s.router.byName {
		if isRESTRow(name) && !slices.Contains(conductor.Operations(), name) || strings.HasPrefix(name, "/pawl.") && !op.RPC {
			t.Errorf("%s has a row, but does not exist", name)
		}
		if op.MaxBytes == 0 || (op.Timeout == 0) != op.Stream {
			t.Errorf("%s has the limits %+v, want a size limit, and a timeout unless it is a stream", name, op.Limits)
		}
	}
}

func TestOddPathsReachNoOtherRow(t *testing.T) {
	s := serveEnforced(t)
	s.server.Mount("GET /executions/", ConsoleFile{http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})})
	s.server.Mount(gate.KillLeaderRoute, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("an anonymous caller killed the leader") }))
	status := apiv1connect.ClusterServiceStatusProcedure
	for call, want := range map[string]int{
		"GET /api//metadata//workflow/": 401, "HEAD /api/metadata/workflow": 401, "HEAD /api/tasks/poll/mail": 401, "HEAD /metrics": 401,
		"GET /api/metadata/%77orkflow": 401, "GET /api/metrics": 401, "GET /api/event/../version": 401, "GET /api/tasks/health": 401,
		"GET /api/version/../metadata/workflow": 404, "GET /api/version%2F..%2Fmetadata%2Fworkflow": 404, "GET /api%2Fmetadata/workflow": 404,
		"GET /actuator/health/../prometheus": 404, "GET /api/token/userInfo": 401, "POST /api/token/../workflow": 404,
		"GET /swagger-ui/../metrics": 200,                                      // the page of endpoints
		"GET /executions/../metrics": 307, "GET /executions/..%2Fmetrics": 200, // the console's page
		"POST /api/webhook/../workflow": 307, "POST /webhooks/../dev/kill-leader": 307, "POST /" + status: 307, "POST /livez/.." + status: 307,
		"POST " + strings.Replace(status, "Service/", "Service%2F", 1): 401, "POST " + status + "/": 404, "GET " + status + "?encoding=json&message={}": 401,
		"POST /dev/kill-leader": 401, "POST /dev/kill%2Dleader": 401,
	} {
		method, path, _ := strings.Cut(call, " ")
		w := httptest.NewRecorder()
		s.server.Handler().ServeHTTP(w, httptest.NewRequest(method, "http://localhost"+path, nil))
		if body := w.Body.String(); w.Code != want || strings.Contains(body, "greet") || strings.Contains(body, "pawl_") {
			t.Errorf("%s: got %d %.100s, want %d without data", call, w.Code, body, want)
		}
	}
}
