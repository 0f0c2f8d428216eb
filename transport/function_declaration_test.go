package transport

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

const (
	registerStepsCall = "POST " + apiv1connect.FunctionServiceRegisterStepsProcedure
	nightlyTrigger    = `{"name":"nightly","cron":{"expression":"0 2 * * *","input":"{\"shop\":7}","overlap":"SKIP","jitterSeconds":5}}`
	largeTrigger      = `{"name":"large","event":{"event":"webhook:shop","condition":"$.total >= 100","key":"${order}"}}`
)

func withTriggers(triggers ...string) string {
	return `{"name":"report","version":1,"triggers":{"triggers":[` + strings.Join(triggers, ",") + `]}}`
}

func TestOnlyChangedTriggersNeedAPermission(t *testing.T) {
	s := serveEnforced(t)
	worker, developer := s.account("worker", access.RoleWorker), s.account("developer", access.RoleDeveloper)
	s.expect(t, worker, registerCall, withTriggers(nightlyTrigger), 200, "DENIED", "execution.start")
	s.expect(t, worker, registerCall, withTriggers(nightlyTrigger, largeTrigger), 200, "execution.start", "definition.write")
	s.commit(&fsm.PutBinding{Binding: access.Binding{Subject: "account:worker", Role: access.RoleStarter, Patterns: []string{"report"}}})
	s.expect(t, worker, registerCall, withTriggers(nightlyTrigger, largeTrigger), 200, "DENIED", "definition.write", "the change of an event trigger was denied")
	if got := s.latest().Triggers("report"); got != nil {
		t.Fatalf("a refused registration has stored %v", got)
	}
	s.expect(t, worker, registerCall, withTriggers(nightlyTrigger), 200, "ACTIVE")
	s.expect(t, developer, registerCall, withTriggers(nightlyTrigger, largeTrigger), 200)
	s.expect(t, developer, registerCall, `{"name":"report","version":1}`, 200) // an older SDK
	s.expect(t, worker, registerCall, withTriggers(), 200, "DENIED")
	if got := s.expect(t, worker, registerCall, withTriggers(nightlyTrigger, largeTrigger), 200); strings.Count(got, "ACTIVE") != 2 {
		t.Errorf("got %s, want two active triggers", got)
	}
	for i, message := range []string{`{"order":1,"total":100}`, `{"order":1,"total":200}`, `{"order":2,"total":5}`} {
		s.commit(&fsm.PublishEvent{Event: "webhook:shop", ID: fmt.Sprint(i), Payload: []byte(message)})
	}
	if got := s.latest().Count(0, "report"); got != 1 {
		t.Errorf("got %d executions, want 1", got)
	}
	s.commit(&fsm.DeleteSchedule{Name: "report.nightly"})
	s.expect(t, worker, registerCall, withTriggers(nightlyTrigger, largeTrigger), 200, "DELETED", "--reset nightly")
	s.commit(&fsm.RegisterFunction{Name: "report", Version: 2})
	s.expect(t, developer, registerCall, withTriggers(), 200, "OUTDATED")
}

func TestTriggerWithTheNameOfAManualScheduleReportsTheConflict(t *testing.T) {
	s := serveEnforced(t)
	token := s.account("developer", access.RoleDeveloper)
	s.expect(t, token, registerCall, withTriggers(), 200)
	s.commit(&fsm.PutSchedule{Source: []byte(`{"name":"report.nightly","cronExpression":"0 5 * * *","startWorkflowRequest":{"name":"report"}}`)})
	s.expect(t, token, registerCall, withTriggers(nightlyTrigger), 200, "another schedule already had that name", "triggers report --reset nightly")
	if got := s.expect(t, token, registerCall, withTriggers(), 200); strings.Contains(got, "delete the") {
		t.Errorf("got %s, want no advice to delete the manual schedule", got)
	}
}

func TestKeyOfATriggerDiscardsOnlyDuplicates(t *testing.T) {
	s := serveEnforced(t)
	token := s.account("developer", access.RoleDeveloper)
	keyed := func(key string) string { return `{"name":"a","event":{"event":"webhook:shop","key":"` + key + `"}}` }
	s.expect(t, token, registerCall, withTriggers(keyed("$.order")), 400, "is constant")
	s.expect(t, token, registerCall, withTriggers(keyed("paid-${order")), 400, "without its }")
	s.expect(t, token, registerCall, withTriggers(largeTrigger, keyed("${order}")), 400, "add a prefix")
	s.expect(t, token, registerCall, withTriggers(keyed("paid-${order}")), 200)
	for i, message := range []string{`{"order":1}`, `{"order":1}`, `{"n":1}`, `{"n":2}`} {
		s.commit(&fsm.PublishEvent{Event: "webhook:shop", ID: fmt.Sprint(i), Payload: []byte(message)})
	}
	if got := s.latest().Count(0, "report"); got != 3 {
		t.Errorf("got %d executions, want 3", got)
	}
}

