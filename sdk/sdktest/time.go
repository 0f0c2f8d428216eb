package sdktest

import (
	"context"
	"time"

	"github.com/pawlhq/pawl/cmd/pawl/server"
)

const (
	// still is at how many looks in a row nothing may have been applied for workers to
	// count as done with what a step gave them: 250 ms, and longer on a busy machine,
	// which slows looks and workers alike. stirring bounds the wait for that in one step.
	still    = 80
	stirring = 5 * time.Second
)

// state is what a node knows of timers and tasks.
type state struct {
	index  uint64
	time   time.Duration // cluster time since the epoch
	due    time.Duration // of the next timer, 0 for none
	more   bool          // background work is left, or a timer is overdue
	leased int
	ready  int
}

func lookAt(n *server.Node) state {
	v := n.View()
	s := state{
		index: v.Index(), more: v.More(),
		time: time.Duration(v.Time()) * time.Millisecond, due: time.Duration(v.NextDue()) * time.Millisecond,
	}
	for q := range v.Queues() {
		s.leased += q.Leased
		if !q.Paused {
			s.ready += q.Ready
		}
	}
	return s
}

// newest is the state of the node that has applied the most.
func (c *Cluster) newest() state {
	if n := c.inner.Newest(); n != nil {
		return lookAt(n)
	}
	return state{}
}

// Advance moves cluster time forward by d. It steps from one timer to the next, so each timer
// fires in order and at its due time. All of them have been applied when Advance returns. A leader
// change only delays it.
//
// Before the first step, and after each step that fired a timer, Advance gives workers time to
// respond. It continues when no task is ready or leased, or after 250 ms without a change. A task
// can therefore be retried several times within d if its handler returns promptly. Advance does
// not wait for a handler that blocks.
//
// Skipped time does not expire the short lease of a connected worker. It counts against the task type's
// timeouts, and against the short leases of a worker that has disconnected.
func (c *Cluster) Advance(d time.Duration) {
	c.t.Helper()
	c.tick() // what was just started is seen
	c.rest()
	s := c.tick()
	target := s.time + d
	leases := c.newLeaseKeeper(target)
	for s.more || s.time < target {
		if leases.postpone() {
			s = c.tick()
		}
		fires := s.due > 0 && s.due <= target
		next := target
		if fires {
			next = s.due
		}
		c.inner.Jump(next - s.time)
		reached := c.tick()
		if fires && reached.time >= next {
			c.rest()
			reached = c.tick()
		}
		s = reached
	}
}

// tick has an entry made that changes nothing but the time, and gives a state that
// includes it. So it tells cluster time, and that a leader is at work.
func (c *Cluster) tick() state {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if _, err := c.inner.Tick(ctx, c.Client); err != nil {
		c.t.Fatalf("sdktest: %v", err)
	}
	return c.newest()
}

// rest waits until workers are done with what they were given.
func (c *Cluster) rest() {
	last, same := c.newest(), 0
	for end := time.Now().Add(stirring); same < still && time.Now().Before(end); {
		if last.leased+last.ready == 0 && !last.more {
			return
		}
		pause(look)
		if s := c.newest(); s.index != last.index {
			last, same = s, 0
		} else {
			same++
		}
	}
}

func pause(d time.Duration) { <-time.After(d) }
