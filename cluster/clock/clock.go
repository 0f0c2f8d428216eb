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
	// slewAhead and slewBehind bound how much faster and slower than real time
	// cluster time runs to meet the clocks of the voters: timers are hardly early,
	// and time never stands still.
	slewAhead  = 1.01
	slewBehind = 0.5
	// slewOver is the time in which a difference is to be gone, bounds permitting.
	slewOver = 10 * time.Second
	// bigStep is the step that a node which knows better refuses to take.
	bigStep = time.Minute
	// maxSamples bounds what is kept of a peer's clock: what it tells in sampleLife.
	maxSamples = 10
	// sampleLife is how long a peer's clock is taken to be known.
	sampleLife = 10 * time.Second
	// noise is a difference from the voters' clocks that is left alone: time that ran faster for it
	// would let timers fire early.
	noise = 50 * time.Millisecond
	// clockWarn is the difference of a node's own clock from the others' that is told.
	clockWarn = 250 * time.Millisecond
)

// Clock tells cluster time. While this node leads it runs by the monotonic clock and is
// drawn towards the median of the voters' wall clocks; otherwise it runs on from the
// last applied entry. All methods may be called from any goroutine and never wait.
type Clock struct {
	now, wall func() time.Time
	log       *slog.Logger
	started   time.Time

	mu      sync.Mutex
	base    fsm.Millis // cluster time at
	at      time.Time
	rate    float64
	leading bool
	last    fsm.Millis // the last time stamped into an entry
	state   fsm.Millis // State's time
	stateAt time.Time
	ahead   time.Duration           // of this node's clock, before what the voters' show
	refused bool                    // a big step was refused; a person may accept it
	samples map[fsm.NodeID][]sample // newest last, at most maxSamples of each peer
}

// Sample is what a peer's wall clock showed at a moment of this node's clock.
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

// Now is cluster time.
func (c *Clock) Now() fsm.Millis {
	c.mu.Lock()
	defer c.mu.Unlock()
	return max(c.readLocked(c.now()), c.last, c.state)
}

// Present is cluster time for readers. A follower counts from when it applied the last entry, which
// after its start in an idle cluster may be an old one: it then goes by the clocks that it hears of.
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

// Stamp gives the time of an entry: never below that of an earlier one.
func (c *Clock) Stamp() fsm.Millis {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last = max(c.readLocked(c.now()), c.last, c.state)
	return c.last
}

// Applied notes State's time.
func (c *Clock) Applied(t fsm.Millis) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.now()
	c.state, c.stateAt = t, now
	switch {
	case !c.leading:
		c.base, c.at, c.rate = t, now, 1
	case t > c.readLocked(now): // from the log that a start found, and ahead of the clocks
		c.base, c.at = t, now
	}
}

// Sample notes what a peer said its wall clock shows, rtt after it was asked.
func (c *Clock) Sample(from fsm.NodeID, wall time.Time, rtt time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := append(c.samples[from], sample{wall.Add(rtt / 2), c.now()})
	c.samples[from] = all[max(0, len(all)-maxSamples):]
}

// clocksLocked gives what the clocks show of this node and of the voters heard lately. Of what a
// voter has told the furthest counts: a message may have been long on its way, but none comes before
// it was sent. A clock that is behind by less than a message may take is taken to show the same.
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
		case shown == math.MinInt64: // it was not heard
		case shown < own && own-shown < clockWarn.Milliseconds():
			out = append(out, own)
		default:
			out = append(out, shown)
		}
	}
	return out
}

// agreedLocked is the median of the wall clocks of the voters heard lately; of an even
// number the lower of the two in the middle, since time that went ahead on one node's
// word cannot be taken back.
func (c *Clock) agreedLocked(now time.Time, voters []fsm.NodeID) fsm.Millis {
	all := c.clocksLocked(now, voters)
	slices.Sort(all)
	return fsm.Millis(all[(len(all)-1)/2])
}

// Known counts the voters whose clocks are known, this node's among them.
func (c *Clock) Known(voters []fsm.NodeID) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.clocksLocked(c.now(), voters))
}

// Lead begins a term. It may step the time forward, once, and gives how long nobody led
// as far as this node can tell, at most fsm.MaxGap: since the last entry, but not longer
// than since a leader was heard, as an idle cluster has no entries.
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
	if !c.stateAt.IsZero() { // it has run on since, whatever the clocks show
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
	return max(0, gap)
}

// Resign ends a term.
func (c *Clock) Resign() {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.now()
	c.base, c.at, c.rate, c.leading = max(c.readLocked(now), c.state), now, 1, false
}

// Steer draws cluster time towards the voters' clocks. It is called about every second.
func (c *Clock) Steer(voters []fsm.NodeID) {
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

// Offset is how far this node's clock was ahead of the voters' when they were compared last.
func (c *Clock) Offset() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ahead
}

// Accept takes the step that was refused when this node began to lead.
func (c *Clock) Accept(voters []fsm.NodeID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now := c.now(); c.refused && c.leading {
		c.base, c.at, c.refused = max(c.readLocked(now), c.agreedLocked(now, voters)), now, false
	}
}
