package repair

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// mark opens joins and loops again that did not succeed.
func mark(s *state.State, e *state.Execution, t *state.Task) {
	if e.Function != nil {
		markCall(s, e, t)
		markKeptCall(s, e, t)
		return
	}
	if e.Revival.Mode == state.ReviveRerun && e.Revival.Target < e.Jumped && t.Retried && t.Status == types.TaskStatusCanceled {
		if x, ok := s.RecordOf(e, t.Ref, t.Loop, t.Iteration); ok && x.ID == t.ID {
			t = s.Tasks.Mut(t) // the jump that left it behind is undone
			t.Retried = false
		}
	}
	k := s.NodeOf(e, t.Node).Kind
	if k == def.Terminate && t.PassedOn {
		t = s.Tasks.Mut(t)
		t.Settled = false // it is done again
	}
	if e.RunsAgain(t) {
		return
	}
	if flow.IsToleratedFailure(s, e, t) {
		reconsider(s, e, t)
	} else if !state.IsPendingFailure(t) {
		return
	}
	switch k {
	case def.Join, def.ExclusiveJoin, def.DoWhile:
		retry := t.Retry
		if e.Revival.Mode != state.ReviveRerun && (t.Status != types.TaskStatusCanceled || k == def.ExclusiveJoin) { // Conductor goes on with the others
			retry++
		}
		function.OpenAgain(s, e, t, retry)
	}
}

// reconsider lets a tolerated failure be tried again. What waited for it does so anew; loops
// around it that are over are not asked again whether they go on.
func reconsider(s *state.State, e *state.Execution, t *state.Task) {
	var over []uint32
	for l := t; l.Loop != 0; {
		if l = s.TaskAt(e, l.Loop); !l.Open() || l.Loops.Verdict == state.VerdictOver {
			over = append(over, l.ID.Serial)
		}
	}
	s.Tasks.Mut(t).Settled = false
	function.ReopenJoinsAndLoops(s, e, t)
	for _, serial := range over {
		if l := s.TaskAt(e, serial); l.Open() {
			s.Tasks.Mut(l).Loops.Verdict = state.VerdictOver
		}
	}
}

// reconsidered says whether a record is a tolerated failure that is to be tried again.
func reconsidered(t *state.Task) bool {
	return t.PassedOn && !t.Settled && !t.Retried && t.Status.Terminal() && !t.Status.Successful()
}

// askAgain lets the loops around a record that is taken back, or runs again, ask anew whether
// they go on.
func askAgain(s *state.State, e *state.Execution, t *state.Task) {
	for t.Loop != 0 {
		if t = s.TaskAt(e, t.Loop); t.Loops.Verdict == state.VerdictOver {
			t = s.Tasks.Mut(t)
			t.Loops.Verdict = state.VerdictNone
		}
	}
}

// reopen gives one record that did not succeed a further attempt, or itself another.
func reopen(s *state.State, r *state.Run, t *state.Task) {
	v := r.E.Revival
	if r.E.Function != nil {
		function.ReopenTask(s, r, t)
		return
	}
	if r.E.RunsAgain(t) {
		input := t.Input
		if v.Given {
			input = v.Input
		}
		flow.RecreateTask(s, r, t, t.Retry, input)
		return
	}
	n := s.NodeOf(r.E, t.Node)
	_, resumable := flow.ResumableChild(s, r.E, t)
	switch {
	case t.Status == types.TaskStatusSkipped && t.PassedOn && live(s, r.E, t):
		t = s.Tasks.Mut(t)
		t.PassedOn = false // the step before passes over it again, if the flow comes there
	case n.Kind == def.Terminate && t.PassedOn:
		flow.RecreateTask(s, r, t, t.Retry, t.Input)
	case t.Open():
		dispatch.ArmTask(s, t) // its time began before the counters stood
	case !state.IsPendingFailure(t) && !reconsidered(t):
	case s.Since(dispatch.UniformAdmission) && s.Held.Has(state.HeldKey{Exec: r.E.ID, List: state.HeldFin, Serial: t.ID.Serial}): // it failed during this revival
	case resumable && goOnBelow(s, r, t):
	case v.Mode == state.ReviveRetry && n.Kind != def.Fork:
		flow.TryAgain(s, r, t)
	case n.Kind == def.SubWorkflow && goOnBelow(s, r, t):
	case v.Mode == state.ReviveRerun:
		flow.RecreateTask(s, r, t, t.Retry, t.Input)
	default:
		flow.RecreateTask(s, r, t, t.Retry+1, t.Input)
	}
}

// goOnBelow lets the child of a record go on instead of starting another one.
func goOnBelow(s *state.State, r *state.Run, t *state.Task) bool {
	c, ok := s.Find(t.Child)
	if !ok || c.Parent != t.ID {
		return false
	}
	if _, resumable := flow.ResumableChild(s, r.E, t); resumable && flow.IsReplaceableChild(s, c) || !resumable && mustBeReplaced(s, c) {
		return false
	}
	function.OpenAgain(s, r.E, t, t.Retry)
	flow.CountOpenTask(s, r, t, 1)
	t, _ = s.Tasks.Get(t.ID)
	dispatch.ArmTask(s, t)
	kind := state.ItemRetry
	if c.Status == types.Completed {
		kind = state.ItemReport // its end was not heard
	}
	s.Push(state.Item{Kind: kind, Exec: c.ID})
	return true
}
