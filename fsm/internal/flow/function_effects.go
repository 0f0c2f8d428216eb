package flow

import (
	"bytes"
	"iter"
	"math"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// effectHistory implements effects.History for an execution in State. It only translates records; the rules are in
// package effects.
type effectHistory struct {
	s *state.State
	e *state.Execution
}

// HistoryOf allocates, so an ordinary step or a successful end must not call it.
func HistoryOf(s *state.State, e *state.Execution) effects.History { return &effectHistory{s, e} }

func (h *effectHistory) Execution() effects.Execution { return executionFacts(h.s, h.e) }

func (h *effectHistory) InMethod() bool {
	for range methodsAbove(h.s, h.e) {
		return true
	}
	return false
}

func (h *effectHistory) Ascend(from uint32) iter.Seq[effects.Call] {
	return h.calls(h.s.Fragments.From(types.TaskID{Exec: h.e.ID, Serial: from}))
}

func (h *effectHistory) Descend() iter.Seq[effects.Call] {
	return h.calls(h.s.Fragments.Before(types.TaskID{Exec: h.e.ID, Serial: math.MaxUint32}))
}

func (h *effectHistory) Attempt(call uint32) effects.Attempt {
	return h.s.NewestAttemptOf(h.e, call).Facts()
}

func (h *effectHistory) Dispatch(call uint32) effects.Dispatch {
	return DispatchFacts(h.s, h.e, h.s.NewestAttemptOf(h.e, call))
}

func (h *effectHistory) Child(call uint32) (effects.History, bool) {
	if c, ok := ResumableChild(h.s, h.e, h.s.NewestAttemptOf(h.e, call)); ok {
		return HistoryOf(h.s, c), true
	}
	return nil, false
}

func (h *effectHistory) calls(rows iter.Seq2[types.TaskID, *state.Fragment]) iter.Seq[effects.Call] {
	return func(yield func(effects.Call) bool) {
		for id, f := range rows {
			if id.Exec != h.e.ID {
				yield(effects.Call{})
				return
			}
			if !yield(f.Facts()) {
				return
			}
		}
	}
}

// failures yields the unsuccessful attempts, oldest first.
func (h *effectHistory) failures(yield func(effects.Attempt) bool) {
	for id := range h.s.Bad.From(types.TaskID{Exec: h.e.ID}) {
		if id.Exec != h.e.ID {
			yield(effects.Attempt{})
			return
		}
		if !yield(h.s.TaskAt(h.e, id.Serial).Facts()) {
			return
		}
	}
}

// passesOwnID reports whether the arguments of a call may contain the id of its execution.
func (h *effectHistory) passesOwnID(call uint32) bool {
	input := h.s.TaskAt(h.e, call).Input
	return input.FullSize() > state.LargePayload || bytes.Contains(h.s.FullInput(h.e.ID, input).Given(), []byte(h.e.ID.String()))
}

func executionFacts(s *state.State, e *state.Execution) effects.Execution {
	x := effects.Execution{
		Status: e.Status, Reviving: e.Sweep == state.SweepReviving, EarlierRounds: e.Lineage().HasEarlierCalls() && s.Since(state.RetriesResumeChildren),
		UndoStarted: e.UndoStarted(), FailedCompensations: e.FailedCompensations() > 0 || HasDismissal(e),
		Request: e.Function == nil && s.PlanOf(e).RequestTo != "", RequestRead: e.RequestLinks().Read,
	}
	if f := e.Function; f != nil {
		x.Function, x.Protocol2, x.FailedByCall = true, f.Protocol2, f.Cause != 0
		x.CompensationsFrom, x.IgnoreReviving = e.CompensationsFrom(), !s.Since(state.UnknownIsNotSafe)
	}
	return x
}

// DispatchFacts returns the facts that package effects needs about the dispatch of t and its earlier attempts.
func DispatchFacts(s *state.State, e *state.Execution, t *state.Task) effects.Dispatch {
	d := effects.Dispatch{Pure: state.MayNeedJob(s.NodeOf(e, t.Node).Kind) || s.OptionsOfTask(e, t).Forward.ReadOnly, HasChild: !t.Child.IsZero(), RequestRead: sentReadRequest(s, t)}
	for ok := true; ok; t, ok = s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: t.RetriedOf}) {
		if d.Started = MayHaveEffect(s, e, t); d.Started {
			break
		}
	}
	return d
}

// sentReadRequest reports whether the child of t is a request that its function has read.
func sentReadRequest(s *state.State, t *state.Task) bool {
	c, ok := s.Executions.Get(t.Child)
	return ok && c.RequestLinks().Read
}

// LeftEffects reports whether a function may have had an effect that no compensation has undone.
func LeftEffects(s *state.State, e *state.Execution) bool {
	if a, decided := executionFacts(s, e).Left(); decided {
		return a.Possible()
	}
	r, cost := effects.Left(HistoryOf(s, e), state.MaxRetryScan, s.Scratch.Steps+state.MaxRetryScan)
	s.Spend(cost)
	return r.Possible()
}

// CountExtraRows adds the extra rows of an analysis to the entry's total, and returns the number of its other rows.
func CountExtraRows(s *state.State, r effects.Result) (ordinary int) {
	ordinary = min(r.Rows, state.MaxRetryScan+1) // a scan reads one more row than it examines
	s.Scratch.ExtraRows += r.Rows - ordinary
	return ordinary
}

// ScanLimitRejection returns the retryable rejection for an analysis of effects that has reached its scan limit.
func ScanLimitRejection(e *state.Execution) *command.Rejection {
	return command.Reject(command.Busy, "cannot check whether execution ", e.ID.String(), " has undone its steps: too many large functions are being checked at once; ",
		"send the same operation again, for one execution at a time")
}

