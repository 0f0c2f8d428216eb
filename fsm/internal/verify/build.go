package verify

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// verifyPin checks that the builds of an execution count it, and that its function waits only for its own build.
func verifyPin(s *state.State, e *state.Execution) error {
	for _, build := range e.UsedBuilds() {
		if s.BuildWork.Has(state.BuildWorkKey{Build: build, Exec: e.ID}) != e.NeedsWorkers() {
			return state.InvariantError("build ", build, " counts it incorrectly")
		}
	}
	if e.Build() == "" || e.Function == nil || e.Sweep != state.SweepNone || len(e.Domains) > 0 {
		return nil
	}
	if fn, ok := s.FunctionTask(e); ok && fn.Place == state.PlaceReady && fn.Job == state.JobNone {
		if q, _ := s.Queues.Get(fn.Queue); q.Build != e.Build() && (q.Build != "" || !command.IsNoBuild(e.Build())) {
			return state.InvariantError("has build ", e.Build(), ", but waits in queue ", string(q.Name))
		}
	}
	return nil
}

// verifyBuilds checks the references between the tables of builds, and the pauses of their queues.
func verifyBuilds(s *state.State) error {
	for k := range s.BuildWork.All() {
		if e, ok := s.Executions.Get(k.Exec); !ok || !slices.Contains(e.UsedBuilds(), k.Build) {
			return state.InvariantError("build ", k.Build, ": counts execution ", k.Exec.String(), ", which does not use it")
		}
	}
	for name, a := range s.Applications.All() {
		if !s.Builds.Has(a.Current) || a.Canary == a.Current || s.Builds.Has(a.Canary) != (a.Percent > 0) || a.Previous != "" && !s.Builds.Has(a.Previous) {
			return state.InvariantError("application ", name, ": has invalid shares, or refers to a missing build")
		}
	}
	for name := range s.Builds.All() {
		if !s.Applications.Has(build.ApplicationOf(name)) || s.BuildCode.Has(name) == command.IsNoBuild(name) {
			return state.InvariantError("build ", name, ": lacks its application or its declarations")
		}
	}
	for n, o := range s.Owners.All() {
		if !s.Applications.Has(o.Application) || o.Baseline == nil && !build.PromotedBuildHas(s, o.Application, n) {
			return state.InvariantError(n.Kind(), " ", n.Name, ": no promoted build of its owner declares it")
		}
	}
	for id, p := range s.Programs.All() {
		if id != p.ID() || p.First > p.Last {
			return state.InvariantError("program of worker ", p.Worker, ": has a wrong key, or was seen before it was added")
		}
	}
	for n, d := range s.Declarers.All() {
		apps := slices.Concat(d.Private, d.Shared)
		isUnknown := func(app string) bool { return !s.IsNamedApplication(app) }
		if len(apps) == 0 || slices.ContainsFunc(apps, isUnknown) || d.Owner != "" && isUnknown(d.Owner) {
			return state.InvariantError(n.Kind(), " ", n.Name, ": has no declarer, or refers to a missing application")
		}
	}
	return verifyBuildQueues(s)
}

func verifyBuildQueues(s *state.State) error {
	paused := map[command.Queue]bool{}
	for _, q := range build.QueuesWhere(s, func(q *state.Queue) bool { return q.Paused && !q.PausedWithAll }) {
		paused[q.Name] = true
	}
	for _, q := range s.Queues.All() {
		if prefix := q.Name.BuildPrefix(); q.Build != prefix && (q.Build != "" || s.BuildCode.Has(prefix)) {
			return state.InvariantError("queue ", string(q.Name), ": has the wrong build")
		}
		if q.Owner.IsApplication() && s.ApplicationName(q.Owner) == "" {
			return state.InvariantError("queue ", string(q.Name), ": belongs to a missing application")
		}
		if q.Build != "" && paused[q.PlainName()] && !q.Paused {
			return state.InvariantError("queue ", string(q.Name), ": ignores the pause of its plain name")
		}
	}
	return nil
}
