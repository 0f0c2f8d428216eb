package repair

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/advice"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A classic or JSON execution never revives a forward-only descendant. It may repeat the task above one only if State
// proves that the descendant has ended without success and has left nothing. No confirmation overrides this rule.

// descendantCheck searches for forward-only work below tasks. It assumes such work once it has read too many tasks.
type descendantCheck struct {
	s    *state.State
	left int // the number of tasks that it may still read
}

// HasForwardOnlyWork reports whether replacing e could repeat an effect of a forward-only function.
func HasForwardOnlyWork(s *state.State, e *state.Execution) bool {
	x := descendantCheck{s, state.MaxRetryScan}
	found := x.inExecution(e, 0)
	s.Spend((state.MaxRetryScan - x.left) / effects.RowsPerUnit)
	return found
}

func (x *descendantCheck) inExecution(e *state.Execution, depth int) bool {
	switch {
	case !e.ForwardOnly() && !e.Linked().ForwardOnlyBelow:
		return false
	case !endedWithoutSuccess(e), e.Sweep == state.SweepReviving, depth == state.MaxDepth, x.left < int(e.NextSeq):
		return true
	}
	if x.left -= int(e.NextSeq); e.ForwardOnly() {
		return !function.LeftNothing(x.s, e)
	}
	for t := range x.s.RecordsOf(e, 0) {
		if !hasLaterAttempt(x.s, e, t) && x.belowTask(e, t, depth+1) {
			return true
		}
	}
	return e.Linked().ForwardOnlyEarlier
}

func (x *descendantCheck) belowTask(e *state.Execution, t *state.Task, depth int) bool {
	switch kind := x.s.NodeOf(e, t.Node).Kind; {
	case kind == def.DoWhile:
		return e.Linked().ForwardOnlyEarlier
	case kind != def.SubWorkflow && kind != def.StartWorkflow:
		return false
	}
	marked := e.Linked().ForwardOnlyBelow && hasMarkedAttempt(x.s, t)
	c, found := x.s.Find(startedBy(x.s, e, t))
	if !found || dispatch.StartingTask(c).Exec != e.ID { // An execution that the task has only joined is not a descendant.
		return marked
	}
	return marked && !endedWithoutSuccess(c) || x.inExecution(c, depth)
}

// hasMarkedAttempt includes the earlier attempts, because a retry may have moved their child to t.
func hasMarkedAttempt(s *state.State, t *state.Task) bool {
	for ok := true; ok; t, ok = s.Tasks.Get(types.TaskID{Exec: t.ID.Exec, Serial: t.RetriedOf}) {
		if t.RareState().ForwardOnlyBelow {
			return true
		}
	}
	return false
}

// startedBy is like targetOf, but also returns the execution of a JSON step START_WORKFLOW.
func startedBy(s *state.State, e *state.Execution, t *state.Task) types.ExecID {
	if s.NodeOf(e, t.Node).Kind == def.StartWorkflow {
		return detachedTarget(t)
	}
	return targetOf(s, e, t)
}

func endedWithoutSuccess(e *state.Execution) bool {
	return e.Status.Terminal() && e.Status != types.Completed
}

// refuse rejects the repeat of t if there is forward-only work below it.
func (x *descendantCheck) refuse(e *state.Execution, t *state.Task) *command.Rejection {
	if e.ForwardOnly() || !x.belowTask(e, t, 0) {
		return nil
	}
	return forwardOnlyWorkRejection(e, command.Quote(t.Ref))
}

// forwardOnlyWorkRejection explains why a part of e cannot run again.
func forwardOnlyWorkRejection(e *state.Execution, part string) *command.Rejection {
	return command.Reject(command.Conflict, "cannot repeat ", part, " of execution ", e.ID.String(),
		": that would replace a forward-only function whose effects may remain (finish the remaining work yourself, or in a new execution that omits those effects)")
}

// withReferral adds the referral to the safest repair of an execution to a rejection, which may be nil.
func withReferral(rej *command.Rejection, id types.ExecID) *command.Rejection {
	if rej == nil {
		return nil
	}
	return command.Reject(rej.Code, rej.Message, command.RepairReferral(id))
}

// guardRepeat refuses the plan if there is forward-only work below a task that it repeats.
func (p *Planner) guardRepeat(e *state.Execution, t *state.Task) {
	if p.refusal == nil {
		x := descendantCheck{p.S, p.Left}
		p.refusal = x.refuse(e, t)
		p.Left = x.left
	}
}

// guardEarlierRounds refuses the plan if e has had forward-only descendants before it continued.
func (p *Planner) guardEarlierRounds(e *state.Execution) {
	if p.refusal == nil && e.Linked().ForwardOnlyEarlier {
		p.refusal = forwardOnlyWorkRejection(e, "the earlier rounds")
	}
}

