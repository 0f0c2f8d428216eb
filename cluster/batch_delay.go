package cluster

import "time"

const (
	// minDelayedBatch is the average number of commands per entry at which delays start. Below it, a delay would
	// rarely collect more commands.
	minDelayedBatch = 4
	// fullBatch is the number of queued commands that are proposed without delay. Waiting for more would leave
	// CPUs idle for little gain.
	fullBatch = 32
	// maxBatchDelay bounds the time between two entries, regardless of the commit latency. Each entry in flight
	// adds the same time again.
	maxBatchDelay = 5 * time.Millisecond
	// averageWindow is the approximate number of entries that the moving averages cover.
	averageWindow = 8
)

// batchDelay makes batches grow with the load. An entry costs as much as ten commands in syncs, messages and
// goroutine wake-ups. Under load, the next entry therefore waits half a commit latency after the previous
// commit, which lets the clients of that entry send their next commands. With 64 executions in flight,
// a cluster without the delay makes about 50% more fsyncs and uses 7 to 19% more CPU for each step.
type batchDelay struct {
	last     time.Time     // when the newest entry was made
	commands float64       // moving average per entry
	commit   time.Duration // moving average of the time from creating an entry to applying it
	behind   bool          // timers or background work are pending, so entries are not delayed
}

func (s *batchDelay) made(commands int, now time.Time) {
	s.last = now
	// The cap keeps a single large entry from starting delays.
	s.commands += (float64(min(commands, 4*minDelayedBatch)) - s.commands) / averageWindow
}

func (s *batchDelay) applied(took time.Duration) {
	s.commit += (min(took, maxBatchDelay) - s.commit) / averageWindow
}

// wait returns the remaining delay for an entry that is not full, given the number of entries in flight.
func (s *batchDelay) wait(flying int, now time.Time) time.Duration {
	if s.commands < minDelayedBatch || s.behind {
		return 0
	}
	return max(0, min(s.commit*3/2, maxBatchDelay)*time.Duration(1+flying)-now.Sub(s.last))
}
