package build

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// BuildInfo describes a build, or an application's workers without a build.
type BuildInfo struct {
	Name, Application string
	State             BuildState
	Percent           int  // its share of new executions
	Previous          bool // it was current before the current build
	// Drained means that its workers can stop. Only a promotion, a repair or a start that names it gives it work again.
	Drained bool
	// Served means that a worker holds one of its tasks, or has recently polled one of its queues.
	Served bool
	// Promoted and Polled are the most recent such times, or 0.
	Registered, Promoted, Polled types.Millis
	// Executions counts the open executions that depend on it. The other fields count the tasks in its queues.
	Executions, Ready, Delayed, Leased int
	// Unassigned is set for the current build. It counts the application's executions that no promoted build can run.
	Unassigned int
	Queues     []command.Queue
	Migrated   []string // see MigratedEntities
	Waker      command.BuildWaker
	// Recent counts the executions that began at or after RecentSince, which is the start of the most recent canary.
	Total, Recent state.BuildOutcomes
	RecentSince   types.Millis
}

// Describe implements View.Build.
func Describe(s *state.State, name string) (BuildInfo, *command.Rejection) {
	if _, rej := Find(s, name); rej != nil {
		return BuildInfo{}, rej
	}
	return DescribeWithQueues(s, name, QueuesByBuild(s)[name]), nil
}

// DescribeWithQueues is Describe for a registered build whose queues the caller has from QueuesByBuild.
func DescribeWithQueues(s *state.State, name string, queues []*state.Queue) BuildInfo {
	b, _ := s.Builds.Get(name)
	a, _ := s.Applications.Get(ApplicationOf(name))
	i := BuildInfo{
		Name: name, Application: ApplicationOf(name), Previous: name == a.Previous, Registered: b.Registered, Promoted: b.Promoted,
		Executions: CountExecutions(s, name), Waker: b.Waker, Total: b.Total, Recent: b.Recent, RecentSince: a.CanarySince,
	}
	for _, q := range queues {
		i.Ready, i.Delayed, i.Leased = i.Ready+int(q.Ready), i.Delayed+int(q.Delayed), i.Leased+int(q.Leased)
		i.Queues, i.Polled, i.Served = append(i.Queues, q.Name), max(i.Polled, q.Seen), i.Served || q.Leased > 0 || s.RecentlyPolled(q)
	}
	uncounted := command.IsNoBuild(name) && s.SweepsBuilds()
	i.Migrated = MigratedEntities(s, name)
	i.Drained = !IsPromoted(s, name) && !uncounted && i.Executions+i.Ready+i.Delayed+i.Leased+len(i.Migrated) == 0
	switch {
	case name == a.Current:
		i.State, i.Percent, i.Unassigned = BuildCurrent, command.FullShare-int(a.Percent), CountExecutions(s, command.Join(i.Application, "/", PendingID))
	case name == a.Canary:
		i.State, i.Percent = BuildCanary, int(a.Percent)
	case b.Promoted == 0 && !command.IsNoBuild(name):
		i.State = BuildRegistered
	case i.Drained:
		i.State = BuildDrained
	default:
		i.State = BuildDraining
	}
	return i
}

// QueuesByBuild groups the queues. NoBuild has the plain queues of the names that its application owns.
func QueuesByBuild(s *state.State) map[string][]*state.Queue {
	groups := map[string][]*state.Queue{}
	if !s.HasBuilds() {
		return groups
	}
	for _, q := range s.Queues.All() {
		if q.Build != "" {
			groups[q.Build] = append(groups[q.Build], q)
			continue
		}
		if app := cmp.Or(QueueOwner(s, string(q.Name)), s.ApplicationName(q.Owner)); s.Applications.Has(app) {
			groups[NoBuildOf(app)] = append(groups[NoBuildOf(app)], q)
		}
	}
	return groups
}

// Executions implements View.BuildExecutions.
func Executions(s *state.State, name string, after types.ExecID) iter.Seq[types.ExecID] {
	return func(yield func(types.ExecID) bool) {
		for k := range s.BuildWork.From(state.BuildWorkKey{Build: name, Exec: after}) {
			if k.Build != name || k.Exec != after && !yield(k.Exec) {
				return
			}
		}
	}
}

// CountExecutions counts the executions that depend on a build.
func CountExecutions(s *state.State, build string) int {
	return s.BuildWork.Rank(state.BuildWorkKey{Build: build, Exec: types.ExecID{Hi: math.MaxUint64, Lo: math.MaxUint64}}) - s.BuildWork.Rank(state.BuildWorkKey{Build: build})
}

// CountOutcome counts an execution that has ended. The recent counters omit executions that are older than the
// canary, because only the current build has such executions, and they are its slowest.
func CountOutcome(s *state.State, e *state.Execution) {
	if e.Build() == "" {
		return
	}
	a, _ := s.Applications.Get(ApplicationOf(e.Build()))
	begun := min(s.Now, max(e.Created, e.Options().BeginAt))
	Update(s, e.Build(), func(b *state.Build) {
		if addOutcome(&b.Total, e.Status, s.Now-begun); begun >= a.CanarySince {
			addOutcome(&b.Recent, e.Status, s.Now-begun)
		}
	})
	EndExplicitPin(s, e)
}

// ResetRecentOutcomes clears the recent outcome counters of all builds of an application.
func ResetRecentOutcomes(s *state.State, app string) {
	for _, name := range slices.Collect(Names(s, app)) {
		if b, _ := s.Builds.Get(name); b.Recent != (state.BuildOutcomes{}) {
			b.Recent = state.BuildOutcomes{}
			s.Builds.Put(name, b)
		}
	}
}

// BuildState is the role of a build in its application.
type BuildState uint8

// The states of a build.
const (
	BuildRegistered BuildState = 1 + iota // it was never promoted
	BuildCurrent
	BuildCanary
	BuildDraining // it is no longer promoted, and has open work
	BuildDrained
)

// String returns the state in lower case.
func (s BuildState) String() string {
	return [...]string{"", "registered", "current", "canary", "draining", "drained"}[s]
}

// addOutcome counts an execution that has ended.
func addOutcome(o *state.BuildOutcomes, status types.Status, duration types.Millis) {
	switch status {
	case types.Completed:
		o.Completed++
		o.Duration += duration
	case types.Terminated:
		o.Terminated++
	default:
		o.Failed++
	}
}
