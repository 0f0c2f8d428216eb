package scheduler

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

// leadBeforeRun returns a scheduler that has become the leader, and has missed the entry that queued a task on t0. The
// second result starts its Run.
func leadBeforeRun(t *testing.T) (r *rig, run func()) {
	state := fsm.NewMachine(0)
	r = &rig{t: t, begun: time.Now(), feed: make(chan fsm.Batch), done: make(chan error, 1)}
	var err error
	r.s, err = New(Config{
		Node: self, Boot: 1, Proposer: r, Deliverer: r, Registrar: r, Clock: r, Log: slog.New(slog.DiscardHandler),
		Open: func(uint64) (Events, error) { return r, nil }, View: state.View,
	})
	if err != nil {
		t.Fatal(err)
	}
	state.Apply(1, &fsm.Entry{Time: r.Now()})
	r.s.Lead(1, state.View())
	state.Apply(2, &fsm.Entry{Time: r.Now(), Commands: []*fsm.Command{{Body: &fsm.StartExecution{Definition: []byte(simDefinitions[0])}}}})
	return r, func() {
		ctx, cancel := context.WithCancel(t.Context())
		r.cancel = cancel
		go func() { r.done <- r.s.Run(ctx) }()
		t.Cleanup(r.stop)
		synctest.Wait()
	}
}

func (r *rig) wantsOneOffer() {
	r.t.Helper()
	r.s.Stamp(nil, fsm.MaxOffers)
	if got := r.s.Counts().Offered; got != 1 {
		r.t.Errorf("got %d offered slots, want 1", got)
	}
}

func TestTaskThatIsQueuedBetweenLeadAndRunIsOffered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, run := leadBeforeRun(t)
		run()
		r.park(t.Context(), false, 1, "t0")
		r.wantsOneOffer()
	})
}

func TestPollThatArrivesBetweenLeadAndRunStaysOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, run := leadBeforeRun(t)
		_, leases := r.park(t.Context(), true, 1, "t0")
		run()
		r.wants(leases, 0, "open")
		r.wantsOneOffer()
	})
}
