package flow

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// One rule applies to idempotency keys, for every kind of start and also for archived executions. The holder of a key
// is the running execution that has it. If none is running, it is the most recently started execution that has it, in
// State or in the archive. A start calls HolderOfKey, and applies its strategy to the holder.
//
// A finished execution cannot run again while another execution with its key runs. A refused execution no longer has
// its key; see ReleaseRefusedKey.
//
// Several executions have one key only after FAIL_ON_RUNNING or a retried SUB_WORKFLOW task. The table Keys has one of
// those in State, a running one if there is any, and SharedKeys has the others.

// The idempotency keys of a method are scoped by its entity key, and those of a request by its target. The indexes of
// State and of the archive hold scoped keys. The execution stores the key as it was sent, and the scope separately.

// KeyOf returns the definition name and the scoped idempotency key under which e is indexed.
func KeyOf(s *state.State, e *state.Execution) state.StartIndexKey {
	return state.StartIndexKey{Name: s.PlanOf(e).Name, Key: e.KeyInScope()}
}

// HolderOfKey returns the holder of a key, zero if the key is free. The rejection is Unsearched: the
// answer depends on the archive, and the current command has no current evidence for the key.
func HolderOfKey(s *state.State, key state.StartIndexKey, strategy command.Strategy) (types.ExecID, *command.Rejection) {
	holder, rej := holderByEvidence(s, key, strategy)
	if rej == nil && holder.IsZero() {
		holder = render.ExecutionWithKey(s, key) // it may have lost its quotes
	}
	return holder, rej
}

func holderByEvidence(s *state.State, key state.StartIndexKey, strategy command.Strategy) (types.ExecID, *command.Rejection) {
	holder, certain := HolderInState(s, key, strategy)
	if certain {
		return holder, nil
	}
	term := state.KeyTerm(key.Name, key.Key)
	for _, found := range s.Scratch.Holders {
		if found.Key != term || s.Scratch.HoldersAt < keyChanged(s, key) || !found.Exec.IsZero() && s.Scratch.HoldersAt < s.EvidenceFrom {
			continue
		}
		if found.Exec.Compare(holder) > 0 {
			holder = found.Exec
		}
		return holder, nil
	}
	s.Scratch.Unsearched = state.StartKey{Definition: key.Name, Key: key.Key}
	return types.ExecID{}, command.Reject(command.Unsearched, "the idempotency key must be looked up in the archive")
}

// HolderInState returns the holder of a key among the executions in State. It is certain unless an
// archived execution could change the outcome of a start with the strategy.
func HolderInState(s *state.State, key state.StartIndexKey, strategy command.Strategy) (holder types.ExecID, certain bool) {
	holder, _ = s.Keys.Get(key)
	e, found := s.Find(holder)
	if found && !e.Status.Terminal() {
		return holder, true
	}
	if other, ok := newestSharing(s, key); ok && other.Compare(holder) > 0 {
		holder = other
		e, found = s.Find(holder)
	}
	return holder, found && !e.KeyShared || strategy == command.FailOnRunning || keyChanged(s, key) == 0
}

func newestSharing(s *state.State, key state.StartIndexKey) (types.ExecID, bool) {
	for k := range s.SharedKeys.Before(state.SharedKey{StartIndexKey: key, Exec: state.NewestExec}) {
		return k.Exec, k.StartIndexKey == key
	}
	return types.ExecID{}, false
}

// IndexKey lets an execution in State be found by its key. The caller may change e.
func IndexKey(s *state.State, e *state.Execution) {
	if !e.HoldsKey() {
		return
	}
	key := KeyOf(s, e)
	old, taken := s.Keys.Get(key)
	switch {
	case !taken || old == e.ID || !s.Since(command.OneKeyRule):
		s.Keys.Put(key, e.ID)
	case e.Status.Terminal():
		s.SharedKeys.Put(state.SharedKey{StartIndexKey: key, Exec: e.ID}, state.None{})
	default:
		other, _ := s.Find(old)
		s.Executions.Mut(other).KeyShared = true
		s.SharedKeys.Drop(state.SharedKey{StartIndexKey: key, Exec: e.ID})
		s.SharedKeys.Put(state.SharedKey{StartIndexKey: key, Exec: old}, state.None{})
		s.Keys.Put(key, e.ID)
	}
}

// UnindexKey is the reverse of IndexKey.
func UnindexKey(s *state.State, e *state.Execution) {
	if !e.HoldsKey() {
		return
	}
	key := KeyOf(s, e)
	if id, _ := s.Keys.Get(key); id != e.ID {
		s.SharedKeys.Drop(state.SharedKey{StartIndexKey: key, Exec: e.ID})
		return
	}
	s.Keys.Drop(key)
	if next, ok := newestSharing(s, key); ok {
		s.SharedKeys.Drop(state.SharedKey{StartIndexKey: key, Exec: next})
		s.Keys.Put(key, next)
	}
}

// KeyConflict refuses to let an execution run again while another execution with its key runs.
func KeyConflict(s *state.State, e *state.Execution) *command.Rejection {
	if e.IdempotencyKey == "" || !s.Since(command.OneKeyRule) {
		return nil
	}
	if e.HasReleasedKey() {
		return releasedKeyConflict(s, e)
	}
	id, _ := s.Keys.Get(KeyOf(s, e))
	if other, ok := s.Find(id); !ok || id == e.ID || other.Status.Terminal() {
		return nil
	}
	rej := command.Reject(command.AlreadyExists, "execution ", e.ID.String(), " cannot run again while execution ", id.String(), " runs with the same ", ExecutionKeyTerm(s))
	rej.Exec = id
	return rej
}

