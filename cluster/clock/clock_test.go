package clock

import (
	"log/slog"
	"testing"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

// TestTimeIsTheSameForEachLeaderHoweverLongMessagesTake lets nodes lead one after another, whose
// messages take longer and longer. Time that went ahead with a leader would let timers fire early.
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
		c.Steer(voters)
		if off := int64(c.Now()) - now.UnixMilli(); off != 0 {
			t.Errorf("with messages that take %d00 ms time is %d ms off", delay, off)
		}
		c.Resign()
	}
}

// TestTimeMovesOnWhenTheLogIsAheadOfTheClocks starts a whole cluster again with clocks that were
// set back: who leads learns only then, from the log, how far time had come.
func TestTimeMovesOnWhenTheLogIsAheadOfTheClocks(t *testing.T) {
	now := time.UnixMilli(1_000_000)
	c := New(func() time.Time { return now }, func() time.Time { return now }, 0, slog.New(slog.DiscardHandler))
	c.Lead(nil, time.Time{})
	const reached = 2_000_000
	c.Applied(reached)
	now = now.Add(10 * time.Second)
	c.Steer(nil)
	now = now.Add(10 * time.Second)
	if got := c.Now() - reached; got < 10_000 {
		t.Errorf("time moved on by %d ms in 20 s, want half of that at least", got)
	}
}

// TestTimeRunsOnWhenOldMessagesTellOfTheClocks lets a node lead that has just got what was held up
// on its way. Time that stood still would have to be made up for, with timers that fire early.
func TestTimeRunsOnWhenOldMessagesTellOfTheClocks(t *testing.T) {
	now := time.UnixMilli(1_000_000)
	clock := func() time.Time { return now }
	voters := []fsm.NodeID{{1}, {2}}
	c := New(clock, clock, 0, slog.New(slog.DiscardHandler))
	c.Applied(fsm.Millis(now.UnixMilli()))
	now = now.Add(time.Second) // nobody leads
	for _, v := range voters {
		c.Sample(v, now.Add(-4*time.Second), 0)
	}
	c.Lead(voters, time.Time{})
	if off := int64(c.Now()) - now.UnixMilli(); off != 0 {
		t.Errorf("time is %d ms off", off)
	}
}

// TestAJumpOfTheClocksIsRefusedAfterAnIdleMinute has a cluster without work lose its leader when the
// clocks have jumped: the time since the last entry is known, and the jump is not part of it.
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
