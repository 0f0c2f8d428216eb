package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/types"
)

// forEachOutage runs a test for each way to report an outage. The outage lasts two hours, and returns its grace period.
func forEachOutage(t *testing.T, test func(t *testing.T, outage func(*twin) types.Millis)) {
	for name, c := range map[string]struct {
		election      bool
		length, grace types.Millis
	}{
		"election without an estimate": {true, 0, command.MinGrace},
		"election":                     {true, 20_000, 20_000},
		"brief stall":                  {false, 1_500, command.MinGrace},
		"long stall":                   {false, command.MaxGap, command.MaxGap},
	} {
		t.Run(name, func(t *testing.T) {
			test(t, func(w *twin) types.Millis {
				w.now += 7_200_000
				if c.election {
					w.must(&command.BeginTerm{Node: testNode, Boot: 1, Gap: c.length})
					return c.grace
				}
				o := command.Outage{End: w.now, Length: c.length}
				w.apply(&command.Entry{Work: command.MaxWork, Outage: o})
				w.now += 100
				w.apply(&command.Entry{Work: command.MaxWork, Outage: o})
				return c.grace - 100
			})
		})
	}
}

func TestNoAttemptTimesOutDuringTheGracePeriod(t *testing.T) {
	forEachOutage(t, func(t *testing.T, outage func(*twin) types.Millis) {
		for _, settings := range []string{``, `,"responseTimeoutSeconds":10`, `,"responseTimeoutSeconds":10,"timeoutSeconds":20`, `,"totalTimeoutSeconds":30`} {
			w := newTwin(t)
			startPayment(w, settings)
			l := w.pollShort("pay", defaultLease)
			w.wantExpiryAfter(l, outage(w))
		}
	})
}

func TestPollTimeoutWaitsForTheGracePeriod(t *testing.T) {
	forEachOutage(t, func(t *testing.T, outage func(*twin) types.Millis) {
		w := newTwin(t)
		id := startPayment(w, `,"pollTimeoutSeconds":10,"retryCount":0`)
		w.tick(outage(w) - 1)
		w.complete(w.mustPoll("pay"), `{}`)
		if got := w.execution(id).Status; got != types.Completed {
			t.Errorf("got %s, want COMPLETED", got)
		}
	})
}

func TestAttemptAfterAnElectionKeepsItsTimeout(t *testing.T) {
	w := newTwin(t)
	w.must(&command.BeginTerm{Node: testNode, Boot: 1})
	startPayment(w, `,"responseTimeoutSeconds":1`)
	w.wantExpiryAfter(w.mustPoll("pay"), 1000)
}

func TestStoppedFunctionKeepsItsCodeThroughAnOutage(t *testing.T) {
	forEachOutage(t, func(t *testing.T, outage func(*twin) types.Millis) {
		f := newProtocol2Run(t)
		pay := f.record(undoOf("first"), localStep("pay"))[1]
		f.then(command.ThenSuspend)
		f.force()
		f.finish(pay, `{}`)
		f.tick(outage(f.twin) - 1)
		f.wantUndone()
		f.tick(1)
		f.wantUndone("first")
	})
}

func TestRevokedLeaseOutlastsAnOutage(t *testing.T) {
	forEachOutage(t, func(t *testing.T, outage func(*twin) types.Millis) {
		g := startSaga(t, workflow("s", stepWithUndo("slow", `"taskDefinition":{"timeoutSeconds":5}`, "")))
		g.mustPoll("slow")
		g.tick(6000)
		g.tick(outage(g.twin) - 1)
		g.wantUndone()
		g.tick(1)
		g.wantUndone("null")
	})
}
