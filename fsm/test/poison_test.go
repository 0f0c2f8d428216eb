package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// newPoisoned makes a twin whose machines roll faults back instead of failing the test.
func newPoisoned(t *testing.T) *twin {
	w := newTwin(t)
	w.restoreEvery = 1 << 40
	w.blind = true
	w.a.Fault, w.b.Fault = nil, nil
	return w
}

// alter changes a record behind the machine's back, in an entry of its own.
func (w *twin) alter(f func(s *state.State)) {
	w.index++
	for _, s := range []*state.State{w.a, w.b} {
		apply.Begin(s, w.index, &command.Entry{Time: w.now})
		f(s)
		apply.Finish(s)
	}
}

// poison points a task at a step that does not exist, so that whatever the flow does
// with it panics; the result heals it.
func (w *twin) poison(id types.TaskID) (heal func()) {
	w.t.Helper()
	t, ok := w.a.Tasks.Get(id)
	if !ok {
		w.t.Fatalf("no task %s", id)
	}
	good := t.Node
	set := func(ref state.NodeRef) {
		w.alter(func(s *state.State) {
			t, _ := s.Tasks.Get(id)
			s.Tasks.Mut(t).Node = ref
		})
	}
	set(state.NodeRef{Node: 9999})
	return func() { set(good) }
}

func (w *twin) wantFaulted(id types.ExecID) {
	w.t.Helper()
	if e, _ := w.a.Executions.Get(id); e.Status != types.Paused || !e.Faulted || e.Advancing {
		w.t.Fatalf("got %s, faulted %v, advancing %v", e.Status, e.Faulted, e.Advancing)
	}
}

// finished resumes a healed execution, checks the whole State, and wants it to end.
func (w *twin) finished(id types.ExecID) {
	w.t.Helper()
	if err := verify.State(w.a, verify.Full); err != nil {
		w.t.Fatalf("healed: %v", err)
	}
	w.must(&command.ResumeExecution{Exec: id})
	w.tick(0)
	if e := w.execution(id); e.Status != types.Completed {
		w.t.Fatalf("got %s %q, %q", e.Status, e.Reason, w.table(id))
	}
	if err := verify.State(w.a, verify.Full); err != nil {
		w.t.Fatal(err)
	}
}

func TestFaultInACommandLeavesNoTrace(t *testing.T) {
	w := newPoisoned(t)
	w.define(twoSteps)
	id, other := w.start("two", `{}`), w.start("two", `{}`)
	heal := w.poison(types.TaskID{Exec: id, Serial: 1})
	digest, scalars := w.a.Log.Digest(), allScalars{w.a.Scalars, w.a.NamespaceScalars}
	out := w.apply(&command.Entry{Commands: []*command.Command{{Body: &command.UpdateTask{Exec: id, Ref: "t1", Status: types.TaskStatusCompleted}, RequestID: command.RequestID{1}}}})
	if r := out.Results[0].Rejection; r == nil || r.Code != command.Faulted {
		t.Fatalf("got %+v", out.Results[0])
	}
	scalars.Index = w.index
	if w.a.Log.Digest() != digest || (allScalars{w.a.Scalars, w.a.NamespaceScalars}) != scalars {
		t.Fatal("the fault left a trace")
	}
	// The commands beside it are done.
	out = w.apply(&command.Entry{Work: command.MaxWork, Commands: []*command.Command{
		{Body: &command.UpdateTask{Exec: other, Ref: "t1", Status: types.TaskStatusCompleted}},
		{Body: &command.UpdateTask{Exec: id, Ref: "t1", Status: types.TaskStatusCompleted}},
		{Body: &command.UpdateTask{Exec: other, Ref: "t2", Status: types.TaskStatusCompleted}}}})
	if out.Results[0].Rejection != nil || out.Results[1].Rejection == nil || out.Results[2].Rejection != nil {
		t.Fatalf("got %+v", out.Results)
	}
	heal()
	w.must(&command.UpdateTask{Exec: id, Ref: "t1", Status: types.TaskStatusCompleted})
	w.must(&command.UpdateTask{Exec: id, Ref: "t2", Status: types.TaskStatusCompleted})
	if e := w.execution(id); e.Status != types.Completed {
		t.Fatalf("got %s", e.Status)
	}
}

func TestFaultInATimerPausesItsExecutionOnly(t *testing.T) {
	w := newPoisoned(t)
	w.define(`{"name":"w","version":1,"schemaVersion":2,"tasks":[
 {"name":"w","taskReferenceName":"w","type":"WAIT","inputParameters":{"duration":"1s"}},{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`)
	id, other := w.start("w", `{}`), w.start("w", `{}`)
	heal := w.poison(types.TaskID{Exec: id, Serial: 1})
	w.tick(1000)
	w.wantFaulted(id)
	if e := w.execution(other); e.Status != types.Completed {
		t.Fatalf("the other: %s", e.Status)
	}
	if r := w.do(&command.ResumeExecution{Exec: id}); r.Rejection == nil || r.Rejection.Code != command.Faulted { // too early
		t.Fatalf("got %+v", r)
	}
	w.wantFaulted(id)
	heal()
	w.finished(id)
}

