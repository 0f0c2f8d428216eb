package fsm

// A possible repeat that an operator has declared the same work as an earlier call gets the outcome of that original.
// Only the original ever runs, so it keeps the arguments, the idempotency key, the child and the compensation. While it
// is open, the attempt of the possible repeat is linked to it.

func (t *task) isLinked() bool { return t.parkingRole() == linkedAttempt && t.open() }

func (c *callInfo) canBeOriginal() bool { return c.afterFailure || c.options().corrected }

// checkOriginal rejects a call whose outcome the parked attempt t cannot get.
func (s *State) checkOriginal(t *task, ref string) *Rejection {
	e := s.execOf(t)
	original, ok := s.latestOf(e, ref)
	if !ok || !e.isCall(original) {
		return badField("same_as", "execution ", e.id.String(), " has no call ", quote(ref))
	}
	own, c := &s.callOf(t).call, &s.callOf(original).call
	switch claimant := s.claimantOf(e, original); {
	case !c.canBeOriginal() || original.id == t.id || (c.name != own.name || c.kind != own.kind) && ref != own.repeat().of:
		return badField("same_as", "must be another call of ", quote(own.name), " that followed a retried failure, such as ", quote(own.repeat().of))
	case claimant != nil && (claimant.status == TaskStatusCompleted || !claimant.passedOn):
		return reject(Conflict, "the call ", quote(claimant.ref), " is already the same work as ", quote(ref))
	case !s.providesOutcome(e, original):
		return reject(Conflict, "the call ", quote(ref), " has no outcome, because it was dropped or canceled, or has never run")
	case original.isHeld() && c.inline:
		return reject(Conflict, "the inline step ", quote(ref), " has not completed, and cannot run unless the code reaches it; use --result, --new-work or `fail`")
	case original.open() && !original.isHeld():
		return reject(Conflict, "the call ", quote(ref), " has not finished; try again when it has")
	}
	return nil
}

// providesOutcome reports whether the call of t has a result or an error of its own, or may still get one.
func (s *State) providesOutcome(e *execution, t *task) bool {
	c := &s.callOf(t).call
	outcome := outcomeOf(e, c, t)
	return t.status == TaskStatusCompleted || outcome != CallDropped && outcome != CallCanceled && !c.repeat().prevented()
}

// claimantOf returns the newest attempt of the call that gets the outcome of original, or nil.
func (s *State) claimantOf(e *execution, original *task) *task {
	id := s.callOf(original).call.repeat().claimedBy
	if id == 0 {
		return nil
	}
	if f, ok := s.fragments.Get(TaskID{Exec: e.id, Serial: id}); !ok || f.call.repeat().sameAs != original.ref { // a rerun has deleted it
		return nil
	}
	return s.newestAttemptOf(e, id)
}

// originalOf returns the newest attempt of the call that does the work of t. That is t itself for an ordinary call.
func (s *State) originalOf(e *execution, t *task) *task {
	if original, ok := s.latestOf(e, s.callOf(t).call.repeat().sameAs); ok {
		return original
	}
	return t
}

// linkToOriginal gives the inactive attempt t the outcome of the call ref, and starts that call if it is held. It parks
// t again if a repair has made that outcome unavailable.
func (s *State) linkToOriginal(r *run, t *task, ref string) {
	original, ok := s.latestOf(r.e, ref)
	if ok {
		other := s.claimantOf(r.e, original)
		ok = s.callOf(original).call.canBeOriginal() && s.providesOutcome(r.e, original) && (other == nil || !other.isLinked())
	}
	if !ok {
		s.decideRepeat(s.callOf(t), repeatUndecided, "")
		s.parkPossibleRepeat(r, t)
		return
	}
	s.decideRepeat(s.callOf(t), repeatSameWork, ref)
	claim := s.callOf(original).call.repeat()
	claim.claimedBy = t.node.fragment
	s.setRepeat(s.callOf(original), claim)
	t = s.tasks.Mut(t)
	t.reason = cut(join("an operator has declared the call the same work as ", quote(ref), ", whose outcome it gets"))
	t.changeRare(func(x *rareState) { x.parking = linkedAttempt })
	if original.passedOn || original.status == TaskStatusCompleted {
		s.copyOutcome(r, t, original)
		return
	}
	s.releaseCall(t)
	s.emitTask(TaskProgressed, t)
	s.releaseHeld(r, original)
}

func (s *State) copyOutcome(r *run, t, original *task) {
	reason := original.reason
	if original.status == TaskStatusCompleted {
		reason = t.reason
	}
	s.endParkedCall(r, t, original.status, raw(original.output.given()), reason)
}

// journalWithLinked gives t its journal entry, and the next one to the attempt that is linked to it.
func (s *State) journalWithLinked(r *run, t *task) {
	if s.journal(r, t); t.retry == 0 { // An open original has always been retried.
		return
	}
	if linked := s.claimantOf(r.e, t); linked != nil && linked.isLinked() {
		s.copyOutcome(r, linked, t)
		r.fin = withoutSerial(r.fin, linked.id.Serial) // A paused execution would hold the result, and could not stop.
		s.journal(r, s.taskAt(r.e, linked.id.Serial))
	}
}

// dropLink runs before the function drops t. The other call of a link then neither keeps retrying nor waits forever.
func (s *State) dropLink(r *run, t *task) {
	if linked := s.claimantOf(r.e, t); linked != nil && linked.isLinked() {
		s.endParkedCall(r, linked, TaskStatusFailedTerminal, Data{}, join("the function has dropped ", quote(t.ref), ", which does the work of this call"))
	}
	if t.isLinked() {
		s.closeCall(r, t, TaskStatusCanceled, droppedReason)
		s.interruptOnRequest(r, s.originalOf(r.e, t))
	}
}

// deliveredByLink reports whether the function has acted on the result of t through another call.
func (s *State) deliveredByLink(e *execution, t *task) bool {
	c := s.claimantOf(e, t)
	return c != nil && c.status == TaskStatusCompleted && c.entry != 0 && c.entry <= e.function.acted && !s.callOf(c).call.discarded
}
