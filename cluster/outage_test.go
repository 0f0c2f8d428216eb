package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/fsm"
)

// run advances the time of a process that is not frozen.
func (r *rig) run(d time.Duration) {
	for range d / lookEvery {
		time.Sleep(lookEvery)
		r.p.outages.beat()
	}
}

// nextEntry proposes a command, and returns its entry without applying it.
func (r *rig) nextEntry() (*fsm.Entry, *fakeFuture) {
	r.t.Helper()
	r.propose("a")
	r.run(lookEvery) // longer than the batch delay
	f := r.raft.take(r.t, 1)[0]
	f.err <- nil
	_, e, err := openEnvelope(1, 1, f.data)
	if err != nil {
		r.t.Fatal(err)
	}
	return e, f
}

func TestEntriesReportOutagesWithinATerm(t *testing.T) {
	const long = 8 * time.Second
	for name, c := range map[string]struct {
		version fsm.Version
		before  func(r *rig, pending *fakeFuture)
		want    bool
	}{
		"idle":          {fsm.Newest, func(r *rig, f *fakeFuture) { r.apply(r.store(f), f); r.run(long) }, false},
		"frozen":        {fsm.Newest, func(r *rig, f *fakeFuture) { r.apply(r.store(f), f); time.Sleep(long) }, true},
		"stalled disk":  {fsm.Newest, func(r *rig, _ *fakeFuture) { r.run(long) }, true},
		"after a stall": {fsm.Newest, func(r *rig, f *fakeFuture) { r.run(long); r.apply(r.store(f), f); r.run(long / 2) }, true},
		"grace is over": {fsm.Newest, func(r *rig, f *fakeFuture) { r.run(long); r.apply(r.store(f), f); r.run(2 * long) }, false},
		"older members": {fsm.OutagesSpareWorkers - 1, func(r *rig, _ *fakeFuture) { r.run(long) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t)
				defer r.stop()
				r.p.since = func(v fsm.Version) bool { return v <= c.version }
				r.p.open(1)
				_, pending := r.nextEntry()
				c.before(r, pending)
				e, _ := r.nextEntry()
				if got := e.Outage; c.want && got.Length < fsm.Millis(long.Milliseconds()) || !c.want && got != (fsm.Outage{}) {
					t.Errorf("got %+v, want an outage of %s: %t", got, long, c.want)
				}
			})
		})
	}
}

func TestRestartWithoutASnapshotReportsItsOutage(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		n := c.leader()
		c.mustPropose(n, "before")
		n.kill(disk.KeepAll)
		time.Sleep(30 * time.Second)
		n.restart()
		defer c.stopAll()
		c.mustPropose(c.leader(), "after")
		if got := n.p.Proposer.outages.at(n.p.Clock.Now()); got.Length < 30_000 {
			t.Errorf("got %+v, want an outage of 30 s", got)
		}
	})
}
