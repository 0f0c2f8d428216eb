package cluster

import (
	"testing"
	"testing/synctest"
	"time"
)

// spacingAfter returns the batchDelay after many entries of one size and latency, the last of them just now.
func spacingAfter(commands int, took time.Duration) (s batchDelay) {
	for range 100 {
		s.made(commands, time.Now())
		s.applied(took)
	}
	return s
}

func TestEntriesAreSpacedInACrowdOnlyAndByTheirCommits(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		commands, flying int
		took, want       time.Duration
	}{{1, 0, 2 * ms, 0}, {3, 1, 2 * ms, 0}, {30, 0, 2 * ms, 3 * ms}, {30, 0, 200 * ms, maxBatchDelay}, {30, 1, 200 * ms, 2 * maxBatchDelay}} {
		s := spacingAfter(c.commands, c.took)
		if got := s.wait(c.flying, s.last).Round(time.Microsecond); got != c.want || s.wait(c.flying, s.last.Add(c.want)) != 0 {
			t.Errorf("%+v: got %s", c, got)
		}
	}
	s := spacingAfter(1, ms)
	if s.made(500, s.last); s.wait(0, s.last) != 0 {
		t.Error("one burst lets a lone caller wait")
	}
	s = spacingAfter(30, 2*ms)
	if s.behind = true; s.wait(1, s.last) != 0 {
		t.Error("an entry waits for more while timers are late")
	}
}

func TestProposerInACrowdWaitsForMoreUntilItIsTimeOrEnough(t *testing.T) {
	for commands, wait := range map[int]time.Duration{3: maxBatchDelay, 4: 0} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t)
			defer r.stop()
			synctest.Wait()
			r.p.batchDelay = spacingAfter(30, time.Second)
			r.p.open(1)
			for range commands {
				r.raft.take(t, 0)
				r.propose("a")
			}
			time.Sleep(wait)
			f := r.raft.take(t, 1)[0]
			if env, err := readEnvelope(f.data); err != nil || len(env.origins) != commands {
				t.Errorf("got %d commands in the entry, want %d: %v", len(env.origins), commands, err)
			}
			r.apply(r.store(f), f)
			f.err <- nil
		})
	}
}
