package build

import (
	"cmp"
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm/advice"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// codeCheck looks for code that an execution needs from its builds, and that the target lacks.
type codeCheck struct {
	s         *state.State
	e         *state.Execution
	target    string
	sources   []string // the builds that the target replaces
	drains    bool
	operation string
}

// hasReturned reports whether the target stands for workers without a build that have become current again. Their
// application then owns no name, so they are expected to serve every name without an owner.
func (x *codeCheck) hasReturned(n state.CodeName) bool {
	return command.IsNoBuild(x.target) && HasReturnedToNoBuild(x.s, x.target) && x.s.OwnerOf(n) == "" && x.s.Since(command.NamedApplications)
}

// version is DeclaredVersion for the target.
func (x *codeCheck) version(function string, version int32) int32 {
	if x.hasReturned(state.CodeName{Name: function}) {
		return PlainVersion(x.s, function, version)
	}
	return DeclaredVersion(x.s, x.target, function, version)
}

// serves is declaresStep for the target.
func (x *codeCheck) serves(step string) bool {
	return x.hasReturned(state.CodeName{Name: step, Step: true}) || declaresStep(x.s, x.target, step)
}

func (x *codeCheck) ownCode(c *state.Change) *command.Rejection {
	s, p := x.s, x.s.PlanOf(x.e)
	if x.e.ID == c.E.ID {
		p = c.NewPlan(s)
	}
	const versionChanges = "the version should change too"
	switch highest := x.version(p.Name, 0); {
	case c.Op == state.OpCompensate, x.e.ForwardOnly() && x.e.Compensating(): // The function does not run again.
		return nil
	case !RunsIn(s, x.e, x.target), !p.Function && x.serves(p.Name), p.Function && x.version(p.Name, p.Version) != 0:
		return nil
	case highest == 0 && x.e.ForwardOnly() && x.e.Canceling():
		return x.lacks(command.Quote(p.Name)).Advise("; to run only its compensations there, first run ", state.AdviseForcedCancel(x.e.ID).If("only its compensations should run"))
	case highest == 0:
		return x.lacks(command.Quote(p.Name))
	case c.Op == state.OpUpgrade:
		return x.lacks(command.VersionedName(command.Quote(p.Name), p.Version)).
			Advise("; to change the version too, use ", state.AdviseMove(x.e.ID, x.target).With("version", command.Itoa(int64(highest))).If(versionChanges).Briefly())
	case c.Op == state.OpRestart:
		return x.lacks(command.VersionedName(command.Quote(p.Name), p.Version)).
			Advise("; to change the version too, use ", advice.To("execution restart", x.e.ID.String()).WithSwitch("latest").With("build", x.target).If(versionChanges).Briefly())
	}
	return x.lacks(command.VersionedName(command.Quote(p.Name), p.Version), "; repeat the command with a build that declares this version")
}

// tasks checks the open or resumed tasks, and the compensations that they will record.
func (x *codeCheck) tasks(ids []types.TaskID) *command.Rejection {
	s, e := x.s, x.e
	for _, id := range ids {
		t := s.TaskAt(e, id.Serial)
		n, domain := s.NodeOf(e, t.Node), s.OptionsOfTask(e, t).Domain
		if q, queued := s.Queues.Get(t.Queue); queued && n.Kind == def.Worker || n.Type == def.StepType {
			own := e.IsCall(t) && callerServes(s, e, t) && RunsIn(s, e, x.target) || queued && ApplicationOf(q.Build) == ApplicationOf(x.target)
			if rej := x.step("the open step ", n.Queue(), domain, own); rej != nil {
				return rej
			}
		}
		var row state.RecordedCompensation
		if e.IsCall(t) {
			row.Call = state.CompensationCall{Name: s.CallOf(t).Call.CompensatedBy, Child: n.Called == def.CallChild, Domain: domain, Source: t.Node.Fragment,
				Own: s.CallOf(t).Call.OwnCompensation}
		} else if c, _ := s.CompensationOf(e, t); c != nil {
			row.Step = state.RawData(c.Step)
		}
		if rej := x.compensation(&row); rej != nil {
			return rej
		}
	}
	return nil
}

// laterSteps checks the steps that a JSON workflow has not completed.
func (x *codeCheck) laterSteps(c *state.Change) *command.Rejection {
	if c.Op == state.OpCompensate {
		return nil
	}
	p := x.s.PlanOf(x.e)
	if x.e.ID == c.E.ID {
		p = c.NewPlan(x.s)
	}
	x.s.Scratch.PlanRows += len(p.Nodes)
	for _, u := range remainingUses(x.s, p, x.e) {
		if u.Step {
			if rej := x.step("the later step ", u.Name, "", false); rej != nil {
				return rej
			}
		}
	}
	return nil
}

func (x *codeCheck) compensations(c *state.Change) *command.Rejection {
	needed := x.lastNeededRow(c)
	for k, row := range x.s.Compensations.Before(x.e.CompensationKey(math.MaxUint32)) {
		if x.s.Scratch.PlanRows++; k.Exec != x.e.ID {
			break
		}
		if k.Serial > needed && k.Serial < state.RunningCompensation {
			continue
		}
		if saga := x.e.Saga; saga.Selective && k.Serial != state.RunningCompensation && !slices.Contains(saga.Selected, k.Serial) {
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
func (x *codeCheck) lastNeededRow(c *state.Change) uint32 {
	switch saga := x.e.Saga; {
	case saga == nil || x.e.ID != c.E.ID:
	case saga.Repairing:
		return saga.PendingRange().UpTo
	case c.Op == state.OpCompensate, c.Op == state.OpRestart, c.Op == state.OpRerun && c.From == nil:
		return saga.UnstartedRange(x.e.Status).UpTo
	}
	return state.RunningCompensation
}

func (x *codeCheck) compensation(row *state.RecordedCompensation) *command.Rejection {
	const role = "the pending compensation "
	name := cmp.Or(row.Call.Name, command.DefinitionName(row.Step.Bytes()))
	declares := func(build string) bool { return DeclaredVersion(x.s, build, name, 0) != 0 }
	switch {
	case name == "":
	case !row.Call.Child:
		return x.step(role, name, row.Call.Domain, row.Call.Domain == "" && routedStepOf(x.s, x.e, row) == "" && RunsIn(x.s, x.e, x.target))
	case x.version(name, 0) != 0:
	case slices.ContainsFunc(x.sources, declares), x.deletedSourceServed(queueOfFunction(x.s, name, row.Call.Version)):
		return x.lacksCall(role, command.Quote(name))
	}
	return nil
}

// step checks one step. own means that the application is known to serve it, even if the old build has no declarations.
func (x *codeCheck) step(role, name, domain string, own bool) *command.Rejection {
	inDomain := func(build string) bool {
		step, _ := CodeOf(x.s, build).Step(name)
		return step.InDomain
	}
	switch {
	case domain != "" && x.drains && (inDomain(x.target) || slices.ContainsFunc(x.sources, inDomain)):
		return RefuseMove(x.e, role, command.Quote(name), " is pinned to the step domain of a worker")
	case domain != "" && slices.ContainsFunc(x.sources, inDomain) && !inDomain(x.target):
		return x.lacksCall(role, command.Quote(name), " in a step domain")
	case domain != "", x.serves(name):
	case own, len(x.sources) == 0 && !command.IsNoBuild(x.target) && x.wasRemoved(name), x.deletedSourceServed(name),
		slices.ContainsFunc(x.sources, func(build string) bool { return declaresStep(x.s, build, name) }):
		return x.lacksCall(role, command.Quote(name))
	}
	return nil
}

// wasRemoved reports whether older code of the application has served a step that now has no owner.
func (x *codeCheck) wasRemoved(step string) bool {
	if x.s.OwnerOf(state.CodeName{Name: step, Step: true}) != "" {
		return false
	}
	for name := range Names(x.s, ApplicationOf(x.target)) {
		x.s.Scratch.PlanRows++
		if b, _ := x.s.Builds.Get(name); b.Promoted != 0 && declaresStep(x.s, name, step) || slices.Contains(b.Omitted, step) {
			return true
		}
	}
	return false
}

// deletedSourceServed reports whether a deleted source build has a queue with this name. Its declarations are gone.
func (x *codeCheck) deletedSourceServed(name string) bool {
	return slices.ContainsFunc(x.sources, func(build string) bool {
		_, found := x.s.FindQueue(QueueName(build, "", name))
		return found && isDeletedBuild(x.s, build) && !command.IsNoBuild(x.target)
	})
}

// queueOfFunction returns the queue name of a function, without a build. Version 0 selects the default version.
func queueOfFunction(s *state.State, name string, version int32) string {
	if d, ok := LookupDefinition(s, name, version); ok {
		version = d.Version
	}
	return def.FunctionQueue(name, version)
}

func (x *codeCheck) lacks(code ...string) *command.Rejection {
	return RefuseMove(x.e, "build ", x.target, " does not declare ", command.Join(code...))
}

// lacksCall is like lacks, and adds the remedy. A drain prints its own.
func (x *codeCheck) lacksCall(code ...string) *command.Rejection {
	if x.drains {
		return x.lacks(code...)
	}
	if x.e.Status.Terminal() {
		return command.Reject(command.Conflict, "cannot ", x.operation, " execution ", x.e.ID.String(), ": build ", x.target, " does not declare ", command.Join(code...)).
			Advise("; choose a build that does with --build (", state.AdviseBuildList(), " shows them), or add that name to a new build")
	}
	return x.lacks(code...).Advise("; let the execution finish on its build, or add that name to a new build and run ",
		advice.To("execution "+x.operation, x.e.ID.String()).WithPlaceholder("build", "BUILD").If("a new build declares the name").Briefly(), " with it")
}
