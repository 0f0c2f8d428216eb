package transport

import (
	"fmt"
	"testing"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
)

const registerApplicationCall = "POST " + apiv1connect.BuildServiceRegisterApplicationProcedure

func applicationWith(name, step string, prune bool, triggers ...string) string {
	return fmt.Sprintf(`{"name":%q,"functions":[%s],"steps":[%q],"prune":%t}`, name, withTriggers(triggers...), step, prune)
}

func TestWorkerNamesItsApplicationWithItsOwnPermissions(t *testing.T) {
	s := serveEnforced(t)
	worker, developer := s.account("shop", access.RoleWorker, "report.v*", "pay"), s.account("developer", access.RoleDeveloper)
	s.expect(t, worker, registerApplicationCall, applicationWith("shop", "salary", false), 403, "salary")
	s.expect(t, worker, registerApplicationCall, applicationWith("shop/a", "pay", false), 400, "name of an application")
	s.expect(t, worker, registerApplicationCall, applicationWith("shop", "pay", true), 403, "definition.write")
	s.expect(t, worker, registerApplicationCall, applicationWith("shop", "pay", false), 200)
	before := s.latest().Index()
	s.expect(t, worker, registerApplicationCall, applicationWith("shop", "pay", false), 200)
	if got := s.latest().Index(); got != before {
		t.Errorf("got the log index %d after a repeated registration, want %d", got, before)
	}

	s.expect(t, developer, registerApplicationCall, applicationWith("shop", "pay", true, nightlyTrigger), 200)
	s.expect(t, worker, registerApplicationCall, `{"name":"shop","steps":["pay"]}`, 200, "report.nightly", "--release report")
	s.expect(t, developer, registerCall, withTriggers(), 200)
	s.expect(t, developer, registerApplicationCall, applicationWith("desk", "pay", false), 200, "pawl build promote desk --take")
	s.expect(t, worker, promoteBuildCall, `{"name":"desk","take":true}`, 403, "definition.write")
	s.expect(t, developer, promoteBuildCall, `{"name":"desk"}`, 400, "--take or --release")
	s.expect(t, developer, promoteBuildCall, `{"name":"nobody","take":true}`, 400, "APPLICATION/ID")
	s.expect(t, developer, registerApplicationCall, `{"name":"shop","steps":["pay"],"prune":true}`, 200, "function report")
	s.expect(t, developer, promoteBuildCall, `{"name":"desk","take":true}`, 200, "takes the new work of pay, report", "keep calling those steps in application")
	s.expect(t, developer, registerApplicationCall, `{"name":"desk","steps":["pay"],"prune":true}`, 200, "trigger report.nightly")
}

func TestFirstBuildKeepsTheNamesOfItsApplication(t *testing.T) {
	s := serveEnforced(t)
	admin := s.account("root", access.RoleAdmin)
	s.commit(&fsm.RecordProgram{Program: fsm.Program{Functions: []string{"report.v1", "ticket.v1"}, Steps: []string{"pay"}, Application: "desk", Worker: "d"}})
	s.expect(t, admin, registerApplicationCall, applicationWith("shop", "pay", false), 200)
	s.expect(t, admin, registerApplicationCall, applicationWith("desk", "pay", false), 200)
	s.expect(t, admin, registerBuildCall, buildWith("shop/a", "pay"), 200)
	s.expect(t, admin, promoteBuildCall, `{"name":"shop/a","force":true}`, 200)
	if v := s.latest(); v.QueueOwner("pay") != "shop" || v.QueueOwner("report.v1") != "shop" {
		t.Errorf("got the owners %q and %q, want shop", v.QueueOwner("pay"), v.QueueOwner("report.v1"))
	}
}

func TestStepsOfOpenExecutionsMoveOnlyByForce(t *testing.T) {
	s := serveEnforced(t)
	admin := s.account("root", access.RoleAdmin)
	s.expect(t, admin, registerCall, withTriggers(), 200)
	for _, app := range []string{"billing", "ledger"} {
		s.expect(t, admin, registerApplicationCall, fmt.Sprintf(`{"name":%q,"steps":["pay","mail"]}`, app), 200)
	}
	s.commit(&fsm.StartExecution{Name: "report", Input: []byte(`{}`)})
	s.expect(t, admin, registerBuildCall, buildWith("cards/a", "pay"), 200)
	s.expect(t, admin, promoteBuildCall, `{"name":"cards/a","take":true,"skipWorkerCheck":true}`, 400, "PAWL_BUILD=cards", "cards/a --take --force")
	s.expect(t, admin, promoteBuildCall, `{"name":"ledger","take":true}`, 200, "keep calling those steps", "even to refund")

	const refusal = "repeats payments and misdirects refunds"
	s.expect(t, admin, promoteBuildCall, `{"name":"billing","release":["pay"]}`, 400, refusal, "--release pay --force")
	s.expect(t, admin, promoteBuildCall, `{"name":"billing","release":["pay"],"dryRun":true}`, 400, refusal)
	s.expect(t, admin, registerApplicationCall, `{"name":"billing","steps":["mail"],"prune":true}`, 400, refusal)
	s.expect(t, admin, "POST "+apiv1connect.BuildServiceDeleteProcedure, `{"name":"billing"}`, 400, refusal)
	s.expect(t, admin, promoteBuildCall, `{"name":"billing","release":["pay"],"force":true}`, 200)
	s.expect(t, admin, registerApplicationCall, `{"name":"billing","steps":["mail"],"prune":true}`, 200)

	s.expect(t, admin, promoteBuildCall, `{"name":"ledger","release":["mail"]}`, 200, "still owns step")
	s.commit(&fsm.StartExecution{Name: "report", Input: []byte(`{}`)})
	s.expect(t, admin, promoteBuildCall, `{"name":"billing","take":true}`, 400, refusal, "--take --force")
	s.expect(t, admin, promoteBuildCall, `{"name":"billing","take":true,"force":true}`, 200, "tasks of mail also move")
}
