package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/types"
)

// A plan reads only the executions that a repair loads from the archive: ancestors and unsuccessful children. It lists
// any other child as a single call. Archiving therefore does not change a plan.

// failedChild returns the child of t, if both have ended without success.
func (s *State) failedChild(e *execution, t *task) (*execution, bool) {
	c, ok := s.find(t.child)
	return c, ok && c.parent == t.id && !t.retried && !t.status.Successful() && c.status.Terminal() && c.status != Completed &&
		s.nodeOf(e, t.node).Kind == def.SubWorkflow
}

// resume plans a task that gets another attempt. For its child, it follows State.reopen and State.inheritChild.
func (p *repairPlanner) resume(e *execution, t *task, mode revivalMode) {
	s := p.s
	if x := s.optionsOfTask(e, t).repeat; x.prevented() {
		if x.sameAs == "" {
			p.Note("a possible repeat is parked again if the code reaches it")
		}
		return
	}
	if e.isCall(t) && t.status != TaskStatusTimedOut && s.hasExpired(e, t) {
		p.noteExpiredWait(e, t)
	}
	p.resumed.tasks = append(p.resumed.tasks, t.id)
	owner := s.attemptWithChild(e, t)
	c, found := s.find(owner.child)
	_, resumable := s.resumableChild(e, owner)
	if e.isCall(t) && s.callOf(t).call.replacedEffects {
		p.add(types.RepairNewKey, e, t, true)
		p.Note("an earlier retry has replaced a child or a method that had left effects, and this retry can repeat those that its replacement has not reached " +
			"(see the earlier attempts of the call)")
	}
	if found && !resumable && c.parent != owner.id && c.status.Terminal() && c.status != Completed && !c.hasReleasedKey() {
		advice := "first repair that execution, or retry the call that has started it"
		if s.isMethod(c) {
			advice = "retry the call that has started it, or finish the work yourself and rerun from this call with `--result`"
		}
		p.Note(join("a call joins execution ", c.id.String(), " by its key, and gets its error again (", advice, ")"))
	}
	switch {
	case owner.child.IsZero(), found && c.parent != owner.id && !resumable: // the latter has joined an execution by its key
		p.add(types.RepairSameKey, e, t, false)
	case !found, !resumable && (mode == reviveRetry || owner != t || s.mustBeReplaced(c)):
		p.replaceChild(e, owner)
	case owner != t && !s.keepsPreviousChild(e, owner):
		p.replaceChild(e, owner)
	case !c.status.Terminal() || c.status == Completed:
		p.keep(e, t)
	case c.sweep == sweepReviving || p.left == 0:
		p.Incomplete = true
	case !resumable || !s.mayHaveUndone(c):
		p.resumeChild(e, t, c)
	case !s.leftEffects(c):
		p.replaceChild(e, owner)
	case s.replaceableIfConfirmed(c) && p.approve(c):
		p.replaceApproved(e, owner, c, mode)
	default:
		p.keep(e, t)
	}
}

// noteExpiredWait follows State.resumeWait.
func (p *repairPlanner) noteExpiredWait(e *execution, t *task) {
	switch kind := p.s.callOf(t).call.kind; {
	case kind == def.CallSleep:
		p.Note("a timer has expired in the meantime, and fires when the repeated calls have ended")
	case kind != def.CallCallback && !e.function.strict:
		p.Note("the deadline of a wait has passed, so it times out immediately, and its fallback can run beside the repeated calls")
	}
}

// attemptWithChild returns t, or an earlier attempt if t ended before it could start or resume the child of its step.
func (s *State) attemptWithChild(e *execution, t *task) *task {
	for x, ok := t, s.nodeOf(e, t.node).Kind == def.SubWorkflow; ok; x, ok = s.tasks.Get(TaskID{Exec: e.id, Serial: x.retriedOf}) {
		if !x.child.IsZero() {
			return x
		}
	}
	return t
}

