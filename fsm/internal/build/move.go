package build

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/advice"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A retry, rerun, restart, upgrade or compensate command can move an execution to another build. The move includes the
// relatives that the repair resumes, because they would otherwise run the old code again.

// CheckMove rejects a build that lacks code which the moved executions need. It must follow repair.ComputePlan.
func CheckMove(s *state.State, c *state.Change) *command.Rejection {
	if own := c.E.Build(); c.Build == "" && c.Op == state.OpCompensate && !UsesPlainQueues(own) && s.Builds.Has(own) {
		// A restart may have selected this build after the compensation had failed on another one.
		return (&codeCheck{s: s, e: c.E, target: own, sources: []string{own}, operation: c.Op.String()}).compensations(c)
	}
	if c.Build == "" {
		return nil
	}
	if command.IsApplicationName(c.Build) {
		return checkMoveToApplication(s, c)
	}
	if _, rej := Find(s, c.Build); rej != nil {
		return rej
	}
	moved := MovedExecutions(s, c)
	switch a, _ := s.Applications.Get(ApplicationOf(c.Build)); {
	case len(moved) == 0:
		return RefuseMove(c.E, "it does not run in application ", command.Quote(ApplicationOf(c.Build))).Advise("; ", state.AdviseBuildList(), " shows the other builds")
	case a.Current != c.Build && !slices.ContainsFunc(moved, func(e *state.Execution) bool { return RunsIn(s, e, c.Build) }):
		return RefuseMove(c.E, "its tasks can move only to the current build; use `--build ", a.Current, "`")
	}
	tasks := map[types.ExecID][]types.TaskID{}
	for _, id := range c.Move.Tasks {
		tasks[id.Exec] = append(tasks[id.Exec], id)
	}
	for _, e := range moved {
		x := codeCheck{s: s, e: e, target: c.Build, sources: buildsIn(s, e, ApplicationOf(c.Build)), drains: IsDrain(c), operation: c.Op.String()}
		if rej := command.FirstRejection(x.ownCode(c), x.tasks(tasks[e.ID]), x.compensations(c), x.laterSteps(c)); rej != nil {
			return rej
		}
	}
	return nil
}

// MovedExecutions returns the executions that a change moves to its build.
func MovedExecutions(s *state.State, c *state.Change) (list []*state.Execution) {
	app := ApplicationOf(c.Build)
	for _, id := range append([]types.ExecID{c.E.ID}, c.Move.Relatives...) {
		e, _ := s.Find(id)
		if _, pinnable := CodeNameOf(s.PlanOf(e)); RunsIn(s, e, c.Build) || len(buildsIn(s, e, app)) > 0 || !pinnable && id == c.E.ID {
			list = append(list, e)
		}
	}
	return list
}

// RunsIn reports whether e is a function or a job whose own code belongs to the application of a build.
func RunsIn(s *state.State, e *state.Execution, build string) bool {
	n, pinnable := CodeNameOf(s.PlanOf(e))
	app := ApplicationOf(build)
	return pinnable && !alwaysHasDomain(s, e) && (ApplicationOf(e.Build()) == app || s.OwnerOf(n) == app || CodeOf(s, build).Has(n))
}

// buildsIn returns the builds of an application that e depends on.
func buildsIn(s *state.State, e *state.Execution, app string) []string {
	return slices.DeleteFunc(append([]string{OfExecution(s, e)}, e.Pin().Retained...), func(build string) bool { return ApplicationOf(build) != app })
}

// MoveRefusal returns the prefix of the rejections that explain why an execution cannot change its build.
func MoveRefusal(id types.ExecID) string {
	return command.Join("cannot move execution ", id.String(), ": ")
}

// RefuseMove returns the rejection that explains why an execution cannot move to another build.
func RefuseMove(e *state.Execution, reason ...string) *command.Rejection {
	return command.Reject(command.Conflict, MoveRefusal(e.ID), command.Join(reason...))
}

