package transport

import (
	"testing"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
)

func TestHumanTasksAreListedAssignedAndEscalated(t *testing.T) {
	s, ctx := serve(t), t.Context()
	c, people := s.clients(s.h2), apiv1connect.NewHumanServiceClient(s.h2, s.url)
	if _, err := c.definitions.Apply(ctx, &apiv1.ApplyDefinitionRequest{Source: `{"name":"ask","version":1,"schemaVersion":2,"tasks":[
 {"name":"h","taskReferenceName":"h","type":"HUMAN","inputParameters":{"__humanTaskDefinition":{"assignments":[
  {"assignee":{"user":"${workflow.input.to}"},"slaMinutes":5},{"assignee":{"user":"bob"}}]}}}]}`}); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		s.start(t, c, "ask")
	}
	list := func(req *apiv1.ListHumanTasksRequest, want int) *apiv1.ListHumanTasksResponse {
		t.Helper()
		got, err := people.List(ctx, req)
		if err != nil || len(got.Tasks) != want {
			t.Fatalf("%v: got %v, %v, want %d tasks", req, got, err, want)
		}
		return got
	}
	page := list(&apiv1.ListHumanTasksRequest{Limit: 2}, 2)
	if rest := list(&apiv1.ListHumanTasksRequest{Cursor: page.Next}, 1); rest.Next != "" || rest.Tasks[0].Escalates == nil || rest.Tasks[0].NextAssignee != "bob" {
		t.Errorf("got %v, want the last task, on its way to bob", rest)
	}
	for range 2 {
		if got, err := people.Escalate(ctx, &apiv1.EscalateHumanTaskRequest{TaskId: page.Tasks[0].Task.Id, RequestId: "r"}); err != nil || got.Assignee != "bob" {
			t.Errorf("got %v, %v, want bob", got, err)
		}
	}
	if _, err := people.Assign(ctx, &apiv1.AssignHumanTaskRequest{TaskId: page.Tasks[1].Task.Id}); err != nil {
		t.Fatal(err)
	}
	list(&apiv1.ListHumanTasksRequest{Assignee: "ann"}, 1)
	for field, req := range map[string]*apiv1.ListHumanTasksRequest{"limit": {Limit: -1}, "cursor": {Cursor: "x"}} {
		_, err := people.List(ctx, req)
		if d, _ := detail(t, err); d.Field != field {
			t.Errorf("got %v, want %s named", d, field)
		}
	}
}

func TestOlderNodesAreSentNeitherReasonsNorAssignments(t *testing.T) {
	m := newMachine()
	m.state = fsm.Blank(0)
	m.fail = func(c *fsm.Command) error {
		if _, assigns := c.Body.(*fsm.AssignTask); assigns || c.Reason != "" {
			t.Errorf("proposed: %+v", c)
		}
		return nil
	}
	s := serveMachine(t, m)
	l := s.line(t)
	_, err := l.c.executions.Pause(t.Context(), &apiv1.PauseExecutionRequest{ExecutionId: l.id, Reason: "why"})
	l.done("pause", err, apiv1.Execution_PAUSED)
	_, err = apiv1connect.NewHumanServiceClient(s.h2, s.url).Assign(t.Context(), &apiv1.AssignHumanTaskRequest{TaskId: l.last().Id})
	if d, _ := detail(t, err); d.Code != "conflict" {
		t.Errorf("got %v, want a conflict", d)
	}
}
