package admin

import (
	"bytes"
	"errors"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
)

// Steps and replays need the exact data that a function's worker has reported, so the secrets in it cannot be masked.
// The proposing node replaces them with encrypted references instead. See docs/decisions/reported-secrets-are-encrypted.md.

// EncryptPayloads passes every payload of a report through encrypt, in place. MaskedFields.Encryptable must be true.
// It canonicalises each payload first, which turns any reference that the sender has written into plain text.
func EncryptPayloads(b command.Body, key command.ReferenceKey, encrypt func(canonical []byte) []byte) {
	report, isAdvance := b.(*command.AdvanceFunction)
	refs, needsKey := command.PayloadsOf(b), isAdvance && len(report.Pins) > 0
	refs.Each(func(p *[]byte) {
		if expr.Check(*p) != nil { // Validate rejects the report
			return
		}
		plain := expr.Keep(*p)
		if *p = encrypt(plain); bytes.Equal(*p, plain) {
			return
		}
		needsKey = true
		for i := range refs.Calls {
			if c := &refs.Calls[i]; p == &c.Input {
				c.PlainHash = store.HashPayload(plain)
			}
		}
	})
	if needsKey {
		*command.ReferenceKeyField(b.(command.ReferenceCarrier)) = &key
	}
}

// StoreReferenceKey stores the key of a report's references. Keys are never deleted, because archived executions need them.
func StoreReferenceKey(s *state.State, b command.Body) *command.Rejection {
	switch k := command.ReferenceKeyOf(b); {
	case k == nil || s.ReferenceKeys.Has(k.Name):
	case !s.Since(command.EncryptedReferences):
		return command.FeatureEncryptedReferences.Unavailable()
	case !strings.HasPrefix(k.Name, expr.EncryptedPrefix):
		return command.BadField("reference_key", "its name must start with ", expr.EncryptedPrefix)
	case s.ReferenceKeys.Len() >= MaxSettings:
		return state.RegistryFull(MaxSettings, "reference keys")
	default:
		s.ReferenceKeys.Put(k.Name, state.Setting{Value: k.Value, Created: s.Now, Updated: s.Now})
	}
	return nil
}

// DecryptReference returns the value of an encrypted reference. open receives the reference's name and its encrypted key.
func DecryptReference(s *state.State, name, key string, open func(name, sealed string) (string, error)) (string, error) {
	x, ok := s.ReferenceKeys.Get(key)
	if !ok {
		return "", errors.New(command.Join("the reference key ", command.Quote(command.Truncate(key)), " does not exist"))
	}
	return open(name, x.Value)
}

// IdentityHash returns the hash of an input for an idempotency key. It ignores ciphertexts, because a restored cluster
// may encrypt with another key.
func IdentityHash(s *state.State, input state.Data) uint64 {
	if s.ReferenceKeys.Len() > 0 {
		if b := input.Given(); expr.HasEncrypted(b) {
			return store.HashPayload(expr.HideEncrypted(b))
		}
	}
	return input.Sum
}

// PinReceivedSecrets pins the secrets that another function has sent in a request or a signal, so that the receiver's
// reports encrypt them too. Encryption is deterministic, so a secret needs only one pin for all messages.
func PinReceivedSecrets(s *state.State, e *state.Execution, body state.Data) {
	if s.ReferenceKeys.Len() == 0 || !s.Since(command.Interaction) {
		return
	}
	for _, name := range expr.EncryptedNames(body.Given()) {
		if len(e.Function.Secrets) < MaxSettings {
			e.Function.PinSecrets([]command.PinnedSecret{{Name: name, Reference: name}})
		}
	}
}
