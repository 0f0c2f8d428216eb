package fsm

import (
	"cmp"
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
)

// A task goes to its execution's build if that declares it, and otherwise to the current build of the application that
// owns its name. In the second case, the execution retains the build for as long as a retry or a compensation may follow.
// A drained build therefore never receives more work.

// maxAdoptedCompensations limits the compensations that are read to find the workers that an execution depends on.
const maxAdoptedCompensations = 1024

// buildOfTask returns the build whose workers must run a task, or "".
func (s *State) buildOfTask(e *execution, t *task, n *def.Node) string {
	if e.isReplayJob() {
		return e.links.replay.build
	}
	if e.isFunctionTask(t) || e.isCall(t) && s.callerServes(e, t) {
		return e.build()
	}
	return s.buildOfStep(e, n.Queue())
}

// callerServes reports whether the program that has made a call also serves its step.
func (s *State) callerServes(e *execution, t *task) bool {
	return s.isOwnStep(e, t) || s.wasOfferedLocally(e, cmp.Or(s.callOf(t).call.undoes, t.node.fragment))
}

// wasOfferedLocally reports whether a worker without a build has offered to run a call. This covers shared steps,
// and calls from before OwnSteps.
func (s *State) wasOfferedLocally(e *execution, call uint32) bool {
	f, ok := s.fragments.Get(TaskID{Exec: e.id, Serial: call})
	if !ok || !usesPlainQueues(e.build()) {
		return false
	}
	t, made := s.tasks.Get(f.id)
	return f.call.offeredLocally || made && t.local
}

func (s *State) buildOfStep(e *execution, name string) string {
	if build := s.usedBuildWith(e, name); build != "" {
		return build
	}
	n := codeName{name: name, step: true}
	o, owned := s.owners.Get(n)
	if !owned {
		return ""
	}
	if base := s.baseBuild(n, o); s.declaresStep(base, name) {
		return base
	}
	a, _ := s.applications.Get(o.application)
	return a.canary
}

// usedBuildWith returns the build of e that serves a step, or "". The steps of a deleted build are unknown, so they wait for it.
func (s *State) usedBuildWith(e *execution, step string) string {
	if own := s.effectiveBuild(e); s.declaresStep(own, step) || s.isDeletedBuild(own) {
		return own
	}
	for _, build := range e.pin().retained {
		if s.declaresStep(build, step) {
			return build
		}
	}
	return ""
}

// routeToBuild is buildOfTask for a task that is about to be queued. The caller may change e.
func (s *State) routeToBuild(e *execution, t *task, n *def.Node) string {
	if !s.hasBuilds() {
		return e.build()
	}
	if s.sweepsBuilds() {
		s.adoptExecution(e)
	}
	return s.buildOfTask(e, t, n)
}

// queueInDomain returns the queue of a step with an explicit domain, and its build if that serves the step in domains.
func (s *State) queueInDomain(build, domain, step, suffix string) (Queue, string) {
	if x, _ := s.codeOf(build).step(step); !x.inDomain {
		build = ""
	}
	if s.isBuildDomain(domain) {
		domain, build = join(Queue(join(domain, ":")).buildPrefix(), blockedDomainSuffix), ""
	}
	return inBuild(build, domain, join(step, suffix)), build
}

// hintedQueue returns the queue that the next task of a type is expected to use if it has no domain.
func (s *State) hintedQueue(e *execution, taskType string) Queue {
	switch {
	case !s.hasBuilds() || ownQueue(taskType):
		return Queue(taskType)
	case e.function != nil:
		return inBuild(e.build(), "", taskType)
	}
	return inBuild(s.buildOfStep(e, taskType), "", taskType)
}

// retainBuild makes an execution that the caller may change depend on a build.
func (s *State) retainBuild(e *execution, name string) {
	if name != "" && name != e.build() && !slices.Contains(e.pin().retained, name) {
		s.changePin(e, func(p *buildPin) { p.retained = append(p.retained, name) })
	}
}

// retainBuildOfAttempt runs when an attempt ends, and its queue stops counting it.
func (s *State) retainBuildOfAttempt(e *execution, t *task) {
	if !s.hasBuilds() || t.status.Successful() && !s.hasCompensations(e) || e.isFunctionTask(t) || e.isCall(t) && s.callerServes(e, t) {
		return
	}
	q, ok := s.queues.Get(t.queue)
	if !ok || s.usedBuildWith(e, q.limit) != "" {
		return
	}
	if app := s.ownerOf(codeName{name: string(q.name), step: true}); app != "" {
		s.retainBuild(e, noBuildOf(app))
	} else if s.builds.Has(q.build) {
		s.retainBuild(e, q.build)
	}
}

// retainBuildOfCompensation runs when a compensation is recorded, because the next build may not declare it.
func (s *State) retainBuildOfCompensation(e *execution, row *recordedCompensation) {
	if s.hasBuilds() {
		s.retainBuild(e, s.buildOfStep(e, s.routedStepOf(e, row)))
	}
}

// routedStepOf returns the step of a compensation, or "" if its name does not decide its queue.
func (s *State) routedStepOf(e *execution, row *recordedCompensation) string {
	switch c := &row.call; {
	case c.name == "":
		return DefinitionName(row.step.bytes())
	case c.child, c.domain != "", c.own, s.wasOfferedLocally(e, c.source):
		return ""
	}
	return row.call.name
}

// releaseBuilds runs at the end of a run. Once the flow has queued all retries, only compensations need retained builds.
func (s *State) releaseBuilds(e *execution) {
	if len(e.pin().retained) > 0 && !s.hasCompensations(e) && (e.status.Terminal() || s.mayRun(e) && !s.holds(e)) {
		s.changePin(e, func(p *buildPin) { p.retained = nil })
	}
}

// adoptExecution pins an execution to NoBuild if it began, or recorded a compensation, before an application owned that name.
func (s *State) adoptExecution(e *execution) *execution {
	if own := s.effectiveBuild(e); own != e.build() {
		e = s.executions.Mut(e)
		s.changePin(e, func(p *buildPin) { p.own = own })
	}
	read := 0
	for k, row := range s.compensations.Before(e.rowKey(math.MaxUint32)) {
		if read++; k.Exec != e.id || read > maxAdoptedCompensations {
			break
		}
		step := s.routedStepOf(e, &row)
		if app := s.ownerOf(codeName{name: step, step: true}); app != "" && s.usedBuildWith(e, step) == "" {
			e = s.executions.Mut(e)
			s.retainBuild(e, noBuildOf(app))
		}
	}
	s.spend(read / tasksReadPerUnit)
	return e
}
