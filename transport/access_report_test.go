package transport

import (
	"context"
	"fmt"
	"net/http/httptest"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/service"
)

func TestReportListsCallersThatEnforcingWouldBreak(t *testing.T) {
	peer := serveSecure(t, &fsm.RequireKey{})
	s := serveSecure(t, &fsm.RequireKey{}, func(_ *secureSite, d *Deps) {
		d.PeerFindings = func(context.Context) (map[string][]byte, []string) {
			data, _ := peer.server.AccessFindings()
			return map[string][]byte{"n2": data}, []string{"n3"}
		}
	})
	worker := s.account("mailer", access.RoleWorker, "mail")
	s.expect(t, worker, "GET /api/tasks/poll/mail", "", 204)
	s.expect(t, worker, "GET /api/tasks/poll/sms", "", 204)
	s.expect(t, "", "GET /livez", "", 200)
	peer.expect(t, "", listDefinitions, "", 200)
	peer.expect(t, "open", listDefinitions, "", 200)
	remote := httptest.NewRequest("GET", "/api/tasks/poll/mail", nil) // in plain text, from 192.0.2.1
	remote.Header.Set("X-Authorization", worker)
	s.server.Handler().ServeHTTP(httptest.NewRecorder(), remote)

	report, err := service.AccessReport(t.Context(), s.server.node, 0)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, f := range report.Findings {
		got = append(got, fmt.Sprintln(f.Node, f.Problem, f.Subject, f.Source, f.Permission, f.Count))
	}
	want := []string{"n1 no_tls account:mailer 192.0.2.1 task.work 1\n", "n2 no_token anonymous 127.0.0.1 definition.read 2\n", "n1 no_permission account:mailer 127.0.0.1 task.work 1\n"}
	if !slices.Equal(got, want) || !slices.Equal(report.UnreachedNodes, []string{"n3"}) || report.Truncated || report.Mode != apiv1.AccessMode_ACCESS_MODE_OPEN {
		t.Errorf("got %q in %v, want %q", got, report, want)
	}
	if report, _ := service.AccessReport(t.Context(), s.server.node, time.Nanosecond); len(report.Findings) != 0 {
		t.Errorf("got %v for the last nanosecond, want nothing", report.Findings)
	}
}

func TestReportIsBounded(t *testing.T) {
	s := serveSecure(t, &fsm.RequireKey{})
	for i := range gate.MaxFindings + 1 {
		r := httptest.NewRequest("GET", "http://localhost/api/metadata/workflow", nil)
		r.RemoteAddr = "127.0.0.1:1" // plain text on loopback is no finding, so each request adds only one
		r.Header.Set("User-Agent", strconv.Itoa(i))
		s.server.Handler().ServeHTTP(httptest.NewRecorder(), r)
	}
	if report, err := service.AccessReport(t.Context(), s.server.node, 0); err != nil || len(report.Findings) != gate.MaxFindings || !report.Truncated {
		t.Errorf("got %d findings, truncated %t and %v, want %d and true", len(report.GetFindings()), report.GetTruncated(), err, gate.MaxFindings)
	}
}
