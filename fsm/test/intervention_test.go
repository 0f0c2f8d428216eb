package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// because applies an operation with a reason.
func (w *twin) because(reason string, b command.Body) {
	w.t.Helper()
	if rej := w.apply(&command.Entry{Work: command.MaxWork, Commands: []*command.Command{{Body: b, Reason: reason}}}).Results[0].Rejection; rej != nil {
		w.t.Fatalf("%T: %v", b, rej)
	}
}

func wantTrace(t *testing.T, v view.View, id types.ExecID, want ...string) {
	t.Helper()
	in, _ := v.Inspect(id)
	var got []string
	for _, i := range in.Interventions {
		got = append(got, strings.Join(strings.Fields(command.Join(i.Verb, " ", i.Ref, " ", i.Assignee, " ", i.Reason)), " "))
	}
	if !slices.Equal(got, want) {
		t.Errorf("interventions:\ngot  %q\nwant %q", got, want)
	}
}

func TestVerbsLeaveATraceThatOutlastsRestartsAndLeaving(t *testing.T) {
	w, past := leavers(t)
	w.define(twoSteps)
	id := w.start("two", `{}`)
	w.because("a", &command.PauseExecution{Exec: id})
	w.because("changes nothing", &command.PauseExecution{Exec: id})
	w.must(&command.Bulk{Verb: command.BulkResume, IDs: []types.ExecID{id, id}, Reason: "b"}) // the second is rejected
	w.because("c", &command.SkipTask{Exec: id, Ref: "t2"})
	w.must(&command.UpdateTask{Exec: id, Ref: "t1", Status: types.TaskStatusFailedTerminal, Reason: "d"})
	w.because("e", &command.RerunExecution{Exec: id, Task: types.TaskID{Exec: id, Serial: 1}})
	w.must(&command.TerminateExecution{Exec: id, Reason: "f"})
	w.because("g", &command.RestartExecution{Exec: id})
	w.because("h", &command.JumpTo{Exec: id, Ref: "t2"})
	w.must(&command.TerminateExecution{Exec: id})
	want := []string{"pause a", "resume b", "skip t2 c", "update t1 d", "rerun t1 e", "terminate f", "restart g", "jump t2 h", "terminate"}
	w.tick(100 * command.MinStay)
	v, err := view.Snapshot(w.a).With(id, past)
	if err != nil || past.kept[id] == nil {
		t.Fatalf("it has not left, or cannot be read: %v", err)
	}
	wantTrace(t, v, id, want...)
	w.recall(past.kept[id])
	w.because("i", &command.RetryExecution{Exec: id})
	wantTrace(t, view.Snapshot(w.a), id, append(want, "retry i")...)
}

func TestEverydayWorkLeavesNoTrace(t *testing.T) {
	w := newTwin(t)
	w.define(`{"name":"w","version":1,"schemaVersion":2,"tasks":[{"name":"a","taskReferenceName":"a","type":"SIMPLE"},
 {"name":"w","taskReferenceName":"w1","type":"WAIT"},{"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"c",
 "workflowDefinition":{"name":"c","version":1,"schemaVersion":2,"tasks":[{"name":"w","taskReferenceName":"w2","type":"WAIT"}]}}}]}`)
	id := w.start("w", `{}`)
	w.must(&command.UpdateTask{Task: w.mustPoll("a").Task, Status: types.TaskStatusCompleted, Replace: true})
	w.must(&command.UpdateTask{Exec: id, Ref: "w1", Status: types.TaskStatusInProgress})
	w.must(&command.Signal{Exec: id})
	wantTrace(t, view.Snapshot(w.a), id)
	child := w.must(&command.Signal{Exec: id, Reason: "by phone"}).Exec
	wantTrace(t, view.Snapshot(w.a), id, "signal w2 by phone")
	wantTrace(t, view.Snapshot(w.a), child, "signal w2 by phone")
}

func TestTraceIsBounded(t *testing.T) {
	w := newTwin(t)
	w.define(twoSteps)
	id := w.start("two", `{}`)
	for i := range state.MaxInterventions {
		w.because(fmt.Sprint(i), &command.ResetCallbacks{Exec: id})
	}
	w.because(strings.Repeat("€", state.MaxInterventionReason), &command.PauseExecution{Exec: id})
	in, _ := view.Snapshot(w.a).Inspect(id)
	if got := in.Interventions; len(got) != state.MaxInterventions || got[0].Reason != "1" || got[len(got)-1].Reason != strings.Repeat("€", state.MaxInterventionReason/3) {
		t.Errorf("got %v, want all but the oldest, and the last one cut between characters", got)
	}
}
