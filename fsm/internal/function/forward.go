package function

import (
	"cmp"
	"iter"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A forward-only function never deletes or repeats a call, and ends work only after a decision. This file selects these
// rules, and refuses the reports that would break them. An SDK stalls with the message of such a rejection.

// RoundOf returns the forward-only fields of a function's round.
func RoundOf(e *state.Execution) state.ForwardRound {
	if e.Function.Forward == nil {
		return state.ForwardRound{}
	}
	return *e.Function.Forward
}

// changeRound changes those fields. The caller must be allowed to change e.
func changeRound(e *state.Execution, change func(*state.ForwardRound)) {
	x := RoundOf(e)
	change(&x)
	e.Function.Forward = &x
}

// SelectRules makes a new execution forward-only if its function is registered that way.
func SelectRules(s *state.State, c *state.Change) {
	e := c.E
	if e.Function == nil || !s.Since(command.ForwardOnly) || !build.DeclaresForwardOnly(s, e) {
		return
	}
	if e.Function.Rules, e.Function.Strict = command.Rules06, true; c.Start.Caller != nil {
		changeRound(e, func(x *state.ForwardRound) { x.Called = true })
	}
}

// refuseClassicReport rejects a worker that would not follow the rules of a forward-only execution.
func refuseClassicReport(e *state.Execution, c *command.AdvanceFunction) *command.Rejection {
	if !e.ForwardOnly() || c.Rules == command.Rules06 {
		return nil
	}
	return command.Reject(command.Conflict, "execution ", e.ID.String(), " is forward-only, which this worker does not support; upgrade its SDK to 0.6 or later")
}

// refuseReplacedCall rejects a new call that takes the place of an unused one whose outcome no code has received. It is
// probably the same work with other arguments. The check must precede adoptProtocol, which raises Acted.
func refuseReplacedCall(s *state.State, e *state.Execution, report *command.AdvanceFunction) *command.Rejection {
	for _, n := range report.Notes {
		if n.Kind != command.NoteUnused || !e.ForwardOnly() {
			continue
		}
		t, ok := s.LatestOf(e, n.Ref)
		if !ok || !e.IsCall(t) || t.PassedOn && t.Entry <= e.Function.Acted {
			continue
		}
		f := s.CallOf(t)
		replaces := func(c *command.Call) bool {
			_, recorded := s.LatestOf(e, c.Ref)
			return c.Kind.HasEffect() && c.Name == f.Call.Name && !recorded
		}
		if f.Call.Strict && !f.Call.Dropped && report.AnyCall(replaces) && (t.Open() || effectOf(s, e, f, nil) != 0) {
			return command.Reject(command.Conflict, "the code skips ", command.Quote(t.Ref), ", which may have had its effect, and makes a new call with that name; ",
				"remove the name from the option dropped, and keep the recorded arguments for open executions with since")
		}
	}
	return nil
}

// refuseAccidentalEnd rejects a report that would fail an execution although no code has decided that. Only an input
// from outside the cluster may be refused, because its sender can correct it.
func refuseAccidentalEnd(s *state.State, e *state.Execution, c *command.AdvanceFunction) *command.Rejection {
	if c.Then == command.ThenFail && c.InputRejected && !e.Canceling() {
		if p := s.ParentOf(e); p != nil && (p.ForwardOnly() || e.ForwardOnly()) || RoundOf(e).Called {
			return command.Reject(command.Conflict, "the input does not fit this code: ", command.Truncate(c.Reason))
		}
	}
	if failure, failed := entityChangeFailure(e, c); failed && e.ForwardOnly() {
		return command.Reject(command.Conflict, failure.Reason)
	}
	return nil
}

// recordClock stores the time that the code has read. It must run after Done is applied, and before the calls are recorded.
func recordClock(s *state.State, e *state.Execution, c *command.AdvanceFunction) {
	switch {
	case c.Clock == 0 || !e.ForwardOnly() && c.Done != nil:
	case c.Done != nil:
		flow.ChangeForwardCall(s, s.TaskAt(e, c.Done.Task.Serial), func(x *state.ForwardCall) { x.Clock = c.Clock })
	case firstCall(s, e) == nil:
		changeRound(e, func(x *state.ForwardRound) { x.Began = c.Clock })
	}
}

// BeganAt returns the time that a forward-only function sees before its first result. It is 0 until the round has a call.
func BeganAt(s *state.State, e *state.Execution) types.Millis {
	if !e.ForwardOnly() {
		return 0
	}
	if t := firstCall(s, e); t != nil {
		return cmp.Or(RoundOf(e).Began, t.Scheduled)
	}
	return 0
}

// firstCall returns the first attempt of the first call that the code has made in this round, or nil.
func firstCall(s *state.State, e *state.Execution) *state.Task {
	for f := range callsOf(s, e) {
		if f.Call.Kind != def.CallCancellation && (e.Method == nil || f.Call.Name != def.EntityRef) {
			return s.TaskAt(e, f.ID.Serial)
		}
	}
	return nil
}

// callsOf yields the calls of a function's current round, oldest first.
func callsOf(s *state.State, e *state.Execution) iter.Seq[*state.Fragment] {
	return func(yield func(*state.Fragment) bool) {
		for id, f := range s.Fragments.From(types.TaskID{Exec: e.ID, Serial: e.Linked().ContinuedBelow}) {
			if id.Exec != e.ID || !yield(f) {
				return
			}
		}
	}
}

const keyedWorkAdvice = "; another execution could join the child after its work was undone; declare each compensation on the step that it undoes, or remove the key"

// admitForwardCall keeps registered compensations and keyed children apart, because a registration does not identify
// the work that it undoes. The caller must be allowed to change e, and must roll back after a rejection.
func admitForwardCall(s *state.State, e *state.Execution, c *command.Call) *command.Rejection {
	switch {
	case c.Key != "" && c.StartsExecution() && c.Conflict == command.ConflictJoin && !e.Undoes:
		return admitKeyedWork(s, e, c)
	case c.Kind != def.CallCompensation || c.Replaces != "" || !e.ForwardOnly():
	case RoundOf(e).HasKeyedWork:
		return command.Reject(command.Conflict, "cannot register the compensation ", command.Quote(c.Name), " after a keyed child", keyedWorkAdvice)
	case !RoundOf(e).Registers:
		changeRound(e, func(x *state.ForwardRound) { x.Registers = true })
	}
	return nil
}

// admitKeyedWork checks and marks the forward-only functions that could undo a keyed call. The ancestors ignore a detached
// start, which is usually a timer of an entity.
func admitKeyedWork(s *state.State, e *state.Execution, c *command.Call) *command.Rejection {
	for compensable := false; e != nil && !e.Status.Terminal(); compensable, e = e.Options().Compensable, s.ParentOf(e) {
		switch {
		case !e.ForwardOnly():
		case compensable || RoundOf(e).Registers:
			return command.Reject(command.Conflict, "cannot call ", command.Quote(c.Name), " with a key, because ", command.Quote(s.PlanOf(e).Name),
				" has a compensation that may undo it", keyedWorkAdvice)
		case !RoundOf(e).HasKeyedWork:
			changeRound(s.Executions.Mut(e), func(x *state.ForwardRound) { x.HasKeyedWork = true })
		}
		if c.Kind == def.CallStart {
			break
		}
	}
	return nil
}
