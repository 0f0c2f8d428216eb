package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/store"
)

// The retry of a function withdraws failures from its journal, and keeps all completed calls. It marks the calls that
// may depend on those failures, because the replay may no longer make them. The revival stores the marks, and copies
// them to the calls in the background.

// These limits keep a retry command small. A step name selects any number of calls.
const (
	maxSelectedCalls = 1000
	maxSelectedSteps = 100
)

// retryChange holds the fields of a change that only the retry of a function uses.
type retryChange struct {
	selected []uint32       // ascending serials of the failed attempts that the operator has selected
	named    []uint32       // those in selected that the operator has named individually
	marks    *effects.Marks // nil for a JSON workflow, and before Repairs
}

func retryMarkFields(m *effects.Marks, f *store.Codec) {
	store.Num(f, 1, &m.From)
	f.Bytes(2, &m.Bits)
}

func checkSelection(field string, names []string, limit int) *Rejection {
	if len(names) > limit {
		return badField(field, "has ", itoa(int64(len(names))), " names; at most ", itoa(int64(limit)), " are allowed")
	}
	for _, name := range names {
		if rej := checkName(field, name, true); rej != nil {
			return rej
		}
	}
	return nil
}

func (c *RetryExecution) selectsCalls() bool { return len(c.Calls)+len(c.Steps) > 0 }

// selectCalls resolves the fields Calls and Steps of a retry.
func selectCalls(s *State, c *change) *Rejection {
	e, command := c.e, c.body.(*RetryExecution)
	if !command.selectsCalls() {
		return nil
	}
	if e.function == nil {
		return reject(Conflict, "cannot select the calls to retry: execution ", e.id.String(), " is a JSON workflow; omit calls and steps to retry all its failed steps")
	}
	selected, rej := s.failuresOfSteps(e, command.Steps)
	if rej != nil {
		return rej
	}
	for _, ref := range command.Calls {
		t, rej := s.callNamed(e, "calls", ref)
		if rej != nil {
			return rej
		}
		if !s.hasRetriableFailure(t) {
			return badField("calls", "the function has received no error from ", quote(ref), ", which is ", t.status.String(), "; only failed calls can be selected")
		}
		selected, c.retry.named = append(selected, t.id.Serial), addSorted(c.retry.named, t.id.Serial)
	}
	slices.Sort(selected)
	c.retry.selected = slices.Compact(selected)
	left := maxRetryScan
	for _, serial := range c.retry.selected {
		if rej := s.refuseByChild(e, s.taskAt(e, serial), &left); rej != nil {
			return rej
		}
	}
	return nil
}

// failuresOfSteps returns the serials of the failed calls with the given names. Each name must have such a call.
func (s *State) failuresOfSteps(e *execution, names []string) (serials []uint32, _ *Rejection) {
	found := map[string]bool{}
	s.eachUnsuccessfulCall(e, func(t *task, f *fragment) {
		if slices.Contains(names, f.call.name) && s.hasRetriableFailure(t) {
			serials, found[f.call.name] = append(serials, t.id.Serial), true
		}
	})
	for _, name := range names {
		if !found[name] {
			return nil, badField("steps", "execution ", e.id.String(), " has no failed call of ", quote(name), "; for a call in a child, retry that child first")
		}
	}
	return serials, nil
}

// eachUnsuccessfulCall visits the newest attempt of each call that has ended without success.
func (s *State) eachUnsuccessfulCall(e *execution, visit func(*task, *fragment)) {
	for id := range s.bad.From(TaskID{Exec: e.id}) {
		if id.Exec != e.id {
			return
		}
		s.scratch.planRows++
		if t := s.taskAt(e, id.Serial); e.isCall(t) && !t.retried {
			visit(t, s.callOf(t))
		}
	}
}

// hasRetriableFailure reports whether the journal has a failure of the attempt t that a retry can withdraw.
func (s *State) hasRetriableFailure(t *task) bool {
	c := &s.callOf(t).call
	return t.entry != 0 && !t.status.Successful() && !c.dropped && !c.unstarted && !c.refused && !c.compensation
}

// isUnfinishedCall reports whether a repair resumes the call of t because it was interrupted. The interruptions up to the
// journal number keptEntries stay in effect.
func (s *State) isUnfinishedCall(t *task, keptEntries uint32) bool {
	c := &s.callOf(t).call
	return !c.dropped && !c.unstarted && !c.refused && (failedYet(t) || c.interrupted && t.status == TaskStatusCanceled && t.entry > keptEntries)
}

// analyzeRetry returns the decisions of a retry of the finished function e.
func (s *State) analyzeRetry(e *execution, c retryChange) effects.Retry {
	failures := s.handledCancellations(e)
	s.eachUnsuccessfulCall(e, func(t *task, f *fragment) {
		x := effects.Failure{Call: f.facts(), Unhandled: e.function.failedBy(t) || s.unhandledChild(e, t)}
		_, selected := slices.BinarySearch(c.selected, t.id.Serial)
		_, x.Selected = slices.BinarySearch(c.named, t.id.Serial)
		if claimant := s.claimantOf(e, t); claimant != nil && !selected { // Only t can do the work of that call.
			_, selected = slices.BinarySearch(c.selected, claimant.id.Serial)
			selected = selected || e.function.failedBy(claimant)
		}
		if (x.Unhandled || selected) && s.hasRetriableFailure(t) {
			x.Entry = t.entry
		}
		if x.Entry != 0 || x.FirstFailure != 0 && s.isUnfinishedCall(t, 0) {
			failures = append(failures, x)
		}
	})
	r := effects.AnalyzeRetry(s.historyOf(e), failures, func(call uint32) bool { return s.isUnfinishedCall(s.newestAttemptOf(e, call), 0) })
	s.scratch.planRows += r.Rows
	return r
}

// handledCancellations returns the cancellations of a function that may have started an effect in response. A retry
// treats that clean-up like an error handler.
func (s *State) handledCancellations(e *execution) (list []effects.Failure) {
	h := s.historyOf(e)
	if !e.function.interrupted || !effects.ActedOnCancellation(h, maxRetryScan).Possible() {
		return nil
	}
	for c := range h.Ascend(0) {
		if s.scratch.planRows++; c.Kind == def.CallCancellation {
			list = append(list, effects.Failure{Call: c, Entry: h.Attempt(c.ID).Entry, Unhandled: true})
		}
	}
	return list
}

// markCall copies the marks of a retry to the call of t. It keeps the marks of earlier retries.
func (s *State) markCall(e *execution, t *task) {
	m, id := e.revival.marks, t.node.fragment
	if m == nil || t.retried || !m.Has(id, effects.RunsAgain|effects.AfterFailure) {
		return
	}
	c := &s.fragments.Mut(s.callOf(t)).call
	c.afterFailure = c.afterFailure || m.Has(id, effects.AfterFailure)
	c.handler = c.handler || m.Has(id, effects.Handler)
	if c.firstFailure == 0 && m.Has(id, effects.RunsAgain) {
		c.firstFailure = t.entry
	}
}

// withdrawsFailure reports whether the revival of a function gives a new attempt to a call whose failure is in the journal.
func (s *State) withdrawsFailure(e *execution, t *task) bool {
	x, v := e.function, e.revival
	if v.marks != nil {
		return v.marks.Has(t.node.fragment, effects.RunsAgain)
	}
	return (x.failedBy(t) || s.unhandledChild(e, t)) && v.mode != reviveRerun || x.unhandledAfter(v.call, t)
}
