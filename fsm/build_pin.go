package fsm

import (
	"cmp"
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// buildPin lists the builds that an execution depends on. It is never changed in place.
type buildPin struct {
	// own is the build of a function or a job.
	own string
	// retained has the other builds that have received its tasks, and must also run their retries or compensations.
	retained []string
	// explicit means that a client has chosen own, so the next selection keeps it.
	explicit bool
	// anyVersion means that the start named no version, and that the execution has not begun.
	anyVersion bool
}

func (p *buildPin) fields(f *store.Codec) {
	store.Str(f, 1, &p.own)
	store.Each(f, 2, &p.retained, store.Str)
	f.Flag(3, &p.explicit)
	f.Flag(4, &p.anyVersion)
}

func (e *execution) pin() buildPin {
	if e.links == nil || e.links.pin == nil {
		return buildPin{}
	}
	return *e.links.pin
}

// build returns the build of a function or a job, or "".
func (e *execution) build() string { return e.pin().own }

// usedBuilds returns the builds that e depends on, its own first. The result is read only.
func (e *execution) usedBuilds() []string {
	p := e.pin()
	if p.own == "" {
		return p.retained
	}
	return append([]string{p.own}, p.retained...)
}

// needsWorkers reports whether e can create tasks or executions without the intervention of an operator.
func (e *execution) needsWorkers() bool { return !e.status.Terminal() || e.failing }

type buildWorkKey struct {
	build string
	exec  ExecID
}

func compareBuildWork(a, b buildWorkKey) int {
	return cmp.Or(cmp.Compare(a.build, b.build), a.exec.Compare(b.exec))
}

func buildWorkFields(f *store.Codec, k *buildWorkKey, _ *none) {
	store.Str(f, 1, &k.build)
	execID(f, 2, &k.exec)
}

// openExecutionsOf counts the executions that depend on a build.
func (s *State) openExecutionsOf(build string) int {
	return s.buildWork.Rank(buildWorkKey{build, ExecID{Hi: math.MaxUint64, Lo: math.MaxUint64}}) - s.buildWork.Rank(buildWorkKey{build: build})
}

// indexBuildWork runs after the result of needsWorkers may have changed.
func (s *State) indexBuildWork(e *execution) {
	for _, build := range e.usedBuilds() {
		if k := (buildWorkKey{build, e.id}); e.needsWorkers() {
			s.buildWork.Put(k, none{})
		} else {
			s.buildWork.Drop(k)
		}
	}
}

// changePin replaces the pin of an execution that the caller may change.
func (s *State) changePin(e *execution, change func(*buildPin)) {
	old, p := e.pin(), e.pin()
	p.retained = slices.Clone(p.retained)
	change(&p)
	p.retained = slices.DeleteFunc(p.retained, func(build string) bool { return build == p.own })
	if p.own == "" {
		p.explicit, p.anyVersion = false, false
	}
	moved := p.own != old.own || !slices.Equal(p.retained, old.retained)
	if !moved && p.explicit == old.explicit && p.anyVersion == old.anyVersion {
		return
	}
	before := e.usedBuilds()
	s.link(e, func(l *links) {
		if l.pin = &p; p.own == "" && len(p.retained) == 0 {
			l.pin = nil
		}
	})
	if moved {
		for _, build := range before {
			s.buildWork.Drop(buildWorkKey{build, e.id})
		}
		s.indexBuildWork(e)
	}
}

// moveToBuild makes an execution that the caller may change use another build of an application, and moves its tasks
// unless they are running. It checks nothing, and does not change the plan.
func (s *State) moveToBuild(e *execution, target string) {
	app := ApplicationOf(target)
	n, pinnable := codeNameOf(s.planOf(e))
	s.changeBuild(target, func(b *build) { b.frozen = true })
	s.changePin(e, func(p *buildPin) {
		p.retained = slices.DeleteFunc(p.retained, func(build string) bool { return ApplicationOf(build) == app })
		if pinnable && (ApplicationOf(p.own) == app || s.codeOf(target).has(n)) {
			p.own, p.explicit, p.anyVersion = target, e.status.Terminal() || !s.isPromoted(target), p.anyVersion && !e.hasBegun()
		} else {
			p.retained = append(p.retained, target)
		}
	})
	s.rerouteTasks(e)
}

// rerouteTasks moves the waiting tasks of an execution that the caller may change to the queues of its builds.
func (s *State) rerouteTasks(e *execution) {
	var open []*task
	read := 0
	if fn, ok := s.functionTask(e); ok && fn.open() { // it is usually the oldest task, so the scan can end before it
		open = append(open, fn)
	}
	for id, t := range s.tasks.Before(TaskID{Exec: e.id, Serial: math.MaxUint32}) {
		if id.Exec != e.id || len(open) >= int(e.openAll) {
			break
		}
		if read++; t.open() && !e.isFunctionTask(t) {
			open = append(open, t)
		}
	}
	s.spend(len(open) + read/tasksReadPerUnit)
	for _, t := range open {
		if s.canReroute(e, t) {
			s.reroute(e, t)
		}
	}
}

func (s *State) canReroute(e *execution, t *task) bool {
	return t.queue != 0 && t.job == jobNone && t.place != placeLeased && !t.awaited() && !e.over(t) && !s.hides(e, t.id.Serial) &&
		s.nodeOf(e, t.node).Kind == def.Worker
}

func (s *State) reroute(e *execution, t *task) {
	n := s.nodeOf(e, t.node)
	switch id, place := s.queueFor(e, t, n, s.typeOf(n)), t.place; {
	case id == t.queue:
	case place == placeWaiting:
		s.tasks.Mut(t).queue = id
	default:
		t = s.tasks.Mut(t)
		s.leavePlace(t)
		t.queue, t.place = id, place
		s.enterPlace(t)
	}
}

// isDeletedBuild reports whether the build of an execution no longer exists.
func (s *State) isDeletedBuild(name string) bool {
	return !usesPlainQueues(name) && !isPendingBuild(name) && !s.builds.Has(name)
}

// refuseDeletedBuild rejects an operation that would resume an execution on a deleted build.
func refuseDeletedBuild(s *State, c *change) *Rejection { return s.checkBuildsExist(c, c.e) }

// checkBuildsExist rejects a change after which e would still need a deleted build.
func (s *State) checkBuildsExist(c *change, e *execution) *Rejection {
	for _, build := range e.usedBuilds() {
		if s.isDeletedBuild(build) && ApplicationOf(build) != ApplicationOf(c.build) {
			return reject(Conflict, "execution ", e.id.String(), " needs build ", quote(build), ", which was deleted; start a worker with PAWL_BUILD=", build,
				s.buildFlagAdvice(c, e, ApplicationOf(build)))
		}
	}
	return nil
}

// buildFlagAdvice recommends the same operation on an application's current build. Another operation could repeat effects.
func (s *State) buildFlagAdvice(c *change, e *execution, app string) string {
	a, exists := s.applications.Get(app)
	retry, isRetry := c.body.(*RetryExecution)
	switch {
	case !exists, c.op == opReviveParent:
		return ""
	case s.leavesDeletedBuild(c, e):
		return ", because --build replaces the build of only one application"
	case c.op == opCompensate, isRetry && !retry.ResumeSubworkflows && !retry.selectsCalls():
		return join(", or run `pawl execution ", c.op.String(), " ", c.id.String(), " --build ", a.current, "`")
	}
	return join(", or repeat the command with `--build ", a.current, "`")
}

// leavesDeletedBuild reports whether a change moves e away from a deleted build.
func (s *State) leavesDeletedBuild(c *change, e *execution) bool {
	return c.build != "" && slices.ContainsFunc(s.buildsIn(e, ApplicationOf(c.build)), s.isDeletedBuild)
}

// refuseUndeclaredVersion rejects an upgrade to a version that no worker of the execution's build serves.
func refuseUndeclaredVersion(s *State, c *change) *Rejection {
	build, p := c.e.build(), c.newPlan(s)
	if !p.Function || c.build != "" || s.declaredVersion(build, p.Name, p.Version) != 0 || usesPlainQueues(build) && s.plainVersion(p.Name, p.Version) != 0 {
		return nil
	}
	return reject(Conflict, "the build of execution ", c.e.id.String(), " does not declare ", versioned(quote(p.Name), p.Version),
		"; choose one that does with `pawl execution upgrade --build`")
}

// endExplicitPin lets the next round select its build again, unless the execution tests a build that was never promoted.
func (s *State) endExplicitPin(e *execution) {
	if b, _ := s.builds.Get(e.build()); e.pin().explicit && (b.promoted != 0 || isNoBuild(e.build())) {
		s.changePin(e, func(p *buildPin) { p.explicit = false })
	}
}

// BuildOutcomes counts the functions and jobs that have ended on a build. A retried execution counts each time.
type BuildOutcomes struct {
	Completed  uint64
	Failed     uint64 // including those that have timed out
	Terminated uint64 // including those that were canceled
	Duration   Millis // the sum over the completed executions, without their start delays
}

func (o *BuildOutcomes) fieldsFrom(f *store.Codec, tag int) {
	store.Num(f, tag, &o.Completed)
	store.Num(f, tag+1, &o.Failed)
	store.Num(f, tag+2, &o.Terminated)
	store.Signed(f, tag+3, &o.Duration)
}

func (o *BuildOutcomes) add(status Status, duration Millis) {
	switch status {
	case Completed:
		o.Completed++
		o.Duration += duration
	case Terminated:
		o.Terminated++
	default:
		o.Failed++
	}
}

// countBuildOutcome counts an execution that has ended. The recent counters omit executions that are older than the
// canary, because only the current build has such executions, and they are its slowest.
func (s *State) countBuildOutcome(e *execution) {
	if e.build() == "" {
		return
	}
	a, _ := s.applications.Get(ApplicationOf(e.build()))
	begun := min(s.now, max(e.created, e.options().beginAt))
	s.changeBuild(e.build(), func(b *build) {
		if b.total.add(e.status, s.now-begun); begun >= a.canarySince {
			b.recent.add(e.status, s.now-begun)
		}
	})
	s.endExplicitPin(e)
}

func (s *State) resetRecentOutcomes(app string) {
	for _, name := range slices.Collect(s.buildsOf(app)) {
		if b, _ := s.builds.Get(name); b.recent != (BuildOutcomes{}) {
			b.recent = BuildOutcomes{}
			s.builds.Put(name, b)
		}
	}
}
