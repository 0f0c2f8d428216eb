package cluster

import (
	"log/slog"
	"strings"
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

func TestLaterStallReportsOnlyItsOwnLength(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		defer r.stop()
		for _, want := range []time.Duration{40 * time.Second, 2 * time.Second} {
			r.run(time.Second)
			time.Sleep(want)
			r.p.outages.beat()
			r.p.outages.record(0) // must not replace a stall that no entry has reported
			if got := r.p.outages.at(r.p.clock.Now()).Length; got != fsm.Millis(want.Milliseconds()) {
				t.Errorf("got %d ms, want %s", got, want)
			}
		}
	})
}

func TestOutagesAreCountedAndLoggedOncePerMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m outageMonitor
		var out strings.Builder
		log := slog.New(slog.NewTextHandler(&out, nil))
		for range 15 {
			m.applied(&fsm.Applied{GraceEnd: 5_000, Outage: &fsm.OutageReport{Separate: true, Added: 1_200}}, 0, log)
			early := m.needsEntry(0)
			if time.Sleep(5 * time.Second); early || m.needsEntry(5_000) || !m.needsEntry(4_999) {
				t.Error("want an entry only after an idle second within the grace period")
			}
		}
		if lines := strings.Count(out.String(), "\n"); lines != 2 || m.stalls != (outageCount{15, 18 * time.Second}) {
			t.Errorf("got %d lines and %+v, want 2 lines and 15 stalls of 18 s in total", lines, m.stalls)
		}
	})
}

// The node is elected before it replays its log, so its own estimate starts at the snapshot.
func TestOldSnapshotDoesNotLengthenAnOutage(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		defer c.stopAll()
		n := c.leader()
		c.mustPropose(n, "old")
		c.snapshots()
		time.Sleep(2 * time.Minute)
		c.mustPropose(n, "recent")
		n.kill(disk.KeepAll)
		time.Sleep(6 * time.Second)
		n.restart()
		c.mustPropose(c.leader(), "after")
		m := &n.p.Proposer.outageMonitor
		m.mu.Lock()
		got := m.elections.length
		m.mu.Unlock()
		if got < 6*time.Second || got > 10*time.Second {
			t.Errorf("got an outage of %s, want 6 s plus the election", got)
		}
	})
}