func TestInvalidTriggerRegistersNothing(t *testing.T) {
	s := serveEnforced(t)
	token := s.account("developer", access.RoleDeveloper)
	for _, invalid := range []string{
		nightlyTrigger, `{"name":"a"}`, `{"name":"a.b","event":{"event":"webhook:shop"}}`, `{"name":"a","event":{}}`,
		`{"name":"a","cron":{"expression":"daily"}}`, `{"name":"a","cron":{"expression":"0 2 * * *","input":"{},\"name\":\"other\""}}`,
	} {
		s.expect(t, token, registerCall, withTriggers(nightlyTrigger, invalid), 400, "triggers[1]")
	}
	if _, ok := s.latest().Definition("report", 0); ok {
		t.Error("the function was registered")
	}
}

func TestWorkerRegistersTheDefaultsOfItsOwnSteps(t *testing.T) {
	s := serveEnforced(t)
	token := s.account("worker", access.RoleWorker, "pay")
	const steps = `{"steps":[{"name":"pay","retries":0,"timeoutSeconds":5,"backoff":"LINEAR"},{"name":"plain"}]}`
	s.expect(t, token, registerStepsCall, `{"steps":[{"name":"refund","retries":9}]}`, 200, "DENIED", "task.work")
	s.expect(t, token, registerStepsCall, `{"steps":[{"name":"pay","retries":-1}]}`, 400, "steps[0].retryCount", "pay")
	s.expect(t, token, registerStepsCall, steps, 200)
	before, _ := s.latest().TaskType("pay")
	if want := `{"name":"pay","retryCount":0,"timeoutSeconds":5,"retryLogic":"LINEAR_BACKOFF"}`; string(before.Source) != want {
		t.Errorf("got the task type %s, want %s", before.Source, want)
	}
	s.commit(&fsm.PutTaskType{Source: []byte(`{"name":"pay","timeoutSeconds":5}`)})
	s.expect(t, token, registerStepsCall, steps, 200, "EDITED", "the retryCount, retryLogic from its code")
}

func TestOlderStateRefusesDeclarationsVisibly(t *testing.T) {
	m := newMachine()
	m.state = fsm.Blank(0)
	s := serveMachine(t, m)
	raise := func(to fsm.Version) {
		if _, err := wire.RejectionAsError(m.Propose(t.Context(), &fsm.Command{Body: &fsm.RaiseVersion{To: to}})); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(procedure, body, want string) {
		t.Helper()
		if _, _, got := s.post(t, procedure, body); !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("%s: got %v, want %q", procedure, got, want)
		}
	}
	raise(fsm.Version14)
	const refusal = "until all nodes"
	expect(apiv1connect.FunctionServiceRegisterProcedure, withTriggers(), "position")
	expect(apiv1connect.FunctionServiceRegisterStepsProcedure, `{"steps":[{"name":"pay"}]}`, "ACTIVE")
	before, _ := m.Linearizable(t.Context())
	expect(apiv1connect.FunctionServiceRegisterProcedure, withTriggers(nightlyTrigger), refusal)
	expect(apiv1connect.FunctionServiceRegisterStepsProcedure, `{"steps":[{"name":"pay","retries":0}]}`, refusal)
	expect(apiv1connect.ExecutionServiceStartProcedure, `{"name":"report","context":{"tenant":"a"}}`, refusal)
	expect(apiv1connect.TaskServiceCheckpointProcedure, `{"taskId":"00000000-0006-8000-8000-000000000001","lease":1,"number":1}`, refusal)
	expect(apiv1connect.DefinitionServiceApplyProcedure, `{"source":"{\"name\":\"pay\",\"progressTimeoutSeconds\":5}"}`, refusal)
	if after, _ := m.Linearizable(t.Context()); after.Index() != before.Index() {
		t.Errorf("the log has grown from %d to %d entries", before.Index(), after.Index())
	}
	if _, _, got := s.post(t, apiv1connect.FunctionServiceFeaturesProcedure, `{}`); strings.Contains(fmt.Sprint(got), "request_context") {
		t.Errorf("got %v, want no features", got)
	}
	raise(fsm.Version15)
	expect(apiv1connect.FunctionServiceFeaturesProcedure, `{}`, "[checkpoints request_context skipped_time step_defaults task_logs triggers]")
}