// FindUndoTasks is undoTasks for a safety check, so it also searches the older calls of a function. The list is complete
// unless the function has more than state.MaxRetryScan compensations.
func FindUndoTasks(s *state.State, e *state.Execution) (list []*state.Task, _ *command.Rejection) {
	if !s.MayNeedExtraRows(e) {
		return undoTasks(s, e), nil
	}
	r, calls := effects.Compensations(HistoryOf(s, e), s.ScanLimit())
	s.Spend(CountExtraRows(s, r) / effects.RowsPerUnit)
	if r.Answer == effects.Unknown {
		return nil, ScanLimitRejection(e)
	}
	for _, call := range calls {
		list = append(list, s.NewestAttemptOf(e, call))
	}
	return list, nil
}

// RefuseUndoneFunction rejects the retry of a function that may have undone its earlier steps. A failing parent cancels its
// children, so with byParent a cancellation alone is no reason. From Repairs on, the plan covers error handlers and clean-up.
func RefuseUndoneFunction(s *state.State, e *state.Execution, byParent bool) *command.Rejection {
	if e.Function == nil {
		return RefuseReadRequest(e, "retry")
	}
	if rej := RefuseMethodRepair(s, e, "retry"); rej != nil {
		return rej
	}
	if e.FailedCompensations() > 0 && len(undoTasks(s, e)) > 0 {
		return undoneRejection(s, e, "retry")
	}
	warning := ""
	if s.Since(command.Interaction) {
		warning = "; both repeat all later calls with new idempotency keys"
	}
	if s.Since(command.Repairs) {
		warning = command.Join(warning, ", which `--dry-run` lists")
	}
	refuse := func(why ...string) *command.Rejection {
		return command.Reject(command.Conflict, "cannot retry execution ", e.ID.String(), ": ", command.Join(why...),
			", so earlier steps may have been undone", SafestRepair(s, e, command.Join("; rerun it from the first call that must run again, or restart it", warning)))
	}
	switch planned := s.Since(command.Repairs) && e.Function.Protocol2; {
	case !e.Function.Interrupted, planned && byParent:
	case planned && resumesWithParent(s, e):
		return command.Reject(command.Conflict, "cannot retry execution ", e.ID.String(), " by itself: it was canceled; retry its parent ", e.Parent.Exec.String(), ", which resumes it")
	case !byParent || effects.ActedOnCancellation(HistoryOf(s, e), state.MaxRetryScan).Possible():
		return refuse("it was canceled")
	}
	failure := uint32(effects.NoFailure)
	cause, caused := s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: e.Function.Cause})
	if caused && !s.Since(command.Repairs) {
		failure = cause.Entry
	}
	undone := effects.Undone(HistoryOf(s, e), failure, s.ScanLimit())
	CountExtraRows(s, undone)
	if rej := refuseChildRetries(s, e, min(undone.Rows, state.MaxRetryScan)); rej != nil {
		return rej
	}
	switch {
	case undone.Answer == effects.Unknown && s.Since(state.UnknownIsNotSafe):
		return ScanLimitRejection(e)
	case undone.Call.Compensation:
		return refuse("it called the compensation ", command.Quote(undone.Call.Name))
	case undone.Answer == effects.Yes:
		return refuse("it called ", command.Quote(undone.Call.Name), " after ", command.Quote(cause.Ref), " had failed")
	}
	return nil
}

// RefuseReadRequest rejects an operation that would let a function process a request twice.
func RefuseReadRequest(e *state.Execution, operation string) *command.Rejection {
	l := e.RequestLinks()
	if !l.Read {
		return nil
	}
	return command.Reject(command.Conflict, "cannot ", operation, " request ", e.ID.String(), ": execution ", l.Target.String(),
		" has read it, and would process it twice; if that is safe, send a new request")
}

// refuseChildRetries applies refuseChildRetry to the newest n calls of a function.
func refuseChildRetries(s *state.State, e *state.Execution, n int) *command.Rejection {
	if !s.Since(command.KeysSurviveRestores) || s.Since(state.RetriesResumeChildren) {
		return nil
	}
	for id, f := range s.Fragments.Before(types.TaskID{Exec: e.ID, Serial: math.MaxUint32}) {
		if n--; id.Exec != e.ID || n < 0 {
			break
		}
		if rej := refuseChildRetry(s, e, f); rej != nil {
			return rej
		}
	}
	return nil
}

// refuseChildRetry rejects the retry of a function if a new child would repeat an effect under a new key.
func refuseChildRetry(s *state.State, e *state.Execution, f *state.Fragment) *command.Rejection {
	c := f.Call
	if c.Kind != def.CallChild {
		return nil
	}
	t := s.NewestAttempt(e, f)
	if again := state.IsPendingFailure(t) || t.ID.Serial == e.Function.Cause || c.Interrupted && t.Status == types.TaskStatusCanceled; !again {
		return nil
	}
	advice := command.Join("if that is safe, run `pawl execution rerun ", e.ID.String(), " --from ", t.ID.String(), "`")
	if child, ok := s.Find(t.Child); ok {
		c.ChildIntact, c.ChildLeftEffects = effectsStand(s, child), LeftEffects(s, child)
		if child.FailedCompensations() > 0 {
			advice = command.Join("first run `pawl execution compensate ", child.ID.String(), "`", EarlierRoundsAdvice(s, child))
		}
	}
	if c.ChildIntact || !c.ChildLeftEffects {
		return nil
	}
	return command.Reject(command.Conflict, "cannot retry execution ", e.ID.String(), ": its child ", command.Quote(t.Ref), " may have effects that are not undone, ",
		"and a new child would repeat them with new idempotency keys; ", advice)
}
