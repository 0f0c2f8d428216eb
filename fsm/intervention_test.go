package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// because applies an operation with a reason.
func (w *twin) because(reason string, b Body) {
	w.t.Helper()
	if rej := w.apply(&Entry{Work: MaxWork, Commands: []*Command{{Body: b, Reason: reason}}}).Results[0].Rejection; rej != nil {
		w.t.Fatalf("%T: %v", b, rej)
	}
}

func wantTrace(t *testing.T, v View, id ExecID, want ...string) {
	t.Helper()
	in, _ := v.Inspect(id)
	var got []string
	for _, i := range in.Interventions {
		got = append(got, strings.Join(strings.Fields(join(i.Verb, " ", i.Ref, " ", i.Assignee, " ", i.Reason)), " "))
	}
	if !slices.Equal(got, want) {
		t.Errorf("interventions:\ngot  %q\nwant %q", got, want)
	}
}

func TestVerbsLeaveATraceThatOutlastsRestartsAndLeaving(t *testing.T) {
	w, past := leavers(t)
	w.define(twoSteps)
	id := w.start("two", `{}`)
	w.because("a", &PauseExecution{Exec: id})
	w.because("changes nothing", &PauseExecution{Exec: id})
	w.must(&Bulk{Verb: BulkResume, IDs: []ExecID{id, id}, Reason: "b"}) // the second is rejected
	w.because("c", &SkipTask{Exec: id, Ref: "t2"})
	w.must(&UpdateTask{Exec: id, Ref: "t1", Status: TaskStatusFailedTerminal, Reason: "d"})
	w.because("e", &RerunExecution{Exec: id, Task: TaskID{Exec: id, Serial: 1}})
	w.must(&TerminateExecution{Exec: id, Reason: "f"})
	w.because("g", &RestartExecution{Exec: id})
	w.because("h", &JumpTo{Exec: id, Ref: "t2"})
	w.must(&TerminateExecution{Exec: id})
	want := []string{"pause a", "resume b", "skip t2 c", "update t1 d", "rerun t1 e", "terminate f", "restart g", "jump t2 h", "terminate"}
	w.tick(100 * MinStay)
	v, err := w.a.View().With(id, past)
	if err != nil || past.kept[id] == nil {
		t.Fatalf("it has not left, or cannot be read: %v", err)
	}
	wantTrace(t, v, id, want...)
	w.recall(past.kept[id])
	w.because("i", &RetryExecution{Exec: id})
	wantTrace(t, w.a.View(), id, append(want, "retry i")...)
}

func TestEverydayWorkLeavesNoTrace(t *testing.T) {
	w := newTwin(t)
	w.define(`{"name":"w","version":1,"schemaVersion":2,"tasks":[{"name":"a","taskReferenceName":"a","type":"SIMPLE"},
 {"name":"w","taskReferenceName":"w1","type":"WAIT"},{"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"c",
 "workflowDefinition":{"name":"c","version":1,"schemaVersion":2,"tasks":[{"name":"w","taskReferenceName":"w2","type":"WAIT"}]}}}]}`)
	id := w.start("w", `{}`)
	w.must(&UpdateTask{Task: w.mustPoll("a").Task, Status: TaskStatusCompleted, Replace: true})
	w.must(&UpdateTask{Exec: id, Ref: "w1", Status: TaskStatusInProgress})
	w.must(&Signal{Exec: id})
	wantTrace(t, w.a.View(), id)
	child := w.must(&Signal{Exec: id, Reason: "by phone"}).Exec
	wantTrace(t, w.a.View(), id, "signal w2 by phone")
	wantTrace(t, w.a.View(), child, "signal w2 by phone")
}

func TestTraceIsBounded(t *testing.T) {
	w := newTwin(t)
	w.define(twoSteps)
	id := w.start("two", `{}`)
	for i := range MaxInterventions {
		w.because(fmt.Sprint(i), &ResetCallbacks{Exec: id})
	}
	w.because(strings.Repeat("€", MaxInterventionReason), &PauseExecution{Exec: id})
	in, _ := w.a.View().Inspect(id)
	if got := in.Interventions; len(got) != MaxInterventions || got[0].Reason != "1" || got[len(got)-1].Reason != strings.Repeat("€", MaxInterventionReason/3) {
		t.Errorf("got %v, want all but the oldest, and the last one cut between characters", got)
	}
}
