package fsm_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// wantNotUndone compares the count of failed compensations, and the list in the output of an unsuccessful execution.
func (g sagaRun) wantNotUndone(want int) {
	g.t.Helper()
	x := g.execution(g.id)
	_, list, _ := strings.Cut(string(x.Output), flow.FailedCompensationsKey)
	list, _, _ = strings.Cut(list, "]")
	if listed := strings.Count(list, "taskReferenceName"); x.FailedCompensations != want || x.Status.Terminal() && x.Status != types.Completed && listed != want {
		g.t.Fatalf("got %d failed compensations and the output %.600s, want %d", x.FailedCompensations, x.Output, want)
	}
}

func (g sagaRun) wantTraced(text string) {
	g.t.Helper()
	e, _ := g.a.Find(g.id)
	if !slices.ContainsFunc(e.Trace.List(), func(i state.Intervention) bool { return strings.Contains(i.Reason, text) }) {
		g.t.Fatalf("got the interventions %+v, want %q", e.Trace.List(), text)
	}
}

// failUndo fails the next compensation permanently.
func (w *twin) failUndo() command.Leased {
	w.t.Helper()
	l := w.mustPoll("undo")
	w.failLease(l, true)
	return l
}

// repeatUndo completes the next compensation, which must have the input and the key of an earlier attempt.
func (w *twin) repeatUndo(earlier command.Leased) {
	w.t.Helper()
	l := w.mustPoll("undo")
	if l.Key.String() != earlier.Key.String() || string(l.Input) != string(earlier.Input) {
		w.t.Fatalf("got the key %s and the input %s, want %s and %s", l.Key, l.Input, earlier.Key, earlier.Input)
	}
	w.complete(l, `{}`)
}

func TestCompensateRepeatsOnlyTheFailedCompensations(t *testing.T) {
	g := startSaga(t, workflow("rescue", plainStep("alert")),
		workflowWith("s", `"failureWorkflow":"rescue",`, undoable("a"), undoable("b"), undoable("c"), plainStep("bad")))
	g.succeed("a", "b", "c")
	g.failNext("bad")
	c := g.failUndo()
	wantRejected(t, g.do(&command.CompensateExecution{Exec: g.id}), command.Conflict, "still RUNNING")
	g.succeed("undo")
	a := g.failUndo()
	g.succeed("alert")
	g.wantNotUndone(2)
	before := g.execution(g.id)
	wantRejected(t, g.do(&command.RetryExecution{Exec: g.id}), command.Conflict, "pawl execution compensate")
	if n := g.must(&command.CompensateExecution{Exec: g.id}).Version; n != 2 {
		t.Errorf("got %d compensations to run, want 2", n)
	}
	g.failUndo()
	g.repeatUndo(a)
	g.wantNotUndone(1)
	g.must(&command.CompensateExecution{Exec: g.id})
	g.repeatUndo(c)
	g.wantNotUndone(0)
	g.wantEmptyQueue("alert")
	if x := g.execution(g.id); x.Status != types.Failed || x.Reason != before.Reason || x.FailedTask != before.FailedTask {
		t.Errorf("got %+v, want the outcome of %+v", x, before)
	}
	wantRejected(t, g.do(&command.CompensateExecution{Exec: g.id}), command.Conflict, "no failed or remaining")
}

func TestCompensateRunsWhatTerminateSkippedAfterArchiving(t *testing.T) {
	w, o := leavers(t)
	g := w.startSaga(workflow("s", undoable("a"), undoable("b"), plainStep("bad")))
	g.succeed("a", "b")
	g.failNext("bad")
	b := g.mustPoll("undo")
	g.must(&command.TerminateExecution{Exec: g.id, Reason: "enough"})
	g.wantNotUndone(2)
	g.archiveAll()
	g.recall(o.kept[g.id])
	g.must(&command.CompensateExecution{Exec: g.id})
	g.repeatUndo(b)
	g.wantUndone("a")
	g.wantStatus(types.Terminated, "enough")
	g.wantNotUndone(0)
}

func TestRestartKeepsTheRecordOfCompensations(t *testing.T) {
	g := startSaga(t, workflow("s", undoable("a"), undoable("b"), undoable("c"), undoable("d"), plainStep("bad")))
	g.succeed("a", "b", "c", "d")
	g.failNext("bad")
	g.succeed("undo")
	c := g.failUndo()
	g.must(&command.TerminateExecution{Exec: g.id})
	g.must(&command.RestartExecution{Exec: g.id})
	g.wantTraced("undo ended as COMPLETED")
	g.wantNotUndone(3)
	g.succeed("a", "b", "c", "d", "bad")
	g.must(&command.CompensateExecution{Exec: g.id}) // undoes only the first run
	g.repeatUndo(c)
	g.wantUndone("b", "a")
	g.wantStatus(types.Completed, `{"id":"bad"}`)
	g.wantNotUndone(0)
}

