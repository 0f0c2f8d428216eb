package admin

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A worker may report a secret after it was rotated or deleted. State keeps the old value for a limited time, so that
// any node can still mask it.

// oldSecretsAreKept is the State version from which State keeps the old values of secrets.
const oldSecretsAreKept = command.Version14

const (
	// OldSecretRetention is longer than almost any attempt. Functions, which can run longer, pin their secrets.
	OldSecretRetention types.Millis = 30 * 24 * 60 * 60 * 1000
	// MaxOldSecrets allows every secret to be rotated at once.
	MaxOldSecrets = MaxSettings
)

// keepOldSecret keeps the current value of a secret that is about to get the value next.
func keepOldSecret(s *state.State, name, next string) {
	x, ok := s.Secrets.Get(name)
	if !ok || x.Value == next || !s.Since(oldSecretsAreKept) {
		return
	}
	last, _, _ := s.OldSecrets.Max()
	s.OldSecrets.Put(last+1, state.OldSecret{Name: name, Value: x.Value, Index: s.Index, At: s.Now})
	ExpireOldSecrets(s)
}

// ExpireOldSecrets deletes the oldest values until the rest are within OldSecretRetention and MaxOldSecrets.
func ExpireOldSecrets(s *state.State) {
	for OldSecretExpiresBy(s.NamespaceData, s.Now) {
		n, _, _ := s.OldSecrets.Min()
		s.OldSecrets.Drop(n)
	}
}

// OldSecretExpiresBy reports whether ExpireOldSecrets would delete a row of a namespace at a time.
func OldSecretExpiresBy(x *state.NamespaceData, at types.Millis) bool {
	if x.OldSecrets.Len() == 0 {
		return false
	}
	_, oldest, _ := x.OldSecrets.Min()
	return x.OldSecrets.Len() > MaxOldSecrets || at >= oldest.At+OldSecretRetention
}

// OldSecretValues returns the encrypted values of a secret that were replaced after the first lease of an attempt.
func OldSecretValues(s *state.State, name string, t *state.Task) (values []string) {
	for _, x := range s.OldSecrets.Backward() {
		if t.Start == 0 || x.At < t.Start {
			break
		}
		if x.Name == name {
			values = append(values, x.Value)
		}
	}
	return values
}

// ReencryptSecret replaces the ciphertext of a secret, an old secret value, a reference key or a provider's client
// secret. It ignores the command if the stored ciphertext is no longer c.Old.
func ReencryptSecret(s *state.State, c *command.ReencryptSecret) (command.Result, *command.Rejection) {
	if !s.Since(command.AccessControl) {
		return command.Result{}, command.Reject(command.Conflict, "secrets cannot be encrypted again until all nodes are upgraded")
	}
	if name, ok := strings.CutPrefix(c.Name, access.ProviderSecretPrefix); ok {
		p, known := s.Providers.Get(name)
		if !known || p.ClientSecret != c.Old {
			return command.Result{Ignored: true}, nil
		}
		p.ClientSecret = c.New
		s.Providers.Put(name, p)
		return tokensChanged(s)
	}
	x, known := s.Secrets.Get(c.Name)
	if !known || x.Value != c.Old {
		return command.Result{Ignored: !reencryptInternal(s, c)}, nil
	}
	x.Value = c.New
	s.Secrets.Put(c.Name, x)
	return command.Result{}, nil
}

// reencryptInternal applies c to a reference key or an old secret value, and reports whether one matched.
func reencryptInternal(s *state.State, c *command.ReencryptSecret) bool {
	if x, ok := s.ReferenceKeys.Get(c.Name); ok && x.Value == c.Old {
		x.Value = c.New
		s.ReferenceKeys.Put(c.Name, x)
		return true
	}
	for n, x := range s.OldSecrets.All() {
		if x.Name == c.Name && x.Value == c.Old {
			x.Value = c.New
			s.OldSecrets.Put(n, x)
			return true
		}
	}
	return false
}
