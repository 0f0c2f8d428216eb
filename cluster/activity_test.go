package cluster

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawlhq/pawl/cluster/wire"
	"github.com/pawlhq/pawl/fsm"
)

func TestSamplesHaveEachPulseOnceAndNoGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &Activity{missed: make(chan struct{}, 1)}
		note := func(node byte, nth fsm.Millis, started float64) {
			a.note(pulse{fsm.NodeID{node}, Sample{End: nth * sampleStep, Started: started}})
		}
		wants := func(when string, want ...float64) {
			t.Helper()
			var got []float64
			for _, s := range a.Samples() {
				got = append(got, s.Started)
			}
			if !slices.Equal(got, want) {
				t.Errorf("%s: got %v, want %v", when, got, want)
			}
		}
		wants("at first")
		note(1, 9_999, 9) // its clock is ahead
		note(1, 1, 1)
		note(1, 3, 2)
		note(2, 3, 3)
		note(1, 3, 2)
		wants("with two leaders", 1, 0, 5)
		time.Sleep(sampleEvery + pulseGrace)
		wants("without any", 1, 0, 5, 0)
		for n := range fsm.Millis(2 * maxPulses) {
			note(2, 5+n, 7)
		}
		if wants("much later", slices.Repeat([]float64{7}, samplesShown)...); len(a.pulses) > maxPulses {
			t.Errorf("%d pulses are kept, want at most %d", len(a.pulses), maxPulses)
		}
	})
}

func TestSampleIsOfWhatWasCountedSinceTheLast(t *testing.T) {
	a := &Activity{eventCounters: &eventCounters{}}
	a.eventCounters.count(1, &fsm.Applied{Events: []fsm.Event{
		{Kind: fsm.ExecutionStarted}, {Kind: fsm.ExecutionFailed}, {Kind: fsm.ExecutionTimedOut}, {Kind: fsm.TaskFailed}, {Kind: fsm.TaskLeased, Waited: 700},
	}})
	a.eventCounters.commit.Observe(time.Hour)
	want := Sample{Started: 0.5, Failed: 1, Tasks: 0.5, CommitP50: time.Minute, CommitP99: time.Minute, QueueP50: 750 * time.Millisecond, QueueP99: 995 * time.Millisecond}
	for _, want := range []Sample{want, {}} {
		if got := a.read(); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}

func TestHealthIsUnderstoodByProgramsThatKnowNoSnapshotInIt(t *testing.T) {
	var older struct {
		Wall                          int64
		Applied                       uint64
		ClientAddr, PeerAddr, Version string
		Room                          Room
		Met                           []meeting
	}
	b, _ := wire.Marshal(health{Applied: 7, Snapshot: SnapshotMark{5, 6}})
	if err := wire.Unmarshal(b, &older); err != nil || older.Applied != 7 {
		t.Errorf("to them: got %+v, %v", older, err)
	}
	var h health
	b, _ = wire.Marshal(older)
	if err := wire.Unmarshal(b, &h); err != nil || h.Applied != 7 || h.Snapshot != (SnapshotMark{}) {
		t.Errorf("from them: got %+v, %v", h, err)
	}
}

func TestNodesKnowHowFarTheOthersAreAndTheirSnapshots(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stopAll()
		l := c.leader()
		c.mustPropose(l, "first")
		if err := l.p.Snapshots.Take(t.Context()); err != nil {
			t.Fatal(err)
		}
		index, _ := l.p.stores.snaps.Newest()
		want := SnapshotMark{index, fsm.Millis(time.Now().UnixMilli())}
		time.Sleep(aliveFor)
		for _, name := range []string{"second", "third"} { // at most one of them is followed by a health report
			c.mustPropose(l, name)
			time.Sleep(3 * appliedEvery)
			for _, n := range c.nodes {
				for _, m := range n.p.Members.Status().Members {
					if m.Applied != l.p.Replica.Applied() || index == 0 || (m.Snapshot == want) != m.Leader {
						t.Errorf("%s: got %+v, want %d applied, and %+v of the leader", n.name, m, l.p.Replica.Applied(), want)
					}
				}
			}
		}
	})
}
