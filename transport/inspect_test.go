package transport

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func TestInspectShowsEachVerbWithItsReason(t *testing.T) {
	s := serve(t)
	l := s.line(t)
	calls := []string{"Pause", "Resume", "Upgrade", "ResetCallbacks", `SetVariables ,"variables":"{}"`, `Skip ,"ref":"b"`, `Jump ,"ref":"c"`,
		"Terminate", "Retry", "Terminate", "Rerun", "Terminate", "Restart"}
	for _, call := range calls {
		verb, more, _ := strings.Cut(call, " ")
		body := fmt.Sprintf(`{"executionId":%q,"reason":%q%s}`, l.id, verb, more)
		if status, _, answer := s.post(t, "/pawl.api.v1.ExecutionService/"+verb, body); status != http.StatusOK {
			t.Fatalf("%s: %v", verb, answer)
		}
	}
	if _, err := s.server.node.Change(t.Context(), "", &fsm.DeleteDefinition{Name: "line", Version: 1}); err != nil {
		t.Fatal(err)
	}
	got, err := l.c.executions.Inspect(t.Context(), &apiv1.InspectExecutionRequest{ExecutionId: l.id})
	if err != nil || len(got.Interventions) != len(calls) || len(got.Tasks) != 1 || len(got.Reasons) == 0 {
		t.Fatalf("got %v, %v", got, err)
	}
	for _, i := range got.Interventions {
		if !strings.EqualFold(strings.ReplaceAll(i.Verb, "_", ""), i.Reason) || i.Time == nil {
			t.Errorf("got %v, want its verb as its reason, and a time", i)
		}
	}
	if !proto.Equal(got.Execution, l.get().Execution) || !strings.Contains(got.Definition, "failureWorkflow") || got.Now == nil || got.Tasks[0].Step != "a" {
		t.Errorf("got %v, want the execution as Get has it, with the definition that was deleted", got)
	}
}

func TestDryRunsAnswerAsTheCallsDo(t *testing.T) {
	s := serve(t)
	l := s.line(t)
	l.report("a", apiv1.Task_FAILED_WITH_TERMINAL_ERROR)
	req := &apiv1.BulkExecutionsRequest{Verb: apiv1.BulkExecutionsRequest_RETRY, ExecutionIds: []string{l.id, "x", s.start(t, l.c, "line")}, DryRun: true}
	before := l.get()
	dry, err := l.c.executions.Bulk(t.Context(), req)
	l.done("a dry retry", err, apiv1.Execution_FAILED)
	_, err = l.c.executions.Rerun(t.Context(), &apiv1.RerunExecutionRequest{ExecutionId: l.id, TaskId: l.last().Id, DryRun: true})
	if after := l.get(); err != nil || !proto.Equal(after, before) {
		t.Errorf("got %v, %v, want %v", after, err, before)
	}
	req.DryRun = false
	wet, err := l.c.executions.Bulk(t.Context(), req)
	l.done("a retry", err, apiv1.Execution_RUNNING)
	if dry.Position = wet.Position; !proto.Equal(dry, wet) {
		t.Errorf("got %v, want %v", dry, wet)
	}
}

func TestLogsOfATaskAreGivenWhateverTheirTimes(t *testing.T) {
	s := serve(t)
	l := s.line(t)
	id, _ := fsm.ParseID(l.last().Id)
	if _, err := s.server.node.Change(t.Context(), "", &fsm.AppendLogs{Task: id, Lines: []fsm.LogLine{{At: 1000, Text: "a"}, {At: 1 << 60, Text: "b"}}}); err != nil {
		t.Fatal(err)
	}
	_, _, answer := s.post(t, "/pawl.api.v1.TaskService/Logs", fmt.Sprintf(`{"taskId":%q}`, id))
	if got, want := fmt.Sprint(answer["lines"]), "[map[text:a time:1970-01-01T00:00:01Z] map[text:b]]"; got != want {
		t.Errorf("got %v, want %s", answer, want)
	}
	id.Serial++
	_, err := l.c.tasks.Logs(t.Context(), &apiv1.TaskLogsRequest{TaskId: id.String()})
	if d, _ := detail(t, err); d.Code != "not_found" {
		t.Errorf("got %v, want not_found", d)
	}
}