func (s *State) keepsPreviousChild(e *execution, t *task) bool {
	_, ok := s.resumesAutomatically(e, t)
	return ok
}

func (p *repairPlanner) resumeChild(e *execution, t *task, c *execution) {
	p.resumed.relatives = append(p.resumed.relatives, c.id)
	if c.function == nil {
		p.add(types.RepairSameKey, e, t, false)
		p.eachTask(c, func(step *task) { p.continueStep(c, step, reviveBelow) })
		return
	}
	r := p.s.analyzeRetry(c, retryChange{})
	if r.PassesHandler && !p.approve(c) {
		p.keep(e, t)
		return
	}
	p.add(types.RepairSameKey, e, t, false)
	p.retryFunction(c, r)
}

// approve includes a child that continues only after a confirmation, and reports whether the operation allows that.
func (p *repairPlanner) approve(c *execution) bool {
	if !p.mayApprove && !c.linked().repairApproved {
		p.Note(join("child ", c.id.String(), " stays failed until you retry its parent"))
		return false
	}
	p.approved, p.Unsafe = append(p.approved, c.id), true
	return true
}

// replaceChild plans a task whose next attempt starts a new child.
func (p *repairPlanner) replaceChild(e *execution, t *task) {
	c, ok := p.s.failedChild(e, t)
	if !ok || c.sweep == sweepReviving {
		p.add(types.RepairNewKey, e, t, true)
		return
	}
	corrected := slices.ContainsFunc(c.trace.list(), Intervention.isCorrection)
	if corrected {
		p.Note(join("a new child replaces execution ", c.id.String(), " and discards its corrections (retry that execution to keep them)"))
	}
	deletedCalls := c.function != nil && c.lineage().hasEarlierCalls() || c.linked().repeatedBelow != 0
	p.add(types.RepairNewKey, e, t, corrected || deletedCalls || c.requestLinks().read)
	risk := "a new child starts with the original input and repeats them"
	switch {
	case c.earlierRoundsUndone(), e.compensated(): // The child cannot be restarted.
	case e.function != nil && e.function.interrupted:
		risk += " (to repeat only the last round, restart that execution, which then runs without its canceled parent)"
	default:
		risk += " (to repeat only the last round, restart that execution, and then retry its parent)"
	}
	p.repeatEarlierRounds(c, risk)
	p.repeatAll(c)
}

// repeatEarlierRounds lists the rounds of a function whose calls are no longer recorded. Compensations may have undone
// only some of them, so they always need confirmation. risk explains how the repair can repeat them.
func (p *repairPlanner) repeatEarlierRounds(e *execution, risk string) {
	if e.function == nil || p.s.isMethod(e) || e.lineage().round == 0 {
		return
	}
	p.addDeletedCalls(e, "earlier rounds")
	p.Note(join("execution ", e.id.String(), " may have effects from before a `continue_with`, a restart or a rerun, and ", risk))
}

// repeatEarlierRuns lists the work that a function has done before an earlier restart, if a compensation shows that it
// is still in effect.
func (p *repairPlanner) repeatEarlierRuns(e *execution) {
	s, rows := p.s, p.s.remainingRows(e)
	p.left = max(0, p.left-len(rows))
	mayRepeat := func(c compensationRow) bool {
		return s.inEarlierRound(e, c.call.source) && !(e.linked().hasContinued() && s.ofEarlierRound(e, c))
	}
	if slices.ContainsFunc(rows, mayRepeat) {
		p.addDeletedCalls(e, "earlier runs")
		p.Note("work from before an earlier restart has not been undone, and can be repeated (`pawl execution get` lists its compensations)")
	}
}

// addDeletedCalls lists work for which the execution has no tasks.
func (p *repairPlanner) addDeletedCalls(e *execution, name string) {
	p.Add(types.RepairNewKey, effects.Subject{PlannedCall: types.PlannedCall{Ref: name, Task: TaskID{Exec: e.id}}, Name: name, Definition: p.s.planOf(e).Name}, true)
}

