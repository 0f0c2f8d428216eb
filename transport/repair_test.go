package transport

import (
	"net/http"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// completedGreeting returns an execution whose restart repeats the step "mail".
func (s *secureSite) completedGreeting(t *testing.T) string {
	id, _ := s.run("greet")
	s.expect(t, s.rootToken(), "POST /api/tasks/"+id+"/m/COMPLETED", `{}`, http.StatusOK)
	return id
}

func TestRepairIsConfirmedWithTheDigestOfItsDryRun(t *testing.T) {
	s, ctx := serveEnforced(t), t.Context()
	x, id := s.as(s.rootToken()).executions, s.completedGreeting(t)
	dry, err := x.Restart(ctx, &apiv1.RestartExecutionRequest{ExecutionId: id, DryRun: true, RequireConfirmation: true})
	if err != nil || !dry.Plan.NeedsConfirmation || dry.Warning != dry.Plan.Summary || dry.Plan.Groups[0].Action != apiv1.RepairGroup_NEW_KEY {
		t.Fatalf("got %v, %v, want a plan that repeats a step", dry, err)
	}
	bulk, err := x.Bulk(ctx, &apiv1.BulkExecutionsRequest{Verb: apiv1.BulkExecutionsRequest_RESTART, ExecutionIds: []string{id}, RequireConfirmation: true})
	if err != nil || !proto.Equal(bulk.Results[0].Error.GetPlan(), dry.Plan) {
		t.Fatalf("got %v, %v, want a rejection with the plan %v", bulk, err, dry.Plan)
	}
	req := &apiv1.RestartExecutionRequest{ExecutionId: id, RequireConfirmation: true, RequestId: "restart-1"}
	wantCode(t, errorOf(x.Restart(ctx, req)), connect.CodeFailedPrecondition, `"mail"`, "pawl execution restart "+id+" --confirm "+dry.Plan.Digest)
	for _, req.Confirm = range []string{dry.Plan.Digest, ""} { // The second request is a repeat.
		if res, err := x.Restart(ctx, req); err != nil || res.Plan.Digest != dry.Plan.Digest || res.Warning != dry.Warning {
			t.Errorf("confirm %q: got %v, %v, want the confirmed plan", req.Confirm, res, err)
		}
	}
}

func TestPlanHasNoNamesWithoutThePermissionToRead(t *testing.T) {
	s, ctx := serveEnforced(t), t.Context()
	s.commit(&fsm.PutRole{Role: access.Role{Name: "repairer", Permissions: []access.Permission{access.ExecutionOperate}}})
	token, id := s.account("bot", "repairer"), s.completedGreeting(t)
	x := s.as(token).executions
	dry, err := x.Restart(ctx, &apiv1.RestartExecutionRequest{ExecutionId: id, DryRun: true})
	if err != nil {
		t.Fatal(err)
	}
	request := &apiv1.BulkExecutionsRequest{Verb: apiv1.BulkExecutionsRequest_RESTART, ExecutionIds: []string{id}, RequireConfirmation: true}
	skipped, _ := x.Bulk(ctx, request)
	rest := s.expect(t, token, "POST /api/workflow/"+id+"/restart?confirm=old", "", http.StatusConflict)
	request.Confirm = map[string]string{id: dry.Plan.Digest}
	done, err := x.Bulk(ctx, request)
	if err != nil || done.Results[0].Error != nil {
		t.Fatalf("got %v, %v, want a restart", done, err)
	}
	for _, text := range []string{dry.String(), skipped.String(), rest, done.String()} {
		if strings.Contains(text, "mail") || strings.Contains(text, "greet") || !strings.Contains(text, dry.Plan.Digest) {
			t.Errorf("got %s, want the digest and no names", text)
		}
	}
}

func TestRESTRepairReturnsItsPlanAsAWarning(t *testing.T) {
	s := serve(t)
	l := s.line(t)
	for path, body := range map[string]string{l.id + "/restart": "", l.id + "/rerun": "{}", "bulk/restart": `["` + l.id + `"]`} {
		l.report("a", apiv1.Task_COMPLETED)
		if _, err := l.c.executions.Terminate(t.Context(), &apiv1.TerminateExecutionRequest{ExecutionId: l.id}); err != nil {
			t.Fatal(err)
		}
		if status, warning := s.restWarnings(t, "/workflow/"+path, body); status > http.StatusNoContent || !strings.Contains(warning, "new idempotency keys") {
			t.Errorf("%s: got %d with the warning %q", path, status, warning)
		}
	}
}

func TestRefusalNamesARepairOnlyWithThePermissionToRead(t *testing.T) {
	s, ctx := serveEnforced(t), t.Context()
	s.commit(&fsm.PutRole{Role: access.Role{Name: "repairer", Permissions: []access.Permission{access.ExecutionOperate}}})
	id := s.completedGreeting(t)
	for token, want := range map[string]string{s.account("bot", "repairer"): "`pawl execution why " + id, s.rootToken(): "would repeat its effects"} {
		if _, err := s.as(token).executions.Retry(ctx, &apiv1.RetryExecutionRequest{ExecutionId: id}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}
