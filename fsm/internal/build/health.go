package build

import (
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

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
}

// Health implements View.BuildHealth.
func Health(s *state.State, name string) BuildHealth {
	var h BuildHealth
	first := firstRecentID(s, name)
	h.Total.Open = CountExecutions(s, name)
	h.Recent.Open = s.BuildWork.Rank(state.BuildWorkKey{Build: name, Exec: state.NewestExec}) - s.BuildWork.Rank(state.BuildWorkKey{Build: name, Exec: first})
	since := state.FirstTime
	if a, _ := s.Applications.Get(ApplicationOf(name)); !first.IsZero() {
		since = a.CanarySince
	}
	for g, n := range s.StallIndex.Groups() {
		if g.Build == name {
			h.Total.addStalls(g, n)
			h.Recent.addStalls(g, s.StallIndex.Count(g, since, state.LastTime))
		}
	}
	return h
}

func (c *OpenCounts) addStalls(g *state.StallGroup, n int) {
	if g.ParkedCalls > 0 {
		c.Parked += n
	} else {
		c.Stalled += n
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
