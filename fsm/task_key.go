package fsm

import (
	"strconv"

	"github.com/pawlhq/pawl/fsm/store"
)

// tasksHaveKeys is the State version from which leases carry an idempotency key.
const tasksHaveKeys = Version10

// TaskKey is the idempotency key of a step. All attempts of the step share it, and no other step of any cluster
// has it. The zero value means that the cluster does not issue keys yet.
type TaskKey struct {
	// First is the step's first attempt.
	First TaskID
	// Suffix is 0 unless First is ambiguous. Otherwise it is the id counter at the creation of the task, which
	// differs between log entries, clusters and restores.
	Suffix uint64
}

// String returns the key as workers see it, or "" for the zero value.
func (k TaskKey) String() string {
	switch {
	case k.First.IsZero():
		return ""
	case k.Suffix == 0:
		return k.First.String()
	}
	return join(k.First.String(), "-", strconv.FormatUint(k.Suffix, 16))
}

// keyOrigin is the stored part of a TaskKey. It is zero for an ordinary first attempt, which stores nothing.
type keyOrigin struct {
	first  uint32 // serial of the first attempt; 0 for the task itself
	suffix uint64
}

// idempotencyKey returns the key of a task's step.
func (s *State) idempotencyKey(t *task) TaskKey {
	if !s.since(tasksHaveKeys) {
		return TaskKey{}
	}
	for t.retriedOf != 0 && t.rareState().key == (keyOrigin{}) { // a retry from before tasksHaveKeys
		before, ok := s.tasks.Get(TaskID{Exec: t.id.Exec, Serial: t.retriedOf})
		if !ok {
			break
		}
		t = before
	}
	origin := t.rareState().key
	key := TaskKey{First: t.id, Suffix: origin.suffix}
	if origin.first != 0 {
		key.First.Serial = origin.first
	}
	return key
}

// assignKey gives a key to the first attempt of a step. If the execution is older than the current id seed, the
// original cluster or another restore of the same backup may use the task's id for a different step.
func (s *State) assignKey(t *task) {
	if seededAt, _, ok := s.seeds.Max(); ok && idCounter(t.id.Exec) < seededAt {
		s.setKey(t, s.uniqueKey(t.id))
	}
}

// uniqueKey returns a key that differs from all earlier keys of a task id.
func (s *State) uniqueKey(id TaskID) TaskKey {
	return TaskKey{First: id, Suffix: s.index + s.currentOffsets().counter}
}

// setKey stores the key of a task that is not in a table yet.
func (s *State) setKey(t *task, key TaskKey) {
	origin := keyOrigin{suffix: key.Suffix}
	if key.First != t.id {
		origin.first = key.First.Serial
	}
	if rare := t.rareState(); s.since(tasksHaveKeys) && rare.key != origin {
		rare.key = origin
		t.rare = &rare
	}
}

// leaseFields continues the fields of a task with its short lease and its key.
func (t *task) leaseFields(f *store.Codec) {
	store.Num(f, 86, &t.shortLease)
	f.Flag(87, &t.lost)
	if t.rare == nil && (f.Has(88) || f.Has(89)) {
		t.rare = &rareState{}
	}
	if r := t.rare; r != nil {
		store.Num(f, 88, &r.key.first)
		store.Num(f, 89, &r.key.suffix)
	}
}
