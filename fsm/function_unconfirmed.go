package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/effects"
)

// A call is unconfirmed if it may have had an effect, but the function never acted on its outcome. The function then
// had no chance to register a compensation, so an execution that ends without success lists the call for an operator.

// unconfirmedStepsKey is the output member that lists the unconfirmed calls.
const unconfirmedStepsKey = "pawl.unconfirmed_steps"

// maxListedCalls bounds the lists of calls that are stored in an execution.
const maxListedCalls = 100

// noteResult updates the state of a function for a call that has just received its journal entry.
func (s *State) noteResult(e *execution, t *task) {
	s.noteOutcome(e, t, true)
	x := e.function
	if !x.protocol2 && x.stop == nil {
		x.interrupted = x.interrupted || x.cancelBelow != 0 && t.status == TaskStatusCanceled
		return
	}
	if f := s.callOf(t); t.status == TaskStatusCanceled {
		s.fragments.Mut(f).call.interrupted = true
	} else if f.call.kind.HasEffect() {
		x.lastEffect = t.entry
	}
	// An open breaker fails a retry without dispatching it, so the outcome of the earlier attempt stays unknown.
	retryRefused := t.status == TaskStatusFailedTerminal && !s.mayHaveEffect(e, t)
	if t.status == TaskStatusCanceled || t.status == TaskStatusTimedOut || retryRefused {
		s.noteUnconfirmed(e, t)
	}
}

// noteUnconfirmed remembers a call whose outcome the function will not learn. It keeps the newest calls.
func (s *State) noteUnconfirmed(e *execution, t *task) {
	if x := e.function; s.mayLeaveEffect(e, t) {
		ids := addSorted(slices.Clone(x.unconfirmed), t.node.fragment)
		x.unconfirmed = ids[max(0, len(ids)-maxListedCalls):]
	}
}

// noteSkippedResults remembers the results that changed code skips before any code has acted on them. It must run
// before the report raises acted. A call leaves the list when a later run uses its record.
func (s *State) noteSkippedResults(e *execution, notes []CallNote) {
	x := e.function
	var ids []uint32
	for _, n := range notes {
		t, rej := s.callNamed(e, "notes.ref", n.Ref) // applyNote reports the rejection
		if n.Kind != NoteUnused || rej != nil || t.status != TaskStatusCompleted || !s.mayLeaveEffect(e, t) {
			continue
		}
		if t.entry > x.acted || slices.Contains(x.skipped, t.node.fragment) {
			ids = addSorted(ids, t.node.fragment)
		}
	}
	x.skipped = ids
}

// clearUnconfirmed removes a call from the list, because it gets a new attempt.
func (x *functionState) clearUnconfirmed(id uint32) {
	x.unconfirmed = withoutSerial(slices.Clone(x.unconfirmed), id)
}

// mayLeaveEffect reports whether t or an earlier attempt was dispatched, and no declared compensation covers it.
func (s *State) mayLeaveEffect(e *execution, t *task) bool {
	c := s.callOf(t).facts()
	return c.Kind.HasEffect() && c.MayLeaveEffect(t.facts(), s.dispatchFacts(e, t), e.status.Terminal())
}

// unconfirmedCalls returns the ids of the unconfirmed calls of a function that has ended, in ascending order.
func (s *State) unconfirmedCalls(e *execution) []uint32 {
	x := e.function
	q := effects.UnconfirmedQuery{Acted: x.acted, Known: x.unconfirmed, Most: maxListedCalls, Outstanding: s.outstandingCalls(e)}
	limit := s.scanLimit()
	if s.since(unknownIsNotSafe) {
		limit.Extra = maxExtraRows // An end cannot be postponed, so it does not share the entry's limit. The answer is never Unknown.
	}
	r, found := effects.Unconfirmed(s.historyOf(e), q, limit)
	s.spend(s.countExtraRows(r) / effects.RowsPerUnit)
	ids := slices.Clone(x.unconfirmed)
	for _, id := range append(found, x.skipped...) {
		ids = addSorted(ids, id)
	}
	return ids[max(0, len(ids)-maxListedCalls):]
}

// listUnconfirmed adds the unconfirmed calls to the output of a function that has ended without success.
func (s *State) listUnconfirmed(e *execution) {
	if x := e.function; x == nil || e.status == Completed || !x.protocol2 && !x.stopped || e.uncounted() {
		return
	}
	var list []byte
	for _, id := range s.unconfirmedCalls(e) {
		f, ok := s.fragments.Get(TaskID{Exec: e.id, Serial: id})
		if !ok || s.wasRepeated(e, f) {
			continue
		}
		t := s.newestAttempt(e, f)
		if t.entry == 0 { // this includes a result that a pause has held
			s.noteOutcome(e, t, false)
		}
		if f.call.kind == def.CallChild && !s.mayLeaveEffect(e, t) || f.call.repeat().prevented() || s.failedBeforeHold(e, t) || s.deliveredByLink(e, t) {
			continue
		}
		list = expr.AppendString(append(list, `,{"taskReferenceName":`...), t.ref)
		list = expr.AppendString(append(list, `,"taskId":`...), t.id.String())
		list = expr.AppendString(append(list, `,"name":`...), f.call.name)
		list = expr.AppendString(append(list, `,"idempotencyKey":`...), s.idempotencyKey(t).String())
		list = append(expr.AppendString(append(list, `,"reason":`...), unconfirmedReason(e, t)), '}')
	}
	if len(list) > 0 {
		list[0] = '['
		s.addToOutput(e, unconfirmedStepsKey, append(list, ']'))
	}
}

// wasRepeated reports whether a later call with the same idempotency key has completed, which settles the outcome of f.
func (s *State) wasRepeated(e *execution, f *fragment) bool {
	calls := s.callsSharingKey(f)
	last := calls[len(calls)-1]
	return last.id != f.id && s.newestAttempt(e, last).status == TaskStatusCompleted
}

func unconfirmedReason(e *execution, t *task) string {
	switch {
	case t.open():
		return "the execution ended before the call did"
	case t.status == TaskStatusCanceled, t.status == TaskStatusTimedOut:
		return join("the call was dispatched and is ", t.status.String(), ": ", t.reason)
	case !e.function.protocol2:
		return join("the call is ", t.status.String(), ", and the function's worker did not finish compensating")
	}
	return join("the call is ", t.status.String(), ", but the function did not act on its result")
}
