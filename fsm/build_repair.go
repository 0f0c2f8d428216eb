package fsm

import (
	"cmp"
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
)

// A retry, rerun, restart, upgrade or compensate command can move an execution to another build. The move includes the
// relatives that the repair resumes, because they would otherwise run the old code again.

// buildChange holds the executions and tasks that a repair resumes. planRepair fills it in.
type buildChange struct {
	relatives []ExecID
	tasks     []TaskID
}

// MoveRefusal returns the prefix of the rejections that explain why an execution cannot change its build.
func MoveRefusal(id ExecID) string { return join("cannot move execution ", id.String(), ": ") }

func refuseMove(e *execution, reason ...string) *Rejection {
	return reject(Conflict, MoveRefusal(e.id), join(reason...))
}

func checkOptionalBuild(name string) *Rejection {
	if name == "" {
		return nil
	}
	return CheckBuildName("build", name)
}

// movedExecutions returns the executions that a change moves to its build.
func (s *State) movedExecutions(c *change) (list []*execution) {
	app := ApplicationOf(c.build)
	for _, id := range append([]ExecID{c.e.id}, c.move.relatives...) {
		e, _ := s.find(id)
		if _, pinnable := codeNameOf(s.planOf(e)); s.runsIn(e, c.build) || len(s.buildsIn(e, app)) > 0 || !pinnable && id == c.e.id {
			list = append(list, e)
		}
	}
	return list
}

// runsIn reports whether e is a function or a job whose own code belongs to the application of a build.
func (s *State) runsIn(e *execution, build string) bool {
	n, pinnable := codeNameOf(s.planOf(e))
	app := ApplicationOf(build)
	return pinnable && !s.alwaysHasDomain(e) && (ApplicationOf(e.build()) == app || s.ownerOf(n) == app || s.codeOf(build).has(n))
}

// buildsIn returns the builds of an application that e depends on.
func (s *State) buildsIn(e *execution, app string) []string {
	return slices.DeleteFunc(append([]string{s.effectiveBuild(e)}, e.pin().retained...), func(build string) bool { return ApplicationOf(build) != app })
}

// checkBuildChange rejects a build that lacks code which the moved executions need. It must follow planRepair.
func checkBuildChange(s *State, c *change) *Rejection {
	if own := c.e.build(); c.build == "" && c.op == opCompensate && !usesPlainQueues(own) && s.builds.Has(own) {
		// A restart may have selected this build after the compensation had failed on another one.
		return (&codeCheck{s: s, e: c.e, target: own, sources: []string{own}, operation: c.op.String()}).compensations(c)
	}
	if c.build == "" {
		return nil
	}
	if _, rej := s.findBuild(c.build); rej != nil {
		return rej
	}
	moved := s.movedExecutions(c)
	switch a, _ := s.applications.Get(ApplicationOf(c.build)); {
	case len(moved) == 0:
		return refuseMove(c.e, "it does not run in application ", quote(ApplicationOf(c.build)), "; `pawl build list` shows the other builds")
	case a.current != c.build && !slices.ContainsFunc(moved, func(e *execution) bool { return s.runsIn(e, c.build) }):
		return refuseMove(c.e, "its tasks can move only to the current build; use `--build ", a.current, "`")
	}
	tasks := map[ExecID][]TaskID{}
	for _, id := range c.move.tasks {
		tasks[id.Exec] = append(tasks[id.Exec], id)
	}
	for _, e := range moved {
		x := codeCheck{s: s, e: e, target: c.build, sources: s.buildsIn(e, ApplicationOf(c.build)), drains: c.drains(), operation: c.op.String()}
		if rej := first(x.ownCode(c), x.tasks(tasks[e.id]), x.compensations(c), x.laterSteps(c)); rej != nil {
			return rej
		}
	}
	return nil
}

// codeCheck looks for code that an execution needs from its builds, and that the target lacks.
type codeCheck struct {
	s         *State
	e         *execution
	target    string
	sources   []string // the builds that the target replaces
	drains    bool
	operation string
}

func (x *codeCheck) lacks(code ...string) *Rejection {
	return refuseMove(x.e, "build ", x.target, " does not declare ", join(code...))
}

