package fsm_test

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

func (f durableRun) restoredTo(w *twin) durableRun {
	return durableRun{keyedRun{callerRun{f.in(w), f.past}, f.archives}}
}

func TestForwardReplacementOfAChildKeepsItsKeysInRestoresWhoeverStartsIt(t *testing.T) {
	keys := newKeyLog(t)
	f := newDurableRun(t)
	for _, w := range f.withRestores() {
		for _, attempt := range []string{"first", "second"} {
			kid, pay := f.restoredTo(w).another().paysInChild(keyedChild("kid", "k"), refundedStep("pay"))
			keys.want(attempt, pay)
			kid.ends(command.ThenFail)
			w.complete(w.mustPoll("undo"), `{}`)
		}
	}
}

func TestForwardChildFromABackupIsNeverReplaced(t *testing.T) {
	withDurableRuns(t, "terminated with a queued payment", func(f durableRun) {
		f.makes(keyedChild("kid", "k"))
		kid := f.next("kid")
		kid.makes(localStep("pay"))
		restored := kid.restoredTo(f.withRestores()[1])
		restored.operates(&command.TerminateExecution{Exec: kid.id})
		restored.another().makes(keyedChild("kid", "k"))
		restored.wantEmptyQueue("kid.v1")
		if restored.load(kid.id); !strings.Contains(restored.explanation(), "after the restored backup") {
			f.t.Errorf("got %q, want the effects of the lost history", restored.explanation())
		}
	})
}

func TestForwardStepTimeoutWaitsAfterARestore(t *testing.T) {
	f := newDurableRun(t)
	f.taskType(`{"name":"card","totalTimeoutSeconds":30}`)
	f.makes(raising(localStep("card")))
	restored := f.restoredTo(f.withRestores()[1])
	restored.must(&command.PauseDispatch{})
	restored.tick(3 * dispatch.CatchUpTime)
	restored.must(&command.PauseDispatch{Resume: true})
	l := restored.mustPoll("card")
	restored.tick(1000)
	restored.complete(l, `{}`)
	restored.wantOutcome("card", state.CallCompleted)
	f.tick(30_000)
	f.wantOutcome("card", state.CallTimedOut)
}

func TestForwardTimeLimitWaitsAfterARestoreAndAPauseOfAllQueues(t *testing.T) {
	const limit types.Millis = 60_000
	f := newDurableRun(t)
	c := registerDurable("order")
	c.Settings = &command.FunctionSettings{TimeLimitSeconds: int64(limit / 1000)}
	f.must(c)
	f = f.another()
	f.must(&command.FailTask{Task: f.lease.Task, Lease: f.lease.Lease, CodeMismatch: true})
	if text := f.explanation(); !strings.Contains(text, "Its time limit expires in") {
		t.Errorf("got %q, want the time limit", text)
	}
	wantOpenFor := func(w *twin, d types.Millis) {
		t.Helper()
		if w.tick(d - 1); w.execution(f.id).Status != types.Running {
			t.Fatalf("the execution has ended before %d ms", d)
		}
		w.tick(1)
		if e, _ := w.a.Executions.Get(f.id); !e.Stopping() && !e.Status.Terminal() {
			t.Fatalf("the time limit has not expired after %d ms", d)
		}
	}
	clusters := f.withRestores()
	wantOpenFor(clusters[0], limit)
	wantOpenFor(clusters[1], dispatch.CatchUpTime)
	clusters[2].must(&command.PauseDispatch{})
	clusters[2].tick(100 * dispatch.CatchUpTime)
	clusters[2].must(&command.PauseDispatch{Resume: true})
	wantOpenFor(clusters[2], dispatch.CatchUpTime)
}