// RefuseUndeclaredVersion rejects an upgrade to a version that no worker of the execution's build serves.
func RefuseUndeclaredVersion(s *state.State, c *state.Change) *command.Rejection {
	build, p := c.E.Build(), c.NewPlan(s)
	if !p.Function || c.Build != "" || DeclaredVersion(s, build, p.Name, p.Version) != 0 || UsesPlainQueues(build) && PlainVersion(s, p.Name, p.Version) != 0 {
		return nil
	}
	return command.Reject(command.Conflict, "the build of execution ", c.E.ID.String(), " does not declare ", command.VersionedName(command.Quote(p.Name), p.Version)).
		Advise("; choose one that does with ", state.AdviseMove(c.E.ID, "").Briefly())
}

// RefuseDeleted rejects an operation that would resume an execution on a deleted build.
func RefuseDeleted(s *state.State, c *state.Change) *command.Rejection {
	return CheckNotDeleted(s, c, c.E)
}

// CheckNotDeleted rejects a change after which e would still need a deleted build.
func CheckNotDeleted(s *state.State, c *state.Change, e *state.Execution) *command.Rejection {
	for _, build := range e.UsedBuilds() {
		if isDeletedBuild(s, build) && ApplicationOf(build) != ApplicationOf(c.Build) {
			return command.Reject(command.Conflict, "execution ", e.ID.String(), " needs build ", command.Quote(build), ", which was deleted; start a worker with PAWL_BUILD=", build).
				Advise(buildFlagAdvice(s, c, e, ApplicationOf(build)))
		}
	}
	return nil
}

// buildFlagAdvice recommends the same operation on an application's current build. Another operation could repeat effects.
func buildFlagAdvice(s *state.State, c *state.Change, e *state.Execution, app string) advice.Text {
	a, exists := s.Applications.Get(app)
	retry, isRetry := c.Body.(*command.RetryExecution)
	compensate, isCompensate := c.Body.(*command.CompensateExecution)
	var caveat advice.Text
	if c.Op != state.OpCompensate {
		caveat = UncheckedMoveCaveat(s, e)
	}
	switch {
	case !exists, c.Op == state.OpReviveParent:
		return advice.Text{}
	case LeavesDeleted(s, c, e):
		return advice.Join(", because --build replaces the build of only one application")
	case isCompensate && (compensate.Selects() || compensate.DiscardEarlierRounds && s.Since(command.CompensationSelection)):
		// Without its flags, the command would run all compensations.
	case c.Op == state.OpCompensate, isRetry && !retry.ResumeSubworkflows && !retry.SelectsCalls():
		return advice.Join(", or run ", advice.To("execution "+c.Op.String(), c.ID.String()).With("build", a.Current), caveat)
	}
	return advice.Join(", or repeat the command with `--build ", a.Current, "`", caveat)
}

// LeavesDeleted reports whether a change moves e away from a deleted build.
func LeavesDeleted(s *state.State, c *state.Change, e *state.Execution) bool {
	return c.Build != "" && slices.ContainsFunc(buildsIn(s, e, ApplicationOf(c.Build)), func(name string) bool { return isDeletedBuild(s, name) })
}

// UnservedWarnings describes the builds of e that may have no workers. It omits those that target replaces.
func UnservedWarnings(s *state.State, e *state.Execution, target string) (warnings []string) {
	for _, name := range append([]string{OfExecution(s, e)}, e.Pin().Retained...) {
		switch b, registered := s.Builds.Get(name); {
		case !registered && !command.IsNoBuild(name), b.Waker.Sink != "", ApplicationOf(name) == ApplicationOf(target):
		case !IsPromoted(s, name):
			warnings = append(warnings, advice.Join("execution ", e.ID.String(), " stays on build ", name, ", which is not promoted; ",
				"if that build has no workers, start them or move the execution with ", state.AdviseMove(e.ID, "").Briefly(), UncheckedMoveCaveat(s, e)).Words)
		case e.Function != nil:
			if q, known := s.FindQueue(QueueName(name, "", s.PlanOf(e).Nodes[0].Queue())); known && q.Leased == 0 && !s.RecentlyPolled(q) {
				warnings = append(warnings, command.Join("no worker of build ", name, " has polled recently; the execution waits until one does"))
			}
		}
	}
	return warnings
}