// During a rolling upgrade, a current worker sends declarations that the State cannot store yet.
func TestPayloadFieldsAreOmittedForAnOlderState(t *testing.T) {
	const (
		fields   = `"fields":{"input":"{\"id\":1}"}`
		function = `{"name":"order","version":1,` + fields + `}`
		step     = `{"name":"pay","compensation":"refund",` + fields + `}`
	)
	for _, version := range []fsm.Version{fsm.Version18, fsm.Version19, fsm.Newest} {
		for procedure, body := range map[string]string{
			apiv1connect.FunctionServiceRegisterProcedure:      function,
			apiv1connect.FunctionServiceRegisterStepsProcedure: `{"steps":[` + step + `]}`,
			apiv1connect.BuildServiceRegisterProcedure:         `{"name":"shop/a","functions":[` + function + `],"steps":[` + step + `]}`,
		} {
			m := newMachine()
			m.state = fsm.Blank(0)
			s := serveMachine(t, m)
			if _, err := wire.RejectionAsError(m.Propose(t.Context(), &fsm.Command{Body: &fsm.RaiseVersion{To: version}})); err != nil {
				t.Fatal(err)
			}
			if status, _, got := s.post(t, procedure, body); status != http.StatusOK {
				t.Errorf("version %d, %s: got %d, %v; want 200", version, procedure, status, got)
			}
		}
	}
}

func TestUnhandledCallsAreOmittedForAnOlderState(t *testing.T) {
	for version, want := range map[fsm.Version]fsm.CallOutcome{fsm.Version15: fsm.CallFailed, fsm.Interaction: fsm.CallOpen} {
		m := newMachine()
		m.state = fsm.Blank(0)
		s := serveMachine(t, m)
		commit := func(b fsm.Body) fsm.ExecID {
			out, err := wire.RejectionAsError(m.Propose(t.Context(), &fsm.Command{Body: b}))
			if err != nil {
				t.Fatal(err)
			}
			return out.Result.Exec
		}
		commit(&fsm.RaiseVersion{To: version})
		commit(&fsm.RegisterFunction{Name: "f", Version: 1})
		id := commit(&fsm.StartExecution{Name: "f"})
		w := leaseFunction(t, s.clients(s.h2), "f.v1")
		const step = apiv1.CallKind_CALL_KIND_STEP
		w.advanceInProtocol2(&apiv1.AdvanceReport{Calls: []*apiv1.NewCall{{Kind: step, Ref: "a", Name: "a"}, {Kind: step, Ref: "b", Name: "b"}}})
		for _, ref := range []string{"a", "b"} {
			commit(&fsm.UpdateTask{Exec: id, Ref: ref, Status: fsm.TaskStatusFailedTerminal})
		}
		fail := &apiv1.AdvanceReport_Fail{Fail: &apiv1.FailFunction{Cause: "a", Unhandled: []string{"b"}}}
		if err := w.advanceInProtocol2(&apiv1.AdvanceReport{Then: fail}).GetError(); err != nil {
			t.Fatalf("version %d: %v", version, err)
		}
		commit(&fsm.RetryExecution{Exec: id})
		v, _ := m.Linearizable(t.Context())
		if page, _ := v.Calls(fsm.CallQuery{Exec: id}); page.Calls[1].Outcome != want {
			t.Errorf("version %d: got %+v after the retry, want outcome %d", version, page.Calls[1], want)
		}
	}
}

func TestSecretsAreMaskedInCheckpointsAndLogs(t *testing.T) {
	s := serve(t)
	c := s.clients(s.h2)
	setUpSecrets(t, c)
	s.start(t, c, "secretive")
	polled, err := c.tasks.Poll(t.Context(), &apiv1.PollTasksRequest{Worker: "w", Types: []string{"quiet"}, TimeoutMillis: 5000})
	if err != nil || len(polled.Tasks) != 1 {
		t.Fatalf("poll: %v, %v", polled, err)
	}
	l := polled.Tasks[0]
	for i, value := range []string{`{"url":"?k=s3cret"}`, ""} {
		if _, err := c.tasks.Checkpoint(t.Context(), &apiv1.CheckpointTaskRequest{TaskId: l.TaskId, Lease: l.Lease, Number: uint64(i + 1), Value: value}); err != nil {
			t.Fatal(err)
		}
		lines := []*apiv1.LogLine{{Text: "x" + strings.Repeat("s3cret ", 2000)}}
		if _, err := c.tasks.AppendLogs(t.Context(), &apiv1.AppendLogsRequest{TaskId: l.TaskId, Lease: l.Lease, Lines: lines, RequestId: "once"}); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := c.tasks.Get(t.Context(), &apiv1.GetTaskRequest{TaskId: l.TaskId}); got.GetTask().GetCheckpoint() != `{"url":"?k=***"}` {
		t.Errorf("got %v, %v, want a masked checkpoint", got, err)
	}
	logs, err := c.tasks.Logs(t.Context(), &apiv1.TaskLogsRequest{TaskId: l.TaskId})
	if err != nil || len(logs.Lines) != 1 || strings.ContainsAny(logs.Lines[0].Text, "s3cret") {
		t.Errorf("got %v, %v, want one line without any part of the secret", logs, err)
	}
}