func TestFaultInTheAgendaPausesItsExecutionOnly(t *testing.T) {
	w := newPoisoned(t)
	w.define(`{"name":"l","version":1,"schemaVersion":2,"tasks":[
 {"name":"l","taskReferenceName":"l","type":"DO_WHILE","loopCondition":"$.l['iteration'] < 5000","loopOver":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}]}`)
	id := w.apply(&command.Entry{Commands: []*command.Command{{Body: &command.StartExecution{Name: "l"}}}}).Results[0].Exec
	heal := w.poison(types.TaskID{Exec: id, Serial: 1})
	w.tick(0)
	w.wantFaulted(id)
	heal()
	w.finished(id)
}

func TestFaultInTheBeginOfAChildIsDoneAgain(t *testing.T) {
	w := newPoisoned(t)
	w.define(`{"name":"kid","version":1,"schemaVersion":2,"tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`,
		`{"name":"p","version":1,"schemaVersion":2,"tasks":[{"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"kid"}}]}`)
	set := func(first int32) {
		for _, s := range []*state.State{w.a, w.b} {
			d, _ := build.LookupDefinition(s, "kid", 0)
			p, _ := s.Plans.Get(d.Plan)
			p.Compiled.First = first
		}
	}
	set(9999)
	id := w.start("p", `{}`)
	task, _ := view.Snapshot(w.a).Task(types.TaskID{Exec: id, Serial: 1})
	w.wantFaulted(task.Child)
	set(0)
	w.must(&command.ResumeExecution{Exec: task.Child})
	if e := w.execution(id); e.Status != types.Completed {
		t.Fatalf("parent: %s, child: %s", e.Status, w.execution(task.Child).Status)
	}
	if err := verify.State(w.a, verify.Full); err != nil {
		t.Fatal(err)
	}
}

func TestFaultInTheReportOfAChildPausesTheParent(t *testing.T) {
	w := newPoisoned(t)
	w.define(twoSteps, `{"name":"p","version":1,"schemaVersion":2,"tasks":[
 {"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"two"}},{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`)
	id := w.start("p", `{}`)
	task, _ := view.Snapshot(w.a).Task(types.TaskID{Exec: id, Serial: 1})
	heal := w.poison(task.ID)
	w.must(&command.UpdateTask{Exec: task.Child, Ref: "t1", Status: types.TaskStatusCompleted})
	w.must(&command.UpdateTask{Exec: task.Child, Ref: "t2", Status: types.TaskStatusCompleted})
	if e := w.execution(task.Child); e.Status != types.Completed {
		t.Fatalf("child: %s", e.Status)
	}
	w.wantFaulted(id)
	heal()
	w.finished(id)
}

func TestFaultInAWideForkGoesOnWhereItStood(t *testing.T) {
	w := newPoisoned(t)
	w.define(wide(5000, `{"name":"n","taskReferenceName":"b%d","type":"NOOP"}`))
	id := w.apply(&command.Entry{Commands: []*command.Command{{Body: &command.StartExecution{Name: "wide"}}}}).Results[0].Exec
	heal := w.poison(types.TaskID{Exec: id, Serial: 1})
	w.tick(0)
	w.wantFaulted(id)
	heal()
	w.finished(id)
	if e := w.execution(id); e.Tasks != 5002 {
		t.Fatalf("%d records", e.Tasks)
	}
}

func TestAPausedForkGoesOnWithItsBranchesWhenResumed(t *testing.T) {
	w := newTwin(t)
	w.define(wide(5000, `{"name":"n","taskReferenceName":"b%d","type":"NOOP"}`))
	out := w.apply(&command.Entry{Commands: []*command.Command{{Body: &command.StartExecution{Name: "wide"}}}})
	id := out.Results[0].Exec
	w.must(&command.PauseExecution{Exec: id})
	w.tick(0)
	before := w.execution(id).Tasks
	w.tick(0)
	if n := w.execution(id).Tasks; n != before || n >= 5002 {
		t.Fatalf("paused, and %d records became %d", before, n)
	}
	w.finished(id)
	if n := w.execution(id).Tasks; n != 5002 {
		t.Fatalf("%d records", n)
	}
}

func TestApplyingAPolicyAgainRestartsItsFaultedRecount(t *testing.T) {
	w := newPoisoned(t)
	startPayment(w, ``)
	put := &command.PutPolicy{Source: []byte(`{"policy":"p","taskTypes":["pay"],"concurrency":1}`)}
	w.must(put)
	w.alter(func(s *state.State) {
		s.Policies.Mut(dispatch.PolicyNamed(s, "p")).Recounting = true
		apply.RunItem(s, state.Item{Kind: state.ItemOpenSweep}) // panics, because the job has no cursor
	})
	w.wantEmptyQueue("pay")
	w.must(put)
	w.blind = false
	w.mustPoll("pay")
}
