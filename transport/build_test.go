package transport

import (
	"fmt"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
)

const (
	registerBuildCall = "POST " + apiv1connect.BuildServiceRegisterProcedure
	promoteBuildCall  = "POST " + apiv1connect.BuildServicePromoteProcedure
	canCall           = "POST " + apiv1connect.AccessServiceCanProcedure
)

func buildWith(name, step string, triggers ...string) string {
	return fmt.Sprintf(`{"name":%q,"functions":[%s],"steps":[{"name":%q}]}`, name, withTriggers(triggers...), step)
}

func TestWorkerRegistersOnlyItsOwnApplicationAndNames(t *testing.T) {
	s := serveEnforced(t)
	worker := s.account("shop", access.RoleWorker, "report.v*", "pay", "shop/*:*")
	s.expect(t, worker, registerBuildCall, buildWith("hr/a", "pay"), 403, "PAWL_BUILD=hr/a is probably wrong", "only the builds of shop", "hr/*:*")
	s.expect(t, s.account("adopter", access.RoleWorker, "report.v*", "pay"), registerBuildCall, buildWith("shop/a", "pay"), 403, "If PAWL_BUILD=shop/a is correct", "shop/*:*")
	s.expect(t, s.account("narrow", access.RoleWorker, "report.v*", "pay", "shop/*:pay"), registerBuildCall, buildWith("shop/a", "pay"), 403, "If PAWL_BUILD=shop/a is correct")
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

func TestBuildPatternDoesNotGrantOtherSteps(t *testing.T) {
	for name, start := range map[string]*fsm.StartExecution{
		"shop/v1":   {Name: "greet"},
		"shop/test": {Name: "greet", Domains: []fsm.Domain{{Type: "*", Domain: "shop/test"}}},
	} {
		t.Run(name, func(t *testing.T) {
			s := serveEnforced(t)
			own := s.account("own", access.RoleWorker, "mail", "shop/*:*")
			if len(start.Domains) == 0 {
				s.expect(t, own, registerBuildCall, `{"name":"shop/v1","steps":[{"name":"mail"}]}`, 200)
				s.commit(&fsm.PromoteBuild{Build: name, Percent: 100, Take: true})
			}
			start.Input = []byte(`{"to":"ann"}`)
			id := s.commit(start).Exec.String()
			polled, err := s.as(own).tasks.Poll(t.Context(), &apiv1.PollTasksRequest{Types: []string{"mail"}, Domain: name})
			if err != nil || len(polled.Tasks) != 1 {
				t.Fatalf("poll: got %v and %v, want one task", polled, err)
			}
			task := polled.Tasks[0]
			s.wantNoAccess(t, s.account("other", access.RoleWorker, "sms", "shop/*:*"), name, id, task)
			s.wantNoAccess(t, s.account("nameless", access.RoleWorker, "shop/*:*"), name, id, task)
			s.expect(t, own, canCall, `{"permission":"task.work","name":"`+name+`:mail"}`, 200, "true")
			s.expect(t, own, "GET /api/tasks/"+task.TaskId, "", 200)
			s.expect(t, own, "POST /api/tasks/"+id+"/m/COMPLETED", `{}`, 200)
		})
	}
}

// wantNoAccess checks that a token can neither poll for the step mail in a domain, nor read or update its leased task.
func (s *secureSite) wantNoAccess(t *testing.T, token, domain, execution string, task *apiv1.LeasedTask) {
	t.Helper()
	const hint = "covers only the names that another pattern grants"
	leased := fmt.Sprintf(`{"taskId":%q,"lease":"%d"}`, task.TaskId, task.Lease)
	for _, c := range [][3]string{
		{"GET /api/tasks/poll/mail?domain=" + domain, "", hint}, {"GET /api/tasks/poll/batch/mail?domain=" + domain, "", hint},
		{"POST " + apiv1connect.TaskServicePollProcedure, `{"types":["mail"],"domain":"` + domain + `"}`, hint},
		{"GET /api/tasks/" + task.TaskId}, {"GET /api/tasks/" + task.TaskId + "/log"}, {"POST /api/tasks/" + task.TaskId + "/log", "line", hint},
		{"POST " + apiv1connect.TaskServiceExtendProcedure, leased, hint}, {"POST " + apiv1connect.TaskServiceCompleteProcedure, leased, hint},
		{"POST /api/tasks/" + execution + "/m/COMPLETED", `{}`, hint},
	} {
		s.expect(t, token, c[0], c[1], 403, c[2])
	}
	if can := s.expect(t, token, canCall, `{"permission":"task.work","name":"`+domain+`:mail"}`, 200, hint); strings.Contains(can, "true") {
		t.Errorf("Can: got %s, want a refusal", can)
	}
	if t.Failed() {
		t.FailNow() // a stream that is wrongly admitted would wait for a task forever
	}
	stream := openDesk(t, s.as(token), &apiv1.WorkRequest{Hello: &apiv1.Hello{Worker: "w", Queues: []string{domain + ":mail"}}, Credit: 1})
	wantCode(t, stream.nextError(), connect.CodePermissionDenied, `also needs the pattern "mail"`)
}
