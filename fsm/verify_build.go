package fsm

import "slices"

// verifyPin checks that the builds of an execution count it, and that its function waits only for its own build.
func (s *State) verifyPin(e *execution) error {
	for _, build := range e.usedBuilds() {
		if s.buildWork.Has(buildWorkKey{build, e.id}) != e.needsWorkers() {
			return broken("build ", build, " counts it incorrectly")
		}
	}
	if e.build() == "" || e.function == nil || e.sweep != sweepNone || len(e.domains) > 0 {
		return nil
	}
	if fn, ok := s.functionTask(e); ok && fn.place == placeReady && fn.job == jobNone {
		if q, _ := s.queues.Get(fn.queue); q.build != e.build() && (q.build != "" || !isNoBuild(e.build())) {
			return broken("has build ", e.build(), ", but waits in queue ", string(q.name))
		}
	}
	return nil
}

// verifyBuilds checks the references between the tables of builds, and the pauses of their queues.
func (s *State) verifyBuilds() error {
	for k := range s.buildWork.All() {
		if e, ok := s.executions.Get(k.exec); !ok || !slices.Contains(e.usedBuilds(), k.build) {
			return broken("build ", k.build, ": counts execution ", k.exec.String(), ", which does not use it")
		}
	}
	for name, a := range s.applications.All() {
		if !s.builds.Has(a.current) || a.canary == a.current || s.builds.Has(a.canary) != (a.percent > 0) || a.previous != "" && !s.builds.Has(a.previous) {
			return broken("application ", name, ": has invalid shares, or refers to a missing build")
		}
	}
	for name := range s.builds.All() {
		if !s.applications.Has(ApplicationOf(name)) || s.buildCode.Has(name) == isNoBuild(name) {
			return broken("build ", name, ": lacks its application or its declarations")
		}
	}
	for n, o := range s.owners.All() {
		if !s.applications.Has(o.application) || o.baseline == nil && !s.promotedBuildHas(o.application, n) {
			return broken(n.kind(), " ", n.name, ": no promoted build of its owner declares it")
		}
	}
	return s.verifyBuildQueues()
}

func (s *State) verifyBuildQueues() error {
	paused := map[Queue]bool{}
	for _, q := range s.queuesWhere(func(q *queue) bool { return q.paused && !q.pausedWithAll }) {
		paused[q.name] = true
	}
	for _, q := range s.queues.All() {
		if prefix := q.name.buildPrefix(); q.build != prefix && (q.build != "" || s.buildCode.Has(prefix)) {
			return broken("queue ", string(q.name), ": has the wrong build")
		}
		if q.build != "" && paused[q.plainName()] && !q.paused {
			return broken("queue ", string(q.name), ": ignores the pause of its plain name")
		}
	}
	return nil
}
