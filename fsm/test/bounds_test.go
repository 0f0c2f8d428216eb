package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// changes applies an entry and counts the rows and records that it changed.
func (w *twin) changes(e *command.Entry) (int, *state.Applied) {
	w.t.Helper()
	w.index++
	e.Time = w.now
	before := w.a.Log.Changes()
	out := apply.Entry(w.a, w.index, e)
	n := w.a.Log.Changes() - before
	apply.Entry(w.b, w.index, w.decode(e.AppendTo(nil)))
	if w.a.Digest() != w.b.Digest() {
		w.t.Fatalf("index %d: digests differ", w.index)
	}
	return n, out
}

// wide is a definition of a fork with a step in each of n branches, which one join
// waits for.
func wide(n int, step string) string {
	var branches, on []string
	for i := range n {
		branches = append(branches, "["+fmt.Sprintf(step, i)+"]")
		on = append(on, fmt.Sprintf(`"b%d"`, i))
	}
	return fmt.Sprintf(`{"name":"wide","version":1,"schemaVersion":2,"tasks":[
 {"name":"f","taskReferenceName":"f","type":"FORK_JOIN","forkTasks":[%s]},
 {"name":"j","taskReferenceName":"j","type":"JOIN","joinOn":[%s]}]}`, strings.Join(branches, ","), strings.Join(on, ","))
}

const (
	wideTask  = `{"name":"a","taskReferenceName":"b%d","type":"SIMPLE"}`
	wideChild = `{"name":"c","taskReferenceName":"b%d","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"kid"}}`
)

// settle applies entries until nothing is left to do, and gives the most that one changed.
func (w *twin) settle() (most int) {
	w.t.Helper()
	for range 10_000 {
		n, out := w.changes(&command.Entry{Work: command.MaxWork})
		most = max(most, n)
		if !out.More {
			return most
		}
	}
	w.t.Fatal("the agenda never drains")
	return 0
}

func TestFinishingOneTaskTouchesAFewRecordsHoweverWideTheFork(t *testing.T) {
	for _, width := range []int{10, 100, 1000, 9900} {
		w := newTwin(t)
		w.restoreEvery = 1 << 40
		w.define(wide(width, wideTask))
		id := w.start("wide", `{}`)
		w.settle()
		w.slot++
		_, out := w.changes(&command.Entry{Offers: []command.Offer{{Slot: command.Slot{Node: testNode, N: w.slot}, Queue: "a"}}})
		n, _ := w.changes(&command.Entry{Commands: []*command.Command{{Body: &command.CompleteTask{Task: out.Grants[0].Task, Lease: out.Grants[0].Lease, Output: []byte(`{"a":1}`)}}}})
		t.Logf("width %d: %d changes", width, n)
		if n > 16 {
			t.Errorf("width %d: finishing one task changed %d rows and records", width, n)
		}
		if e := w.execution(id); e.Tasks != width+2 {
			t.Errorf("width %d: %d records", width, e.Tasks)
		}
	}
}

// forkedWide is a dynamic fork of as many alike members as its input says.
const forkedWide = `{"name":"forked","version":1,"schemaVersion":2,"tasks":[
 {"name":"f","taskReferenceName":"f","type":"FORK_JOIN_DYNAMIC","inputParameters":{"forkTaskName":"a","forkTaskInputs":"${workflow.input.i}"}},
 {"name":"j","taskReferenceName":"j","type":"JOIN"}]}`

func TestFinishingOneMemberTouchesAFewRecordsHoweverWideTheDynamicFork(t *testing.T) {
	seed.SkipIfShort(t)
	for _, width := range []int{10, 1000, 100_000} {
		w := newTwin(t)
		w.restoreEvery = 1 << 40
		w.define(forkedWide)
		id := w.start("forked", `{"i":[`+strings.TrimSuffix(strings.Repeat("1,", width), ",")+`]}`)
		if n := w.settle(); n > entryBound {
			t.Errorf("width %d: an entry of the start changed %d rows and records", width, n)
		}
		w.slot++
		_, out := w.changes(&command.Entry{Offers: []command.Offer{{Slot: command.Slot{Node: testNode, N: w.slot}, Queue: "a"}}})
		n, _ := w.changes(&command.Entry{Commands: []*command.Command{{Body: &command.CompleteTask{Task: out.Grants[0].Task, Lease: out.Grants[0].Lease, Output: []byte(`{"a":1}`)}}}})
		t.Logf("width %d: %d changes", width, n)
		if n > 16 {
			t.Errorf("width %d: finishing one task changed %d rows and records", width, n)
		}
		if e := w.execution(id); e.Tasks != width+2 {
			t.Errorf("width %d: %d records", width, e.Tasks)
		}
	}
}

