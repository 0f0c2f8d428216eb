package fsm_test

import (
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// stallsAt makes a call that fails until it is stalled. Its next attempt is delayed.
func (f durableRun) stallsAt(step string) {
	f.t.Helper()
	f.reports(command.AdvanceFunction{Calls: []command.Call{localStep(step)}, Then: command.ThenSuspend})
	f.keepsFailing(command.Queue(step), flow.StallingFailures)
}

func (w *twin) leaseSkippingStalled(q command.Queue) command.Leased {
	w.slot++
	o := command.Offer{Slot: command.Slot{Node: testNode, Boot: 1, N: w.slot}, Queue: q, Worker: "w", SkipsStalled: true}
	return append(w.apply(&command.Entry{Work: command.MaxWork, Offers: []command.Offer{o}}).Grants, command.Leased{})[0]
}

func (w *twin) readyReport(q command.Queue) command.QueueReady {
	for r := range view.Snapshot(w.a).Ready() {
		if r.Queue == q {
			return r
		}
	}
	return command.QueueReady{}
}

func TestOfferCanSkipTheRetriesOfStalledCalls(t *testing.T) {
	stalled := newDurableRun(t)
	stalled.stallsAt("ship")
	stalled.tick(480_000)
	healthy := stalled.another()
	healthy.makes(localStep("ship"))
	if r := stalled.readyReport("ship"); r.Ready != 2 || !slices.ContainsFunc(r.Callers, func(c command.CallerReady) bool { return c.Stalled && c.Ready == 1 && c.Begun == 0 }) {
		t.Fatalf("got %+v, want two ready tasks, of which one is stalled and has no head start", r)
	}
	if l := stalled.leaseSkippingStalled("ship"); l.Task.Exec != healthy.id || l.Stalled {
		t.Fatalf("got a lease of %s (stalled: %t), want the first attempt of %s", l.Task, l.Stalled, healthy.id)
	}
	if l := stalled.leaseSkippingStalled("ship"); l.Lease != 0 {
		t.Fatalf("got a lease of %s, want none", l.Task)
	}
	if l := stalled.mustPoll("ship"); l.Task.Exec != stalled.id || !l.Stalled {
		t.Fatalf("got a lease of %s (stalled: %t), want the stalled retry of %s", l.Task, l.Stalled, stalled.id)
	}
}

func TestRetryOfAParkedCallYieldsLikeAStalledOne(t *testing.T) {
	f := newDurableRun(t)
	f.taskType(`{"name":"ship","retryCount":1}`)
	f.makes(localStep("ship"))
	f.keepsFailing("ship", 2)
	f.retries()
	if l := f.leaseSkippingStalled("ship"); l.Lease != 0 {
		t.Fatalf("got a lease of %s, want none in the reserved slots", l.Task)
	}
	if l := f.mustPoll("ship"); !l.Stalled {
		t.Fatal("got an ordinary lease, want one that counts as a stalled retry")
	}
}

func TestStalledRetryHasNoHeadStart(t *testing.T) {
	stalled := newDurableRun(t)
	stalled.stallsAt("ship")
	newer := stalled.another()
	newer.makes(localStep("ship"))
	stalled.tick(480_000)
	if l := stalled.mustPoll("ship"); l.Task.Exec != newer.id {
		t.Fatalf("got a lease of %s, want the task of %s, which was ready first", l.Task, newer.id)
	}
}

func TestQueueWithAForwardOnlyRetryInFrontTakesTurns(t *testing.T) {
	f := newDurableRun(t)
	begun := func() (n int) {
		r := f.readyReport("ship")
		for _, c := range r.Callers {
			n += c.Begun
		}
		return n + r.Begun
	}
	f.makes(localStep("ship"))
	first := begun()
	f.keepsFailing("ship", 1)
	f.tick(480_000)
	if retry := begun(); first != 1 || retry != 0 {
		t.Fatalf("got %d and %d tasks that go first, want 1 for the first attempt and 0 for its retry", first, retry)
	}
}

func TestOnlyTheDefaultBackoffOfAStalledCallHasJitter(t *testing.T) {
	for settings, wantJitter := range map[string]bool{``: true, `,"maxRetryDelaySeconds":300`: false, `,"retryLogic":"FIXED","retryDelaySeconds":60`: false} {
		f := newDurableRun(t)
		f.taskType(`{"name":"parcel"` + settings + `}`)
		f.stallsAt("parcel")
		jitters := map[types.Millis]bool{}
		for range 8 {
			task, _ := f.a.Tasks.Get(f.keepsFailing("parcel", 1).Task)
			delay := types.Millis(task.StartDelay) * 1000
			jitter := task.Scheduled + delay - task.Ready
			if jitters[jitter] = true; jitter < 0 || jitter > delay/10 {
				t.Fatalf("%q: got a delay that is %d ms shorter than %d ms, want at most a tenth", settings, jitter, delay)
			}
		}
		if wantJitter && len(jitters) < 6 || !wantJitter && (len(jitters) > 1 || !jitters[0]) {
			t.Fatalf("%q: got the jitters %v for 8 attempts, want different ones: %t", settings, jitters, wantJitter)
		}
	}
}
