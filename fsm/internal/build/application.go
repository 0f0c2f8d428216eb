package build

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// FindApplication rejects a name that no named application has.
func FindApplication(s *state.State, name string) *command.Rejection {
	if s.IsNamedApplication(name) {
		return nil
	}
	return command.BadField("build", command.Quote(command.Truncate(name)), " must have the form APPLICATION/ID, as in shop/4f2a, or be a named application").
		Advise("; ", state.AdviseBuildList(), " shows both")
}

// inheritApplication gives a new function the named application of the execution that starts it, if that declares it.
// A method runs in the owner of its entity type. Any new execution also inherits the former owners of steps, because it
// may undo a payment of its caller.
func inheritApplication(s *state.State, c *state.Change) {
	if !s.HasNamedApplications() {
		return
	}
	from := c.Start.Caller
	if from == nil {
		from, _ = s.Executions.Get(cmp.Or(c.E.Parent.Exec, c.E.Linked().Failed))
	}
	if from == nil {
		return
	}
	s.Link(c.E, func(l *state.Links) { l.RootCounter = from.RootCounter() })
	if c.E.Function == nil || c.Start.Compiled.Entity != "" || alwaysHasDomain(s, c.E) {
		return
	}
	if app := s.ApplicationOf(from); s.DeclarersOf(state.CodeName{Name: c.Start.Compiled.Name}).Has(app) {
		c.E.Function.Application = command.ApplicationCaller(app)
	}
}

// isInOtherApplication reports whether e belongs to a named application other than app, so that the builds of app do not
// receive it.
func isInOtherApplication(s *state.State, e *state.Execution, app string) bool {
	own := s.RecordedApplication(e)
	return own != "" && own != app
}

// isOtherApplicationsStep reports whether a named application runs the tasks of e in the plain queue of a step, although
// the builds of another application own that step. A drain of those builds must not move such work.
func isOtherApplicationsStep(s *state.State, e *state.Execution, step string) bool {
	n := state.CodeName{Name: step, Step: true}
	named, pinned := s.DeclarersOf(n).OwnerFor(e.RootCounter()), s.OwnerOf(n)
	return named != "" && pinned != "" && named != pinned
}

// staysWithFormerOwner reports whether e also makes new calls of such a step there, because it predates a named --take.
func staysWithFormerOwner(s *state.State, e *state.Execution, step string) bool {
	d := s.DeclarersOf(state.CodeName{Name: step, Step: true})
	return d.OwnerFor(e.RootCounter()) != d.Owner && isOtherApplicationsStep(s, e, step)
}

// checkMoveToApplication is CheckMove for a named application.
func checkMoveToApplication(s *state.State, c *state.Change) *command.Rejection {
	e, name := c.E, s.PlanOf(c.E).Name
	switch rej := FindApplication(s, c.Build); {
	case rej != nil:
		return rej
	case e.Function == nil:
		return RefuseMove(e, "it is not a function, so its tasks go to the owners of their names")
	case !UsesPlainQueues(e.Build()):
		return RefuseMove(e, "it is pinned to build ", e.Build(), ", so it can move only to another build").
			Advise("; for the named workers of its own application, use ", state.AdviseMove(e.ID, NoBuildOf(ApplicationOf(e.Build()))).If("it should stay in its application"))
	case !s.DeclarersOf(state.CodeName{Name: name}).Has(c.Build) && !(e.ForwardOnly() && e.Compensating()):
		return RefuseMove(e, "application ", c.Build, " does not declare function ", command.Quote(name))
	}
	for _, step := range OwnSteps(s, e) {
		if !s.DeclarersOf(state.CodeName{Name: step, Step: true}).Has(c.Build) {
			return RefuseMove(e, "application ", c.Build, " does not declare ", command.Quote(step), ", which is an open step or a pending compensation")
		}
	}
	return nil
}
