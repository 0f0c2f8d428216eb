package view

import (
	"iter"
	"math"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/advice"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// CheckStepMoves refuses a change of the application app if an open execution would then call a step in another
// application. That one may use a provider that knows neither the execution's idempotency keys nor its payments.
// A build may still take the steps of unnamed workers and of other builds, because released programs rely on that.
// Like DryRun, it applies the change to a copy. It returns nil if the change itself would be rejected.
func CheckStepMoves(v View, app string, change command.Body) *command.Rejection {
	s, trial := StateOf(v), v.Shelf()
	if !s.HasNamedApplications() || command.ValidateBody(change) != nil || TryCommand(trial, change).Rejection != nil {
		return nil
	}
	names, takes := v.DeclaredBy(app), false
	promotion, promotes := change.(*command.PromoteBuild)
	if promotes {
		names = build.CodeOf(s, promotion.Build).Names()
	} else if c, ok := change.(*command.ChangeApplication); ok {
		takes = c.Take
	}
	var changes []stepChange
	var limits []uint64
	for _, n := range names {
		c := stepChange{n.Name, s.DeclarersOf(n), StateOf(trial.view).DeclarersOf(n), takes}
		if promotes && s.OwnerOf(n) == "" {
			c.after, _ = trial.view.Declarers(n)
		}
		if own := c.limits(); n.Step && slices.ContainsFunc(own, c.moves) {
			changes, limits = append(changes, c), append(limits, own...)
		}
	}
	if len(changes) == 0 {
		return nil
	}
	slices.Sort(limits)
	// Executions of one application have the same owners unless a transfer lies between their starts.
	type cohort struct {
		app      string
		transfer int
	}
	checked := map[cohort]bool{}
	for e := range openExecutions(s) {
		transfer, _ := slices.BinarySearch(limits, e.RootCounter())
		if k := (cohort{s.ApplicationOf(e), transfer}); !checked[k] {
			if rej := refuseStepMoves(s, app, change, e, changes); rej != nil {
				return rej
			}
			checked[k] = true
		}
	}
	return nil
}

// stepChange holds the declarers of a step before and after a command.
type stepChange struct {
	step          string
	before, after state.Declarers
	takes         bool // the command is the --take of a named application
}

// limits returns the highest root counter of each group of executions that have the same owner for the step.
func (c stepChange) limits() []uint64 {
	limits := []uint64{math.MaxUint64}
	for _, former := range slices.Concat(c.before.Former, c.after.Former) {
		limits = append(limits, former.Until)
	}
	return limits
}

// moves reports whether the calls of an execution with this root counter go to another named application. A registration may
// adopt the calls of an unnamed program, because that is how a program gets its name.
func (c stepChange) moves(root uint64) bool {
	from, to := c.before.OwnerFor(root), c.after.OwnerFor(root)
	return to != "" && from != to && (from != "" || c.takes)
}

// refuseStepMoves returns the refusal for one execution, or nil if none of its steps would move.
func refuseStepMoves(s *state.State, app string, change command.Body, e *state.Execution, changes []stepChange) *command.Rejection {
	var steps []string
	var from, to string
	for _, c := range changes {
		if root := e.RootCounter(); c.moves(root) && !c.before.KeepsOwnCalls(s.ApplicationOf(e)) {
			steps, from, to = append(steps, c.step), c.before.OwnerFor(root), c.after.OwnerFor(root)
		}
	}
	if len(steps) == 0 {
		return nil
	}
	const sameProvider = "the other application can repeat and undo their earlier calls"
	take := func(name string) advice.Command { return state.AdviseOnBuild("promote", name).WithSwitch("take") }
	force, source := s.AdviseRelease(app, steps), command.Join("application ", command.Quote(from))
	if changes[0].takes {
		force = take(app).WithSwitch("force")
	}
	var alternative advice.Text
	switch promotion, promotes := change.(*command.PromoteBuild); {
	case promotes:
		force = take(promotion.Build).WithSwitch("force")
		alternative = advice.Join(", or start a worker with PAWL_BUILD=", app, " and run ", take(app).If("such a worker has started"), ", which moves only later executions")
	case from == "":
		source = "the workers without a name"
		alternative = advice.Join(", or, if you have deleted the application that made their calls, start it again and transfer the steps to it")
	case !s.DeclarersOf(state.CodeName{Name: steps[0], Step: true}).Has(from):
		alternative = advice.Join(", or restart a worker of ", command.Quote(from), " so that it declares those steps again")
	}
	return command.Reject(command.Conflict, "open executions, such as ", e.ID.String(), ", would call ", strings.Join(steps, ", "), " in application ", command.Quote(to),
		" instead of ", source, "; with another provider, that repeats payments and misdirects refunds; first let those executions finish").
		Advise(alternative, "; only if ", sameProvider, ", run ", force.If(sameProvider))
}

// openExecutions returns the running and the paused executions of a namespace.
func openExecutions(s *state.State) iter.Seq[*state.Execution] {
	return func(yield func(*state.Execution) bool) {
		for _, status := range []types.Status{types.Running, types.Paused} {
			for k := range s.ByStatus.From(state.StatusKey{Status: status}) {
				if k.Status != status {
					break
				}
				if e, ok := s.Find(k.Exec); ok && !yield(e) {
					return
				}
			}
		}
	}
}
