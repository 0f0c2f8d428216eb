package effects

import (
	"math"

	"github.com/pawlhq/pawl/fsm/def"
)

// The records do not distinguish a refund from an alert. Any effect that follows a failure or a cancellation
// therefore counts as a possible undo.

// NoFailure is the journal number to pass to Undone if no call has failed the function.
const NoFailure = math.MaxUint32

// Undone reports whether a function has called a compensation, or has reacted to a failure with an effect or a reply.
// failure is the journal number of that failure. The result has the newest such call.
func Undone(h History, failure uint32, limit Limit) Result {
	s, from := scan{}, h.Execution().CompensationsFrom
	for c := range h.Descend() {
		if !s.nextWithin(limit, c.ID, c.After >= failure || c.ID >= from) {
			break
		}
		reacts := c.After >= failure && !c.Unstarted && (c.Kind.HasEffect() || c.Kind == def.CallReply)
		if c.Compensation || reacts {
			return s.decided(Yes, c)
		}
	}
	return s.finished(No)
}

// Compensations reports whether a function has called a compensation. It returns at most limit.Rows ids, newest first.
func Compensations(h History, limit Limit) (r Result, ids []uint32) {
	s, from := scan{}, h.Execution().CompensationsFrom
	for c := range h.Descend() {
		if len(ids) == limit.Rows || !s.nextWithin(limit, c.ID, c.ID >= from) {
			break
		}
		if c.Compensation {
			ids = append(ids, c.ID)
		}
	}
	return s.finished(answerOf(len(ids) > 0)), ids
}

// ActedOnCancellation reports whether a canceled function has started an effect after a cancellation.
func ActedOnCancellation(h History, limit int) Result {
	s, effect := scan{limit: limit}, Call{}
	for c := range h.Descend() {
		if !s.next(c.ID) {
			break
		}
		if c.startedEffect() {
			effect = c
		} else if c.Kind == def.CallCancellation && effect.ID != 0 {
			return s.decided(Yes, effect)
		}
	}
	if !h.Execution().Protocol2 { // Only protocol 2 records cancellations.
		return s.finished(Unknown)
	}
	return s.finished(No)
}

// CalledAfter reports whether a function has started an effect, a reply or a wait after it received a journal entry.
func CalledAfter(h History, entry uint32, limit int) Result {
	return ReactedTo(h, Call{}, entry, limit)
}

// ReactedTo is like CalledAfter for the outcome of a call, but ignores the calls that are independent of it.
func ReactedTo(h History, to Call, entry uint32, limit int) Result {
	s := scan{limit: limit}
	for c := range h.Descend() {
		switch ok := s.next(c.ID); {
		case c.After < entry:
			return s.decided(No, Call{})
		case !ok:
			return s.finished(No)
		case c.Branch.IndependentOf(to.Branch, entry):
		case !c.Unstarted && (c.Kind.HasEffect() || c.Kind == def.CallSleep || c.Kind == def.CallReply || c.Kind.Receives()):
			return s.decided(Yes, c)
		}
	}
	return s.finished(No)
}

// OtherEffectSince reports whether an effect with another name follows a call, and could therefore have undone it.
// It ignores independent calls, and the calls that were made together with that call.
func OtherEffectSince(h History, since Call, limit int) Result {
	s := scan{limit: limit}
	for c := range h.Ascend(since.ID) {
		if !s.next(c.ID) {
			break
		}
		if c.Kind.HasEffect() && c.Name != since.Name && c.After > since.After && !independentOfDrop(c.Branch, since) {
			return s.decided(Yes, c)
		}
	}
	return s.finished(No)
}
