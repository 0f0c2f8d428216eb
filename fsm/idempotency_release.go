package fsm

import "github.com/pawlhq/pawl/fsm/store"

// If Pawl refuses an execution before user code has seen its input, the execution releases its idempotency key. It
// still shows the key, but leaves the key indexes of State and of the archive, so the next start is new work. A repair
// takes the key back, and is rejected if another execution has used the key in the meantime.

// refusalsReleaseKeys is the State version from which this applies.
const refusalsReleaseKeys = Version18

// keyLinks holds the facts about an execution's use of its idempotency key.
type keyLinks struct {
	// sentInput is the comparableInput of the start as it was sent. It is 0 until the input changes or the execution runs again.
	sentInput uint64
	// keyReleased is the index of the entry that released the key, or 0.
	keyReleased uint64
	// keyPinned means that no refusal may release the key, and refused that the execution is about to fail with one.
	keyPinned, refused bool
}

func (l *keyLinks) fields(f *store.Codec) {
	store.Num(f, 150, &l.sentInput)
	store.Num(f, 151, &l.keyReleased)
	f.Flag(152, &l.keyPinned)
	f.Flag(153, &l.refused)
}

func (e *execution) hasReleasedKey() bool { return e.links != nil && e.links.keyReleased != 0 }

// mayReleaseKey is false for an execution from before the upgrade, because nothing has recorded its use of the key.
func (s *State) mayReleaseKey(e *execution) bool {
	return e.idempotencyKey != "" && s.since(refusalsReleaseKeys) && !e.linked().keyPinned && s.createdAt(e.id) >= s.keyEvents().upgraded
}

// pinKey records that an execution may have had an effect.
func (s *State) pinKey(id ExecID) {
	if e, ok := s.find(id); ok && !e.status.Terminal() && s.mayReleaseKey(e) {
		s.link(s.executions.Mut(e), func(l *links) { l.keyPinned = true })
	}
}

// pinReusableKey pins the key of a draft with FailOnRunning. Such a key names many executions, and each can be repaired.
func (s *State) pinReusableKey(draft *execution, strategy Strategy) {
	if strategy == FailOnRunning && draft.idempotencyKey != "" && s.since(refusalsReleaseKeys) {
		s.link(draft, func(l *links) { l.keyPinned = true })
	}
}

// noteRefusal runs before Pawl fails an execution whose input no user code has seen. A failure workflow would see it.
func (s *State) noteRefusal(id ExecID) {
	if e, ok := s.find(id); ok && s.mayReleaseKey(e) && s.planOf(e).FailureWorkflow == nil {
		s.link(s.executions.Mut(e), func(l *links) { l.refused = true })
	}
}

// releaseRefusedKey runs when an execution has ended. The caller may change e.
func (s *State) releaseRefusedKey(e *execution) {
	if e.links == nil || !e.links.refused {
		return
	}
	if s.link(e, func(l *links) { l.refused = false }); e.status == Failed {
		s.unindexKey(e)
		s.link(e, func(l *links) { l.keyReleased = s.index })
	}
}

// reclaimKey indexes the key of an execution that runs again and has no keyConflict. The caller may change e.
func (s *State) reclaimKey(e *execution) {
	if s.noteSentInput(e); e.hasReleasedKey() {
		s.link(e, func(l *links) { l.keyReleased = 0 })
	} else {
		s.pinKey(e.id)
	}
	s.indexKey(e)
}

// releasedKeyConflict rejects the repair of an execution with a released key, unless that key is known to be unused.
func (s *State) releasedKeyConflict(e *execution) *Rejection {
	key := s.keyOf(e)
	holder, certain := s.holderInState(key, ReturnExisting)
	if holder.IsZero() && !certain && s.keyChanged(KeyTerm(key.name, key.key)) >= e.links.keyReleased {
		var unsearched *Rejection
		if holder, unsearched = s.holderOf(key, ReturnExisting); unsearched != nil {
			return reject(Conflict, "execution ", e.id.String(), " cannot run again: it was refused, and an archived execution may have used its ",
				"idempotency key since; send the call again with the same key")
		}
	}
	if holder.IsZero() {
		return nil
	}
	rej := reject(AlreadyExists, "execution ", e.id.String(), " cannot run again: it was refused, and execution ", holder.String(), " now has its idempotency key")
	rej.Exec = holder
	return rej
}

// releasedKeyOf returns the key that the repair of a single execution would take back.
func (s *State) releasedKeyOf(b Body) (startKey, bool) {
	if ids, _ := Reopens(b); len(ids) == 1 {
		if e, ok := s.find(ids[0]); ok && e.hasReleasedKey() {
			return s.keyOf(e), true
		}
	}
	return startKey{}, false
}
