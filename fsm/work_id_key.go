package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/store"
)

// After a restore, another caller may be the first to start an execution with an idempotency key. The identity of such an
// execution therefore derives from its key instead of its caller. A key that was freed needs a new identity, but State
// cannot remember every key. Keys share a fixed number of buckets, and a bucket gets a new generation whenever one of
// its keys may have been freed. An unnecessary change only loses the protection against restores.

// keysIdentifyWork is the State version from which this applies.
const keysIdentifyWork = Version18

const (
	// generationBuckets limits the table keyGenerations to about 10 MB.
	generationBuckets = 1 << 18
	// minKeyRetention is the retention below which a key is likely to expire before a restore has finished.
	minKeyRetention Millis = 7 * 86_400_000
	// expiryMargin covers the difference between the time of State and the time of an archive lookup.
	expiryMargin Millis = 3_600_000
)

// keyGeneration is a row of keyGenerations.
type keyGeneration struct {
	number   uint64
	firstUse Millis // 0 if no execution has this generation
}

func keyGenerationFields(f *store.Codec, bucket *uint32, g *keyGeneration) {
	store.Num(f, 1, bucket)
	store.Num(f, 2, &g.number)
	store.Signed(f, 3, &g.firstUse)
}

func generationBucket(term uint64) uint32 { return uint32(term % generationBuckets) }

// keyHistory holds the events that concern all buckets. It is never changed in place.
type keyHistory struct {
	upgraded uint64   // the index at which a State with executions reached keysIdentifyWork
	losses   uint32   // the accepted losses of history, which free unknown keys
	restores []Millis // the time of each restored backup, oldest first
}

func (h *keyHistory) fields(f *store.Codec) {
	store.Num(f, 1, &h.upgraded)
	store.Num(f, 2, &h.losses)
	store.Each(f, 3, &h.restores, store.Signed)
}

func (s *State) keyEvents() keyHistory {
	if s.keyHistory == nil {
		return keyHistory{}
	}
	return *s.keyHistory
}

func (s *State) changeKeyHistory(change func(*keyHistory)) {
	if h := s.keyEvents(); s.since(keysIdentifyWork) {
		h.restores = slices.Clip(h.restores)
		change(&h)
		s.keyHistory = &h
	}
}

// freeKey starts a new generation for the key of a deleted execution. term is 0 if it had no key.
func (s *State) freeKey(term uint64) {
	if g, _ := s.keyGenerations.Get(generationBucket(term)); term != 0 && g.firstUse != 0 {
		s.keyGenerations.Put(generationBucket(term), keyGeneration{number: g.number + 1})
	}
}

// identifyByKey replaces the identity of an execution that is about to be added, if its key identifies its work.
// caller is nil unless another execution starts it.
func (s *State) identifyByKey(e *execution, definition string, strategy Strategy, caller *execution) {
	if e.idempotencyKey == "" || s.valueSecret == "" || !s.since(keysIdentifyWork) {
		return
	}
	key, history, root := startKey{name: definition, key: e.indexedKey()}, s.keyEvents(), s.rootOf(caller)
	byRequest := caller != nil && s.planOf(caller).RequestTo != "" && root.linked().schedule == ""
	expired, lasts := s.keyExpiry(definition)
	switch {
	case !lasts, caller == nil && !e.lineage().work.IsZero(): // a scheduled run has its own identity
		return
	case root != nil && s.createdAt(root.id) < history.upgraded: // the original cluster may have issued keys under the old rule
		return
	case !byRequest && (strategy == FailOnRunning || s.keys.Has(key)): // the key may be in use for the second time
		return
	}
	bucket := generationBucket(KeyTerm(key.name, key.key))
	g, _ := s.keyGenerations.Get(bucket)
	if g.firstUse != 0 && (byRequest || g.firstUse.Micros() <= expired) {
		g = keyGeneration{number: g.number + 1}
	}
	if g.firstUse == 0 {
		g.firstUse = max(1, s.now)
		s.keyGenerations.Put(bucket, g)
	}
	// The executions that a restore has lost must expire too.
	var outlived, incarnation uint64
	for _, at := range history.restores {
		if at.Micros() <= expired {
			outlived++
		}
	}
	if byRequest && root.lineage().work.IsZero() { // a sender that began after a restore cannot be repeating lost work
		incarnation = uint64(idIncarnation(root.id))
	}
	name := join(s.valueSecret, startKeyText(key.name, key.key))
	s.identify(e, WorkID{}.derive(workOfKey, name, g.number, uint64(history.losses), outlived, incarnation))
}

// keyExpiry returns the time up to which the executions of a definition may have expired, and whether they are
// retained for at least minKeyRetention.
func (s *State) keyExpiry(definition string) (expired Micros, lasts bool) {
	for status := Completed; status <= Terminated; status++ {
		if rule := s.retentionOf(definition, status); rule.Number != 0 || rule.Age != 0 && rule.Age < minKeyRetention {
			return 0, false
		}
		if until := s.goneUntil(definition, status); until > 0 {
			expired = max(expired, until+expiryMargin.Micros())
		}
	}
	return expired, true
}

// rootOf returns the highest ancestor of e that is in State, or e itself. e may be nil.
func (s *State) rootOf(e *execution) (root *execution) {
	for ; e != nil; e = s.parentOf(e) {
		root = e
	}
	return root
}

func (s *State) verifyKeyGenerations() error {
	for bucket, g := range s.keyGenerations.All() {
		if bucket >= generationBuckets || g == (keyGeneration{}) {
			return broken("the key generation of bucket ", itoa(int64(bucket)), " is empty or out of range")
		}
	}
	return nil
}
