package sim

import (
	"slices"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

// clock models a node's cluster time by the rules of package cluster. A leader advances at its own rate, and slews
// towards the median of the wall clocks.
type clock struct {
	n       *node
	base    fsm.Millis
	at      time.Duration
	rate    float64
	leading bool
	last    fsm.Millis // last time stamped into an entry
	state   fsm.Millis
	stateAt time.Duration
}

// noise is the clock difference below which no correction is made.
const noise fsm.Millis = 50

func newClock(n *node) clock {
	return clock{n: n, base: n.state.Now(), at: n.w.now, rate: 1, state: n.state.Now(), stateAt: n.w.now}
}

// Now returns the cluster time.
func (c *clock) Now() fsm.Millis { return max(c.read(), c.last, c.state) }

func (c *clock) read() fsm.Millis {
	return c.base + fsm.Millis(float64(c.n.w.now-c.at)*c.rate/float64(time.Millisecond))
}

func (c *clock) stamp() fsm.Millis {
	c.last = c.Now()
	return c.last
}

func (c *clock) applied(t fsm.Millis) {
	c.state, c.stateAt = t, c.n.w.now
	switch {
	case !c.leading:
		c.base, c.at, c.rate = t, c.n.w.now, 1
	case t > c.read():
		c.base, c.at = t, c.n.w.now
	}
}

// agreed returns the median of the wall clocks of this node and the nodes that it can reach.
func (c *clock) agreed() fsm.Millis {
	w := c.n.w
	all := []fsm.Millis{w.wall(c.n.at)}
	for i := range w.nodes {
		if i != c.n.at && w.reaches(c.n.at, i) {
			all = append(all, w.wall(i))
		}
	}
	slices.Sort(all)
	return all[(len(all)-1)/2]
}

// lead starts a term and returns how long there was no leader.
func (c *clock) lead() (gap fsm.Millis) {
	const bigStep = 60_000
	agreed, t, since := c.agreed(), max(c.state, c.last), millis(c.n.w.now-c.stateAt)
	switch step := agreed - t; {
	case step <= 0:
	case step > bigStep && c.state > 0 && since < step/2: // a clock has jumped
		t += since
	case c.state > 0 && agreed-c.state-since < noise:
		t = max(t, c.state+since)
	default:
		t = agreed
	}
	c.base, c.at, c.rate, c.leading = t, c.n.w.now, 1, true
	if c.state == 0 {
		return 0
	}
	gap = min(fsm.MaxGap, t-c.state)
	if c.n.contact > 0 { // a leader was heard since this boot
		gap = min(gap, millis(c.n.w.now-c.n.contact))
	}
	return max(0, gap)
}

func (c *clock) resign() {
	c.base, c.at, c.rate, c.leading = max(c.read(), c.state), c.n.w.now, 1, false
}

// steer slews cluster time towards the wall clocks.
func (c *clock) steer() {
	if c.leading {
		c.base, c.at = c.read(), c.n.w.now
		away := c.agreed() - c.base
		if -noise < away && away < noise {
			away = 0
		}
		c.rate = min(1.05, max(0.5, 1+float64(away)/10_000))
	}
}

// wall returns a node's wall clock time, including jumps and drift.
func (w *world) wall(at int) fsm.Millis {
	off := fsm.Millis(0)
	drift := 0.0
	for _, f := range w.sc.faults {
		if f.node != at || time.Duration(f.at)*time.Millisecond > w.now {
			continue
		}
		switch f.what {
		case "jump":
			off += fsm.Millis(f.to)
		case "drift":
			drift += float64(f.to) / 1e6 * float64(w.now-time.Duration(f.at)*time.Millisecond)
		}
	}
	return epoch + millis(w.now) + off + fsm.Millis(drift/float64(time.Millisecond))
}
