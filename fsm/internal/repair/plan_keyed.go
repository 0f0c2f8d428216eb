package repair

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A repeated call with a key finds the execution of the deleted call. This file decides the outcome of such a call, adds it
// to the plan, and sets the function.ChildMarks that make function.resolveChildKey follow that plan.

// keyedOutcome is the outcome of a repeated call. The notes of a plan have this order.
type keyedOutcome int

const (
	joinsUndone   keyedOutcome = iota
	keepsAnswered              // it gets the old error, because the code has answered that error
	keepsError                 // it gets the old error, because the child cannot resume
	resumesChild
	joinsResult
	joinsInside // it is new work, but contains keyed calls
	replacesChild
)

// keyedPlan holds the decisions of one repair about keyed children.
type keyedPlan struct {
	owner types.ExecID     // the repaired execution, which stores the marks
	from  *state.Task      // the task from which a rerun starts, or nil
	rerun *state.CallRerun // nil if the repair deletes all calls of the owner

	marks     function.ChildMarks
	histories map[types.ExecID]*childHistory
	planned   map[types.ExecID]bool // the children whose own calls the plan has
	above     childVerdict          // for the call whose child the planner is reading
	calls     [replacesChild]keyedCalls
	// maybeUndone has the calls that get an old result although an error handler or a compensation of other work has run.
	// maybeAnswered has those that run a failed child again although other work has followed its failure.
	maybeUndone, maybeAnswered keyedCalls
}

// keyedCalls counts calls, and identifies the first.
type keyedCalls struct {
	ref    string
	target types.ExecID
	count  int
}

func (x *keyedCalls) add(s *state.State, e *state.Execution, t *state.Task) {
	if x.count++; x.count == 1 {
		x.ref, x.target = t.Ref, targetOf(s, e, t)
	}
}

func (x *keyedCalls) String() string {
	call := command.Quote(command.TruncateTo(x.ref, maxSuggestedCommand))
	if x.count > 1 {
		return command.Join(call, " (and ", command.Itoa(int64(x.count-1)), " more)")
	}
	return call
}

// childVerdict holds the findings of childHistory about a call, or about one of the calls that enclose it.
type childVerdict struct{ answered, followed, undone, maybeUndone bool }

func newKeyedPlan(s *state.State, owner *state.Execution, from *state.Task) *keyedPlan {
	if !s.Since(function.RepairsMarkChildren) {
		return nil
	}
	return &keyedPlan{owner: owner.ID, from: from, histories: map[types.ExecID]*childHistory{}, planned: map[types.ExecID]bool{}}
}

// enter returns the history of an execution whose calls the repair repeats. k may be nil.
func (k *keyedPlan) enter(s *state.State, e *state.Execution) *childHistory {
	if k == nil || e.Function == nil {
		return &childHistory{}
	}
	h := k.histories[e.ID]
	if h == nil {
		h = readChildHistory(s, e)
		if k.histories[e.ID] = h; h.ranUnknown {
			k.marks.Set(s, function.MarkUndone, types.ExecID{})
		}
		if e.ID != k.owner { // The replacement of e does not inherit them.
			k.marks.Inherit(e)
		}
	}
	return h
}

// mark sets the marks for a call that the repair deletes or abandons. k may be nil.
func (k *keyedPlan) mark(s *state.State, e *state.Execution, t *state.Task) childVerdict {
	if k == nil {
		return childVerdict{}
	}
	v, target := k.above, targetOf(s, e, t)
	if target.IsZero() || !e.IsCall(t) {
		return v
	}
	h, call := k.enter(s, e), &s.CallOf(t).Call
	chosen := k.from != nil && k.from.ID.Exec == e.ID && k.from.Child == target
	v.answered, v.undone = (v.answered || h.answered[target]) && !chosen, v.undone || h.ranUnknown || h.undone[t.Node.Fragment]
	child, found := s.Find(target)
	v.followed = v.followed || h.followed[target] || found && function.FailureWasAnswered(s, e, child)
	v.maybeUndone = v.maybeUndone || h.ranRegistered || call.After < h.handledAt
	unread := !found && !t.Status.Successful() // Its own compensations are unknown.
	if call.Kind == def.CallChild && (v.undone || unread) {
		k.marks.SetUndoneBelow(s, call.Name)
	}
	if !k.joinsByKey(s, e, t) {
		return v
	}
	if v.undone && t.Status != types.TaskStatusFailed && t.Status != types.TaskStatusFailedTerminal {
		k.marks.Set(s, function.MarkUndone, target)
	}
	if t.Status.Successful() {
		return v
	}
	caller := t.ID
	if found && child.Parent.Exec == e.ID {
		caller = child.Parent
	}
	if e.ID != k.owner {
		k.marks.SetAbandoned(s, target, caller)
	}
	switch v.answered = v.answered || found && !chosen && function.FailureWasAnswered(s, e, child); {
	case v.answered:
		k.marks.Set(s, function.MarkAnswered, target)
	case chosen, caller.Serial < e.Linked().ContinuedBelow:
		k.marks.Clear(function.MarkAnswered, target)
	}
	return v
}