// forwardOnlyRefusal returns the refusal of a finished plan, or nil. An incomplete plan may have missed a descendant.
func (p *Planner) forwardOnlyRefusal() *command.Rejection {
	if p.refusal == nil && p.Incomplete && p.aboveForwardOnly != nil {
		return command.Reject(command.Conflict, "cannot repair execution ", p.aboveForwardOnly.ID.String(),
			": it has forward-only descendants, and its plan is incomplete, so the repair could repeat their effects")
	}
	return p.refusal
}

// retryRepeatsForwardOnlyWork reports whether an automatic retry of the failed attempt t would replace forward-only work.
func retryRepeatsForwardOnlyWork(s *state.State, e *state.Execution, t *state.Task) bool {
	if !e.Linked().ForwardOnlyBelow || e.ForwardOnly() {
		return false
	}
	p := Planner{S: s, Left: state.MaxRetryScan}
	if p.guardRepeat(e, t); p.refusal != nil {
		if c, resumes := flow.ResumesAutomatically(s, e, t); resumes && !flow.MayHaveUndone(s, c) {
			p.refusal = nil
			p.resume(e, t, state.ReviveRetry)
		}
	}
	s.Spend((state.MaxRetryScan - p.Left) / effects.RowsPerUnit)
	return p.forwardOnlyRefusal() != nil
}

// refuseUnresumableChild rejects the retry of t if its child cannot resume and has forward-only work. It precedes the other
// refusals of a child, because they advise a rerun or a restart.
func refuseUnresumableChild(s *state.State, e *state.Execution, t *state.Task, left *int) *command.Rejection {
	c, found := s.Find(t.Child)
	if !e.Linked().ForwardOnlyBelow || found && (!endedWithoutSuccess(c) || !flow.MayHaveUndone(s, c)) {
		return nil
	}
	x := descendantCheck{s, state.MaxRetryScan}
	rej := withReferral(x.refuse(e, t), e.ID)
	*left -= state.MaxRetryScan - x.left
	if rej != nil && !found { // The node loads the child if it has just been archived.
		rej.Exec = t.Child
	}
	return rej
}

// RefuseJumpBeforeForwardOnly rejects a jump after which the flow could reach a step with forward-only work again.
func RefuseJumpBeforeForwardOnly(s *state.State, c *state.Change) *command.Rejection {
	if !c.E.Linked().ForwardOnlyBelow {
		return nil
	}
	p, x := s.PlanOf(c.E), descendantCheck{s, state.MaxRetryScan}
	for _, number := range p.Text[slices.Index(p.Text, p.ByRef[c.Body.(*command.JumpTo).Ref]):] {
		n := &p.Nodes[number]
		if t, made := s.LatestOf(c.E, n.Ref); made && (n.Kind == def.DoWhile || n.Kind == def.DynamicFork || x.belowTask(c.E, t, 0)) {
			return forwardOnlyWorkRejection(c.E, command.Quote(t.Ref))
		}
	}
	return nil
}

// RefuseForwardOnlyCompensations rejects running a failed compensation again if its child has forward-only work.
func RefuseForwardOnlyCompensations(s *state.State, c *state.Change) *command.Rejection {
	return refuseFailedCompensations(s, c.E)
}

func refuseFailedCompensations(s *state.State, e *state.Execution) *command.Rejection {
	if !e.Linked().ForwardOnlyBelow {
		return nil
	}
	x := descendantCheck{s, state.MaxRetryScan}
	for _, row := range flow.ListedCompensations(s, e) {
		if row.Attempt != nil && (!e.Saga.Selective || slices.Contains(e.Saga.Selected, row.Key.Serial)) && x.belowCompensation(e, row) {
			number := command.Itoa(int64(flow.CompensationNumber(row)))
			return command.Reject(command.Conflict, "cannot repeat compensation ", number, " of execution ", e.ID.String(),
				": that would replace a forward-only function whose effects may remain").
				Advise("; finish its work yourself, and run ", advice.To("execution compensate", e.ID.String()).With("dismiss", number).If("you have finished its work"))
		}
	}
	return nil
}

func (x *descendantCheck) belowCompensation(e *state.Execution, row state.CompensationRow) bool {
	if c, found := x.s.Find(row.Call.Earlier); found { // The next attempt joins a child that is open or has completed.
		return endedWithoutSuccess(c) && x.inExecution(c, 0)
	}
	if t, found := x.s.FindTask(types.TaskID{Exec: e.ID, Serial: row.Attempt.Serial}); found {
		return x.belowTask(e, t, 0)
	}
	_, hasChild := expr.Get(row.Step.Bytes(), "subWorkflowParam") // A restart has deleted the task with its mark.
	return hasChild || !row.Call.Earlier.IsZero()
}
