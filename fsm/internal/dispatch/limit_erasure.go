package dispatch

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
)

// The key of a policy is payload data, and its limit can outlive all its executions. Deleting the limit would lift a
// hold, close a breaker and reset a rate. An erasure therefore stores each idle limit under the hash of its key.
// Lookups find it there, and the next change moves it back.

// ItemHashKeys hashes the idle keys from the item's cursor on.
const ItemHashKeys state.ItemKind = 84

// HashIdleKeys starts the background job that stores each idle limit under the hash of its key.
func HashIdleKeys(s *state.State, _ *command.HashIdleKeys) (command.Result, *command.Rejection) {
	if !s.Since(command.IdleKeysAreHashed) {
		return command.Result{}, command.FeatureKeyErasure.Unavailable()
	}
	s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: ItemHashKeys, Cursor: string(FirstPolicyLimit)})
	return command.Result{}, nil
}

// IsIdleKey excludes keys with an override. Their rule is found by name, and the policy contains that name anyway.
func IsIdleKey(s *state.State, l *state.Limit) bool {
	if !l.Name.OfPolicy() || l.Inflight > 0 || WaitingAt(s, l) > 0 || strings.Contains(string(l.Name), state.HashedMark) {
		return false
	}
	_, key := l.Name.Split()
	p := RuleOf(s, l.Name).Policy
	return p != nil && key != "" && p.Parsed.LimitsOf(key) == p.Parsed.KeyLimits
}

// HashMoreKeys runs one batch of an ItemHashKeys, and reports whether it has queued the item again.
func HashMoreKeys(s *state.State, i state.Item) (again bool) {
	batch, next := limitBatch(s, "", state.LimitKey(i.Cursor))
	for _, k := range batch {
		if l, _ := s.Limits.Get(k); IsIdleKey(s, l) {
			if p := RuleOf(s, k).Policy; !p.HashedKeys {
				s.Policies.Mut(p).HashedKeys = true
			}
			renameLimit(s, l, hashedLimitKey(k))
		}
	}
	if i.Cursor = string(next); next != "" {
		s.Push(i)
	}
	return next != ""
}

// renameLimit moves a limit without open work to another key. The end of the entry sets its timer again.
func renameLimit(s *state.State, l *state.Limit, to state.LimitKey) *state.Limit {
	moved := *l
	moved.Meta, moved.Name, moved.Due = store.Meta{}, to, state.DueKey{}
	s.Due.Drop(l.Due)
	s.Limits.Remove(l)
	if old, ok := s.Limits.Get(to); ok { // left by a deleted policy with the same name
		s.Due.Drop(old.Due)
		s.Limits.Remove(old)
	}
	touchLimit(s, to)
	return s.Limits.Insert(&moved)
}

// findLimit returns the row of a limit, which may be stored under the hash of its key.
func findLimit(s *state.State, k state.LimitKey) (*state.Limit, bool) {
	l, ok := s.Limits.Get(k)
	if ok || !k.OfPolicy() {
		return l, ok
	}
	name, _ := k.Split()
	if p, ok := s.Policies.Get(name); !ok || !p.HashedKeys {
		return nil, false
	}
	return s.Limits.Get(hashedLimitKey(k))
}

// NamedLimit returns the limit that an operator names by its key or by its listed hash. It reports false for an
// unknown hash.
func NamedLimit(s *state.State, p *state.Policy, key string) (state.LimitKey, bool) {
	k := PolicyLimit(p.Parsed, key)
	if _, ok := findLimit(s, k); ok || !state.IsHashedKey(key) || !s.Since(command.IdleKeysAreHashed) {
		return k, true
	}
	k = PolicyLimit(p.Parsed, command.Join(state.HashedMark, key))
	_, ok := s.Limits.Get(k)
	return k, ok
}

// hashedLimitKey returns a policy's limit with its key replaced by state.HashKey.
func hashedLimitKey(k state.LimitKey) state.LimitKey {
	name, key := k.Split()
	return state.LimitKey(command.Join(string(k[:1]), name, "\x00", state.HashedMark, state.HashKey(key)))
}
