package transport

import (
	"fmt"
	"testing"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
	"github.com/pawlhq/pawl/transport/internal/wire"
	"github.com/pawlhq/pawl/transport/internal/worker"
)

func TestResolveParkedChecksTheCallerAndTheRequest(t *testing.T) {
	const resolve = "POST " + apiv1connect.TaskServiceResolveParkedProcedure
	s := serveEnforced(t)
	worker, operator := s.account("worker", access.RoleWorker, "pay"), s.account("operator", access.RoleOperator)
	starter := s.account("starter", access.RoleStarter, "f")
	for _, dryRun := range []bool{true, false} {
		request := func(fields string) string { return fmt.Sprintf(`{"dryRun":%t,%s}`, dryRun, fields) }
		valid := request(`"action":"RESUME","step":"pay","definition":"f"`)
		s.expect(t, worker, resolve, valid, 403, "execution.operate")
		s.expect(t, starter, resolve, valid, 403, "execution.operate")
		s.expect(t, operator, resolve, valid, 200)
		for fields, want := range map[string]string{
			`"step":"pay"`:                                   "must be RESUME, FAIL or COMPLETE",
			`"action":"FAIL","definition":"f"`:               "a step or an execution id is required",
			`"action":"FAIL","step":"pay","ref":"pay"`:       "requires an execution id",
			`"action":"FAIL","step":"pay","executionId":"x"`: "executionId",
			`"action":"FAIL","step":"pay","result":"{}"`:     "only for the action COMPLETE",
			`"action":"COMPLETE","step":"pay"`:               "is required",
			`"action":"COMPLETE","step":"pay","result":"1"`:  "object",
		} {
			s.expect(t, operator, resolve, request(fields), 400, want)
		}
	}
}

func TestUnusableResultIsRecognizedOnceAllNodesCanPark(t *testing.T) {
	described := func(message string) *apiv1.FailReport {
		return &apiv1.FailReport{Terminal: true, CodeMismatch: true, Output: `{"error":{"type":"Error","message":"` + message + `"}}`}
	}
	m := newMachine()
	m.state = fsm.Blank(0)
	s := serveMachine(t, m)
	for _, version := range []fsm.Version{fsm.Version17, fsm.Repairs} {
		if _, err := wire.RejectionAsError(m.Propose(t.Context(), &fsm.Command{Body: &fsm.RaiseVersion{To: version}})); err != nil {
			t.Fatal(err)
		}
		for report, unusable := range map[*apiv1.FailReport]bool{
			{CodeMismatch: true, UnusableResult: true}:                       true,
			described("output: NaN"):                                         true,
			described("result of the inline step pay: NaN"):                  true,
			described("input: output: is missing"):                           false,
			described(`"`):                                                   false,
			{Terminal: true, CodeMismatch: true, Output: `{}`}:               false,
			{Terminal: true, Output: described("output: user error").Output}: false,
		} {
			if got, want := worker.UnusableResult(s.server.node, report), unusable && version == fsm.Repairs; got != want {
				t.Errorf("version %d, %v: got %t, want %t", version, report, got, want)
			}
		}
	}
}
