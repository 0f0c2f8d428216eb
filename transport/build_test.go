package transport

import (
	"fmt"
	"testing"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
)

const (
	registerBuildCall = "POST " + apiv1connect.BuildServiceRegisterProcedure
	promoteBuildCall  = "POST " + apiv1connect.BuildServicePromoteProcedure
)

func buildWith(name, step string, triggers ...string) string {
	return fmt.Sprintf(`{"name":%q,"functions":[%s],"steps":[{"name":%q}]}`, name, withTriggers(triggers...), step)
}

func TestWorkerRegistersOnlyItsOwnApplicationAndNames(t *testing.T) {
	s := serveEnforced(t)
	worker := s.account("shop", access.RoleWorker, "report.v*", "pay", "shop/*:*")
	s.expect(t, worker, registerBuildCall, buildWith("hr/a", "pay"), 403, "hr/*:*")
	s.expect(t, worker, registerBuildCall, buildWith("shop/a", "salary"), 403, "salary")
	s.expect(t, worker, registerBuildCall, `{"name":"hr/a"}`, 400)
	s.expect(t, worker, registerBuildCall, buildWith("4f2a", "pay"), 400)
	if got := s.latest().Builds(""); len(got) != 0 {
		t.Fatalf("refused registrations have stored %v", got)
	}
	s.expect(t, worker, registerBuildCall, buildWith("shop/a", "pay", nightlyTrigger), 200, "pawl build promote shop/a")
	before := s.latest().Index()
	s.expect(t, worker, registerBuildCall, buildWith("shop/a", "pay", nightlyTrigger), 200)
	if got := s.latest().Index(); got != before {
		t.Errorf("got the log index %d after a repeated registration, want %d", got, before)
	}
	s.expect(t, worker, registerStepsCall, `{"domain":"shop/a","steps":[{"name":"pay"}]}`, 400, "PAWL_BUILD")
	s.expect(t, worker, promoteBuildCall, `{"name":"shop/a","force":true}`, 403, "definition.write")
}

func TestNewEventTriggerOfABuildNeedsAPermission(t *testing.T) {
	s := serveEnforced(t)
	worker, developer := s.account("worker", access.RoleWorker), s.account("developer", access.RoleDeveloper)
	s.expect(t, worker, registerBuildCall, buildWith("shop/a", "pay", largeTrigger), 403, "report.large", "definition.write")
	s.expect(t, developer, registerBuildCall, buildWith("shop/a", "pay", largeTrigger), 200)
	s.expect(t, worker, registerBuildCall, buildWith("shop/a", "pay", largeTrigger), 200)
	s.expect(t, developer, promoteBuildCall, `{"name":"shop/a","force":true}`, 200)
	s.expect(t, worker, registerBuildCall, buildWith("shop/b", "refund", largeTrigger), 200)
	s.commit(&fsm.DeleteHandler{Name: "report.large"})
	s.expect(t, developer, promoteBuildCall, `{"name":"shop/b","force":true}`, 200, "does not declare pay", "--reset large")
	s.expect(t, developer, registerCall, withTriggers(nightlyTrigger), 200, "build shop/b")
}

func TestMetricsShowABuildWithOpenWorkAndNoWorker(t *testing.T) {
	s := serveEnforced(t)
	admin := s.account("root", access.RoleAdmin)
	s.expect(t, admin, registerBuildCall, buildWith("shop/a", "pay"), 200)
	s.commit(&fsm.StartExecution{Name: "report", Build: "shop/a"})
	s.expect(t, admin, "GET /api/metrics", "", 200, `pawl_build_open_executions{build="shop/a"} 1`, `pawl_build_unserved_queues{build="shop/a"} 2`)
}