// lacksCall is like lacks, and adds the remedy. A drain prints its own.
func (x *codeCheck) lacksCall(code ...string) *Rejection {
	if x.drains {
		return x.lacks(code...)
	}
	if x.e.status.Terminal() {
		return reject(Conflict, "cannot ", x.operation, " execution ", x.e.id.String(), ": build ", x.target, " does not declare ", join(code...),
			"; choose a build that does with --build (`pawl build list` shows them), or add that name to a new build")
	}
	return x.lacks(join(code...), "; let the execution finish on its build, or add that name to a new build and run `pawl execution ", x.operation, " --build` with it")
}

// laterSteps checks the steps that a JSON workflow has not completed.
func (x *codeCheck) laterSteps(c *change) *Rejection {
	if c.op == opCompensate {
		return nil
	}
	p := x.s.planOf(x.e)
	if x.e.id == c.e.id {
		p = c.newPlan(x.s)
	}
	x.s.scratch.planRows += len(p.Nodes)
	for _, u := range x.s.remainingUses(p, x.e) {
		if u.step {
			if rej := x.step("the later step ", u.name, "", false); rej != nil {
				return rej
			}
		}
	}
	return nil
}

// wasRemoved reports whether older code of the application has served a step that now has no owner.
func (x *codeCheck) wasRemoved(step string) bool {
	if x.s.ownerOf(codeName{name: step, step: true}) != "" {
		return false
	}
	for name := range x.s.buildsOf(ApplicationOf(x.target)) {
		x.s.scratch.planRows++
		if b, _ := x.s.builds.Get(name); b.promoted != 0 && x.s.declaresStep(name, step) || slices.Contains(b.omitted, step) {
			return true
		}
	}
	return false
}

func (x *codeCheck) ownCode(c *change) *Rejection {
	s, p := x.s, x.s.planOf(x.e)
	if x.e.id == c.e.id {
		p = c.newPlan(s)
	}
	switch highest := s.declaredVersion(x.target, p.Name, 0); {
	case c.op == opCompensate: // The function does not run again.
		return nil
	case !s.runsIn(x.e, x.target), !p.Function && s.declaresStep(x.target, p.Name), p.Function && s.declaredVersion(x.target, p.Name, p.Version) != 0:
		return nil
	case highest == 0:
		return x.lacks(quote(p.Name))
	case c.op == opUpgrade:
		return x.lacks(versioned(quote(p.Name), p.Version), "; to change the version too, use `pawl execution upgrade --build ", x.target, " --version ", itoa(int64(highest)), "`")
	case c.op == opRestart:
		return x.lacks(versioned(quote(p.Name), p.Version), "; to change the version too, use `pawl execution restart --latest --build ", x.target, "`")
	}
	return x.lacks(versioned(quote(p.Name), p.Version), "; repeat the command with a build that declares this version")
}

// tasks checks the open or resumed tasks, and the compensations that they will record.
func (x *codeCheck) tasks(ids []TaskID) *Rejection {
	s, e := x.s, x.e
	for _, id := range ids {
		t := s.taskAt(e, id.Serial)
		n, domain := s.nodeOf(e, t.node), s.optionsOfTask(e, t).domain
		if q, queued := s.queues.Get(t.queue); queued && n.Kind == def.Worker || n.Type == def.StepType {
			own := e.isCall(t) && s.callerServes(e, t) && s.runsIn(e, x.target) || queued && ApplicationOf(q.build) == ApplicationOf(x.target)
			if rej := x.step("the open step ", n.Queue(), domain, own); rej != nil {
				return rej
			}
		}
		var row recordedCompensation
		if e.isCall(t) {
			row.call = compensationCall{name: s.callOf(t).call.compensatedBy, child: n.Called == def.CallChild, domain: domain, source: t.node.fragment,
				own: s.callOf(t).call.ownCompensation}
		} else if c, _ := s.compensationOf(e, t); c != nil {
			row.step = raw(c.Step)
		}
		if rej := x.compensation(&row); rej != nil {
			return rej
		}
	}
	return nil
}

