package fsm_test

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/types"
)

func (f durableRun) restoredTo(w *twin) durableRun {
	return durableRun{keyedRun{callerRun{f.in(w), f.past}, f.archives}}
}

func TestForwardReplacementOfAChildKeepsItsKeysInRestoresWhoeverStartsIt(t *testing.T) {
	withDurableRuns(t, "refunded", func(f durableRun) {
		keys := newKeyLog(t)
		kid, first := f.paysInChild(keyedChild("kid", "k"), refundedStep("pay"))
		keys.want("first", first)
		kid.ends(command.ThenFail)
		f.complete(f.mustPoll("undo"), `{}`)
		f.archiveFinished()
		for _, w := range f.withRestores() {
			_, second := f.restoredTo(w).another().paysInChild(keyedChild("kid", "k"), refundedStep("pay"))
			keys.want("second", second)
		}
	})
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
