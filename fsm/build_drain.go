package fsm

import "slices"

// A drain is an upgrade to the current build whose plan digest covers the state of the execution. A node computes the
// digest before it starts the replay, so the upgrade is refused if anything that the replay has read has changed.

// DrainWarning is part of the plan of every drain.
const DrainWarning = "a replay compares only the recorded calls; it cannot check step bodies, or the code after the point at which an execution waits; " +
	"the new code also recomputes all local variables"

const runningReason = "the execution is running"

func (c *change) drains() bool {
	cmd, ok := c.body.(*UpgradeExecution)
	return ok && cmd.Drain
}

// hashProgress makes the digest depend on the state of a running execution. The suspension of a function does not change it.
func (p *repairPlanner) hashProgress(e *execution) {
	p.Note(DrainWarning)
	p.Unsafe = true
	p.Hash(join(e.usedBuilds()...), uint64(e.plan), uint64(e.status), uint64(e.nextSerial), uint64(e.openAll), uint64(e.received))
	p.Hash(string(e.trace.bytes()))
	if x := e.function; x != nil {
		p.Hash("", uint64(x.entries), uint64(x.acted))
	}
}

func (p *repairPlanner) hashCall(e *execution, t *task) {
	if e.isCall(t) {
		c := &p.s.callOf(t).call
		p.Hash("", uint64(t.id.Serial), uint64(t.entry), uint64(outcomeOf(e, c, t)), uint64(c.deliverAt))
	}
}

// checkDrain must follow planRepair.
func checkDrain(s *State, c *change) *Rejection {
	if !c.drains() {
		return nil
	}
	if rej := s.checkDrainTarget(c.build); rej != nil {
		return rej
	}
	switch e, confirm := c.e, c.body.(*UpgradeExecution).Confirm; {
	case confirm != "" && confirm != c.result.Plan.Digest:
		return refuseMove(e, "the execution changed after the replay")
	case s.planOf(e).Entity != "" && e.hasBegun() && !e.compensating() && s.runsIn(e, c.build):
		return refuseMove(e, "the method has begun, and the new code would recompute its uncommitted entity state")
	case s.runsCode(e, c.move.tasks):
		return refuseMove(e, runningReason)
	case s.scratch.dryRun:
	case confirm == "":
		return refuseMove(e, "a drain needs the digest of a replay; run `pawl build drain`")
	case !s.parentOnSameBuild(e, c.build).IsZero():
		return refuseMove(e, "its parent stays on the build")
	}
	return nil
}

func (s *State) checkDrainTarget(target string) *Rejection {
	if _, rej := s.findBuild(target); rej != nil {
		return rej
	}
	if a, _ := s.applications.Get(ApplicationOf(target)); a.current != target {
		return reject(Conflict, "the current build is ", a.current, " instead of ", target, "; run `pawl build drain` again")
	}
	if isNoBuild(target) { // They may have any code, and any SDK.
		return reject(Conflict, "workers without a build cannot check a drain; run the SDK's check, and then `pawl execution upgrade --build ", target, "`")
	}
	return nil
}

// runsCode reports whether a worker is running one of the open tasks or the function, or whether a repair is pending.
func (s *State) runsCode(e *execution, open []TaskID) bool {
	if slices.ContainsFunc(open, func(id TaskID) bool { return s.taskAt(e, id.Serial).place == placeLeased }) {
		return true
	}
	if fn, ok := s.activeFunctionTask(e); ok {
		return fn.place == placeLeased && e.mayContinue(fn)
	}
	return e.function != nil && e.hasBegun() && !e.compensating()
}

// mayContinue reports whether unchanged code may make a call or end without a further result.
func (e *execution) mayContinue(fn *task) bool {
	waits := fn.suspended && fn.place == placeWaiting && e.status == Running
	return !waits && (e.function.acted < e.function.entries || e.openAll <= 1)
}

// parentOnSameBuild returns the open parent from which e has its build, or the zero id. That parent must move first,
// because it would otherwise receive a result of other code.
func (s *State) parentOnSameBuild(e *execution, build string) ExecID {
	if ApplicationOf(e.build()) != ApplicationOf(build) { // The drain moves only its tasks.
		return ExecID{}
	}
	if p, ok := s.find(e.parent.Exec); ok && !p.status.Terminal() && p.build() == e.build() && s.planOf(e).Entity == "" {
		return p.id
	}
	return ExecID{}
}

// DrainCheck says whether a drain can move an execution, apart from the result of its replay.
type DrainCheck struct {
	Rejection   *Rejection
	Active      bool   // the rejection is temporary
	NeedsReplay bool   // false if no function code has run, or none will run again
	Digest      string // confirms the move; empty after a rejection
}

// CheckDrain checks the move of an execution to the current build. It assumes that the execution's parent moves first.
func (v View) CheckDrain(id ExecID, target string) DrainCheck {
	u, rej := v.JudgeUpgrade(&UpgradeExecution{Exec: id, Build: target, Drain: true})
	if rej != nil {
		return DrainCheck{Rejection: rej, Active: rej.Code == Busy || rej.Message == join(MoveRefusal(id), runningReason)}
	}
	_, replays := stateOf(v).replayable(id, target)
	return DrainCheck{NeedsReplay: replays, Digest: u.Plan.Digest}
}

// CheckDrainTarget rejects a build that is not current, or that stands for workers without a build.
//
//go:noinline
func (v View) CheckDrainTarget(target string) *Rejection { return stateOf(v).checkDrainTarget(target) }

// DrainSubject returns the name of an execution's definition, and the parent that must move before it. Both may be zero.
func (v View) DrainSubject(id ExecID, build string) (definition string, parent ExecID) {
	s := stateOf(v)
	if e, ok := s.find(id); ok {
		return s.planOf(e).Name, s.parentOnSameBuild(e, build)
	}
	return "", ExecID{}
}
