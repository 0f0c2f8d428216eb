package transport

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// restWarnings sends a POST request to Conductor's API and returns its status and Warning headers.
func (s *site) restWarnings(t *testing.T, path, body string) (int, string) {
	t.Helper()
	resp, err := s.h1.Post(s.url+"/api"+path, "application/json", strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	return resp.StatusCode, strings.Join(resp.Header.Values("Warning"), "\n")
}

func TestRunningAgainWarnsOfTheFailureWorkflow(t *testing.T) {
	s, ctx := serve(t), t.Context()
	l := s.line(t)
	x := l.c.executions
	if _, err := x.PushMessage(ctx, &apiv1.PushMessageRequest{ExecutionId: l.id, Body: `{"paid":true}`}); err != nil {
		t.Fatal(err)
	}
	for name, again := range map[string]func() (string, error){
		"retry": func() (string, error) {
			res, err := x.Retry(ctx, &apiv1.RetryExecutionRequest{ExecutionId: l.id})
			return res.GetWarning(), err
		},
		"restart": func() (string, error) {
			res, err := x.Restart(ctx, &apiv1.RestartExecutionRequest{ExecutionId: l.id})
			return res.GetWarning(), err
		},
		"rerun": func() (string, error) {
			res, err := x.Rerun(ctx, &apiv1.RerunExecutionRequest{ExecutionId: l.id})
			return res.GetWarning(), err
		},
		"REST": func() (string, error) {
			_, warning := s.restWarnings(t, "/workflow/"+l.id+"/retry", "")
			return warning, nil
		},
	} {
		l.report("a", apiv1.Task_FAILED_WITH_TERMINAL_ERROR)
		started := l.get().Execution.FailureWorkflowId
		dry, err := x.Bulk(ctx, &apiv1.BulkExecutionsRequest{Verb: apiv1.BulkExecutionsRequest_RETRY, ExecutionIds: []string{"no id", l.id}, DryRun: true})
		if err != nil || started == "" || !strings.Contains(dry.Results[1].Warning, started) {
			t.Fatalf("dry run: got %v, %v, want a warning that names %q", dry, err, started)
		}
		if warning, err := again(); err != nil || !strings.Contains(warning, started) {
			t.Errorf("%s: got %q, %v, want a warning that names %s", name, warning, err, started)
		}
		back, err := x.Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: started})
		if err != nil || back.Execution.FailedExecutionId != l.id || l.get().Execution.FailureWorkflowId != started {
			t.Errorf("%s: got %v, %v, want links in both directions", name, back, err)
		}
	}
	got, err := x.Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: l.id, Messages: true})
	if err != nil || got.Execution.UnreadMessageCount != 1 || len(got.UnreadMessages) != 1 || got.UnreadMessages[0].Body != `{"paid":true}` {
		t.Errorf("got %v, %v, want the unread message", got, err)
	}
}

func TestEveryEntryPointWarnsOfADefinition(t *testing.T) {
	const source = `{"name":"w","failureWorkflow":"refnud","tasks":[{"name":"a","taskReferenceName":"a","concurrentExecLimit":1}]}`
	s, ctx := serve(t), t.Context()
	c := s.clients(s.h2)
	applied, _ := c.definitions.Apply(ctx, &apiv1.ApplyDefinitionRequest{Source: source})
	validated, _ := c.definitions.Validate(ctx, &apiv1.ValidateDefinitionRequest{Source: source})
	started, _ := c.executions.Start(ctx, &apiv1.StartExecutionRequest{Definition: source})
	waited, _ := c.executions.StartAndWait(ctx, &apiv1.StartAndWaitRequest{Start: &apiv1.StartExecutionRequest{Definition: source}, TimeoutMillis: 1})
	got := map[string]string{"Apply": applied.String(), "Validate": validated.String(), "Start": started.String(), "StartAndWait": fmt.Sprint(waited.GetWarnings())}
	for path, body := range map[string]string{
		"/metadata/workflow?overwrite=true": source, "/metadata/workflow/validate": source, "/workflow": `{"name":"w","workflowDef":` + source + `}`,
	} {
		_, got[path] = s.restWarnings(t, path, body)
	}
	for entry, text := range got {
		if !strings.Contains(text, "tasks[0].concurrentExecLimit") || !strings.Contains(text, "refnud") {
			t.Errorf("%s: got %q, want both warnings", entry, text)
		}
	}
}

