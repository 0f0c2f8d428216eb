package cluster

import "time"

const (
	// crowd is the mean number of commands in an entry from which on entries are spaced. Below it,
	// whoever waited would wait for nobody.
	crowd = 4
	// plenty is the number of commands that wait for no more: these would save less than processors lose
	// that have nothing to do meanwhile.
	plenty = 32
	// maxSpacing bounds the time between two entries, however long a commit takes; it counts once
	// more for each entry that is under way.
	maxSpacing = 5 * time.Millisecond
	// spacingMemory is about how many entries the means are of.
	spacingMemory = 8
)

// spacing lets entries grow with the load. An entry costs the nodes as much as ten commands do, in
// syncs, messages and goroutines that wake. So while many callers are at work, the next entry waits
// until those that the last one has answered can be back: half a commit after its own.
type spacing struct {
	last     time.Time     // when the newest entry was made
	commands float64       // of an entry, in the mean
	commit   time.Duration // from making an entry to applying it, in the mean
	behind   bool          // timers or the agenda are left over, so entries have enough to do as they are
}

func (s *spacing) made(commands int, now time.Time) {
	s.last = now
	// One large entry does not make a crowd.
	s.commands += (float64(min(commands, 4*crowd)) - s.commands) / spacingMemory
}

func (s *spacing) applied(took time.Duration) {
	s.commit += (min(took, maxSpacing) - s.commit) / spacingMemory
}

// wait is how much longer an entry that has room for more should wait, with some under way.
func (s *spacing) wait(flying int, now time.Time) time.Duration {
	if s.commands < crowd || s.behind {
		return 0
	}
	return max(0, min(s.commit*3/2, maxSpacing)*time.Duration(1+flying)-now.Sub(s.last))
}
