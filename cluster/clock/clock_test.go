package clock

import (
	"log/slog"
	"testing"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

// TestTimeIsTheSameForEachLeaderHoweverLongMessagesTake runs successive leaders with increasing message delays. If
// cluster time ran ahead under a leader, timers would fire early.
func TestTimeIsTheSameForEachLeaderHoweverLongMessagesTake(t *testing.T) {
	now := time.UnixMilli(1_000_000)
	clock := func() time.Time { return now }
	voters := []fsm.NodeID{{1}, {2}}
	c := New(clock, clock, 1_000_000, slog.New(slog.DiscardHandler))
	for delay := 1; delay < 9; delay++ { // in tenths of a second
		for _, v := range voters {
			c.Sample(v, now.Add(-time.Duration(delay)*100*time.Millisecond), 0)
		}
		c.Applied(fsm.Millis(now.UnixMilli()))
		c.Lead(voters, time.Time{})
		now = now.Add(time.Second)
		c.Slew(voters)
		if off := int64(c.Now()) - now.UnixMilli(); off != 0 {
			t.Errorf("with messages that take %d00 ms time is %d ms off", delay, off)
		}
		c.Resign()
	}
}

// TestTimeMovesOnWhenTheLogIsAheadOfTheClocks restarts a whole cluster with clocks that were set back. The leader
// learns the previous cluster time from the log only after its election.
func TestTimeMovesOnWhenTheLogIsAheadOfTheClocks(t *testing.T) {
	now := time.UnixMilli(1_000_000)
	c := New(func() time.Time { return now }, func() time.Time { return now }, 0, slog.New(slog.DiscardHandler))
	c.Lead(nil, time.Time{})
	const reached = 2_000_000
	c.Applied(reached)
	now = now.Add(10 * time.Second)
	c.Slew(nil)
	now = now.Add(10 * time.Second)
	if got := c.Now() - reached; got < 10_000 {
		t.Errorf("time moved on by %d ms in 20 s, want half of that at least", got)
	}
}

// TestTimeRunsOnWhenOldMessagesTellOfTheClocks elects a node that has just received delayed clock samples. If time
// stopped, it would have to catch up later, and timers would fire early.
func TestTimeRunsOnWhenOldMessagesTellOfTheClocks(t *testing.T) {
	now := time.UnixMilli(1_000_000)
	clock := func() time.Time { return now }
	voters := []fsm.NodeID{{1}, {2}}
	c := New(clock, clock, 0, slog.New(slog.DiscardHandler))
	c.Applied(fsm.Millis(now.UnixMilli()))
	now = now.Add(time.Second) // there is no leader
	for _, v := range voters {
		c.Sample(v, now.Add(-4*time.Second), 0)
	}
	c.Lead(voters, time.Time{})
	if off := int64(c.Now()) - now.UnixMilli(); off != 0 {
		t.Errorf("time is %d ms off", off)
	}
}

// TestAJumpOfTheClocksIsRefusedAfterAnIdleMinute fails over an idle cluster after the clocks have jumped. The time
// since the last entry is known, and does not include the jump.
func TestAJumpOfTheClocksIsRefusedAfterAnIdleMinute(t *testing.T) {
	now, jump := time.UnixMilli(1_000_000), time.Duration(0)
	c := New(func() time.Time { return now }, func() time.Time { return now.Add(jump) }, 0, slog.New(slog.DiscardHandler))
	now = now.Add(time.Hour)
	c.Applied(fsm.Millis(now.UnixMilli()))
	now, jump = now.Add(70*time.Second), 2*time.Minute
	c.Lead(nil, time.Time{})
	if off := int64(c.Now()) - now.UnixMilli(); off != 0 {
		t.Errorf("time went %d ms ahead with the clocks", off)
	}
}

func TestFollowerThatAppliedAnOldEntryKnowsThePresent(t *testing.T) {
	now := func() time.Time { return time.UnixMilli(9_000_000) }
	c := New(now, now, 0, nil)
	for applied, want := range map[fsm.Millis]fsm.Millis{1000: 9_000_000, 9_500_000: 9_500_000} {
		if c.Applied(applied); c.Present() != want {
			t.Errorf("after an entry of %d: got %d, want %d", applied, c.Present(), want)
		}
	}
}
