package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

const (
	// BuildRetention is the time after which a drained build without workers is deleted.
	BuildRetention Millis = 7 * 24 * collectionInterval
	// collectionInterval is the time between the searches for such builds.
	collectionInterval Millis = 3_600_000
)

// itemCollectBuilds deletes unused builds and their queues.
const itemCollectBuilds itemKind = 130

// DeleteBuild deletes a drained build. Its queues remain for BuildRetention, so that finished tasks are archived with their names.
type DeleteBuild struct{ Build string }

func (c *DeleteBuild) auditTarget() string { return c.Build }

func (c *DeleteBuild) fields(f *store.Codec) { store.Str(f, 1, &c.Build) }

func (c *DeleteBuild) validate() *Rejection { return checkWorkerBuild(c.Build) }

func (s *State) doDeleteBuild(c *DeleteBuild) (Result, *Rejection) {
	s.spend(s.queues.Len() / tasksReadPerUnit)
	switch b, rej := s.describeBuild(c.Build); {
	case rej != nil:
		return Result{}, rej
	case s.isPromoted(c.Build):
		return Result{}, reject(Conflict, "build ", quote(c.Build), " receives new work; first run `pawl build promote` for another build, or for ",
			noBuildOf(b.Application), " to return to workers without a build")
	case !b.Drained:
		return Result{}, reject(Conflict, "build ", quote(c.Build), " has ", plural(b.Executions, "open execution", "open executions"), " and ",
			plural(b.Ready+b.Delayed+b.Leased, "open task", "open tasks"), "; run `pawl build wait ", c.Build, "` or `pawl build drain ", c.Build, "`")
	}
	s.removeBuild(c.Build)
	return Result{}, nil
}

func (s *State) removeBuild(name string) {
	s.builds.Drop(name)
	s.buildCode.Drop(name)
	if a, _ := s.applications.Get(ApplicationOf(name)); a.previous == name {
		a.previous = ""
		s.applications.Put(ApplicationOf(name), a)
	}
	s.out.BuildsChanged = true
}

// scheduleBuildCollection starts a collection in the first entry of each interval. An idle cluster needs no timer.
func (s *State) scheduleBuildCollection() {
	if s.hasBuilds() && s.now/collectionInterval != (s.now-s.scratch.elapsed)/collectionInterval {
		s.push(item{kind: itemCollectBuilds})
	}
}

// collectBuilds deletes the builds that have been unused for BuildRetention, from i.cursor on.
func (s *State) collectBuilds(i item) (again bool) {
	queues := s.queuesByBuild()
	for _, name := range slices.Collect(s.buildsOf("")) {
		if name <= i.cursor || isNoBuild(name) {
			continue
		}
		b, _ := s.builds.Get(name)
		info := s.buildInfo(name, queues[name])
		if expired := s.now-max(b.active, info.Polled) >= BuildRetention; !info.Drained || info.Previous || expired && b.promoted != 0 && s.hasBlockers(name) {
			s.touchBuild(name)
		} else if expired {
			s.removeBuild(name)
			s.spend(len(queues[name]))
			for _, q := range queues[name] {
				s.queues.Remove(q)
			}
		}
		if s.spend(1); s.scratch.steps <= 0 {
			i.cursor = name
			s.push(i)
			return true
		}
	}
	s.collectOrphanedQueues()
	s.collectApplications()
	return false
}

// hasBlockers reports whether other work needs code of a replaced build that the promoted builds have removed.
func (s *State) hasBlockers(name string) bool {
	q := BlockerQuery{Next: s.promotedBuilds(ApplicationOf(name))}
	if isNoBuild(q.Next[0]) {
		return false
	}
	old, current := s.codeOf(name), s.codeOf(q.Next[0])
	for i := range old.functions {
		if f := &old.functions[i]; current.function(f.Name, f.Version) == nil {
			q.Queues = append(q.Queues, def.FunctionQueue(f.Name, f.Version))
		}
	}
	for _, step := range old.steps {
		_, kept := current.step(step.name)
		plain, exists := s.findQueue(Queue(step.name))
		if servedWithoutBuild := exists && s.recentlyPolled(plain); !kept && !servedWithoutBuild {
			q.Queues = append(q.Queues, step.name)
		}
	}
	found, rows := s.findBlockers(q, maxCollectionBlockerRows)
	s.spend(rows / tasksReadPerUnit)
	return len(found) > 0
}

// collectOrphanedQueues deletes the unused queues whose builds are not registered, up to MaxSteps in one collection.
func (s *State) collectOrphanedQueues() {
	orphaned := func(q *queue) bool {
		return q.build != "" && !s.builds.Has(q.build) && !q.hasTasks() && s.openExecutionsOf(q.build) == 0
	}
	due := s.queuesWhere(func(q *queue) bool {
		return orphaned(q) != (q.orphaned != 0) || q.orphaned != 0 && s.now-max(q.orphaned, q.seen) >= BuildRetention
	})
	for _, q := range due[:min(len(due), MaxSteps)] {
		switch s.spend(1); {
		case !orphaned(q):
			s.queues.Mut(q).orphaned = 0
		case q.orphaned == 0:
			s.queues.Mut(q).orphaned = s.now
		default:
			s.queues.Remove(q)
		}
	}
}

// collectApplications deletes the applications that have no build and no queue left.
func (s *State) collectApplications() {
	used := map[string]bool{}
	for name := range s.buildCode.All() {
		used[ApplicationOf(name)] = true
	}
	for _, q := range s.queues.All() {
		used[ApplicationOf(q.build)] = true
	}
	for _, name := range slices.Collect(s.buildsOf("")) {
		if app := ApplicationOf(name); !used[app] {
			s.builds.Drop(name)
			s.applications.Drop(app)
		}
	}
}
