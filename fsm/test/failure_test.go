package fsm_test

import (
	"fmt"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

var failingDefinitions = []string{
	`{"name":"fix","version":1,"schemaVersion":2,"tasks":[{"name":"b","taskReferenceName":"f","type":"SIMPLE","inputParameters":{` +
		`"s":"${workflow.input.failureStatus}","n":"${workflow.input.failedWorkflow.tasks.length()}","t":"${workflow.input.failedWorkflow.tasks[0].status}"}}]}`,
	`{"name":"w","version":1,"schemaVersion":2,"failureWorkflow":"fix","tasks":[{"name":"a","taskReferenceName":"t","type":"SIMPLE"}]}`,
}

// putOff ends an execution of failingDefinitions by a time limit, in an entry that has
// no work left to start its failure workflow.
func (w *twin) putOff() (id types.ExecID) {
	w.t.Helper()
	w.taskType(`{"name":"a","retryCount":0,"pollTimeoutSeconds":1,"timeoutPolicy":"RETRY"}`)
	id = w.start("w", `{}`)
	w.apply(&command.Entry{Time: w.now + 1000, Work: 1})
	if e, _ := w.a.Executions.Get(id); !e.Failing || e.Status != types.TimedOut {
		w.t.Fatalf("got %s, failing %v", e.Status, e.Failing)
	}
	return id
}

// A failure workflow starts once for each end by failure, and is told of that end,
// whatever a verb does before there was time to start it.
func TestAFailureWorkflowThatIsPutOffStartsOnceForItsFailure(t *testing.T) {
	again := func(b command.Body) []command.Body {
		return []command.Body{b, &command.UpdateTask{Exec: execOfBody(b), Ref: "t", Status: types.TaskStatusFailedTerminal}} // and a second end
	}
	for name, verbs := range map[string]func(id types.ExecID) []command.Body{
		"nothing":   func(id types.ExecID) []command.Body { return nil },
		"retry":     func(id types.ExecID) []command.Body { return again(&command.RetryExecution{Exec: id}) },
		"restart":   func(id types.ExecID) []command.Body { return again(&command.RestartExecution{Exec: id}) },
		"rerun":     func(id types.ExecID) []command.Body { return again(&command.RerunExecution{Exec: id}) },
		"terminate": func(id types.ExecID) []command.Body { return []command.Body{&command.TerminateExecution{Exec: id}} },
		"delete":    func(id types.ExecID) []command.Body { return []command.Body{&command.DeleteExecution{Exec: id}} },
	} {
		t.Run(name, func(t *testing.T) {
			w := newTwin(t)
			w.define(failingDefinitions...)
			id := w.putOff()
			for _, b := range verbs(id) {
				w.apply(&command.Entry{Commands: []*command.Command{{Body: b}}}) // without work for the agenda
			}
			w.tick(0)
			want := 1 + len(verbs(id))/2
			var got []string
			for _, e := range w.a.Executions.All() {
				if w.a.PlanOf(e).Name == "fix" {
					x, _ := view.Snapshot(w.a).Task(types.TaskID{Exec: e.ID, Serial: 1})
					got = append(got, string(x.Input))
				}
			}
			if len(got) != want || got[0] != `{"s":"TIMED_OUT","n":1,"t":"TIMED_OUT"}` {
				t.Fatalf("got %q, want %d", got, want)
			}
			if x, ok := view.Snapshot(w.a).Execution(id); ok == (name == "delete") || ok && len(x.Output) < len(`{"conductor.failure_workflow":`) {
				t.Fatalf("got %s", x.Output)
			}
			if err := verify.State(w.a, verify.Full); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func execOfBody(b command.Body) types.ExecID {
	switch c := b.(type) {
	case *command.RetryExecution:
		return c.Exec
	case *command.RestartExecution:
		return c.Exec
	case *command.RerunExecution:
		return c.Exec
	}
	panic(fmt.Sprintf("%T", b))
}

// One whose definition has no room waits in the line of its own quota, whatever becomes
// of the execution that failed.
func TestAFailureWorkflowWaitsForItsOwnQuota(t *testing.T) {
	w := newTwin(t)
	w.define(`{"name":"fix","version":1,"schemaVersion":2,"rateLimitConfig":{"rateLimitKey":"k","concurrentExecLimit":1},
 "tasks":[{"name":"b","taskReferenceName":"f","type":"SIMPLE","inputParameters":{"n":"${workflow.input.failedWorkflow.tasks.length()}"}}]}`,
		`{"name":"w","version":1,"schemaVersion":2,"failureWorkflow":"fix","tasks":[{"name":"a","taskReferenceName":"t","type":"SIMPLE"}]}`)
	first := w.start("fix", `{}`)
	id := w.start("w", `{}`)
	w.must(&command.UpdateTask{Exec: id, Ref: "t", Status: types.TaskStatusFailedTerminal})
	w.must(&command.RetryExecution{Exec: id})
	w.must(&command.UpdateTask{Exec: id, Ref: "t", Status: types.TaskStatusCompleted})
	if e := w.execution(id); e.Status != types.Completed {
		t.Fatalf("got %s", e.Status)
	}
	w.must(&command.UpdateTask{Exec: first, Ref: "f", Status: types.TaskStatusCompleted})
	var got []string
	for _, e := range w.a.Executions.All() {
		if e.ID != first && e.ID != id {
			x, _ := view.Snapshot(w.a).Task(types.TaskID{Exec: e.ID, Serial: 1})
			got = append(got, e.Status.String(), string(x.Input))
		}
	}
	if fmt.Sprint(got) != `[RUNNING {"n":1}]` {
		t.Fatalf("got %q", got)
	}
}
