package fsm

import (
	"strings"
	"testing"
)

// newSubscription returns a function in its third round. Each round has registered a compensation.
func newSubscription(t *testing.T) scriptedSaga {
	f := newScriptedSaga(t)
	for _, round := range []string{"+jan", "+feb"} {
		f.play(round)
		f.report(AdvanceFunction{Then: ThenContinue})
		f.resume()
	}
	f.play("+mar")
	return f
}

func TestStrictFunctionMustChooseWhetherEarlierRoundsAreFinal(t *testing.T) {
	for choice, want := range map[OnContinue][]string{KeepCompensations: {"jan"}, DiscardCompensations: nil} {
		f := newScriptedSaga(t)
		f.report(AdvanceFunction{Then: ThenContinue, Strict: true}) // It has no compensation yet.
		f.resume()
		f.play("+jan")
		wantRejected(t, f.try(AdvanceFunction{Protocol: 2, Then: ThenContinue, Strict: true}), Conflict, "on_continue")
		f.report(AdvanceFunction{Then: ThenContinue, Strict: true, OnContinue: choice})
		f.resume()
		f.report(AdvanceFunction{Then: ThenFail, Strict: true})
		f.wantUndone(want...)
		f.saga.wantNotUndone(0)
	}
}

func TestCompensateCanLeaveEarlierRoundsInEffect(t *testing.T) {
	fail := func(f scriptedSaga) { f.report(AdvanceFunction{Then: ThenFail}) }
	terminate := func(f scriptedSaga) { f.must(&TerminateExecution{Exec: f.id}) }
	for name, c := range map[string]struct {
		end  func(scriptedSaga)
		left []string
	}{
		"refunded":      {func(f scriptedSaga) { fail(f); f.wantUndone("mar") }, nil},
		"refund failed": {func(f scriptedSaga) { fail(f); f.failUndo() }, []string{"mar"}},
		"terminated":    {terminate, []string{"mar"}},
		"restarted and archived": {func(f scriptedSaga) {
			terminate(f)
			f.must(&RestartExecution{Exec: f.id})
			f.resume()
			f.report(AdvanceFunction{Then: ThenReturn})
			f.archiveAndLoad()
		}, []string{"mar"}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newSubscription(t)
			c.end(f)
			before := f.execution(f.id)
			if before.EarlierRoundCompensations != 2 || before.FailedCompensations != 2+len(c.left) {
				t.Fatalf("got %d of %d compensations from earlier rounds, want 2 of %d", before.EarlierRoundCompensations, before.FailedCompensations, 2+len(c.left))
			}
			for _, discard := range []bool{false, true} {
				warning, err := CompensateWarning(f.a.View(), nil, &CompensateExecution{Exec: f.id, DiscardEarlierRounds: discard})
				if err != nil || strings.Contains(warning, "2 compensations of earlier rounds") == discard {
					t.Errorf("discard=%t: got the warning %q and %v", discard, warning, err)
				}
			}
			if got := f.must(&CompensateExecution{Exec: f.id, DiscardEarlierRounds: true}).Version; int(got) != len(c.left) {
				t.Errorf("got %d compensations to run, want %d", got, len(c.left))
			}
			f.wantUndone(c.left...)
			f.wantEnd(before.Status, before.Reason)
			f.saga.wantNotUndone(0)
			f.must(&RestartExecution{Exec: f.id})
		})
	}
}

func TestRefusedRetryDoesNotAdviseUndoingEarlierRounds(t *testing.T) {
	f := newSubscription(t)
	f.report(AdvanceFunction{Then: ThenFail})
	f.wantUndone("mar")
	wantRejected(t, f.do(&RetryExecution{Exec: f.id}), Conflict, "restart it to run that round again")

	f = newSubscription(t)
	f.report(AdvanceFunction{Then: ThenFail})
	refund := f.mustPoll("undo")
	f.must(&FailTask{Task: refund.Task, Lease: refund.Lease, Terminal: true})
	wantRejected(t, f.do(&RetryExecution{Exec: f.id}), Conflict, "--discard-earlier-rounds")
	if warning, err := RerunWarning(f.a.View(), nil, &RerunExecution{Exec: f.id, Task: refund.Task}); err != nil || !strings.Contains(warning, "2 compensations of earlier rounds") {
		t.Errorf("rerun from the failed refund: got the warning %q and %v, want one about the earlier rounds", warning, err)
	}
}
