package repair

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A plan reads only the executions that a repair loads from the archive: ancestors and unsuccessful children. It lists
// any other child as a single call. Archiving therefore does not change a plan.

// resume plans a task that gets another attempt. For its child, it follows reopen and function.inheritChild.
func (p *Planner) resume(e *state.Execution, t *state.Task, mode state.RevivalMode) {
	s := p.S
	if x := s.OptionsOfTask(e, t).Repeat; x.Prevented() {
		if x.SameAs == "" {
			p.Note("a possible repeat is parked again if the code reaches it")
		}
		return
	}
	if e.IsCall(t) && t.Status != types.TaskStatusTimedOut && function.WaitHasExpired(s, e, t) {
		p.noteExpiredWait(e, t)
	}
	p.resumed.Tasks = append(p.resumed.Tasks, t.ID)
	owner := flow.AttemptWithChild(s, e, t)
	c, found := s.Find(owner.Child)
	_, resumable := flow.ResumableChild(s, e, owner)
	if e.IsCall(t) && s.CallOf(t).Call.ReplacedEffects {
		p.add(types.RepairNewKey, e, t, true)
		p.Note("an earlier retry has replaced a child or a method that had left effects, and this retry can repeat those that its replacement has not reached " +
			"(see the earlier attempts of the call)")
	}
	if found && !resumable && c.Parent != owner.ID && c.Status.Terminal() && c.Status != types.Completed && !c.HasReleasedKey() {
		advice := "first repair that execution, or retry the call that has started it"
		if s.IsMethod(c) {
			advice = "retry the call that has started it, or finish the work yourself and rerun from this call with `--result`"
		}
		p.Note(command.Join("a call joins execution ", c.ID.String(), " by its key, and gets its error again (", advice, ")"))
	}
	switch {
	case owner.Child.IsZero(), found && c.Parent != owner.ID && !resumable: // the latter has joined an execution by its key
		p.add(types.RepairSameKey, e, t, false)
	case !found, !resumable && (mode == state.ReviveRetry || owner != t || mustBeReplaced(s, c)):
		if found {
			p.noteUnresumableChild(e, c)
		}
		p.replaceChild(e, owner)
	case owner != t && !keepsPreviousChild(s, e, owner):
		p.replaceChild(e, owner)
	case !c.Status.Terminal() || c.Status == types.Completed:
		p.keep(e, t)
	case c.ForwardOnly():
		p.replaceChild(e, owner)
	case c.Sweep == state.SweepReviving || p.Left == 0:
		p.Incomplete = true
	case !resumable || !flow.MayHaveUndone(s, c):
		p.resumeChild(e, t, c, false)
	case !flow.LeftEffects(s, c):
		p.replaceChild(e, owner)
	case replaceableIfConfirmed(s, c) && p.approve(c):
		p.replaceApproved(e, owner, c, mode)
	default:
		p.keep(e, t)
	}
}

func keepsPreviousChild(s *state.State, e *state.Execution, t *state.Task) bool {
	_, ok := flow.ResumesAutomatically(s, e, t)
	return ok
}

func (p *Planner) resumeChild(e *state.Execution, t *state.Task, c *state.Execution, confirm bool) {
	p.resumed.Relatives = append(p.resumed.Relatives, c.ID)
	if c.Function == nil {
		p.add(types.RepairSameKey, e, t, confirm)
		p.eachTask(c, func(step *state.Task) { p.continueStep(c, step, state.ReviveBelow) })
		return
	}
	r := analyzeRetry(p.S, c, state.RetryChange{})
	if r.PassesHandler && !p.approve(c) {
		p.keep(e, t)
		return
	}
	p.add(types.RepairSameKey, e, t, confirm)
	p.retryFunction(c, r)
}