func TestCompensateRepairsAFailureFromBeforeTheUpgrade(t *testing.T) {
	w := newTwin(t)
	w.a.Version, w.b.Version = command.FailedCompensationsAreKept-1, command.FailedCompensationsAreKept-1
	g := w.startSaga(workflow("s", undoable("a"), undoable("b"), plainStep("bad")))
	g.succeed("a", "b")
	g.failNext("bad")
	b := g.failUndo()
	wantRejected(t, g.do(&command.CompensateExecution{Exec: g.id}), command.Conflict, "until all nodes are upgraded")
	g.must(&command.RaiseVersion{To: command.Newest})
	a := g.failUndo()
	g.wantNotUndone(2)
	g.must(&command.CompensateExecution{Exec: g.id})
	g.repeatUndo(b)
	g.repeatUndo(a)
	g.wantNotUndone(0)
}

func TestRerunFromAFailedCompensationCorrectsItsInput(t *testing.T) {
	g := startSaga(t, workflow("s", undoable("a"), undoable("b"), plainStep("bad")))
	g.succeed("a", "b")
	g.failNext("bad")
	b, a := g.failUndo(), g.mustPoll("undo")
	g.complete(a, `{}`)
	wantRejected(t, g.do(&command.RerunExecution{Exec: g.id, Task: a.Task}), command.Conflict, "has succeeded")
	g.must(&command.RerunExecution{Exec: g.id, Task: b.Task, TaskInput: []byte(`{"id":"corrected"}`)})
	g.wantUndone("corrected")
	g.wantNotUndone(0)
}

const failFastPolicy = `{"policy":"p","taskTypes":["a","undo"],"circuitBreaker":{"failures":1,"whileOpen":"FAIL"}}`

func TestCompensationWaitsForAnOpenBreaker(t *testing.T) {
	for _, compensation := range []string{"", `"type":"SUB_WORKFLOW","subWorkflowParam":{"name":"refund"}`} {
		g := startSaga(t, workflow("refund", plainStep("undo")), workflow("s", stepWithUndo("a", "", compensation), plainStep("bad")))
		g.must(&command.PutPolicy{Source: []byte(failFastPolicy)})
		g.succeed("a")
		g.start("s", `{}`)
		g.failLease(g.mustPoll("a"), false)
		g.failNext("bad")
		g.wantEmptyQueue("undo")
		g.tick(40_000)
		g.succeed("undo")
		g.wantStatus(types.Failed, "")
		g.wantNotUndone(0)
	}
}

func TestCompensationIsRetriedForAboutADay(t *testing.T) {
	g := startSaga(t, workflow("s", undoable("a"), plainStep("bad")))
	g.taskType(`{"name":"undo"}`)
	g.succeed("a")
	g.failNext("bad")
	for range 150 {
		g.failLease(g.mustPoll("undo"), false)
		g.wantNotUndone(0)
		g.tick(600_000)
	}
	g.failLease(g.mustPoll("undo"), false)
	g.wantNotUndone(1)
}

func TestCachedResultOfARerunIsUndoneOnceAndNotUsedAgain(t *testing.T) {
	g := startSaga(t, workflow("s", stepWithUndo("a", `"cacheConfig":{"key":"k","ttlInSecond":99}`, ""), plainStep("b")))
	g.succeed("a", "b")
	g.must(&command.RerunExecution{Exec: g.id, Task: types.TaskID{Exec: g.id, Serial: 1}})
	g.failNext("b")
	g.wantUndone("a")
	g.must(&command.RestartExecution{Exec: g.id})
	g.mustPoll("a")
}

func TestOptionalChildOfACompensatedParentCannotRunAgain(t *testing.T) {
	g := startSaga(t, workflow("child", plainStep("x")), workflow("s", undoableChild(`"optional":true,`), plainStep("bad")))
	g.failNext("x")
	g.failNext("bad")
	g.wantUndone("null")
	wantRejected(t, g.do(&command.RetryExecution{Exec: g.child("c").id}), command.Conflict, "have undone its steps")
}

func TestRefusalWarnsOfCompensationsThatAnOlderSDKKept(t *testing.T) {
	f := newFunctionRun(t)
	f.call(throughQueue(localStep("pay")))
	f.complete(f.mustPoll("pay"), `{}`)
	f.must(&command.TerminateExecution{Exec: f.id})
	wantRejected(t, f.do(&command.CompensateExecution{Exec: f.id}), command.Conflict, "may have skipped some")
}