func TestAWideDynamicForkMayFailPauseAndEndWhileItIsMade(t *testing.T) {
	seed.SkipIfShort(t)
	for what, verb := range map[string]func(w *twin, id types.ExecID){
		"terminate": func(w *twin, id types.ExecID) { w.must(&command.TerminateExecution{Exec: id}) },
		"fail": func(w *twin, id types.ExecID) {
			w.must(&command.UpdateTask{Task: types.TaskID{Exec: id, Serial: 2}, Status: types.TaskStatusFailedTerminal, Reason: "down"})
			w.tick(0)
			if e := w.execution(id); e.Status != types.Failed || e.Tasks > 3100 {
				w.t.Fatalf("got %s with %d records", e.Status, e.Tasks)
			}
			w.must(&command.RetryExecution{Exec: id})
		},
		"pause": func(w *twin, id types.ExecID) {
			w.must(&command.PauseExecution{Exec: id})
			w.tick(0)
			if e := w.execution(id); e.Tasks > 3100 {
				w.t.Fatalf("%d records", e.Tasks)
			}
			w.must(&command.ResumeExecution{Exec: id})
		},
		"rerun": func(w *twin, id types.ExecID) {
			w.must(&command.TerminateExecution{Exec: id})
			w.tick(0)
			w.must(&command.RerunExecution{Exec: id, Task: types.TaskID{Exec: id, Serial: 500}})
		},
		"rerun fork": func(w *twin, id types.ExecID) {
			w.must(&command.TerminateExecution{Exec: id})
			w.tick(0)
			w.must(&command.RerunExecution{Exec: id, Task: types.TaskID{Exec: id, Serial: 1}})
		},
	} {
		t.Run(what, func(t *testing.T) {
			w := newTwin(t)
			w.restoreEvery = 1
			w.define(forkedWide)
			w.taskType(`{"name":"a","retryCount":0}`)
			id := w.apply(&command.Entry{Commands: []*command.Command{{Body: &command.StartExecution{Name: "forked",
				Input: []byte(`{"i":[` + strings.TrimSuffix(strings.Repeat("1,", 5000), ",") + `]}`)}}}}).Results[0].Exec
			w.apply(&command.Entry{Work: 100})
			if e := w.execution(id); e.Tasks < 1000 || e.Tasks > 3100 {
				t.Fatalf("%d records", e.Tasks)
			}
			verb(w, id)
			w.tick(0)
			e := w.execution(id)
			if what == "terminate" {
				if e.Status != types.Terminated {
					t.Errorf("got %s", e.Status)
				}
			} else if made := e.Tasks; e.Status != types.Running || made < 5002 {
				t.Errorf("%s with %d records", e.Status, made)
			}
			if err := verify.State(w.a, verify.Full); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func TestAnIterationTouchesAFewRecordsHoweverManyWereBefore(t *testing.T) {
	seed.SkipIfShort(t)
	w := newTwin(t)
	w.restoreEvery = 1 << 40
	w.define(`{"name":"loop","version":1,"schemaVersion":2,"tasks":[
 {"name":"l","taskReferenceName":"l","type":"DO_WHILE","loopCondition":"$.l['iteration'] < 20000","loopOver":[
  {"name":"a","taskReferenceName":"x","type":"SIMPLE","inputParameters":{"i":"${l.output.iteration}"}}]}]}`)
	id := w.start("loop", `{}`)
	most := 0
	for i := 1; i <= 10_000; i++ {
		n, out := w.changes(&command.Entry{Commands: []*command.Command{{Body: &command.UpdateTask{Exec: id, Ref: "x", Status: types.TaskStatusCompleted}}}})
		if out.Results[0].Rejection != nil {
			t.Fatal(out.Results[0].Rejection)
		}
		if most = max(most, n); most > 24 {
			t.Fatalf("iteration %d changed %d rows and records", i, n)
		}
	}
	t.Logf("at most %d changes an iteration", most)
	if err := verify.State(w.a, verify.Full); err != nil {
		t.Fatal(err)
	}
}

// entryBound is what one entry may change at most: MaxWork units of background work,
// each a record with the rows that hang on it.
const entryBound = 10 * (command.MaxWork + state.MaxEntrySteps)

func TestEndOfAWideExecutionIsAtOnceAndItsSweepBounded(t *testing.T) {
	w := newTwin(t)
	w.restoreEvery = 1 << 40
	w.define(wide(9900, wideTask))
	id := w.start("wide", `{}`)
	w.settle()
	n, _ := w.changes(&command.Entry{Commands: []*command.Command{{Body: &command.TerminateExecution{Exec: id, Reason: "enough"}}}})
	if n > 10*state.MaxSteps {
		t.Errorf("the command changed %d rows and records", n)
	}
	for task := range view.Snapshot(w.a).Tasks(id, 0) {
		if !task.Status.Terminal() {
			t.Fatalf("task %s shows as %s", task.ID, task.Status)
		}
	}
	offers := &command.Entry{}
	for range command.MaxOffers {
		w.slot++
		offers.Offers = append(offers.Offers, command.Offer{Slot: command.Slot{Node: testNode, N: w.slot}, Queue: "a"})
	}
	n, out := w.changes(offers)
	if len(out.Grants) > 0 || n > 10*dispatch.MaxSkips {
		t.Errorf("%d tasks of an ended execution were leased, %d changes", len(out.Grants), n)
	}
	if n := w.settle(); n > entryBound {
		t.Errorf("an entry of the sweep changed %d rows and records", n)
	}
	if e, _ := w.a.Executions.Get(id); e.Sweep != state.SweepNone || e.OpenAll != 0 {
		t.Errorf("swept: %v, %d open", e.Sweep, e.OpenAll)
	}
	if err := verify.State(w.a, verify.Full); err != nil {
		t.Fatal(err)
	}
}

func TestEndOfAThousandChildrenIsBoundedAndComplete(t *testing.T) {
	seed.SkipIfShort(t)
	w := newTwin(t)
	w.restoreEvery = 1 << 40
	w.define(`{"name":"kid","version":1,"schemaVersion":2,"tasks":[{"name":"a","taskReferenceName":"t","type":"SIMPLE"}]}`, wide(1000, wideChild))
	id := w.start("wide", `{}`)
	if n := w.settle(); n > entryBound {
		t.Errorf("an entry of the start changed %d rows and records", n)
	}
	if n := view.Snapshot(w.a).Count(types.Running, "kid"); n != 1000 {
		t.Fatalf("%d children run", n)
	}
	n, _ := w.changes(&command.Entry{Commands: []*command.Command{{Body: &command.TerminateExecution{Exec: id, Reason: "enough"}}}})
	if n > 10*state.MaxSteps {
		t.Errorf("the command changed %d rows and records", n)
	}
	// While the sweep goes on the parent is busy, and stays so until every child is.
	if r := apply.Entry(w.a, w.index+1, &command.Entry{Time: w.now, Commands: []*command.Command{{Body: &command.PauseExecution{Exec: id}}}}).Results[0]; r.Rejection == nil || r.Rejection.Code != command.Busy {
		t.Errorf("pause while closing: %+v", r)
	}
	apply.Entry(w.b, w.index+1, &command.Entry{Time: w.now, Commands: []*command.Command{{Body: &command.PauseExecution{Exec: id}}}})
	w.index++
	if n := w.settle(); n > entryBound {
		t.Errorf("an entry of the sweep changed %d rows and records", n)
	}
	if n := view.Snapshot(w.a).Count(types.Running, ""); n != 0 {
		t.Errorf("%d executions still run", n)
	}
	if e, _ := w.a.Executions.Get(id); e.Sweep != state.SweepNone || e.Ending != 0 {
		t.Errorf("sweep %v, %d ending", e.Sweep, e.Ending)
	}
	if n := w.a.Ready.Len() + w.a.Waits.Len() + w.a.Agenda.Len() + w.a.Held.Len(); n != 0 {
		t.Errorf("%d rows are left", n)
	}
	if err := verify.State(w.a, verify.Full); err != nil {
		t.Fatal(err)
	}
}

func TestAnEndlessLoopOfInlineStepsHoldsNobodyUp(t *testing.T) {
	w := newTwin(t)
	w.restoreEvery = 1 << 40
	w.define(`{"name":"endless","version":1,"schemaVersion":2,"tasks":[
 {"name":"l","taskReferenceName":"l","type":"DO_WHILE","inputParameters":{"keepLastN":1},"loopCondition":"true","loopOver":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}]}`,
		twoSteps)
	id := w.must(&command.StartExecution{Name: "endless"}).Exec
	for range 20 {
		n, out := w.changes(&command.Entry{Work: 256, Commands: []*command.Command{{Body: &command.StartExecution{Name: "two"}}}})
		if out.Results[0].Rejection != nil || n > 10*(state.MaxSteps+256) || !out.More {
			t.Fatalf("%d changes, more %v, %v", n, out.More, out.Results[0].Rejection)
		}
		if _, ok := w.poll("a"); !ok {
			t.Fatal("the execution beside it did not start")
		}
	}
	w.must(&command.TerminateExecution{Exec: id})
	w.settle()
	if err := verify.State(w.a, verify.Full); err != nil {
		t.Fatal(err)
	}
}

func TestAStormOfTimersIsSpreadOverEntries(t *testing.T) {
	w := newTwin(t)
	w.restoreEvery = 1 << 40
	w.define(wide(9000, `{"name":"w","taskReferenceName":"b%d","type":"WAIT","inputParameters":{"duration":"5s"}}`))
	id := w.start("wide", `{}`)
	w.settle()
	w.now += 5000
	entries := 0
	for {
		n, out := w.changes(&command.Entry{Work: command.MaxWork})
		if entries++; n > 10*command.MaxWork {
			t.Fatalf("an entry changed %d rows and records", n)
		}
		if !out.More {
			break
		}
	}
	if e := w.execution(id); e.Status != types.Completed || entries < 9000/apply.MaxDue {
		t.Errorf("%s after %d entries", e.Status, entries)
	}
}

func TestStartsAreRefusedWhileTheAgendaIsLong(t *testing.T) {
	seed.SkipIfShort(t)
	w := newTwin(t)
	w.define(twoSteps)
	s := w.a
	s.Out = &state.Applied{}
	for range flow.MaxAgenda + 1 {
		s.Push(state.Item{Kind: state.ItemAdvance})
	}
	s.Out = nil
	r := apply.Entry(s, w.index+1, &command.Entry{Commands: []*command.Command{{Body: &command.StartExecution{Name: "two"}}}}).Results[0]
	if r.Rejection == nil || r.Rejection.Code != command.Exhausted {
		t.Errorf("got %+v", r)
	}
}

func TestOutputsOfReportsStayWithinABound(t *testing.T) {
	seed.SkipIfShort(t)
	w := newTwin(t)
	w.restoreEvery = 1 << 40
	w.define(twoSteps)
	id := w.start("two", `{}`)
	task := types.TaskID{Exec: id, Serial: 1}
	for i := range 20 {
		r := w.do(&command.UpdateTask{Task: task, Status: types.TaskStatusInProgress, Output: fmt.Appendf(nil, `{"k%d":%q}`, i, strings.Repeat("x", 1000_000))})
		if r.Rejection != nil {
			t.Fatalf("report %d: %v", i, r.Rejection)
		}
		if got, _ := view.Snapshot(w.a).Task(task); got.Status != types.TaskStatusScheduled {
			if got.Status != types.TaskStatusFailedTerminal || i != 10 || !strings.Contains(got.Reason, "The payload size: 110000") {
				t.Errorf("report %d: %s %q", i, got.Status, got.Reason)
			}
			return
		}
	}
	t.Error("an output grew without bound")
}

func TestAWideForkThatNoJoinWaitsForIsMadeInFull(t *testing.T) {
	seed.SkipIfShort(t)
	inner := wide(3000, `{"name":"n","taskReferenceName":"b%d","type":"NOOP"}`)
	inner = inner[strings.Index(inner, `"tasks":[`)+len(`"tasks":[`) : len(inner)-2]
	fork := `{"name":"o","taskReferenceName":"o","type":"FORK_JOIN","forkTasks":[[` + inner + `],[{"name":"n","taskReferenceName":"z","type":"NOOP"}]]},
 {"name":"p","taskReferenceName":"p","type":"JOIN","joinOn":["z"]}`
	for name, tasks := range map[string]string{
		"root": fork,
		"loop": `{"name":"l","taskReferenceName":"l","type":"DO_WHILE","loopCondition":"$.l['iteration'] < 2","loopOver":[` + fork + `]}`,
	} {
		w := newTwin(t)
		w.define(`{"name":"o","version":1,"schemaVersion":2,"tasks":[` + tasks + `]}`)
		id := w.apply(&command.Entry{Commands: []*command.Command{{Body: &command.StartExecution{Name: "o"}}}}).Results[0].Exec
		w.tick(0)
		want := 3000 + 5
		if name == "loop" {
			want = 2*want + 1
		}
		if e := w.execution(id); e.Status != types.Completed || e.Tasks != want {
			t.Errorf("%s: %s with %d records, want %d", name, e.Status, e.Tasks, want)
		}
		if err := verify.State(w.a, verify.Full); err != nil {
			t.Error(err)
		}
	}
}
