package transport

import (
	"net/http/httptest"
	"testing"

	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// serveLimited starts a node whose limits are counted per hour, so that a slow test cannot refill them.
func serveLimited(t *testing.T, l gate.RateLimits) *secureSite {
	s := serveEnforced(t, func(_ *secureSite, d *Deps) { d.RateLimits = l })
	s.server.node.Gate.SlowRateLimits(3600)
	return s
}

func TestRequestLimitSparesReportsOtherCallersAndRoot(t *testing.T) {
	s := serveLimited(t, gate.RateLimits{Requests: 2})
	busy, quiet := s.account("busy", access.RoleDeveloper), s.account("quiet", access.RoleViewer)
	s.expect(t, busy, listDefinitions, "", 200)
	s.expect(t, busy, listDefinitions, "", 200)
	s.expect(t, busy, listDefinitions, "", 429, "account:busy exceeds", "2 requests per second", `"retryable":true`)
	w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/api/metadata/workflow", nil)
	r.Header.Set("X-Authorization", busy)
	if s.server.Handler().ServeHTTP(w, r); w.Header().Get("Retry-After") == "" {
		t.Errorf("got the headers %v, want Retry-After", w.Header())
	}
	id, task := s.run("greet")
	result := `{"workflowInstanceId":"` + id + `","taskId":"` + task + `"`
	s.expect(t, busy, "POST /api/tasks", result+`,"status":"IN_PROGRESS","extendLease":true}`, 200)
	s.expect(t, busy, "POST /api/tasks", result+`,"status":"COMPLETED"}`, 200)
	s.expect(t, quiet, listDefinitions, "", 200)
	for range 3 {
		s.expect(t, s.rootToken(), listDefinitions, "", 200)
	}
}

func TestEventSourceReconnectsAfterARateLimit(t *testing.T) {
	s := serveLimited(t, gate.RateLimits{Requests: 1})
	token := s.account("reader", access.RoleViewer)
	s.expect(t, token, listDefinitions, "", 200)
	status, body := s.visit(t, "GET", "/streams/x", "", "X-Authorization", token, "Accept", wire.EventStream)
	if status != 200 || !containsAll(body, []string{"event: failure", "overloaded"}) {
		t.Errorf("got %d %q, want a failure event", status, body)
	}
}

func TestStartLimitCountsEveryAPI(t *testing.T) {
	s := serveLimited(t, gate.RateLimits{Starts: 3})
	token := s.account("shop", access.RoleOperator)
	s.expect(t, token, "POST /api/workflow/hold", "{}", 200)
	s.start(t, s.as(token), "hold")
	session, start := openSession(t, s.as(token)), &apiv1.StartExecutionRequest{Name: "hold"}
	session.send(&apiv1.SessionRequest{Starts: []*apiv1.SessionStart{{Call: 1, Start: start}, {Call: 2, Start: start}}})
	session.receive(func() bool { return len(session.started) == 2 })
	if refusal := session.started[2].GetError(); session.started[1].Error != nil || refusal.GetCode() != "overloaded" || refusal.RetryAfterMillis == 0 {
		t.Errorf("got %v, want a start and a retryable refusal", session.started)
	}
	s.expect(t, token, "POST /api/workflow/hold", "{}", 429, "3 starts per second")
	s.expect(t, token, listDefinitions, "", 200)
}

func TestFailureLimitNeverLocksOutAValidToken(t *testing.T) {
	s := serveLimited(t, gate.RateLimits{AuthFailures: 2})
	valid := s.account("viewer", access.RoleViewer)
	first, _ := randomToken()
	for range 5 { // a misconfigured client keeps seeing the reason
		s.expect(t, first, listDefinitions, "", 401)
	}
	s.expect(t, "pawl_root_1_00", listDefinitions, "", 401)
	rounds := s.replica.rounds.Load()
	for range 5 {
		guess, _ := randomToken()
		s.expect(t, guess, listDefinitions, "", 429, "auth_failure_limit")
	}
	if got := s.replica.rounds.Load() - rounds; got != 0 {
		t.Errorf("the guesses above the limit cost %d read rounds", got)
	}
	s.expect(t, "", listDefinitions, "", 401)
	s.expect(t, valid, listDefinitions, "", 200)
	s.expect(t, s.rootToken(), listDefinitions, "", 200)
}
