package view

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/repair"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

const (
	// maxDryRelatives limits the executions that a dry run reads in addition to the requested ones.
	maxDryRelatives = 1000
	// maxDryRounds limits how often a dry run runs background work and retries busy executions, as a server would.
	maxDryRounds = 16
)

// DryRun returns the result that a valid Bulk, retry, rerun, restart, compensate, resolve or build command would have as of a View. It applies the
// operation to a copy, so the rejections are those of the real operation. Errors come from past, which may be nil.
func DryRun(v View, past Past, b command.Body) (command.Result, error) {
	x := v.Shelf()
	switch c := b.(type) {
	case *command.Bulk:
		if err := x.layFamilies(past, c.IDs); err != nil {
			return command.Result{}, err
		}
		return x.tryBulk(*c), nil
	case *command.ResolveCall:
		if err := x.layFamilies(past, []types.ExecID{c.Exec}); err != nil {
			return command.Result{}, err
		}
		return TryCommand(x, c), nil
	case *command.RegisterBuild, *command.PromoteBuild, *command.DeleteBuild, *command.RegisterApplication, *command.ChangeApplication:
		return TryCommand(x, c), nil
	case *command.RetryExecution, *command.RerunExecution, *command.RestartExecution, *command.CompensateExecution:
		_, ids := command.Reopens(c)
		if err := x.layFamilies(past, ids); err != nil {
			return command.Result{}, err
		}
		return TryCommand(x, c), nil
	}
	panic("fsm: a command that has no dry run")
}

// TryCommand applies a command as the next entry would, without timers and leases.
func TryCommand(x *Shelf, b command.Body) command.Result {
	s := StateOf(x.view)
	apply.Begin(s, s.Index+1, &command.Entry{Work: command.MaxWork})
	s.Scratch.Steps, s.Scratch.DryRun = state.MaxSteps, true
	return apply.RunCommand(s, command.NewCommand(s.Namespace, b))
}

func (x *Shelf) tryBulk(c command.Bulk) command.Result {
	res := TryCommand(x, &c)
	for range maxDryRounds {
		var busy []int
		c.IDs = nil
		for i, item := range res.Items {
			if item.Rejection != nil && item.Rejection.Code == command.Busy {
				busy, c.IDs = append(busy, i), append(c.IDs, item.Exec)
			}
		}
		if busy == nil {
			break
		}
		flow.RunSoon(StateOf(x.view))
		apply.RunAgenda(StateOf(x.view))
		for i, item := range TryCommand(x, &c).Items {
			res.Items[busy[i]] = item
		}
	}
	return res
}

// JudgeUpgrade says what a command would do as of the View, without doing it.
func (v View) JudgeUpgrade(c *command.UpgradeExecution) (state.Upgrade, *command.Rejection) {
	if rej := command.ValidateBody(c); rej != nil {
		return state.Upgrade{}, rej
	}
	var u state.Upgrade
	s, request := StateOf(v).ForkState(), repair.CommandChange(apply.CanonicalBody(StateOf(v), c))
	s.Scratch.DryRun, request.Upgrade.Preview = true, &u
	res, rej := s.ApplyChange(request)
	u.Plan = res.Plan
	return u, command.FirstRejection(rej, repair.CheckConfirmation(s, c, res.Plan))
}
