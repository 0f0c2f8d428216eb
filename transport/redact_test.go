package transport

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
)

func TestSecretsAreMaskedInWorkerReports(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	s := serve(t)
	c := s.clients(s.h2)
	setUpSecrets(t, c)
	const output = `{"echo":"s3cret","url":"?k=s3cr%65t","host":"example.org"}`
	reason := "login with s3cret: " + strings.Repeat("at frame\n", 300) + "access denied"
	rest := func(path, body string) error {
		resp, err := s.h2.Post(s.url+path, "application/json", strings.NewReader(body))
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return fmt.Errorf("got status %s", resp.Status)
		}
		return nil
	}
	for name, report := range map[string]func(*apiv1.LeasedTask) error{
		"complete": func(l *apiv1.LeasedTask) error {
			_, err := c.tasks.Complete(t.Context(), &apiv1.CompleteTaskRequest{TaskId: l.TaskId, Lease: l.Lease, Output: output})
			return err
		},
		"complete by reference": func(l *apiv1.LeasedTask) error { return rest("/api/tasks/"+l.ExecutionId+"/q/COMPLETED", output) },
		"fail by REST": func(l *apiv1.LeasedTask) error {
			return rest("/api/tasks", fmt.Sprintf(`{"taskId":%q,"workflowInstanceId":%q,"status":"FAILED_WITH_TERMINAL_ERROR",
				"outputData":%s,"reasonForIncompletion":%q,"logs":[{"log":"using s3cret"}]}`, l.TaskId, l.ExecutionId, output, reason))
		},
		"fail on a stream": func(l *apiv1.LeasedTask) error {
			d := openDesk(t, c, &apiv1.WorkRequest{Hello: &apiv1.Hello{Worker: "w", Queues: []string{"quiet"}}, Reports: []*apiv1.Report{{Call: 1,
				TaskId: l.TaskId, Lease: l.Lease, What: &apiv1.Report_Fail{Fail: &apiv1.FailReport{Reason: reason, Output: output, Terminal: true}}}}})
			d.receive(func() bool { return len(d.result) == 1 })
			return nil
		},
	} {
		s.start(t, c, "secretive")
		polled, err := c.tasks.Poll(t.Context(), &apiv1.PollTasksRequest{Worker: "w", Types: []string{"quiet"}, TimeoutMillis: 5000})
		if err != nil || len(polled.Tasks) != 1 {
			t.Fatalf("poll: %v, %v", polled, err)
		}
		id := polled.Tasks[0].TaskId
		if err := report(polled.Tasks[0]); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		got, err := c.tasks.Get(t.Context(), &apiv1.GetTaskRequest{TaskId: id})
		if want := `{"echo":"***","url":"?k=***","host":"example.org"}`; err != nil || got.Task.Output != want {
			t.Fatalf("%s: got %v, %v, want the output %s", name, got, err, want)
		}
		if r := got.Task.Reason; strings.HasPrefix(name, "fail") &&
			(!strings.HasPrefix(r, "login with ***: ") || !strings.HasSuffix(r, "access denied") || len(r) > fsm.MaxReason) {
			t.Errorf("%s: got the reason %q, want both ends, masked", name, r)
		}
		logs, err := c.tasks.Logs(t.Context(), &apiv1.TaskLogsRequest{TaskId: id})
		if name == "fail by REST" && (err != nil || len(logs.Lines) != 1 || logs.Lines[0].Text != "using ***") {
			t.Errorf("got the log %v, %v, want a masked line", logs, err)
		}
	}
}

func TestSecretsAreMaskedInTheStateOfAFunction(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	s := serve(t)
	c := s.clients(s.h2)
	setUpSecrets(t, c)
	s.post(t, apiv1connect.FunctionServiceRegisterProcedure, `{"name":"f","version":1}`)
	const parent = `{"name":"parent","version":1,"schemaVersion":2,"tasks":[{"name":"f","taskReferenceName":"f","type":"SUB_WORKFLOW",
 "subWorkflowParam":{"name":"f"},"inputParameters":{"key":"${workflow.secrets.KEY}"}}]}`
	if _, err := c.definitions.Apply(t.Context(), &apiv1.ApplyDefinitionRequest{Source: parent}); err != nil {
		t.Fatal(err)
	}
	s.start(t, c, "parent")
	w := leaseFunction(t, c, "f.v1")
	const data = `{"key":"s3cret"}`
	if r := w.report(&apiv1.Report{What: &apiv1.Report_Advance{Advance: &apiv1.AdvanceReport{Calls: []*apiv1.NewCall{
		{Ref: "state", Kind: apiv1.CallKind_CALL_KIND_STATE, Name: "state", Input: data},
		{Ref: "charge", Kind: apiv1.CallKind_CALL_KIND_STEP, Name: "charge", Input: data},
	}}}}); r.Error != nil {
		t.Fatal(r.Error)
	}
	got, err := c.executions.Get(t.Context(), &apiv1.GetExecutionRequest{ExecutionId: w.task.ExecutionId})
	if state, want := got.GetExecution().GetVariables(), `{"key":"***"}`; err != nil || state != want {
		t.Errorf("got the state %s, %v, want %s", state, err, want)
	}
	polled, err := c.tasks.Poll(t.Context(), &apiv1.PollTasksRequest{Worker: "w", Types: []string{"charge"}, TimeoutMillis: 5000})
	if err != nil || len(polled.Tasks) != 1 || polled.Tasks[0].Input != data {
		t.Errorf("got %v, %v, want a step with the input %s", polled, err, data)
	}
}