func (x *codeCheck) compensations(c *change) *Rejection {
	needed := x.lastNeededRow(c)
	for k, row := range x.s.compensations.Before(x.e.rowKey(math.MaxUint32)) {
		if x.s.scratch.planRows++; k.Exec != x.e.id {
			break
		}
		if k.Serial > needed && k.Serial < runningRow {
			continue
		}
		if rej := x.compensation(&row); rej != nil {
			return rej
		}
	}
	return nil
}

// lastNeededRow returns the newest unstarted compensation that can still run after the change. A new run and a repair
// of compensations keep only those that the ended run should have started.
func (x *codeCheck) lastNeededRow(c *change) uint32 {
	switch saga := x.e.saga; {
	case saga == nil || x.e.id != c.e.id:
	case saga.repairing:
		return saga.pendingRange().upTo
	case c.op == opCompensate, c.op == opRestart, c.op == opRerun && c.from == nil:
		return saga.unstartedRange(x.e.status).upTo
	}
	return runningRow
}

func (x *codeCheck) compensation(row *recordedCompensation) *Rejection {
	const role = "the pending compensation "
	name := cmp.Or(row.call.name, DefinitionName(row.step.bytes()))
	declares := func(build string) bool { return x.s.declaredVersion(build, name, 0) != 0 }
	switch {
	case name == "":
	case !row.call.child:
		return x.step(role, name, row.call.domain, row.call.domain == "" && x.s.routedStepOf(x.e, row) == "" && x.s.runsIn(x.e, x.target))
	case declares(x.target):
	case slices.ContainsFunc(x.sources, declares), x.deletedSourceServed(x.s.queueOfFunction(name, row.call.version)):
		return x.lacksCall(role, quote(name))
	}
	return nil
}

// deletedSourceServed reports whether a deleted source build has a queue with this name. Its declarations are gone.
func (x *codeCheck) deletedSourceServed(name string) bool {
	return slices.ContainsFunc(x.sources, func(build string) bool {
		_, found := x.s.findQueue(inBuild(build, "", name))
		return found && x.s.isDeletedBuild(build) && !isNoBuild(x.target)
	})
}

// queueOfFunction returns the queue name of a function, without a build. Version 0 selects the default version.
func (s *State) queueOfFunction(name string, version int32) string {
	if d, ok := s.lookup(name, version); ok {
		version = d.version
	}
	return def.FunctionQueue(name, version)
}

// step checks one step. own means that the application is known to serve it, even if the old build has no declarations.
func (x *codeCheck) step(role, name, domain string, own bool) *Rejection {
	inDomain := func(build string) bool {
		step, _ := x.s.codeOf(build).step(name)
		return step.inDomain
	}
	switch {
	case domain != "" && x.drains && (inDomain(x.target) || slices.ContainsFunc(x.sources, inDomain)):
		return refuseMove(x.e, role, quote(name), " is pinned to the step domain of a worker")
	case domain != "" && slices.ContainsFunc(x.sources, inDomain) && !inDomain(x.target):
		return x.lacksCall(role, quote(name), " in a step domain")
	case domain != "", x.s.declaresStep(x.target, name):
	case own, len(x.sources) == 0 && !isNoBuild(x.target) && x.wasRemoved(name), x.deletedSourceServed(name),
		slices.ContainsFunc(x.sources, func(build string) bool { return x.s.declaresStep(build, name) }):
		return x.lacksCall(role, quote(name))
	}
	return nil
}

// applyBuildChange moves the executions that checkBuildChange has checked.
func applyBuildChange(s *State, c *change) {
	if c.build == "" {
		return
	}
	for _, e := range s.movedExecutions(c) {
		e, _ = s.find(e.id) // The list may have duplicates.
		e = s.executions.Mut(s.changing(e))
		if s.runsIn(e, c.build) { // It has no pin if it ended before the first promotion.
			s.changePin(e, func(p *buildPin) { p.own = c.build })
		}
		if s.moveToBuild(e, c.build); !c.drains() && (!e.hasBegun() || e.revivalQueued()) { // pinRound must not select another build.
			s.changePin(e, func(p *buildPin) { p.explicit = p.explicit || p.own == c.build })
		}
	}
	c.e, _ = s.find(c.e.id)
}

