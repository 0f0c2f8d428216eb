package fsm

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/store"
)

// A worker may report a secret after it was rotated or deleted. State keeps the old value for a limited time, so that
// any node can still mask it.

// oldSecretsAreKept is the State version from which State keeps the old values of secrets.
const oldSecretsAreKept = Version14

const (
	// oldSecretRetention is longer than almost any attempt. Functions, which can run longer, pin their secrets.
	oldSecretRetention Millis = 30 * 24 * 60 * 60 * 1000
	// maxOldSecrets allows every secret to be rotated at once.
	maxOldSecrets = MaxSettings
)

// oldSecret is a value that a secret had until it was replaced or deleted. The rows are numbered in that order.
type oldSecret struct {
	name, value string
	index       uint64 // of the entry that replaced the value
	at          Millis
}

func oldSecretFields(f *store.Codec, n *uint64, x *oldSecret) {
	store.Num(f, 1, n)
	store.Str(f, 2, &x.name)
	store.Str(f, 3, &x.value)
	store.Num(f, 4, &x.index)
	store.Signed(f, 5, &x.at)
}

// keepOldSecret keeps the current value of a secret that is about to get the value next.
func (s *State) keepOldSecret(name, next string) {
	x, ok := s.secrets.Get(name)
	if !ok || x.value == next || !s.since(oldSecretsAreKept) {
		return
	}
	last, _, _ := s.oldSecrets.Max()
	s.oldSecrets.Put(last+1, oldSecret{name: name, value: x.value, index: s.index, at: s.now})
	s.expireOldSecrets()
}

func (s *State) expireOldSecrets() {
	for s.oldSecrets.Len() > 0 {
		n, x, _ := s.oldSecrets.Min()
		if s.oldSecrets.Len() <= maxOldSecrets && s.now < x.at+oldSecretRetention {
			return
		}
		s.oldSecrets.Drop(n)
	}
}

// oldValues returns the encrypted values of a secret that were replaced after the first lease of an attempt.
func (s *State) oldValues(name string, t *task) (values []string) {
	for _, x := range s.oldSecrets.Backward() {
		if t.start == 0 || x.at < t.start {
			break
		}
		if x.name == name {
			values = append(values, x.value)
		}
	}
	return values
}

// leasedSecret returns the value of a secret for a lease. That is the value which its function has pinned, or else the value
// at the time of the grant. The dispatching node and the masking node therefore agree, even if their Views differ.
func (v View) leasedSecret(l *Leased, name string, open func(name, sealed string) (string, error)) (string, bool, error) {
	s := stateOf(v)
	if t, ok := s.tasks.Get(l.Task); ok && s.execOf(t).isFunctionTask(t) {
		if reference, pinned := s.execOf(t).function.pinnedSecret(name); pinned {
			return v.Secret(reference, open)
		}
	}
	var granted oldSecret
	for _, x := range s.oldSecrets.Backward() {
		if l.Lease == 0 || x.index <= leaseIndex(l.Lease) {
			break
		}
		if x.name == name {
			granted = x
		}
	}
	if granted.name == "" {
		return v.Secret(name, open)
	}
	value, err := open(name, granted.value)
	return value, err == nil, err
}

// InternalSecrets returns the names and encrypted values of the reference keys and of the old values of secrets. A key
// rotation must re-encrypt them. They do not affect readiness, because an operator cannot set them again.
//
//go:noinline
func (v View) InternalSecrets() iter.Seq2[string, string] {
	return func(yield func(name, encrypted string) bool) {
		for name, x := range stateOf(v).referenceKeys.All() {
			if !yield(name, x.value) {
				return
			}
		}
		for _, x := range stateOf(v).oldSecrets.All() {
			if !yield(x.name, x.value) {
				return
			}
		}
	}
}

// reencryptInternal applies c to one of InternalSecrets, and reports whether one matched.
func (s *State) reencryptInternal(c *ReencryptSecret) bool {
	if x, ok := s.referenceKeys.Get(c.Name); ok && x.value == c.Old {
		x.value = c.New
		s.referenceKeys.Put(c.Name, x)
		return true
	}
	for n, x := range s.oldSecrets.All() {
		if x.name == c.Name && x.value == c.Old {
			x.value = c.New
			s.oldSecrets.Put(n, x)
			return true
		}
	}
	return false
}