// isCorrection reports whether the operation may have changed the data or the path of its execution.
func (i Intervention) isCorrection() bool {
	return slices.Contains([]string{"rerun", "rerun-with-result", "skip", "jump", "upgrade", "set_variables"}, i.Verb)
}

// repeatAll plans an execution whose work starts again from the beginning.
func (p *repairPlanner) repeatAll(e *execution) {
	undone := p.s.compensatedKeys(e, &p.left)
	p.eachTask(e, func(t *task) {
		if t.hasEditedInput() || p.s.optionsOfTask(e, t).corrected {
			p.discardCorrection(e, t)
		} else {
			p.repeat(e, t, undone)
		}
	})
}

// discardCorrection plans a task that becomes new work without the input that an operator has provided.
func (p *repairPlanner) discardCorrection(e *execution, t *task) {
	p.Note("it discards the corrected input of a call, so the original arguments apply again (rerun with `--task-input` or `--input` to correct them)")
	p.add(types.RepairNewKey, e, t, true)
}

// repeat plans a task that becomes new work. undone is the result of compensatedKeys.
func (p *repairPlanner) repeat(e *execution, t *task, undone map[string]bool) {
	s := p.s
	if s.receivedMessage(e, t) {
		p.add(types.RepairDiscard, e, t, false)
	}
	if !s.isEffect(e, t) || s.isUndoTask(e, t) {
		return
	}
	if o := s.optionsOfTask(e, t); !t.child.IsZero() && o.key != "" && o.conflict == ConflictJoin {
		p.Note("if the code calls a child with its old key and input, it gets the earlier result, or resumes that child with its idempotency keys if it has failed without undoing its work " +
			"(a failed method cannot resume, so retry its caller instead)")
	}
	compensated := len(undone) > 0 && undone[s.idempotencyKey(t).String()] ||
		e.function == nil && e.compensated() && e.failedCompensations() == 0 && t.rareState().compensation != 0
	if _, failed := s.failedChild(e, t); failed && !compensated {
		p.replaceChild(e, t)
		return
	}
	p.add(types.RepairNewKey, e, t, effects.Stands(t.facts(), s.dispatchFacts(e, t), compensated))
}

// compensatedKeys returns the idempotency keys of a function's calls whose declared compensation has completed.
// It subtracts the rows that it reads from left, and stops at zero.
func (s *State) compensatedKeys(e *execution, left *int) map[string]bool {
	if e.function == nil || !e.compensated() {
		return nil
	}
	keys := map[string]bool{}
	for id, f := range s.fragments.From(TaskID{Exec: e.id, Serial: e.saga.first}) {
		if id.Exec != e.id || *left == 0 {
			break
		}
		if *left--; f.call.compensatedKey != "" && s.newestAttempt(e, f).status == TaskStatusCompleted {
			keys[f.call.compensatedKey] = true
		}
	}
	return keys
}

// ancestors plans the parents that resume with e, as in opReviveParent. It also lists a function that has already handled
// the failure of e.
func (p *repairPlanner) ancestors(e *execution, completedToo bool) {
	s := p.s
	if why := s.unusedResult(e); why != "" && e.status != Completed {
		parent := s.planOf(s.parentOf(e)).Name
		p.Add(types.RepairAfterFailure, effects.Subject{PlannedCall: types.PlannedCall{Ref: parent, Task: e.parent}, Name: parent, Definition: parent}, true)
		p.Note(why)
	}
	p.mayApprove = false
	for range MaxDepth {
		parent, from := s.dependentParent(e)
		if parent == nil || !parent.status.Terminal() || parent.compensated() || parent.keepsOutcome(completedToo) {
			return
		}
		p.eachTask(parent, func(t *task) {
			if t.id != from.id {
				p.continueStep(parent, t, reviveBelow)
			}
		})
		p.resumed.relatives = append(p.resumed.relatives, parent.id)
		e = parent
	}
}
