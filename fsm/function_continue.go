package fsm

import (
	"math"

	"github.com/pawlhq/pawl/fsm/def"
)

// OnContinue says what happens to the recorded compensations when a function continues with new input. The numbers
// are stored.
type OnContinue uint8

// The values of OnContinue.
const (
	HoldCompensations    OnContinue = iota // they do not run, and are listed if the execution ends without success
	KeepCompensations                      // they stay registered
	DiscardCompensations                   // they are deleted
)

// continueWith deletes all tasks of a function and starts it again. Its variables, unread signals and a
// cancellation that it has not received remain. Only dropped calls may be open.
func (s *State) continueWith(e *execution, fn *task, c *AdvanceFunction) {
	s.mustApplyChange(change{op: opContinue, body: c, e: e, from: fn, input: c.Payload})
}

// awaitDroppedCalls suspends the function until its dropped calls have ended, because a kept compensation must not
// overtake them. The replay then continues again.
func awaitDroppedCalls(s *State, c *change) {
	if n := c.e.function.dropped; n > 0 && c.body.(*AdvanceFunction).OnContinue == KeepCompensations || n > MaxAdvanceCalls {
		s.suspend(c.from)
		c.done = true
	}
}

func closeRound(s *State, c *change) {
	r := s.enter(c.e)
	s.closeDropped(r)
	fn := s.tasks.Mut(c.from)
	fn.doneLease, fn.doneIndex = fn.lease, s.index
	s.closeCall(r, fn, TaskStatusCompleted, "")
	s.leave(r)
}

func openRound(s *State, c *change) {
	e, advance := c.e, c.body.(*AdvanceFunction)
	before, lastRetried := *e.function, e.lastRetried
	pending := s.pendingCompensations(e) > 0
	if e = s.beginNextRound(e, advance.OnContinue); s.since(undoneRoundsAreGuarded) && (pending || advance.OnContinue == DiscardCompensations) {
		s.link(e, func(l *links) {
			l.keptEarlier, l.heldEarlier = advance.OnContinue == KeepCompensations, advance.OnContinue == HoldCompensations
		})
	}
	if s.since(earlierRoundsNeedAChoice) {
		s.link(e, func(l *links) { l.continued = true })
	}
	c.e, e.lastRetried = e, lastRetried
	s.armExecution(e)
	x := e.function
	x.protocol2, x.pinned = before.protocol2, s.pendingCompensations(e) > 0
	x.rules, x.rulesDiffer, x.strict, x.strictCalls = before.rules, before.rulesDiffer, before.strict, before.strictCalls
	if !before.interrupted || advance.delivered() < before.cancelEntry {
		x.cancelBelow, x.cancelReason = before.cancelBelow, before.cancelReason
	}
	s.emit(Event{Kind: ExecutionRestarted, Exec: e.id, Status: Running, Ref: def.FunctionRef})
}

// beginNextRound restarts a function, and applies its choice to the recorded compensations.
func (s *State) beginNextRound(e *execution, choice OnContinue) *execution {
	if e.saga == nil || choice == DiscardCompensations {
		return s.beginAgain(e, reviveRestart)
	}
	kept := *e.saga
	e = s.beginAgain(e, reviveRestart)
	if *e.saga = kept; choice == HoldCompensations {
		e.saga.held, e.saga.obsolete, e.saga.firstOrphan = kept.last, true, 0 // the cleanup keeps only the newest
	}
	return e
}

// undoneRoundsAreGuarded is the State version from which refuseLastRound applies.
const undoneRoundsAreGuarded = Version15

// refuseLastRound rejects running a function again with the input of its last round after earlier rounds were undone.
// It would complete without their effects.
func (s *State) refuseLastRound(e *execution) *Rejection {
	if !e.earlierRoundsUndone() {
		return nil
	}
	problem := join("cannot run execution ", e.id.String(), " again: it has continued with new input, and its ")
	const advice = "pass the input of the oldest undone round to `pawl execution rerun --input` (`pawl execution get --tasks -o json` has the inputs of the compensations that ran)"
	switch {
	case !s.since(earlierRoundsNeedAChoice):
		return reject(Conflict, problem, "earlier rounds were undone; pass the input of its first round to `pawl execution rerun --input`")
	case e.failedCompensations() > 0:
		return reject(Conflict, problem, "rounds are partly undone; finish that with `pawl execution compensate`, and then ", advice, s.earlierRoundsAdvice(e))
	}
	return reject(Conflict, problem, "earlier rounds were undone; ", advice)
}

// earlierRoundsUndone reports whether compensations may have undone an earlier round. Before earlierRoundsNeedAChoice,
// that is known only from the choice of the last continuation.
func (e *execution) earlierRoundsUndone() bool {
	l := e.linked()
	return l.undidEarlier || e.compensated() && (l.keptEarlier || l.heldEarlier && e.failedCompensations() == 0)
}

// closeDropped cancels the attempts that stayed open after their drop.
func (s *State) closeDropped(r *run) {
	var open []*task
	for id, f := range s.fragments.Before(TaskID{Exec: r.e.id, Serial: math.MaxUint32}) {
		if id.Exec != r.e.id || len(open) == int(r.e.function.dropped) {
			break
		}
		if f.call.dropped && s.newestAttempt(r.e, f).open() {
			open = append(open, s.newestAttempt(r.e, f))
		}
	}
	for _, t := range open {
		s.closeCall(r, t, TaskStatusCanceled, droppedReason)
	}
}