// replaceChild plans a task whose next attempt starts a new child.
func (p *Planner) replaceChild(e *state.Execution, t *state.Task) {
	p.guardRepeat(e, t)
	c, ok := function.FailedChild(p.S, e, t)
	if ok && c.ForwardOnly() { // It has left nothing, or the plan is refused.
		p.add(types.RepairNewKey, e, t, false)
		p.loseInbox(c)
		return
	}
	if !ok || c.Sweep == state.SweepReviving {
		p.add(types.RepairNewKey, e, t, true)
		return
	}
	corrected := slices.ContainsFunc(c.Trace.List(), isCorrection)
	if corrected {
		p.Note(command.Join("a new child replaces execution ", c.ID.String(), " and discards its corrections (retry that execution to keep them)"))
	}
	deletedCalls := c.Function != nil && c.Lineage().HasEarlierCalls() || c.Linked().RepeatedBelow != 0
	p.add(types.RepairNewKey, e, t, corrected || deletedCalls || c.RequestLinks().Read)
	risk := "a new child starts with the original input and repeats them"
	switch {
	case c.EarlierRoundsUndone(), e.Compensated(): // The child cannot be restarted.
	case e.Function != nil && e.Function.Interrupted:
		risk += " (to repeat only the last round, restart that execution, which then runs without its canceled parent)"
	default:
		risk += " (to repeat only the last round, restart that execution, and then retry its parent)"
	}
	p.repeatEarlierRounds(c, risk)
	p.loseInbox(c)
	p.RepeatAll(c)
}

// repeatEarlierRounds lists the rounds of a function whose calls are no longer recorded. Compensations may have undone
// only some of them, so they always need confirmation. risk explains how the repair can repeat them.
func (p *Planner) repeatEarlierRounds(e *state.Execution, risk string) {
	if e.Function == nil || p.S.IsMethod(e) || e.Lineage().Round == 0 {
		return
	}
	p.guardEarlierRounds(e)
	p.addDeletedCalls(e, "earlier rounds")
	p.Note(command.Join("execution ", e.ID.String(), " may have effects from before a `continue_with`, a restart or a rerun, and ", risk))
}

// repeatEarlierRuns lists the work that a function has done before an earlier restart, if a compensation shows that it
// is still in effect.
func (p *Planner) repeatEarlierRuns(e *state.Execution) {
	s, rows := p.S, flow.RemainingCompensations(p.S, e)
	p.Left = max(0, p.Left-len(rows))
	mayRepeat := func(c state.CompensationRow) bool {
		return flow.InEarlierRound(s, e, c.Call.Source) && !(e.Linked().HasContinued() && flow.OfEarlierRound(s, e, c))
	}
	if slices.ContainsFunc(rows, mayRepeat) {
		p.addDeletedCalls(e, "earlier runs")
		p.Note("work from before an earlier restart has not been undone, and can be repeated (`pawl execution get` lists its compensations)")
	} else if e.Function != nil && flow.HasDismissal(e) && e.Linked().RepeatedBelow != 0 {
		p.addDeletedCalls(e, "earlier runs")
		p.Note("a compensation was dismissed, so work from before an earlier restart may be in effect, and can be repeated")
	}
}

// RepeatAll plans an execution whose work starts again from the beginning.
func (p *Planner) RepeatAll(e *state.Execution) {
	undone := function.CompensatedKeys(p.S, e, &p.Left)
	p.keyed.enter(p.S, e)
	p.eachTask(e, func(t *state.Task) {
		if t.HasEditedInput() || p.S.OptionsOfTask(e, t).Corrected {
			p.discardCorrection(e, t)
		} else {
			p.repeat(e, t, undone)
		}
	})
}

// discardCorrection plans a task that becomes new work without the input that an operator has provided.
func (p *Planner) discardCorrection(e *state.Execution, t *state.Task) {
	p.guardRepeat(e, t)
	p.Note("it discards the corrected input of a call, so the original arguments apply again (rerun with `--task-input` or `--input` to correct them)")
	p.add(types.RepairNewKey, e, t, true)
	p.keyed.mark(p.S, e, t)
}

// repeat plans a task that becomes new work. undone is the result of function.CompensatedKeys.
func (p *Planner) repeat(e *state.Execution, t *state.Task, undone map[string]bool) {
	s := p.S
	if !s.IsUndoTask(e, t) {
		p.guardRepeat(e, t)
	}
	if receivedMessage(s, e, t) {
		p.add(types.RepairDiscard, e, t, false)
		p.loseMessage(e, t)
	}
	if !IsEffect(s, e, t) || s.IsUndoTask(e, t) {
		return
	}
	if p.keyed != nil {
		p.repeatWithMarks(e, t, undone)
		return
	}
	if o := s.OptionsOfTask(e, t); !t.Child.IsZero() && o.Key != "" && o.Conflict == command.ConflictJoin {
		p.Note("if the code calls a child with its old key and input, it gets the earlier result, or resumes that child with its idempotency keys if it has failed without undoing its work " +
			"(a failed method cannot resume, so retry its caller instead)")
	}
	p.repeatAsNewWork(e, t, undone)
}

