package effects

import "github.com/pawlhq/pawl/fsm/def"

// Rerun divides the calls of a function into those that a rerun keeps and those that it deletes.
type Rerun struct {
	Call  uint32 // the id of the call at which the rerun starts
	Entry uint32 // the journal number of that call's result
	// KeepsCall means that the call receives a supplied result instead of running again.
	KeepsCall bool
	// Marks is from Select. If it is nil, every call that follows the result counts as dependent.
	Marks *Marks
}

// Deletes reports whether the rerun deletes a call. It deletes each call that may depend on the replaced result.
func (x Rerun) Deletes(c Call) bool {
	return c.ID == x.Call && !x.KeepsCall || x.follows(c) && (x.Marks == nil || x.Marks.Has(c.ID, Deleted))
}

func (x Rerun) follows(c Call) bool { return c.ID > x.Call && c.After >= x.Entry }

// Partition summarizes the dispatched effects that a rerun keeps and deletes.
type Partition struct {
	// FirstKept and FirstDeleted are the ids of the oldest such calls that were read, or 0.
	FirstKept, FirstDeleted uint32
	// KeepsUnregistered answers whether a kept effect without a declared compensation ended after the last kept
	// registration. It is Unknown exactly if the function has more calls than the limit.
	KeepsUnregistered Answer
	Rows              int
}

// Partition reads the calls of a function, newest first, and summarizes their effects.
func (x Rerun) Partition(h History, limit int) (p Partition) {
	s, lastEntry, lastRegistered := scan{limit: limit}, uint32(0), uint32(0)
	for c := range h.Descend() {
		if c.ID == 0 || !s.next(c.ID) {
			break
		}
		if c.Kind == def.CallCompensation && !x.follows(c) { // A later one that is kept belongs to another branch.
			lastRegistered = max(lastRegistered, c.After)
		}
		if !c.Kind.HasEffect() || c.Compensation {
			continue
		}
		switch t := h.Attempt(c.ID); {
		case t.ID == c.ID && !t.Leased && !h.Dispatch(c.ID).Started:
		case x.Deletes(c):
			p.FirstDeleted = c.ID
		default:
			if p.FirstKept = c.ID; !c.Declares || c.Overridden {
				lastEntry = max(lastEntry, t.Entry)
			}
		}
	}
	p.KeepsUnregistered, p.Rows = s.finished(answerOf(lastEntry > lastRegistered)).Answer, s.rows
	return p
}

// KeepsUndone reports whether the rerun keeps work that a compensation has undone. source is the call that declared or
// registered the compensation, or the zero value if there is none. effect is the id of the kept effect. It is 0 if the
// rerun keeps only the registration, which the function would then not repeat.
func (x Rerun) KeepsUndone(p Partition, source Call) (a Answer, effect uint32) {
	kept := source.ID != 0 && !x.Deletes(source)
	switch declared := source.ID != 0 && source.Kind.HasEffect(); {
	case declared && kept:
		return Yes, source.ID
	case declared:
		return No, 0
	case p.FirstKept != 0, p.KeepsUnregistered == Unknown: // A registration may undo any effect.
		return Unknown, p.FirstKept
	}
	return answerOf(kept), 0
}

// ReplacesResponse reports whether the rerun replaces a response of a language model. It also returns the lowest
// journal number of such a response among the calls that it read, or 0.
func (x Rerun) ReplacesResponse(h History, limit int) (r Result, entry uint32) {
	s := scan{limit: limit}
	for c := range h.Ascend(x.Call) {
		if entry != 0 && c.After >= entry || !s.next(c.ID) { // The result of a call always follows its After.
			break
		}
		if !c.UsesModel || !x.replaces(c) {
			continue
		}
		if n := h.Attempt(c.ID).Entry; n != 0 && (entry == 0 || n < entry) {
			entry = n
		}
	}
	return s.finished(answerOf(entry != 0)), entry
}

// DiscardsMessages reports whether the rerun replaces calls that MayApprove a response, and counts their messages. If
// the answer is Unknown, the counts are lower bounds.
func (x Rerun) DiscardsMessages(h History, response uint32, limit int) (r Result, signals, requests int) {
	if response == 0 {
		return Result{Answer: No}, 0, 0
	}
	s := scan{limit: limit}
	for c := range h.Ascend(x.Call) {
		if !s.next(c.ID) {
			break
		}
		switch {
		case !x.replaces(c) || !c.MayApprove(response):
		case c.Kind == def.CallSignal:
			signals++
		default:
			requests++
		}
	}
	return s.finished(answerOf(signals+requests > 0)), signals, requests
}

// KeptNamesake returns the id of the first kept call after target that has its kind and name, if the function received
// a result between the two calls and neither has a step key. Otherwise, and after limit calls, it returns 0.
func (x Rerun) KeptNamesake(h History, target Call, limit int) uint32 {
	s := scan{limit: limit}
	for c := range h.Ascend(target.ID + 1) {
		if target.Key != "" || !s.next(c.ID) {
			break
		}
		if c.Kind != target.Kind || c.Name != target.Name || c.Compensation || x.Deletes(c) {
			continue
		}
		if c.Key == "" && c.After-c.Unseen > target.After-target.Unseen {
			return c.ID
		}
		break
	}
	return 0
}

// MayApprove reports whether c received a signal or a request after a model's response. response is a journal number,
// or 0 for no response.
func (c Call) MayApprove(response uint32) bool {
	return response != 0 && c.Kind.ReadsInbox() && c.Received && c.After >= response
}

func (x Rerun) replaces(c Call) bool { return c.ID == x.Call || x.Deletes(c) }