// keyChanged returns an index at or after the last change of the archived executions with a key. It is 0
// if no execution with the key was ever archived.
func keyChanged(s *state.State, key state.StartIndexKey) uint64 {
	changed, _ := s.ArchiveChanges.Get(KeyBucket(state.KeyTerm(key.Name, key.Key)))
	if plain, quoted := render.UnquotedKey(s, key); quoted {
		unquoted, _ := s.ArchiveChanges.Get(KeyBucket(state.KeyTerm(plain.Name, plain.Key)))
		changed = max(changed, unquoted)
	}
	return max(changed, s.LeftWithKey)
}

// KeyBucket returns the bucket of the table ArchiveChanges for the search term of an idempotency key.
func KeyBucket(term uint64) uint32 { return uint32(term % state.EvidenceBuckets) }

// If Pawl refuses an execution before user code has seen its input, the execution releases its idempotency key. It
// still shows the key, but leaves the key indexes of State and of the archive, so the next start is new work. A repair
// takes the key back, and is rejected if another execution has used the key in the meantime.

// refusalsReleaseKeys is the State version from which this applies.
const refusalsReleaseKeys = command.Version18

// mayReleaseKey is false for an execution from before the upgrade, because nothing has recorded its use of the key.
func mayReleaseKey(s *state.State, e *state.Execution) bool {
	return e.IdempotencyKey != "" && s.Since(refusalsReleaseKeys) && !e.Linked().KeyPinned && s.CreatedAt(e.ID) >= dispatch.KeyEvents(s).Upgraded
}

// PinKey records that an execution may have had an effect.
func PinKey(s *state.State, id types.ExecID) {
	if e, ok := s.Find(id); ok && !e.Status.Terminal() && mayReleaseKey(s, e) {
		s.Link(s.Executions.Mut(e), func(l *state.Links) { l.KeyPinned = true })
	}
}

// pinReusableKey pins the key of a draft with FailOnRunning. Such a key names many executions, and each can be repaired.
func pinReusableKey(s *state.State, draft *state.Execution, strategy command.Strategy) {
	if strategy == command.FailOnRunning && draft.IdempotencyKey != "" && s.Since(refusalsReleaseKeys) {
		s.Link(draft, func(l *state.Links) { l.KeyPinned = true })
	}
}

// NoteRefusal runs before Pawl fails an execution whose input no user code has seen. A failure workflow would see it.
func NoteRefusal(s *state.State, id types.ExecID) {
	if e, ok := s.Find(id); ok && mayReleaseKey(s, e) && s.PlanOf(e).FailureWorkflow == nil {
		s.Link(s.Executions.Mut(e), func(l *state.Links) { l.Refused = true })
	}
}

// ReleaseRefusedKey runs when an execution has ended. The caller may change e.
func ReleaseRefusedKey(s *state.State, e *state.Execution) {
	if e.Links == nil || !e.Links.Refused {
		return
	}
	if s.Link(e, func(l *state.Links) { l.Refused = false }); e.Status == types.Failed {
		UnindexKey(s, e)
		s.Link(e, func(l *state.Links) { l.KeyReleased = s.Index })
	}
}

// ReclaimKey indexes the key of an execution that runs again and has no KeyConflict. The caller may change e.
func ReclaimKey(s *state.State, e *state.Execution) {
	if NoteSentInput(s, e); e.HasReleasedKey() {
		s.Link(e, func(l *state.Links) { l.KeyReleased = 0 })
		dispatch.RenewReclaimedWorkID(s, e)
	} else {
		PinKey(s, e.ID)
	}
	IndexKey(s, e)
}

// releasedKeyConflict rejects the repair of an execution with a released key, unless that key is known to be unused.
func releasedKeyConflict(s *state.State, e *state.Execution) *command.Rejection {
	key := KeyOf(s, e)
	holder, certain := HolderInState(s, key, command.ReturnExisting)
	if holder.IsZero() && !certain && keyChanged(s, key) >= e.Links.KeyReleased {
		var unsearched *command.Rejection
		if holder, unsearched = HolderOfKey(s, key, command.ReturnExisting); unsearched != nil {
			return command.Reject(command.Conflict, "execution ", e.ID.String(), " cannot run again: it was refused, and an archived execution may have used its ",
				ExecutionKeyTerm(s), " since; send the call again with the same key")
		}
	}
	if holder.IsZero() {
		return nil
	}
	rej := command.Reject(command.AlreadyExists, "execution ", e.ID.String(), " cannot run again: it was refused, and execution ", holder.String(), " now has its ", ExecutionKeyTerm(s))
	rej.Exec = holder
	return rej
}

// ReleasedKeyOf returns the key that the repair of a single execution would take back.
func ReleasedKeyOf(s *state.State, b command.Body) (state.StartIndexKey, bool) {
	if ids, _ := command.Reopens(b); len(ids) == 1 {
		if e, ok := s.Find(ids[0]); ok && e.HasReleasedKey() {
			return KeyOf(s, e), true
		}
	}
	return state.StartIndexKey{}, false
}
