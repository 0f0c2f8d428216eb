package deploy

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

const (
	// BuildRetention is the time after which a drained build without workers is deleted.
	BuildRetention types.Millis = 7 * 24 * collectionInterval
	// collectionInterval is the time between the searches for such builds.
	collectionInterval types.Millis = 3_600_000
)

// ItemCollectBuilds deletes unused builds. If Item.Done is 1, a collection of queues follows.
const ItemCollectBuilds state.ItemKind = 130

// DeleteBuild deletes a build that is drained and receives no new work.
func DeleteBuild(s *state.State, c *command.DeleteBuild) (command.Result, *command.Rejection) {
	s.Spend(s.Queues.Len() / state.TasksReadPerUnit)
	switch b, rej := build.Describe(s, c.Build); {
	case rej != nil:
		return command.Result{}, rej
	case build.IsPromoted(s, c.Build):
		return command.Result{}, command.Reject(command.Conflict, "build ", command.Quote(c.Build), " receives new work").Advise("; first run ", state.AdviseOnBuild("promote", "").Briefly(), " for another build, or for ",
			build.NoBuildOf(b.Application), " to return to workers without a build")
	case len(b.Migrated) > 0:
		return command.Result{}, command.Reject(command.Conflict, "build ", command.Quote(c.Build), " still runs ", b.Migrated[0]).
			Advise("; first run ", state.AdviseOnBuild("promote", "").Briefly(), " for a build with that state version")
	case !b.Drained:
		return command.Result{}, command.Reject(command.Conflict, "build ", command.Quote(c.Build), " has ", state.Plural(b.Executions, "open execution", "open executions"), " and ",
			state.Plural(b.Ready+b.Delayed+b.Leased, "open task", "open tasks")).
			Advise("; run ", state.AdviseOnBuild("wait", c.Build), " or ", state.AdviseOnBuild("drain", c.Build))
	}
	removeBuild(s, c.Build)
	for _, q := range build.QueuesWhere(s, func(q *state.Queue) bool { return q.Build == c.Build }) {
		dispatch.MarkQueueUsed(s, q)
	}
	return command.Result{}, nil
}

func removeBuild(s *state.State, name string) {
	s.Builds.Drop(name)
	for _, step := range build.CodeOf(s, name).Steps {
		s.StepRecords.Drop(state.StepKey{Step: step.Name, Declarer: name})
	}
	s.BuildCode.Drop(name)
	if a, _ := s.Applications.Get(build.ApplicationOf(name)); a.Previous == name {
		a.Previous = ""
		s.Applications.Put(build.ApplicationOf(name), a)
	}
	s.Out.BuildsChanged = true
}

// ScheduleBuildCollection starts a collection in the first entry of each interval. An idle cluster needs no timer.
func ScheduleBuildCollection(s *state.State) {
	begins := func(interval types.Millis) bool { return s.Now/interval != (s.Now-s.Scratch.Elapsed)/interval }
	if !begins(collectionInterval) {
		return
	}
	switch withQueues := begins(queueCollectionInterval) && s.Since(dispatch.QueuesAreCollected); {
	case s.HasBuilds() && withQueues:
		s.Push(state.Item{Kind: ItemCollectBuilds, Done: 1})
	case s.HasBuilds():
		s.Push(state.Item{Kind: ItemCollectBuilds})
	case withQueues:
		beginQueueCollection(s)
	}
}

// CollectBuilds deletes the builds that have been unused for BuildRetention, from i.Cursor on.
func CollectBuilds(s *state.State, i state.Item) (again bool) {
	queues := build.QueuesByBuild(s)
	for _, name := range slices.Collect(build.Names(s, "")) {
		if name <= i.Cursor || command.IsNoBuild(name) {
			continue
		}
		b, _ := s.Builds.Get(name)
		info := build.DescribeWithQueues(s, name, queues[name])
		if expired := s.Now-max(b.Active, info.Polled) >= BuildRetention; !info.Drained || info.Previous || expired && b.Promoted != 0 && hasBlockers(s, name) {
			build.Touch(s, name)
		} else if expired {
			removeBuild(s, name)
			removeQueuesWithBuild(s, queues[name])
		}
		if s.Spend(1); s.Scratch.Steps <= 0 {
			i.Cursor = name
			s.Push(i)
			return true
		}
	}
	if !s.Since(dispatch.QueuesAreCollected) {
		collectOrphanedQueues(s)
	} else if i.Done == 1 {
		beginQueueCollection(s)
	}
	collectApplications(s)
	return false
}

// removeQueuesWithBuild deletes the queues of a collected build before dispatch.QueuesAreCollected. Later versions keep
// a queue while it is paused, or while a finished task refers to it.
func removeQueuesWithBuild(s *state.State, queues []*state.Queue) {
	if s.Since(dispatch.QueuesAreCollected) {
		return
	}
	s.Spend(len(queues))
	for _, q := range queues {
		s.Queues.Remove(q)
	}
}

// hasBlockers reports whether other work needs code of a replaced build that the promoted builds have removed.
func hasBlockers(s *state.State, name string) bool {
	q := build.BlockerQuery{Next: build.Promoted(s, build.ApplicationOf(name))}
	if command.IsNoBuild(q.Next[0]) {
		return false
	}
	old, current := build.CodeOf(s, name), build.CodeOf(s, q.Next[0])
	for i := range old.Functions {
		if f := &old.Functions[i]; current.Function(f.Name, f.Version) == nil {
			q.Queues = append(q.Queues, def.FunctionQueue(f.Name, f.Version))
		}
	}
	for _, step := range old.Steps {
		_, kept := current.Step(step.Name)
		plain, exists := s.FindQueue(command.Queue(step.Name))
		if servedWithoutBuild := exists && s.RecentlyPolled(plain); !kept && !servedWithoutBuild {
			q.Queues = append(q.Queues, step.Name)
		}
	}
	found, rows := build.FindBlockers(s, q, build.MaxCollectionBlockerRows)
	s.Spend(rows / state.TasksReadPerUnit)
	return len(found) > 0
}

// collectOrphanedQueues deletes the unused queues whose builds are not registered, up to MaxSteps in one collection.
// It runs only before dispatch.QueuesAreCollected.
func collectOrphanedQueues(s *state.State) {
	orphaned := func(q *state.Queue) bool {
		return q.Build != "" && !s.Builds.Has(q.Build) && !q.HasTasks() && build.CountExecutions(s, q.Build) == 0
	}
	due := build.QueuesWhere(s, func(q *state.Queue) bool {
		return orphaned(q) != (q.Orphaned != 0) || q.Orphaned != 0 && s.Now-max(q.Orphaned, q.Seen) >= BuildRetention
	})
	for _, q := range due[:min(len(due), state.MaxSteps)] {
		switch s.Spend(1); {
		case !orphaned(q):
			s.Queues.Mut(q).Orphaned = 0
		case q.Orphaned == 0:
			s.Queues.Mut(q).Orphaned = s.Now
		default:
			s.Queues.Remove(q)
		}
	}
}

// collectApplications deletes the applications that have no build and no queue left.
func collectApplications(s *state.State) {
	used := map[string]bool{}
	for name := range s.BuildCode.All() {
		used[build.ApplicationOf(name)] = true
	}
	for _, q := range s.Queues.All() {
		used[build.ApplicationOf(q.Build)] = true
	}
	for _, name := range slices.Collect(build.Names(s, "")) {
		if app := build.ApplicationOf(name); !used[app] {
			s.Builds.Drop(name)
			s.Applications.Drop(app)
		}
	}
}
