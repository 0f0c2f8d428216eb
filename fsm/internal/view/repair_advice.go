package view

import (
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/internal/explain"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/repair"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// Errors and `pawl execution why` name only a repair whose dry run has succeeded. A retry keeps the most work, a rerun
// keeps the earlier calls and all messages, and a restart keeps nothing, so they are tried in that order.

// SafestRepair describes the safest repair of a finished execution that the View accepts, with its risks. The text
// starts in lower case, and has no final period. It names calls, so the reader needs the permission to read executions.
// It is empty for an unknown, open or forward-only execution. The error is that of past, which may be nil.
func SafestRepair(v View, past Past, id types.ExecID) (string, error) {
	x := v.Shelf()
	if err := x.layFamilies(past, []types.ExecID{id}); err != nil {
		return "", err
	}
	a := advisor{view: x.view, s: StateOf(x.view.Shelf().view)}
	e, ok := a.s.Find(id)
	switch {
	case !ok || !e.Status.Terminal() || e.ForwardOnly():
		return "", nil
	case e.Status == types.Completed:
		return "the execution has completed, so running it again would repeat its effects", nil
	}
	root, prefix := e, ""
	for p := a.s.ParentOf(e); p != nil && !p.ForwardOnly() && p.Status.Terminal() && p.Status != types.Completed; p = a.s.ParentOf(p) {
		root, prefix = p, command.Join("the repair must include its ancestor ", p.ID.String(), "; ")
	}
	if why := repair.UnusedResult(a.s, root); why != "" {
		return command.Join(prefix, why), nil
	}
	if undone := repair.UndoneWork(a.s, root); undone != "" {
		prefix = command.Join(prefix, undone, "; ")
	}
	left := explain.MaxSteps
	a.warning = compensationWarning(a.s, root, &left)
	return command.Join(prefix, a.advise(root)), nil
}

// advisor tries repairs on copies of a View.
type advisor struct {
	view View
	s    *state.State // a private copy for reading, because analyses spend its work budget
	// warning describes a failure workflow that has been started, which no plan covers.
	warning string
}

// trial is the dry run of a repair.
type trial struct {
	line string // the CLI command
	command.Result
}

func (a advisor) advise(e *state.Execution) string {
	retry := a.retry(e)
	if retry.Rejection == nil {
		return a.adviseRetry(e, retry)
	}
	if _, _, referred := retry.Rejection.CutRepairReferral(); !referred { // The rejection has its own remedy.
		return retry.Rejection.Message
	}
	rerun, hasRerun := a.rerun(e)
	if hasRerun && rerun.Rejection == nil {
		return rerun.advice()
	}
	if _, _, referred := rerun.Rejection.CutRepairReferral(); hasRerun && !referred {
		return command.Join("the safest repair would be `", rerun.line, "`, which is refused: ", rerun.Rejection.Message)
	}
	restart := a.try(command.Join("pawl execution restart ", e.ID.String()), &command.RestartExecution{Exec: e.ID})
	if restart.Rejection != nil {
		problem, _, _ := restart.Rejection.CutRepairReferral()
		return command.Join("no repair is possible now: ", problem)
	}
	return restart.advice()
}

// adviseRetry prefers the rerun of a failed descendant if the retry would replace that descendant with more risk.
func (a advisor) adviseRetry(e *state.Execution, retry trial) string {
	for c, depth := a.failedChild(e), 0; c != nil && retry.risk() > 0 && depth < state.MaxDepth; c, depth = a.failedChild(c), depth+1 {
		if repair.UndoneWork(a.s, c) == "" {
			continue
		}
		if rerun, ok := a.rerun(c); ok && rerun.Rejection == nil && rerun.risk() < retry.risk() {
			return command.Join(rerun.advice(), "; afterwards, run `pawl execution why ", e.ID.String(), "`")
		}
		break
	}
	if retry.risk() == 0 && len(retry.Plan.Notes) > 0 {
		return command.Join(retry.advice(), "; ", strings.Join(retry.Plan.Notes, "; "))
	}
	return retry.advice()
}

// retry resumes the children of a JSON workflow if new children would repeat their steps.
func (a advisor) retry(e *state.Execution) trial {
	line := command.Join("pawl execution retry ", e.ID.String())
	plain := a.try(line, &command.RetryExecution{Exec: e.ID})
	if e.Function != nil || plain.Rejection != nil && !e.Linked().ForwardOnlyBelow || plain.risk() == 0 {
		return plain
	}
	resumed := a.try(command.Join(line, " --resume-children"), &command.RetryExecution{Exec: e.ID, ResumeSubworkflows: true})
	if resumed.Rejection == nil && (plain.Rejection != nil || resumed.risk() < plain.risk()) {
		return resumed
	}
	return plain
}

func (a advisor) rerun(e *state.Execution) (trial, bool) {
	t := repair.RerunPoint(a.s, e)
	if t == nil {
		return trial{}, false
	}
	return a.try(repair.RerunCommandLine(t), &command.RerunExecution{Exec: e.ID, Task: t.ID}), true
}

// failedChild returns the unsuccessful child whose failure has ended e, or nil.
func (a advisor) failedChild(e *state.Execution) *state.Execution {
	cause := types.TaskID{Exec: e.ID, Serial: e.FailedTask}
	if e.Function != nil {
		cause.Serial = e.Function.Cause
	}
	if t, ok := a.s.Tasks.Get(cause); ok {
		if c, ok := a.s.Find(t.Child); ok && c.Status.Terminal() && c.Status != types.Completed {
			return c
		}
	}
	return nil
}

// try finishes the background work of an execution that has just ended, as a server would.
func (a advisor) try(line string, b command.Body) trial {
	x := a.view.Shelf()
	res := TryCommand(x, b)
	for n := 0; n < maxDryRounds && res.Rejection != nil && res.Rejection.Code == command.Busy; n++ {
		flow.RunSoon(StateOf(x.view))
		apply.RunAgenda(StateOf(x.view))
		res = TryCommand(x, b)
	}
	if res.Plan == nil { // The State version has no plans, so the risks are unknown.
		res.Plan = &types.RepairPlan{NeedsConfirmation: true, Summary: "it may repeat effects"}
	}
	if a.warning != "" {
		plan := *res.Plan
		plan.Warnings, plan.Summary = slices.Concat(plan.Warnings, []string{a.warning}), command.Join(plan.Summary, "; ", a.warning)
		res.Plan = &plan
	}
	return trial{line, res}
}

// risk counts the calls, messages and warnings that make an accepted repair unsafe. A plan that needs confirmation only
// for another reason, such as a redelivered message, has the lowest positive risk.
func (t trial) risk() int {
	n := len(t.Plan.Warnings)
	for _, g := range t.Plan.Groups {
		if g.NeedsConfirmation && g.Action != types.RepairRedeliver || g.Action == types.RepairDiscard {
			n += int(g.Count)
		}
	}
	if n > 0 || t.Plan.NeedsConfirmation {
		return n + 1
	}
	return 0
}

// advice names the dry run instead of the repair if the plan has a risk.
func (t trial) advice() string {
	if t.risk() == 0 {
		return command.Join("after fixing the cause, run `", t.line, "`")
	}
	var repeated effects.Names
	for _, g := range t.Plan.Groups {
		if g.NeedsConfirmation && g.Action == types.RepairNewKey {
			repeated.Add(g.Name, int(g.Count))
		}
	}
	risks := t.Plan.Summary
	if names := repeated.String(); names != "" {
		risks = strings.Join(append([]string{command.Join("it can repeat the effects of ", names,
			", which may not have been undone (unless that is harmless, finish the work yourself instead)")}, t.Plan.Warnings...), "; ")
	}
	return command.Join("the safest repair has a risk, so first review `", t.line, " --dry-run`: ", risks)
}
