package fsm

import (
	"iter"
	"math"

	"github.com/pawlhq/pawl/fsm/internal/effects"
)

// effectHistory implements effects.History for an execution in State. It only translates records; the rules are in
// package effects.
type effectHistory struct {
	s *State
	e *execution
}

// historyOf allocates, so an ordinary step or a successful end must not call it.
func (s *State) historyOf(e *execution) effects.History { return &effectHistory{s, e} }

func (h *effectHistory) Execution() effects.Execution { return h.s.executionFacts(h.e) }

func (h *effectHistory) InMethod() bool {
	for range h.s.methodsAbove(h.e) {
		return true
	}
	return false
}

func (h *effectHistory) Ascend(from uint32) iter.Seq[effects.Call] {
	return h.calls(h.s.fragments.From(TaskID{Exec: h.e.id, Serial: from}))
}

func (h *effectHistory) Descend() iter.Seq[effects.Call] {
	return h.calls(h.s.fragments.Before(TaskID{Exec: h.e.id, Serial: math.MaxUint32}))
}

func (h *effectHistory) Attempt(call uint32) effects.Attempt {
	return h.s.newestAttemptOf(h.e, call).facts()
}

func (h *effectHistory) Dispatch(call uint32) effects.Dispatch {
	return h.s.dispatchFacts(h.e, h.s.newestAttemptOf(h.e, call))
}

func (h *effectHistory) Child(call uint32) (effects.History, bool) {
	if c, ok := h.s.resumableChild(h.e, h.s.newestAttemptOf(h.e, call)); ok {
		return h.s.historyOf(c), true
	}
	return nil, false
}

func (h *effectHistory) calls(rows iter.Seq2[TaskID, *fragment]) iter.Seq[effects.Call] {
	return func(yield func(effects.Call) bool) {
		for id, f := range rows {
			if id.Exec != h.e.id {
				yield(effects.Call{})
				return
			}
			if !yield(f.facts()) {
				return
			}
		}
	}
}

// failures yields the unsuccessful attempts, oldest first.
func (h *effectHistory) failures(yield func(effects.Attempt) bool) {
	for id := range h.s.bad.From(TaskID{Exec: h.e.id}) {
		if id.Exec != h.e.id {
			yield(effects.Attempt{})
			return
		}
		if !yield(h.s.taskAt(h.e, id.Serial).facts()) {
			return
		}
	}
}

func (s *State) executionFacts(e *execution) effects.Execution {
	x := effects.Execution{
		Status: e.status, Reviving: e.sweep == sweepReviving, EarlierRounds: e.lineage().hasEarlierCalls() && s.since(retriesResumeChildren),
		UndoStarted: e.undoStarted(), FailedCompensations: e.failedCompensations() > 0, Request: e.function == nil && s.planOf(e).RequestTo != "", RequestRead: e.requestLinks().read,
	}
	if f := e.function; f != nil {
		x.Function, x.Protocol2, x.FailedByCall = true, f.protocol2, f.cause != 0
		x.CompensationsFrom, x.IgnoreReviving = e.compensationsFrom(), !s.since(unknownIsNotSafe)
	}
	return x
}

// undoStarted reports whether the server has started a compensation or the failure workflow of e.
func (e *execution) undoStarted() bool { return e.compensated() || e.startedFailureWorkflow() }

func (e *execution) startedFailureWorkflow() bool {
	return e.failing || !e.linked().failureWorkflow.IsZero()
}

func (f *fragment) facts() effects.Call {
	c := &f.call
	return effects.Call{
		ID: f.id.Serial, After: c.after, Name: c.name, Kind: c.kind, Branch: c.branch, Unseen: c.unseen,
		Unstarted: c.unstarted || c.refused || c.reused || c.repeat().prevented() || c.options().staged, Staged: c.options().staged,
		Shielded: c.shielded, UsesModel: c.isModelCall() || c.childUsedModel, Received: c.signal != 0,
		Compensation: c.compensation, Targeted: c.compensatedKey != "", Undoes: c.undoes,
		Strict: c.strict || c.strictChild, FirstFailure: c.firstFailure, AfterFailure: c.afterFailure, PossibleRepeat: c.repeat().decision != 0,
		Digest: c.digest, Key: c.recordedKey(), Repeats: c.options().repeats,
		Declares: c.compensatedBy != "", Recorded: c.row != 0, Overridden: c.replaced,
		ChildLeftEffects: c.childLeftEffects, ChildIntact: c.childIntact && c.childGeneration == 0,
	}
}

func (t *task) facts() effects.Attempt {
	return effects.Attempt{ID: t.id.Serial, Entry: t.entry, Status: t.status, Leased: t.polls > 0, Retry: t.retry > 0, Superseded: t.retried}
}

func (s *State) dispatchFacts(e *execution, t *task) effects.Dispatch {
	d := effects.Dispatch{Pure: evaluates(s.nodeOf(e, t.node).Kind), HasChild: !t.child.IsZero(), RequestRead: s.sentReadRequest(t)}
	for ok := true; ok; t, ok = s.tasks.Get(TaskID{Exec: e.id, Serial: t.retriedOf}) {
		if d.Started = s.mayHaveEffect(e, t); d.Started {
			break
		}
	}
	return d
}

func (x *callRerun) facts() effects.Rerun {
	return effects.Rerun{Call: x.id, Entry: x.entry, KeepsCall: x.completes, Marks: x.marks}
}
