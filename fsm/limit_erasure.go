package fsm

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"github.com/pawlhq/pawl/fsm/store"
)

// The key of a policy is payload data, and its limit can outlive all its executions. Deleting the limit would lift a
// hold, close a breaker and reset a rate. An erasure therefore stores each idle limit under the hash of its key.
// Lookups find it there, and the next change moves it back.

// idleKeysAreHashed is the State version from which erasure hashes idle keys, and the audit log has only hashes.
const idleKeysAreHashed = Version14

const (
	// hashedMark precedes a hashed key in a limitKey. It is not valid UTF-8, so no payload can produce such a key.
	hashedMark   = "\xff"
	hashedPrefix = "hashed:"
	hashedBytes  = 16
)

// itemHashKeys hashes the idle keys from the item's cursor on.
const itemHashKeys itemKind = 84

// HashIdleKeys replaces each key of a policy that has no open work with its hash, in the background. The key's hold,
// circuit breaker, pause and rate stay in force.
type HashIdleKeys struct{}

func (*HashIdleKeys) fields(*store.Codec) {}

func (*HashIdleKeys) validate() *Rejection { return nil }

func (s *State) doHashIdleKeys(_ *HashIdleKeys) (Result, *Rejection) {
	if !s.since(idleKeysAreHashed) {
		return Result{}, featureKeyErasure.Unavailable()
	}
	s.scratch.soon = append(s.scratch.soon, item{kind: itemHashKeys, cursor: string(firstPolicyLimit)})
	return Result{}, nil
}

// HasIdleKeys reports whether HashIdleKeys is available and would hash a key.
func (v View) HasIdleKeys() bool {
	for _, l := range stateOf(v).limits.From(firstPolicyLimit) {
		if stateOf(v).isIdleKey(l) {
			return stateOf(v).since(idleKeysAreHashed)
		}
	}
	return false
}

// isIdleKey excludes keys with an override. Their rule is found by name, and the policy contains that name anyway.
func (s *State) isIdleKey(l *limit) bool {
	if !l.name.ofPolicy() || l.inflight > 0 || s.waitingAt(l) > 0 || strings.Contains(string(l.name), hashedMark) {
		return false
	}
	_, key := l.name.split()
	p := s.ruleOf(l.name).policy
	return p != nil && key != "" && p.parsed.LimitsOf(key) == p.parsed.KeyLimits
}

func (s *State) hashMoreKeys(i item) (again bool) {
	batch, next := s.limitBatch("", limitKey(i.cursor))
	for _, k := range batch {
		if l, _ := s.limits.Get(k); s.isIdleKey(l) {
			if p := s.ruleOf(k).policy; !p.hashedKeys {
				s.policies.Mut(p).hashedKeys = true
			}
			s.renameLimit(l, k.hashed())
		}
	}
	if i.cursor = string(next); next != "" {
		s.push(i)
	}
	return next != ""
}

// renameLimit moves a limit without open work to another key. The end of the entry sets its timer again.
func (s *State) renameLimit(l *limit, to limitKey) *limit {
	moved := *l
	moved.Meta, moved.name, moved.due = store.Meta{}, to, dueKey{}
	s.due.Drop(l.due)
	s.limits.Remove(l)
	if old, ok := s.limits.Get(to); ok { // left by a deleted policy with the same name
		s.due.Drop(old.due)
		s.limits.Remove(old)
	}
	s.touchLimit(to)
	return s.limits.Insert(&moved)
}

// findLimit returns the row of a limit, which may be stored under the hash of its key.
func (s *State) findLimit(k limitKey) (*limit, bool) {
	l, ok := s.limits.Get(k)
	if ok || !k.ofPolicy() {
		return l, ok
	}
	name, _ := k.split()
	if p, ok := s.policies.Get(name); !ok || !p.hashedKeys {
		return nil, false
	}
	return s.limits.Get(k.hashed())
}

// namedLimit returns the limit that an operator names by its key or by its listed hash. It reports false for an
// unknown hash.
func (s *State) namedLimit(p *policy, key string) (limitKey, bool) {
	k := policyLimit(p.parsed, key)
	if _, ok := s.findLimit(k); ok || !isHashedKey(key) || !s.since(idleKeysAreHashed) {
		return k, true
	}
	k = policyLimit(p.parsed, join(hashedMark, key))
	_, ok := s.limits.Get(k)
	return k, ok
}

func (k limitKey) hashed() limitKey {
	name, key := k.split()
	return limitKey(join(string(k[:1]), name, "\x00", hashedMark, hashKey(key)))
}

// hashKey returns the form of a key that listings show after an erasure, and that the audit log records.
func hashKey(key string) string {
	sum := sha256.Sum256([]byte(key))
	return join(hashedPrefix, hex.EncodeToString(sum[:hashedBytes]))
}

func isHashedKey(key string) bool {
	return len(key) == len(hashedPrefix)+2*hashedBytes && strings.HasPrefix(key, hashedPrefix)
}

// auditTargetOf returns the target of a command's audit record. It hashes the key of a policy, because a record of
// the audit log cannot be erased later.
func (s *State) auditTargetOf(b auditTargeter) string {
	if c, ok := b.(*HoldKey); ok && c.Key != "" && !isHashedKey(c.Key) && s.since(idleKeysAreHashed) {
		b = &HoldKey{Policy: c.Policy, Key: hashKey(c.Key)}
	}
	return auditTarget(b)
}