// upgradeBuildOnly finishes an upgrade that changes nothing but the build. Unlike other upgrades, it is also possible for
// a job, and for an execution that is delayed, queued or compensating.
func upgradeBuildOnly(s *State, c *change) *Rejection {
	cmd, p := c.body.(*UpgradeExecution), s.planOf(c.e)
	if c.build == "" || cmd.Version != 0 && cmd.Version != p.Version || len(c.input)+len(c.taskOutput) > 0 {
		return nil
	}
	if c.e.status.Terminal() && c.e.failedCompensations() > 0 {
		return refuseMove(c.e, "it has ended; to run its remaining compensations, use `pawl execution compensate ", c.id.String(), " --build ", c.build, "`",
			s.earlierRoundsAdvice(c.e))
	}
	if c.e.status.Terminal() {
		return refuseMove(c.e, "it has ended, so it has no work to move; the repair commands also accept --build")
	}
	for _, check := range [...]func(*State, *change) *Rejection{refuseRequest, planRepair, checkDrain, checkBuildChange} {
		if rej := check(s, c); rej != nil {
			return rej
		}
	}
	c.result.Version = p.Version
	if finishUpgradePreview(s, c); c.done {
		return nil
	}
	applyBuildChange(s, c)
	// A new attempt revokes the old worker's lease and ends a stall. A drain has already replayed a suspended function.
	if fn, ok := s.activeFunctionTask(c.e); ok && (!c.drains() || !fn.suspended) {
		r := s.enter(c.e)
		s.attemptAgain(r, s.closeCall(r, fn, TaskStatusCanceled, join("the execution was moved to build ", c.build)))
		s.leave(r)
	}
	s.emit(Event{Kind: ExecutionUpgraded, Exec: c.id, Ref: p.Name, Status: c.e.status})
	c.done = true
	return nil
}

// activeFunctionTask returns the task of a function that has begun, and whose code has not ended.
func (s *State) activeFunctionTask(e *execution) (*task, bool) {
	fn, ok := s.functionTask(e)
	return fn, ok && e.function != nil && fn.open() && e.hasBegun() && !e.revivalQueued()
}

// checkResumedBuilds rejects a repair that resumes a relative on a deleted build, and notes the builds that may have no
// workers. One command moves only one application, so a repair that replaces another deleted build proceeds with a note.
func (p *repairPlanner) checkResumedBuilds(c *change) *Rejection {
	s, resumed := p.s, []*execution(nil)
	if c.op == opRetry {
		resumed = append(resumed, c.e)
	}
	for _, id := range p.resumed.relatives {
		e, _ := s.find(id)
		resumed = append(resumed, e)
	}
	replacesDeleted := slices.ContainsFunc(resumed, func(e *execution) bool { return s.leavesDeletedBuild(c, e) })
	for _, e := range resumed {
		if rej := s.checkBuildsExist(c, e); rej != nil {
			if !replacesDeleted {
				return rej
			}
			p.Note(join("a child stays failed until a second repair, because ", rej.Message))
		}
		for _, text := range s.unservedBuildWarnings(e, c.build) {
			p.Note(text)
		}
	}
	return nil
}

// unservedBuildWarnings describes the builds of e that may have no workers. It omits those that target replaces.
func (s *State) unservedBuildWarnings(e *execution, target string) (warnings []string) {
	for _, name := range append([]string{s.effectiveBuild(e)}, e.pin().retained...) {
		switch b, registered := s.builds.Get(name); {
		case !registered && !isNoBuild(name), b.waker.Sink != "", ApplicationOf(name) == ApplicationOf(target):
		case !s.isPromoted(name):
			warnings = append(warnings, join("execution ", e.id.String(), " stays on build ", name, ", which is not promoted; ",
				"if that build has no workers, start them or move the execution with `pawl execution upgrade --build`"))
		case e.function != nil:
			if q, known := s.findQueue(inBuild(name, "", s.planOf(e).Nodes[0].Queue())); known && q.leased == 0 && !s.recentlyPolled(q) {
				warnings = append(warnings, join("no worker of build ", name, " has polled recently; the execution waits until one does"))
			}
		}
	}
	return warnings
}