// repeatAsNewWork plans an effect that gets a new idempotency key, or a new child.
func (p *Planner) repeatAsNewWork(e *state.Execution, t *state.Task, undone map[string]bool) {
	s := p.S
	compensated := len(undone) > 0 && undone[dispatch.IdempotencyKey(s, t).String()] ||
		e.Function == nil && e.Compensated() && e.FailedCompensations() == 0 && !flow.HasDismissal(e) && t.RareState().Compensation != 0
	if _, failed := function.FailedChild(s, e, t); failed && !compensated {
		p.replaceChild(e, t)
		return
	}
	p.add(types.RepairNewKey, e, t, effects.Stands(t.Facts(), flow.DispatchFacts(s, e, t), compensated))
}

// ancestors plans the parents that resume with e, as in state.OpReviveParent. It also lists a function that has already handled
// the failure of e.
func (p *Planner) ancestors(e *state.Execution, completedToo bool) {
	s := p.S
	if why := UnusedResult(s, e); why != "" && e.Status != types.Completed {
		parent := s.PlanOf(s.ParentOf(e)).Name
		p.Add(types.RepairAfterFailure, effects.Subject{PlannedCall: types.PlannedCall{Ref: parent, Task: e.Parent}, Name: parent, Definition: parent}, true)
		p.Note(why)
	}
	p.mayApprove = false
	for range state.MaxDepth {
		parent, from := dependentParent(s, e)
		if parent == nil || !parent.Status.Terminal() || parent.Compensated() || keepsOutcome(parent, completedToo) {
			return
		}
		p.eachTask(parent, func(t *state.Task) {
			if t.ID != from.ID {
				p.continueStep(parent, t, state.ReviveBelow)
			}
		})
		p.resumed.Relatives = append(p.resumed.Relatives, parent.ID)
		e = parent
	}
}

// noteExpiredWait follows function.resumeWait.
func (p *Planner) noteExpiredWait(e *state.Execution, t *state.Task) {
	switch kind := p.S.CallOf(t).Call.Kind; {
	case kind == def.CallSleep:
		p.Note("a timer has expired in the meantime, and fires when the repeated calls have ended")
	case kind != def.CallCallback && !e.Function.Strict:
		p.Note("the deadline of a wait has passed, so it times out immediately, and its fallback can run beside the repeated calls")
	}
}

// approve includes a child that continues only after a confirmation, and reports whether the operation allows that.
func (p *Planner) approve(c *state.Execution) bool {
	if !p.mayApprove && !c.Linked().RepairApproved {
		p.Note(command.Join("child ", c.ID.String(), " stays failed until you retry its parent"))
		return false
	}
	p.approved, p.Unsafe = append(p.approved, c.ID), true
	return true
}

// addDeletedCalls lists work for which the execution has no tasks.
func (p *Planner) addDeletedCalls(e *state.Execution, name string) {
	p.Add(types.RepairNewKey, effects.Subject{PlannedCall: types.PlannedCall{Ref: name, Task: types.TaskID{Exec: e.ID}}, Name: name, Definition: p.S.PlanOf(e).Name}, true)
}

// checkResumedBuilds rejects a repair that resumes a relative on a deleted build, and notes the builds that may have no
// workers. One command moves only one application, so a repair that replaces another deleted build proceeds with a note.
func (p *Planner) checkResumedBuilds(c *state.Change) *command.Rejection {
	s, resumed := p.S, []*state.Execution(nil)
	if c.Op == state.OpRetry {
		resumed = append(resumed, c.E)
	}
	for _, id := range p.resumed.Relatives {
		e, _ := s.Find(id)
		resumed = append(resumed, e)
	}
	replacesDeleted := slices.ContainsFunc(resumed, func(e *state.Execution) bool { return build.LeavesDeleted(s, c, e) })
	for _, e := range resumed {
		if rej := build.CheckNotDeleted(s, c, e); rej != nil {
			if !replacesDeleted {
				return rej
			}
			p.Note(command.Join("a child stays failed until a second repair, because ", rej.Message))
		}
		for _, text := range build.UnservedWarnings(s, e, c.Build) {
			p.Note(text)
		}
	}
	return nil
}

// isCorrection reports whether the operation may have changed the data or the path of its execution.
func isCorrection(i state.Intervention) bool {
	return slices.Contains([]string{"rerun", "rerun-with-result", "skip", "jump", "upgrade", "set_variables"}, i.Verb)
}