func TestUnusableNamesAndExpressionsAreRefused(t *testing.T) {
	s := serve(t)
	const steps = `"tasks":[{"name":"a","taskReferenceName":"a"}]`
	const misspelled = `{"name":"w","tasks":[{"name":"a","taskReferenceName":"a","inputParameters":{"x":"${workflow.inputs.x}"}}]}`
	requests := [][2]string{
		{"/metadata/workflow", misspelled},
		{"/workflow", `{"name":"w","workflowDef":` + misspelled + `}`},
		{"/scheduler/schedules", `{"name":"s","cronExpression":"0 0 0 * * *","startWorkflowRequest":{"name":"w","workflowDef":` + misspelled + `}}`},
	}
	for _, name := range []string{"..", ".", strings.Repeat("n", 900)} {
		for _, document := range []string{`{"name":"` + name + `",` + steps + `}`, `{"name":"` + name + `"}`} {
			if _, err := s.clients(s.h2).definitions.Apply(t.Context(), &apiv1.ApplyDefinitionRequest{Source: document}); err == nil {
				t.Errorf("Apply accepted %.40s", document)
			}
		}
		requests = append(requests,
			[2]string{"/metadata/workflow", `{"name":"` + name + `",` + steps + `}`},
			[2]string{"/metadata/workflow", `{"name":"w","tasks":[{"name":"` + name + `","taskReferenceName":"a"}]}`},
			[2]string{"/metadata/taskdefs", `[{"name":"` + name + `"}]`},
			[2]string{"/scheduler/schedules", `{"name":"` + name + `","cronExpression":"0 0 0 * * *","startWorkflowRequest":{"name":"w"}}`})
	}
	inline := &apiv1.StartAndWaitRequest{Start: &apiv1.StartExecutionRequest{Definition: misspelled}, TimeoutMillis: 1}
	if _, err := s.clients(s.h2).executions.StartAndWait(t.Context(), inline); err == nil {
		t.Error("StartAndWait accepted a misspelt expression")
	}
	for _, r := range requests {
		if status, _ := s.restWarnings(t, r[0], r[1]); status != http.StatusBadRequest {
			t.Errorf("POST %s %.80s: got %d, want 400", r[0], r[1], status)
		}
	}
}

func TestPlainTextEventsAndLastingPausesCauseWarnings(t *testing.T) {
	s, ctx := serve(t), t.Context()
	c := s.clients(s.h2)
	for payload, warns := range map[string]bool{`'{order:7}'`: true, "kunde: Ada": true, `"a text"`: false, `{"order":7}`: false} {
		if res, err := c.events.Publish(ctx, &apiv1.PublishRequest{Event: "shop:paid", Payload: payload}); err != nil || (res.Warning != "") != warns {
			t.Errorf("%s: got %v, %v", payload, res, err)
		}
	}
	s.apply(t, c)
	put := func(paused string) string {
		res, err := c.schedules.Put(ctx, &apiv1.PutScheduleRequest{Source: `{"name":"s",` + paused + `"cronExpression":"0 0 0 * * *","startWorkflowRequest":{"name":"hold"}}`})
		if err != nil {
			t.Fatal(err)
		}
		return res.String()
	}
	put(`"paused":true,`)
	if got := put(`"paused":false,`); strings.Contains(got, "stays paused") {
		t.Errorf("got %s, want the schedule resumed", got)
	}
	put(`"paused":true,`)
	if got := put(""); !strings.Contains(got, "stays paused") {
		t.Errorf("got %s, want a warning", got)
	}
}

// validating checks the payload of a command before it proposes it, as a server does.
type validating struct{ *machine }

func (p validating) Propose(ctx context.Context, c *fsm.Command) (fsm.Outcome, error) {
	v, _ := p.Stale()
	c, err := v.Prove(c, func(x *def.Schema, payload []byte) ([]fsm.Problem, error) { return engine{}.Check(ctx, x, payload) })
	if err != nil {
		return fsm.Outcome{}, err
	}
	return p.machine.Propose(ctx, c)
}

func TestWrongAnswerLeavesAHumanTaskOpen(t *testing.T) {
	m := newMachine()
	s, ctx := serveWith(t, m, validating{m}), t.Context()
	c := s.clients(s.h2)
	for _, source := range []string{
		`{"name":"form","enforceSchema":true,"outputSchema":{"name":"f","version":1,"type":"JSON","data":{"properties":{"iban":{"type":"string","pattern":"^[A-Z]{2}[0-9]+$"}}}}}`,
		`{"name":"ask","tasks":[{"name":"form","taskReferenceName":"h","type":"HUMAN"}]}`,
	} {
		if _, err := c.definitions.Apply(ctx, &apiv1.ApplyDefinitionRequest{Source: source}); err != nil {
			t.Fatal(err)
		}
	}
	l := &line{t: t, c: c, id: s.start(t, c, "ask")}
	answer := &apiv1.UpdateTaskRequest{ExecutionId: l.id, Ref: "h", Status: apiv1.Task_COMPLETED, Output: `{"iban":"de123"}`}
	_, err := c.tasks.Update(ctx, answer)
	if d, _ := detail(t, err); d.Code != "malformed" || len(d.Problems) != 1 || d.Problems[0].Path != "output.iban" || !strings.Contains(d.Problems[0].Message, "[A-Z]{2}") {
		t.Errorf("got %v, want the field and its pattern", d)
	}
	if status, _ := s.restWarnings(t, "/tasks", `{"taskId":"`+l.last().Id+`","workflowInstanceId":"`+l.id+`","status":"COMPLETED","outputData":{"iban":1}}`); status != http.StatusBadRequest {
		t.Errorf("REST: got %d, want 400", status)
	}
	answer.Output = `{"iban":"DE123"}`
	_, err = c.tasks.Update(ctx, answer)
	l.done("the corrected answer", err, apiv1.Execution_COMPLETED)
}
