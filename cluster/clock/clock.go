// Package clock computes cluster time, which the leader writes into each log entry and which never
// decreases. Package cluster feeds it with applied entries and with the wall clocks of the voters.
package clock

import (
	"log/slog"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

const (
	// slewAhead and slewBehind bound the rate of cluster time, relative to real time, while it converges on the
	// voters' clocks. Timers therefore fire at most slightly early, and time never stops.
	slewAhead  = 1.01
	slewBehind = 0.5
	// slewOver is the period over which an offset is corrected, within those bounds.
	slewOver = 10 * time.Second
	// bigStep is the largest forward step that a new leader accepts if its monotonic clock contradicts the step.
	bigStep = time.Minute
	// maxSamples bounds the samples of one peer's clock. A peer sends that many in sampleLife.
	maxSamples = 10
	// sampleLife is how long a sample of a peer's clock stays valid.
	sampleLife = 10 * time.Second
	// noise is the offset from the voters' clocks below which no correction is made. Speeding up for such an
	// offset would make timers fire early.
	noise = 50 * time.Millisecond
	// clockWarn is the clock skew between this node and its peers above which a warning is logged.
	clockWarn = 250 * time.Millisecond
)

// Clock provides cluster time. On the leader, it follows the monotonic clock and slews towards the median of the
// voters' wall clocks. On other nodes, it advances from the last applied entry. All methods may be called from any
// goroutine and never block.
type Clock struct {
	now, wall func() time.Time
	log       *slog.Logger
	started   time.Time

	mu      sync.Mutex
	base    fsm.Millis // cluster time at the instant at
	at      time.Time
	rate    float64
	leading bool
	last    fsm.Millis // the last time stamped into an entry
	state   fsm.Millis // State's time
	stateAt time.Time
	ahead   time.Duration           // how far this node's wall clock is ahead of the voters' median
	refused bool                    // a big step was rejected; an operator may accept it
	samples map[fsm.NodeID][]sample // newest last, at most maxSamples of each peer
}

// sample is a peer's wall clock time at one instant of this node's monotonic clock.
type sample struct {
	wall time.Time
	at   time.Time
}

// New returns a Clock that starts at the time of State. now reads the monotonic clock, and wall the wall clock.
func New(now, wall func() time.Time, state fsm.Millis, log *slog.Logger) *Clock {
	t := now()
	return &Clock{
		now: now, wall: wall, log: log, started: t, base: state, at: t, rate: 1,
		state: state, samples: map[fsm.NodeID][]sample{},
	}
}

// Monotonic returns the time of this node's monotonic clock.
func (c *Clock) Monotonic() time.Time { return c.now() }

// Wall returns the time of this node's wall clock.
func (c *Clock) Wall() time.Time { return c.wall() }

// Now returns cluster time.
func (c *Clock) Now() fsm.Millis {
	c.mu.Lock()
	defer c.mu.Unlock()
	return max(c.readLocked(c.now()), c.last, c.state)
}

// Present returns cluster time for readers. A follower counts from the moment when it applied the last entry.
// After a restart in an idle cluster that entry may be old, so a follower also uses the wall clocks of its peers.
func (c *Clock) Present() fsm.Millis {
	at := c.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leading {
		return at
	}
	return max(at, c.agreedLocked(c.now(), slices.Collect(maps.Keys(c.samples))))
}

func (c *Clock) readLocked(now time.Time) fsm.Millis {
	elapsed := max(0, now.Sub(c.at))
	return c.base + fsm.Millis(float64(elapsed)*c.rate/float64(time.Millisecond))
}

// Stamp returns the time for a new entry. It is never lower than that of an earlier entry.
func (c *Clock) Stamp() fsm.Millis {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last = max(c.readLocked(c.now()), c.last, c.state)
	return c.last
}

// Applied records the time of State after an entry was applied.
func (c *Clock) Applied(t fsm.Millis) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.now()
	c.state, c.stateAt = t, now
	switch {
	case !c.leading:
		c.base, c.at, c.rate = t, now, 1
	case t > c.readLocked(now): // an entry from before the restart is ahead of the clocks
		c.base, c.at = t, now
	}
}

// Sample records the wall clock time that a peer reported. rtt is the round-trip time of the request.
func (c *Clock) Sample(from fsm.NodeID, wall time.Time, rtt time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := append(c.samples[from], sample{wall.Add(rtt / 2), c.now()})
	c.samples[from] = all[max(0, len(all)-maxSamples):]
}

