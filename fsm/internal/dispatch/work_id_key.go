package dispatch

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// After a restore, another caller may be the first to start an execution with an idempotency key. The identity of such an
// execution therefore derives from its key instead of its caller. A key that was freed needs a new identity, but State
// cannot remember every key. Keys share a fixed number of buckets, and a bucket gets a new generation whenever one of
// its keys may have been freed. An unnecessary change only loses the protection against restores.

// KeysIdentifyWork is the State version from which this applies.
const KeysIdentifyWork = command.Version18

// UsedKeysIdentifyNoWork is the State version from which the second execution with a key never gets the identity of the
// first. Earlier versions miss a first execution that is archived.
const UsedKeysIdentifyNoWork = command.Version19

const (
	// GenerationBuckets limits the table KeyGenerations to about 10 MB.
	GenerationBuckets = 1 << 18
	// minKeyRetention is the retention below which a key is likely to expire before a restore has finished.
	minKeyRetention types.Millis = 7 * 86_400_000
	// expiryMargin covers the difference between the time of State and the time of an archive lookup.
	expiryMargin types.Millis = 3_600_000
)

// SetWorkIDFromKey replaces the identity of an execution that is about to be added, if its key identifies its work.
// caller is nil unless another execution starts it. A child whose key has a holder must keep the identity from its call,
// unless it replaces that holder under the forward-only rules. replaced is then the holder's identity, and otherwise zero.
func SetWorkIDFromKey(s *state.State, e *state.Execution, definition string, strategy command.Strategy, caller *state.Execution, replaced command.WorkID) {
	if e.IdempotencyKey == "" || s.ValueSecret == "" || !s.Since(KeysIdentifyWork) {
		return
	}
	key, history, root := state.StartIndexKey{Name: definition, Key: e.IndexedKey()}, KeyEvents(s), rootOf(s, caller)
	byRequest := caller != nil && s.PlanOf(caller).RequestTo != "" && root.Linked().Schedule == ""
	expired, lasts := keyExpiry(s, definition)
	switch {
	case !lasts, caller == nil && !e.Lineage().Work.IsZero(): // a scheduled run has its own identity
		return
	case root != nil && s.CreatedAt(root.ID) < history.Upgraded: // the original cluster may have issued keys under the old rule
		return
	case !byRequest && replaced.IsZero() && (strategy == command.FailOnRunning || s.Keys.Has(key)): // the key may be in use for the second time
		return
	}
	bucket := generationBucket(state.KeyTerm(key.Name, key.Key))
	g, _ := s.KeyGenerations.Get(bucket)
	if g.FirstUse != 0 && (byRequest || g.FirstUse.Micros() <= expired) {
		g = state.KeyGeneration{Number: g.Number + 1}
	}
	if g.FirstUse == 0 {
		g.FirstUse = max(1, s.Now)
		s.KeyGenerations.Put(bucket, g)
	}
	// The executions that a restore has lost must expire too.
	var outlived, incarnation uint64
	for _, at := range history.Restores {
		if at.Micros() <= expired {
			outlived++
		}
	}
	if byRequest && root.Lineage().Work.IsZero() { // a sender that began after a restore cannot be repeating lost work
		incarnation = uint64(state.IDIncarnation(root.ID))
	}
	name := command.Join(s.WorkSecret(), state.StartKeyText(key.Name, key.Key))
	SetWorkID(s, e, DeriveWorkID(replaced, WorkOfKey, name, g.Number, uint64(history.Losses), outlived, incarnation))
}

// RenewReclaimedWorkID gives a refused execution that takes its key back the identity of a new start. Another execution
// may have used the old identity, and been deleted since. The caller must be allowed to change e.
func RenewReclaimedWorkID(s *state.State, e *state.Execution) {
	if !s.Since(UsedKeysIdentifyNoWork) {
		return
	}
	old := e.Work()
	s.Link(e, func(l *state.Links) { l.Work = command.WorkID{} })
	if SetWorkIDFromKey(s, e, s.PlanOf(e).Name, command.ReturnExisting, s.ParentOf(e), command.WorkID{}); e.Lineage().Work.IsZero() {
		SetWorkID(s, e, DeriveWorkID(old, WorkOfKey, ""))
	}
}

// FreeIdempotencyKey starts a new generation for the key of a deleted execution. term is 0 if it had no key.
func FreeIdempotencyKey(s *state.State, term uint64) {
	if g, _ := s.KeyGenerations.Get(generationBucket(term)); term != 0 && g.FirstUse != 0 {
		s.KeyGenerations.Put(generationBucket(term), state.KeyGeneration{Number: g.Number + 1})
	}
}

func generationBucket(term uint64) uint32 { return uint32(term % GenerationBuckets) }

// KeyEvents returns the upgrade, the losses and the restores that affect the identities derived from keys.
func KeyEvents(s *state.State) state.KeyHistory {
	if s.KeyHistory == nil {
		return state.KeyHistory{}
	}
	return *s.KeyHistory
}

// ChangeKeyHistory changes a copy of the key history and stores it. It does nothing before KeysIdentifyWork.
func ChangeKeyHistory(s *state.State, change func(*state.KeyHistory)) {
	if h := KeyEvents(s); s.Since(KeysIdentifyWork) {
		h.Restores = slices.Clip(h.Restores)
		change(&h)
		s.KeyHistory = &h
	}
}

// keyExpiry returns the time up to which the executions of a definition may have expired, and whether they are
// retained for at least minKeyRetention.
func keyExpiry(s *state.State, definition string) (expired types.Micros, lasts bool) {
	for status := types.Completed; status <= types.Terminated; status++ {
		if rule := s.RetentionOf(definition, status); rule.Number != 0 || rule.Age != 0 && rule.Age < minKeyRetention {
			return 0, false
		}
		if until := s.GoneUntil(definition, status); until > 0 {
			expired = max(expired, until+expiryMargin.Micros())
		}
	}
	return expired, true
}

// rootOf returns the highest ancestor of e that is in State, or e itself. e may be nil.
func rootOf(s *state.State, e *state.Execution) (root *state.Execution) {
	for ; e != nil; e = s.ParentOf(e) {
		root = e
	}
	return root
}
