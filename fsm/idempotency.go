package fsm

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/store"
)

// One rule holds for idempotency keys, whoever starts an execution and wherever the others are:
//
//   - The holder of a key is the running execution that has it. Without one it is the most recently
//     started execution that has it, in State or in the archive.
//   - A start asks holderOf, and applies its strategy to the holder.
//   - A finished execution cannot run again while another execution with its key runs.
//   - A refused execution no longer has its key; see idempotency_release.go.
//
// Several executions have one key only after FAIL_ON_RUNNING or a retried SUB_WORKFLOW task. The table
// keys has one of those in State, a running one if there is any, and sharedKeys has the others.

// oneKeyRule is the version from which the rule holds.
const oneKeyRule = Version8

// StartKey is an idempotency key within its scope, the name of a definition.
type StartKey struct{ Definition, Key string }

// Term returns the KeyTerm of the key.
func (k StartKey) Term() uint64 { return KeyTerm(k.Definition, k.Key) }

func (k *StartKey) fields(f *store.Codec) {
	store.Str(f, 1, &k.Definition)
	store.Str(f, 2, &k.Key)
}

// sharedKey is a row of sharedKeys.
type sharedKey struct {
	startKey
	exec ExecID
}

func compareSharedKey(a, b sharedKey) int {
	return cmp.Or(compareStart(a.startKey, b.startKey), a.exec.Compare(b.exec))
}

func sharedKeyFields(f *store.Codec, k *sharedKey, _ *none) {
	store.Str(f, 1, &k.name)
	store.Str(f, 2, &k.key)
	execID(f, 3, &k.exec)
}

func (s *State) keyOf(e *execution) startKey {
	return startKey{name: s.planOf(e).Name, key: e.keyInScope()}
}

// holderOf returns the holder of a key, zero if the key is free. The rejection is Unsearched: the
// answer depends on the archive, and the current command has no current evidence for the key.
func (s *State) holderOf(key startKey, strategy Strategy) (ExecID, *Rejection) {
	holder, certain := s.holderInState(key, strategy)
	if certain {
		return holder, nil
	}
	term := KeyTerm(key.name, key.key)
	for _, found := range s.scratch.holders {
		if found.Key != term || s.scratch.holdersAt < s.keyChanged(term) || !found.Exec.IsZero() && s.scratch.holdersAt < s.evidenceFrom {
			continue
		}
		if found.Exec.Compare(holder) > 0 {
			holder = found.Exec
		}
		return holder, nil
	}
	s.scratch.unsearched = StartKey{Definition: key.name, Key: key.key}
	return ExecID{}, reject(Unsearched, "the idempotency key must be looked up in the archive")
}

// holderInState returns the holder of a key among the executions in State. It is certain unless an
// archived execution could change the outcome of a start with the strategy.
func (s *State) holderInState(key startKey, strategy Strategy) (holder ExecID, certain bool) {
	holder, _ = s.keys.Get(key)
	e, found := s.find(holder)
	if found && !e.status.Terminal() {
		return holder, true
	}
	if other, ok := s.newestSharing(key); ok && other.Compare(holder) > 0 {
		holder = other
		e, found = s.find(holder)
	}
	return holder, found && !e.keyShared || strategy == FailOnRunning || s.keyChanged(KeyTerm(key.name, key.key)) == 0
}

func (s *State) newestSharing(key startKey) (ExecID, bool) {
	for k := range s.sharedKeys.Before(sharedKey{key, newestExec}) {
		return k.exec, k.startKey == key
	}
	return ExecID{}, false
}

// indexKey lets an execution in State be found by its key. The caller may change e.
func (s *State) indexKey(e *execution) {
	if !e.holdsKey() {
		return
	}
	key := s.keyOf(e)
	old, taken := s.keys.Get(key)
	switch {
	case !taken || old == e.id || !s.since(oneKeyRule):
		s.keys.Put(key, e.id)
	case e.status.Terminal():
		s.sharedKeys.Put(sharedKey{key, e.id}, none{})
	default:
		other, _ := s.find(old)
		s.executions.Mut(other).keyShared = true
		s.sharedKeys.Drop(sharedKey{key, e.id})
		s.sharedKeys.Put(sharedKey{key, old}, none{})
		s.keys.Put(key, e.id)
	}
}

// unindexKey is the reverse of indexKey.
func (s *State) unindexKey(e *execution) {
	if !e.holdsKey() {
		return
	}
	key := s.keyOf(e)
	if id, _ := s.keys.Get(key); id != e.id {
		s.sharedKeys.Drop(sharedKey{key, e.id})
		return
	}
	s.keys.Drop(key)
	if next, ok := s.newestSharing(key); ok {
		s.sharedKeys.Drop(sharedKey{key, next})
		s.keys.Put(key, next)
	}
}

// keyConflict refuses to let an execution run again while another execution with its key runs.
func (s *State) keyConflict(e *execution) *Rejection {
	if e.idempotencyKey == "" || !s.since(oneKeyRule) {
		return nil
	}
	if e.hasReleasedKey() {
		return s.releasedKeyConflict(e)
	}
	id, _ := s.keys.Get(s.keyOf(e))
	if other, ok := s.find(id); !ok || id == e.id || other.status.Terminal() {
		return nil
	}
	rej := reject(AlreadyExists, "execution ", e.id.String(), " cannot run again while execution ", id.String(), " runs with the same idempotency key")
	rej.Exec = id
	return rej
}

// KeyToLookUp returns the idempotency key that a command needs evidence for as of the View; see
// KeyEvidence. It returns false if the outcome of the command does not depend on the archive.
func (v View) KeyToLookUp(b Body) (StartKey, bool) {
	s := stateOf(v)
	if key, ok := s.releasedKeyOf(b); ok {
		return StartKey{Definition: key.name, Key: key.key}, s.lastLeft != 0
	}
	start, _ := b.(*StartExecution)
	if run, ok := b.(*RunSchedule); ok && s.since(oneKeyRule) {
		if x, found := s.schedules.Get(run.Name); found {
			start, _ = x.startRequest()
		}
	}
	if start == nil || start.Key == "" || s.lastLeft == 0 {
		return StartKey{}, false
	}
	key, certain := s.startKeyOf(start), false
	if s.since(oneKeyRule) {
		_, certain = s.holderInState(key, start.Strategy)
	} else if s.keys.Has(key) {
		certain = true
	}
	return StartKey{Definition: key.name, Key: key.key}, !certain
}

// verifySharedKeys checks that each row names an execution in State whose key another one represents.
func (s *State) verifySharedKeys() error {
	for k := range s.sharedKeys.All() {
		first, taken := s.keys.Get(k.startKey)
		if e, ok := s.find(k.exec); !ok || s.keyOf(e) != k.startKey || !e.keyShared && e.id.Compare(first) < 0 || !taken || first == k.exec {
			return broken("the shared key ", k.key, " of ", k.name, " does not match execution ", k.exec.String())
		}
	}
	return nil
}