// joinsByKey reports whether a repeat of t finds its execution by a key. A JSON workflow replaces its own children.
func (k *keyedPlan) joinsByKey(s *state.State, e *state.Execution, t *state.Task) bool {
	return (e.Function != nil || e.ID != k.owner) && hasJoinKey(s, e, t) && !targetOf(s, e, t).IsZero()
}

// hasJoinKey reports whether t is a child or a function's detached start that joins any execution with its key.
func hasJoinKey(s *state.State, e *state.Execution, t *state.Task) bool {
	if e.IsCall(t) {
		c := &s.CallOf(t).Call
		return (c.Kind == def.CallChild || c.Kind == def.CallStart) && c.Options().Key != "" && c.Options().Conflict == command.ConflictJoin
	}
	if s.NodeOf(e, t.Node).Kind != def.SubWorkflow || t.Child.IsZero() {
		return false
	}
	shown := command.ObjectReader{In: t.Input.Bytes()}
	return shown.Text("idempotencyKey") != "" && shown.Text("idempotencyStrategy") == command.ConflictJoin.StrategyName()
}

// repeatWithMarks is Planner.repeat for an effect.
func (p *Planner) repeatWithMarks(e *state.Execution, t *state.Task, undone map[string]bool) {
	s, k := p.S, p.keyed
	v, outer := k.mark(s, e, t), k.above
	outcome, child := k.outcomeOf(s, e, t, v)
	if outcome == joinsInside || outcome == replacesChild {
		k.above = v
		p.repeatAsNewWork(e, t, undone)
		k.above = outer
	} else {
		p.repeatKeyed(e, t, outcome, child, undone)
	}
	if outcome == joinsInside && v.undone {
		outcome = joinsUndone
	}
	if outcome != replacesChild {
		k.calls[outcome].add(s, e, t)
	}
	switch {
	case v.maybeUndone && (outcome == joinsResult || outcome == joinsInside):
		k.maybeUndone.add(s, e, t)
	case v.followed && (outcome == resumesChild || outcome == replacesChild && k.joinsByKey(s, e, t)):
		k.maybeAnswered.add(s, e, t)
	}
}

// outcomeOf follows function.resolveChildKey. It also returns the child of a call that resumes it.
func (k *keyedPlan) outcomeOf(s *state.State, e *state.Execution, t *state.Task, v childVerdict) (keyedOutcome, *state.Execution) {
	if !k.joinsByKey(s, e, t) {
		if _, failed := function.FailedChild(s, e, t); !failed && s.OptionsOfTask(e, t).KeysBelow {
			return joinsInside, nil
		}
		return replacesChild, nil
	}
	target := targetOf(s, e, t)
	c, found := s.Find(target)
	switch {
	case t.Status == types.TaskStatusCompleted && e.IsCall(t) && (v.undone || function.WasMarkedUndone(s, e, target)):
		return joinsUndone, nil
	case t.Status == types.TaskStatusCompleted, found && (c.Status == types.Completed || !c.Status.Terminal() && !c.Canceling()):
		return joinsResult, nil
	case found && c.HasReleasedKey():
		return replacesChild, nil
	case v.answered && e.IsCall(t):
		return keepsAnswered, nil
	case !found, !c.Status.Terminal(), c.Sweep == state.SweepReviving: // The plan cannot know its outcome.
		return replacesChild, nil
	case !k.takesOver(s, e, c):
		return keepsError, nil
	case !flow.MayHaveUndone(s, c) && resumesUnconfirmed(s, c):
		return resumesChild, c
	case flow.IsReplaceableChild(s, c):
		return replacesChild, nil
	}
	return keepsError, nil
}

// takesOver follows function.isFormerChild for a call of e, or of the replacement of e.
func (k *keyedPlan) takesOver(s *state.State, e, c *state.Execution) bool {
	switch caller, called := s.FindTask(c.Parent); {
	case e.Function == nil, c.RequestLinks().Read:
		return false
	case c.Parent.Exec != e.ID:
		return function.IsAbandoned(s, e, c)
	default:
		return e.ID != k.owner || !called || k.rerun == nil || k.rerun.Deletes(s.CallOf(caller))
	}
}

// resumesUnconfirmed follows the checks of state.OpReviveChild.
func resumesUnconfirmed(s *state.State, c *state.Execution) bool {
	return build.CheckNotDeleted(s, &state.Change{Op: state.OpReviveChild}, c) == nil &&
		(c.Function == nil || c.Linked().RepairApproved || !analyzeRetry(s, c, state.RetryChange{}).PassesHandler)
}

