package function

import (
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A call is unconfirmed if it may have had an effect, but the function never acted on its outcome. The function then
// had no chance to register a compensation, so an execution that ends without success lists the call for an operator.

// UnconfirmedStepsKey is the output member that lists the unconfirmed calls.
const UnconfirmedStepsKey = "pawl.unconfirmed_steps"

// noteResult updates the state of a function for a call that has just received its journal entry.
func noteResult(s *state.State, e *state.Execution, t *state.Task) {
	flow.NoteOutcome(s, e, t, true)
	x := e.Function
	if !x.Protocol2 && x.Stop == nil {
		x.Interrupted = x.Interrupted || x.CancelBelow != 0 && t.Status == types.TaskStatusCanceled
		return
	}
	if f := s.CallOf(t); t.Status == types.TaskStatusCanceled {
		s.Fragments.Mut(f).Call.Interrupted = true
	} else if f.Call.Kind.HasEffect() {
		x.LastEffect = t.Entry
	}
	// An open breaker fails a retry without dispatching it, so the outcome of the earlier attempt stays unknown.
	retryRefused := t.Status == types.TaskStatusFailedTerminal && !flow.MayHaveEffect(s, e, t)
	if t.Status == types.TaskStatusCanceled || t.Status == types.TaskStatusTimedOut || retryRefused {
		noteUnconfirmed(s, e, t)
	}
}

// noteUnconfirmed remembers a call whose outcome the function will not learn. It keeps the newest calls.
func noteUnconfirmed(s *state.State, e *state.Execution, t *state.Task) {
	if x := e.Function; mayLeaveEffect(s, e, t) {
		ids := state.AddSorted(slices.Clone(x.Unconfirmed), t.Node.Fragment)
		x.Unconfirmed = ids[max(0, len(ids)-state.MaxListedCalls):]
	}
}

// noteSkippedResults remembers the results that changed code skips before any code has acted on them. It must run
// before the report raises acted. A call leaves the list when a later run uses its record.
func noteSkippedResults(s *state.State, e *state.Execution, notes []command.CallNote) {
	x := e.Function
	var ids []uint32
	for _, n := range notes {
		t, rej := CallNamed(s, e, "notes.ref", n.Ref) // applyNote reports the rejection
		if n.Kind != command.NoteUnused || rej != nil || t.Status != types.TaskStatusCompleted || !mayLeaveEffect(s, e, t) {
			continue
		}
		if t.Entry > x.Acted || slices.Contains(x.Skipped, t.Node.Fragment) {
			ids = state.AddSorted(ids, t.Node.Fragment)
		}
	}
	x.Skipped = ids
}

// mayLeaveEffect reports whether t or an earlier attempt was dispatched, and no declared compensation covers it.
func mayLeaveEffect(s *state.State, e *state.Execution, t *state.Task) bool {
	c := s.CallOf(t).Facts()
	return c.Kind.HasEffect() && c.MayLeaveEffect(t.Facts(), flow.DispatchFacts(s, e, t), e.Status.Terminal())
}

// unconfirmedCalls returns the ids of the unconfirmed calls of a function that has ended, in ascending order.
func unconfirmedCalls(s *state.State, e *state.Execution) []uint32 {
	x := e.Function
	q := effects.UnconfirmedQuery{Acted: x.Acted, Known: x.Unconfirmed, Most: state.MaxListedCalls, Outstanding: outstandingCalls(s, e)}
	limit := s.ScanLimit()
	if s.Since(state.UnknownIsNotSafe) {
		limit.Extra = state.MaxExtraRows // An end cannot be postponed, so it does not share the entry's limit. The answer is never Unknown.
	}
	r, found := effects.Unconfirmed(flow.HistoryOf(s, e), q, limit)
	s.Spend(flow.CountExtraRows(s, r) / effects.RowsPerUnit)
	ids := slices.Clone(x.Unconfirmed)
	for _, id := range append(found, x.Skipped...) {
		ids = state.AddSorted(ids, id)
	}
	return ids[max(0, len(ids)-state.MaxListedCalls):]
}

// ListUnconfirmed adds the unconfirmed calls to the output of a function that has ended without success.
func ListUnconfirmed(s *state.State, e *state.Execution) {
	if x := e.Function; x == nil || e.Status == types.Completed || !x.Protocol2 && !x.Stopped || e.Uncounted() {
		return
	}
	if e.ForwardOnly() { // A pause may have held the end of a call whose declared compensation will not run.
		for _, k := range flow.HeldRows(s, e, state.HeldFin, state.HeldFin, state.MaxRetryScan) {
			flow.NoteOutcome(s, e, s.TaskAt(e, k.Serial), false)
		}
	}
	var list []byte
	for _, id := range unconfirmedCalls(s, e) {
		f, ok := s.Fragments.Get(types.TaskID{Exec: e.ID, Serial: id})
		if !ok || wasRepeated(s, e, f) {
			continue
		}
		t := s.NewestAttempt(e, f)
		if t.Entry == 0 { // this includes a result that a pause has held
			flow.NoteOutcome(s, e, t, false)
		}
		if f.Call.Kind == def.CallChild && !mayLeaveEffect(s, e, t) || f.Call.Repeat().Prevented() || failedBeforeHold(s, e, t) || deliveredByLink(s, e, t) {
			continue
		}
		list = expr.AppendString(append(list, `,{"taskReferenceName":`...), t.Ref)
		list = expr.AppendString(append(list, `,"taskId":`...), t.ID.String())
		list = expr.AppendString(append(list, `,"name":`...), f.Call.Name)
		list = expr.AppendString(append(list, `,"idempotencyKey":`...), flow.ListedKey(s, t))
		list = append(expr.AppendString(append(list, `,"reason":`...), unconfirmedReason(e, t)), '}')
	}
	if len(list) > 0 {
		list[0] = '['
		flow.AddToOutput(s, e, UnconfirmedStepsKey, append(list, ']'))
	}
}

// wasRepeated reports whether a later call with the same idempotency key has completed, which settles the outcome of f.
func wasRepeated(s *state.State, e *state.Execution, f *state.Fragment) bool {
	calls := flow.CallsSharingKey(s, f)
	last := calls[len(calls)-1]
	return last.ID != f.ID && s.NewestAttempt(e, last).Status == types.TaskStatusCompleted
}

func unconfirmedReason(e *state.Execution, t *state.Task) string {
	switch {
	case t.Open():
		return "the execution ended before the call did"
	case t.Status == types.TaskStatusCanceled, t.Status == types.TaskStatusTimedOut:
		return command.Join("the call was dispatched and is ", t.Status.String(), ": ", t.Reason)
	case !e.Function.Protocol2:
		return command.Join("the call is ", t.Status.String(), ", and the function's worker did not finish compensating")
	}
	return command.Join("the call is ", t.Status.String(), ", but the function did not act on its result")
}

// outstandingCalls returns effects.UnconfirmedQuery.Outstanding for a function that is ending.
func outstandingCalls(s *state.State, e *state.Execution) int {
	if !s.MayNeedExtraRows(e) || flow.HasHeldRows(s, e) { // a held call is neither open nor in the journal
		return math.MaxInt
	}
	n, left := int(e.OpenAll)+int(e.Function.Entries-e.Function.Acted), state.MaxRetryScan
	if t, ok := s.FunctionTask(e); ok && t.Open() {
		n--
	}
	for id := range s.Waits.From(types.TaskID{Exec: e.ID}) {
		if left--; id.Exec != e.ID || left < 0 {
			break
		}
		if t := s.TaskAt(e, id.Serial); e.IsCall(t) && !s.CallOf(t).Call.Kind.HasEffect() {
			n--
		}
	}
	return n
}

// A call is uncertain if the server lacks a fact about its effect. The call has a flag for each kind, and its execution
// counts and lists these calls. The counts outlive the calls, because a continuation or a restart settles no effect.

// unlistUncertain reverts flow.ListUncertain for the selected calls that are still listed. The caller may change e.
func unlistUncertain(s *state.State, e *state.Execution, selected func(state.UncertainCall) bool) {
	u := e.UncertainCalls()
	for _, c := range u.Newest {
		if selected(c) {
			*u.Counter(c.Kind)--
		}
	}
	u.Newest = slices.DeleteFunc(slices.Clone(u.Newest), selected)
	flow.StoreUncertain(s, e, u)
}