// clocksLocked returns the wall clock times of this node and of the voters with recent samples. For each voter it
// uses the sample that is furthest ahead, because a message can be delayed but never arrives early. A clock that
// lags by less than a plausible message delay counts as equal to the local clock.
func (c *Clock) clocksLocked(now time.Time, voters []fsm.NodeID) []int64 {
	own := c.wall().UnixMilli()
	out := []int64{own}
	for _, v := range voters {
		shown := int64(math.MinInt64)
		for _, s := range c.samples[v] {
			if now.Sub(s.at) < sampleLife {
				shown = max(shown, s.wall.Add(now.Sub(s.at)).UnixMilli())
			}
		}
		switch {
		case shown == math.MinInt64: // no recent sample
		case shown < own && own-shown < clockWarn.Milliseconds():
			out = append(out, own)
		default:
			out = append(out, shown)
		}
	}
	return out
}

// agreedLocked returns the median wall clock time of the voters with recent samples. For an even number it returns
// the lower median, because cluster time cannot go back after one node has advanced it wrongly.
func (c *Clock) agreedLocked(now time.Time, voters []fsm.NodeID) fsm.Millis {
	all := c.clocksLocked(now, voters)
	slices.Sort(all)
	return fsm.Millis(all[(len(all)-1)/2])
}

// Known returns the number of voters whose clocks are known, including this node.
func (c *Clock) Known(voters []fsm.NodeID) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.clocksLocked(c.now(), voters))
}

// Lead begins a term, and may step the time forward once. It returns the estimated time without a leader, at most
// fsm.MaxGap. The estimate is the time since the last entry or, if that is shorter, since the last contact with a
// leader, because an idle cluster has no entries. It is 0 only if no entry is known. It is too high on a node that
// has not replayed its log yet, so the state machine limits it to the time since the previous entry.
func (c *Clock) Lead(voters []fsm.NodeID, heard time.Time) (gap fsm.Millis) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.now()
	agreed := c.agreedLocked(now, voters)
	t := max(c.state, c.last)
	step := time.Duration(agreed-t) * time.Millisecond
	knows := !c.stateAt.IsZero() && now.Sub(c.started) > step && now.Sub(c.stateAt) < step/2
	c.refused = false
	switch {
	case step <= 0:
	case step > bigStep && knows:
		c.refused = true
		c.log.Error("clocks jumped ahead of cluster time: the jump was rejected", "step", step)
	default:
		t = agreed
	}
	if !c.stateAt.IsZero() { // time has passed since the last entry, regardless of the wall clocks
		t = max(t, c.state+fsm.Millis(now.Sub(c.stateAt).Milliseconds()))
	}
	c.base, c.at, c.rate, c.leading = t, now, 1, true
	if c.state == 0 {
		return 0
	}
	gap = min(fsm.MaxGap, t-c.state)
	if !heard.IsZero() {
		gap = min(gap, fsm.Millis(time.Since(heard).Milliseconds()))
	}
	return max(1, gap)
}

// Resign ends a term.
func (c *Clock) Resign() {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.now()
	c.base, c.at, c.rate, c.leading = max(c.readLocked(now), c.state), now, 1, false
}

// Slew adjusts the rate of cluster time so that it converges on the voters' clocks. Call it about once per second.
func (c *Clock) Slew(voters []fsm.NodeID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.now()
	agreed := c.agreedLocked(now, voters)
	d := c.wall().UnixMilli() - int64(agreed)
	c.ahead = time.Duration(d) * time.Millisecond
	if d > clockWarn.Milliseconds() || -d > clockWarn.Milliseconds() {
		c.log.Warn("clock skew detected between this node and its peers", "millis", d)
	}
	if !c.leading {
		return
	}
	c.base, c.at = c.readLocked(now), now
	away := float64(agreed - c.base)
	if math.Abs(away) < float64(noise.Milliseconds()) {
		away = 0
	}
	c.rate = min(slewAhead, max(slewBehind, 1+away/float64(slewOver.Milliseconds())))
}

// Offset returns how far this node's clock was ahead of the voters' clocks at the last Slew.
func (c *Clock) Offset() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ahead
}

// Accept applies the step that was rejected when this node became the leader.
func (c *Clock) Accept(voters []fsm.NodeID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now := c.now(); c.refused && c.leading {
		c.base, c.at, c.refused = max(c.readLocked(now), c.agreedLocked(now, voters)), now, false
	}
}