// repeatKeyed plans a call that finds its old execution. The code may compute another key this time, so the call needs
// confirmation whenever new work would.
func (p *Planner) repeatKeyed(e *state.Execution, t *state.Task, outcome keyedOutcome, c *state.Execution, undone map[string]bool) {
	asNew := Planner{S: p.S, Left: p.Left}
	asNew.repeatAsNewWork(e, t, undone)
	p.Strict, p.Incomplete = p.Strict || asNew.Strict, p.Incomplete || asNew.Incomplete
	confirm := asNew.NeedsConfirmation()
	switch {
	case outcome != resumesChild:
		p.Left = asNew.Left
		p.add(types.RepairKeep, e, t, confirm)
	case p.keyed.planned[c.ID]:
		p.Left = asNew.Left
		p.add(types.RepairSameKey, e, t, confirm)
	default: // The child resumes only when the code reaches its call, so the repair neither approves nor moves it.
		mayApprove, resumed := p.mayApprove, p.resumed
		p.mayApprove, p.keyed.planned[c.ID] = false, true
		p.resumeChild(e, t, c, confirm)
		p.mayApprove, p.resumed = mayApprove, resumed
	}
}

// finishKeyed adds the notes about keyed children, and stores the marks.
func (p *Planner) finishKeyed(c *state.Change) {
	s, k := p.S, p.keyed
	if k == nil {
		return
	}
	p.NoteFirst(k.notes()...)
	p.warnOfKeyedCalls(c)
	if k.marks.Len() == 0 {
		return
	}
	e, _ := s.Find(k.owner)
	if k.marks.Inherit(e); k.marks.Len() > function.MaxChildMarks {
		p.Incomplete = true
		p.NoteFirst("there are too many keyed children to decide each one, so the failed ones may keep their errors, and the completed ones may count as undone")
	}
	if e = s.Executions.Mut(s.Changing(e)); c.E.ID == e.ID {
		c.E = e
	}
	k.marks.Store(s, e)
}

// warnOfKeyedCalls adds the risks that the records cannot decide, so that a person is asked.
func (p *Planner) warnOfKeyedCalls(c *state.Change) {
	k := p.keyed
	if x := k.calls[joinsUndone]; x.count > 0 {
		p.Warn(command.Join("a compensation may have undone the keyed work of ", x.String(), ", which does not run again by itself (",
			"a keyed call in a strict function is parked until you decide; in any other function it gets the old result, so you must repeat undone work yourself)"))
	}
	if x := k.maybeUndone; x.count > 0 {
		p.Warn(command.Join("the keyed work of ", x.String(), " does not run again, although an error handler or a registered compensation has run ",
			"(if that has undone the work, you must repeat it yourself)"))
	}
	if x := k.maybeAnswered; x.count > 0 {
		p.Warn(command.Join("the failed keyed child of ", x.String(), " runs again, although the code has done other work after its failure ",
			"(if that work was a fallback, this pays twice, so finish the work yourself instead)"))
	}
	if k.maybeUndone.count+k.maybeAnswered.count > 0 {
		k.marks.SetDoubt(p.S)
	} else if owner, _ := p.S.Find(k.owner); function.HasDoubt(owner) && c.Op != state.OpUpgrade {
		p.Warn("an earlier repair has warned that a keyed child may have been undone or replaced by a fallback, and this plan lists only the calls of the last run " +
			"(if the code has not reached that child since, the risk remains)")
	}
	if x := k.calls[resumesChild]; x.count > 0 && c.Build != "" {
		p.Warn(command.Join("the keyed child of ", x.String(), " resumes on its own build (to move it, first run `pawl execution retry ", x.target.String(), " --build ", c.Build, "`)"))
	}
}

// notes returns at most one note for each outcome that has no warning.
func (k *keyedPlan) notes() (notes []string) {
	for outcome, x := range k.calls {
		if x.count == 0 || keyedOutcome(outcome) == joinsUndone {
			continue
		}
		call, id := x.String(), x.target.String()
		keyed := command.Join("with its old key and input, ", call)
		notes = append(notes, [...]string{
			keepsAnswered: command.Join(keyed, " gets its old error, because the code has done other work after that failure (unless that work was a fallback, first repair execution ", id, ")"),
			keepsError:    command.Join(keyed, " gets its old error, because that child cannot resume with this call (first repair execution ", id, ")"),
			resumesChild:  command.Join(keyed, " resumes that child with its idempotency keys"),
			joinsResult:   command.Join(keyed, " gets its old result"),
			joinsInside:   command.Join("the keyed calls inside ", call, " get their old results or errors"),
		}[outcome])
	}
	return notes
}
