package fsm_test

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/model"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// outage skips a period without entries, and reports it as an election or a stall.
func (w *twin) outage(length types.Millis, election bool) {
	w.t.Helper()
	if w.now += length; election {
		w.must(&command.BeginTerm{Node: testNode, Boot: 1, Gap: min(length, command.MaxGap)})
	} else {
		w.apply(&command.Entry{Work: command.MaxWork, Outage: command.Outage{End: w.now, Length: min(length, command.MaxGap)}})
	}
}

func (w *twin) holdsLease(l command.Leased) bool {
	got, _ := view.Snapshot(w.a).Task(l.Task)
	return got.Status == types.TaskStatusInProgress
}

func TestRepeatedOutagesPostponeATimeoutByABoundedTime(t *testing.T) {
	for name, c := range map[string]struct {
		election  bool
		available types.Millis // between two outages
		survives  int          // outages before the last one
		remaining types.Millis // after the last one
	}{
		"stalls":                          {false, 3_800, 1, 1_200},
		"elections":                       {true, 3_800, 2, 3_400},
		"elections before a reconnection": {true, 2_000, dispatch.MaxGracePauses, command.MinGrace},
		"elections that form one outage":  {true, 900, 100, command.MinGrace},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTwin(t)
			startPayment(w, `,"responseTimeoutSeconds":2,"timeoutSeconds":3`)
			l := w.mustPoll("pay")
			for range c.survives {
				w.outage(1_200, c.election)
				w.tick(c.available)
			}
			w.outage(1_200, c.election)
			if got := w.explain(l.Task.Exec).Reasons[0].Text; !strings.Contains(got, "outage") {
				t.Errorf("got %q, want a mention of the outage", got)
			}
			w.wantExpiryAfter(l, c.remaining)
		})
	}
}

func TestSlowCommitsExpireOnlyTheLeaseOfADeadWorker(t *testing.T) {
	w := newTwin(t)
	startPayment(w, `,"responseTimeoutSeconds":1`)
	w.start("bill", `{}`)
	dead, healthy := w.mustPoll("pay"), w.mustPoll("pay")
	for i := range 200 { // The commits overlap, so the cluster never counts as available.
		w.now += 500
		w.apply(&command.Entry{Work: command.MaxWork, Outage: command.Outage{End: w.now, Length: 1_200}})
		if i%20 == 0 {
			w.must(&command.ExtendLeases{Items: []command.Extension{{Task: healthy.Task, Lease: healthy.Lease}}})
		}
	}
	if w.holdsLease(dead) || !w.holdsLease(healthy) {
		t.Errorf("got %t for the dead worker and %t for the healthy one, want false and true", w.holdsLease(dead), w.holdsLease(healthy))
	}
}

func TestGraceDoesNotCoverALaterLease(t *testing.T) {
	forEachOutage(t, func(t *testing.T, outage func(*twin) types.Millis) {
		w := newTwin(t)
		startPayment(w, `,"responseTimeoutSeconds":3`)
		earlier := w.mustPoll("pay")
		w.must(&command.ReturnLease{Task: earlier.Task, Lease: earlier.Lease})
		outage(w)
		w.wantExpiryAfter(w.mustPoll("pay"), 3_000)
		w.start("bill", `{}`)
		w.wantExpiryAfter(w.pollShort("pay", command.LeaseRequest{Millis: 1_000, Overrides: true}), 1_000)
	})
}

func TestElectionOutageStartsAfterThePreviousEntry(t *testing.T) {
	for version, want := range map[command.Version]types.Millis{dispatch.GraceIsBounded - 1: command.MaxGap, dispatch.GraceIsBounded: 6_000} {
		w := newTwin(t)
		w.a.Version, w.b.Version = version, version
		startPayment(w, `,"responseTimeoutSeconds":3`)
		l := w.mustPoll("pay")
		w.now += 6_000
		w.must(&command.BeginTerm{Node: testNode, Boot: 1, Gap: command.MaxGap})
		w.wantExpiryAfter(l, want)
	}
}

func TestUnderestimatedElectionDoesNotUseUpAGracePeriod(t *testing.T) {
	w := newTwin(t)
	startPayment(w, `,"responseTimeoutSeconds":1`)
	l := w.mustPoll("pay")
	w.outage(1_200, false)
	w.now += 4_900
	w.must(&command.BeginTerm{Node: testNode, Boot: 1, Gap: 100})
	w.wantExpiryAfter(l, command.MinGrace)
}

func TestRepeatedStallsPostponeACompensationByABoundedTime(t *testing.T) {
	check := func(w *twin, undone string) {
		t.Helper()
		w.outage(7_200_000, false)
		for range command.MaxGap / 4_000 {
			w.wantUndone()
			w.outage(1_200, false)
			w.tick(4_000)
		}
		w.wantUndone(undone)
	}
	f := newProtocol2Run(t)
	pay := f.record(undoOf("first"), localStep("pay"))[1]
	f.then(command.ThenSuspend)
	f.force()
	f.finish(pay, `{}`)
	check(f.twin, "first")

	g := startSaga(t, workflow("s", stepWithUndo("slow", `"taskDefinition":{"timeoutSeconds":5}`, "")))
	g.mustPoll("slow")
	g.tick(6000)
	check(g.twin, "null")
}

func TestGracePeriodsAgreeWithModel(t *testing.T) {
	for run := range seed.Runs(t, 10) {
		r, w := rand.New(rand.NewPCG(seed.Of(t), run)), newTwin(t)
		startPayment(w, `,"retryCount":0`)
		type lease struct {
			command.Leased
			granted types.Millis
		}
		var leases []lease
		var outages model.Outages
		for range 50 {
			leases = append(leases, lease{w.pollShort("pay", command.LeaseRequest{Millis: 1_000 + r.Uint32N(9_000)}), w.now})
			w.start("bill", `{}`)
			w.tick(dispatch.MergeWithin + types.Millis(r.Uint64N(1+run%5*1_500)))
			for _, l := range leases {
				if want := types.Millis(outages.Expiry(int64(l.granted), int64(l.granted+l.ResponseMillis))); w.holdsLease(l.Leased) != (w.now < want) {
					t.Fatalf("at %d: the lease from %d is held: %t, want its expiry at %d after %v", w.now, l.granted, w.holdsLease(l.Leased), want, outages)
				}
			}
			length, election := 1+types.Millis(r.IntN(1<<r.IntN(16))), r.IntN(4) > 0
			outages = append(outages, model.Outage{Start: int64(w.now), End: int64(w.now + length), Election: election})
			w.outage(length, election)
		}
	}
}
