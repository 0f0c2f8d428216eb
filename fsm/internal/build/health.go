package build

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// maxHealthRows limits the rows that Health reads, because the console and the metrics call it every few seconds.
const maxHealthRows = 100_000

// OpenCounts counts the open executions of a build.
type OpenCounts struct {
	Open    int // includes Stalled and Parked
	Stalled int // excludes Parked
	Parked  int // executions with at least one parked call
}

// BuildHealth describes the open executions of a build. BuildInfo describes the finished ones.
type BuildHealth struct {
	// Recent covers the same period as BuildInfo.Recent.
	Total, Recent OpenCounts
	// Truncated means that Stalled and Parked are lower bounds, because only the newest executions were read.
	Truncated bool
}

// Health implements View.BuildHealth.
func Health(s *state.State, name string) BuildHealth {
	var h BuildHealth
	first := firstRecentID(s, name)
	h.Total.Open = CountExecutions(s, name)
	h.Recent.Open = s.BuildWork.Rank(state.BuildWorkKey{Build: name, Exec: state.NewestExec}) - s.BuildWork.Rank(state.BuildWorkKey{Build: name, Exec: first})
	rows, previous := 0, types.ExecID{}
	for id := range stallCandidates(s, name, h.Total.Open) {
		if rows++; rows > maxHealthRows {
			h.Truncated = true
			break
		}
		if id == previous { // An execution can have several stalled tasks.
			continue
		}
		previous = id
		e, ok := s.Executions.Get(id)
		if !ok || e.Build() != name {
			continue
		}
		if _, stalled := s.StalledTask(e); stalled {
			parked := s.ParkedCallCount(e) > 0
			if h.Total.addStall(parked); id.Compare(first) >= 0 {
				h.Recent.addStall(parked)
			}
		}
	}
	return h
}

func (c *OpenCounts) addStall(parked bool) {
	if parked {
		c.Parked++
	} else {
		c.Stalled++
	}
}

// firstRecentID returns the lowest id that counts as recent for a build. The backlog of the current and the previous
// build is not recent, because it would hide a worse canary. All executions of a canary are recent, including the old
// ones that have moved to it for a new round.
func firstRecentID(s *state.State, name string) types.ExecID {
	a, _ := s.Applications.Get(ApplicationOf(name))
	if name == a.Canary || name != a.Current && name != a.Previous {
		return types.ExecID{}
	}
	first := state.NewestExec
	boundary := state.TimeKey{Created: a.CanarySince - 1, Exec: state.NewestExec} // ByTime has the newest execution first.
	for k := range s.ByTime.Before(boundary) {
		first = k.Exec
		break
	}
	// A restarted execution has a new creation time and an old id, so the other neighbour of the boundary is checked too.
	for k := range s.ByTime.From(boundary) {
		if k.Exec.Compare(first) > 0 {
			first = types.ExecID{Hi: k.Exec.Hi, Lo: k.Exec.Lo + 1}
		}
		break
	}
	return first
}

// stallCandidates returns a superset of the stalled executions of a build, newest first. It reads the smaller of two
// indexes: the stalled tasks of the cluster, or the open executions of the build.
func stallCandidates(s *state.State, name string, open int) iter.Seq[types.ExecID] {
	return func(yield func(types.ExecID) bool) {
		if s.Stalled.Len() < open {
			for task := range s.Stalled.Backward() {
				if !yield(task.Exec) {
					return
				}
			}
			return
		}
		for k := range s.BuildWork.Before(state.BuildWorkKey{Build: name, Exec: state.NewestExec}) {
			if k.Build != name || !yield(k.Exec) {
				return
			}
		}
	}
}
