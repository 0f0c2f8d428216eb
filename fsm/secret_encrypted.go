package fsm

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// Steps and replays need the exact data that a function's worker has reported, so the secrets in it cannot be masked.
// The proposing node replaces them with encrypted references instead. See docs/decisions/reported-secrets-are-encrypted.md.

// encryptedReferences is the State version from which reports may contain encrypted references.
const encryptedReferences = Version14

var featureEncryptedReferences = &Feature{encryptedReferences, "secrets in reports cannot be encrypted until all nodes are upgraded"}

// ReferenceKey is a key of encrypted references. A report that has one also has canonical payloads, and State preserves
// the references in them. Only EncryptPayloads may set it.
type ReferenceKey struct {
	Name  string // starts with expr.EncryptedPrefix
	Value string // encrypted like a secret
}

func (k *ReferenceKey) fields(f *store.Codec) { settingFields(f, &k.Name, &k.Value) }

// PinnedSecret is the value of a secret that every replay of a function receives.
type PinnedSecret struct {
	Name      string
	Reference string // the name of an encrypted reference
}

func (p *PinnedSecret) fields(f *store.Codec) { settingFields(f, &p.Name, &p.Reference) }

// referenceCarrier is a report whose payloads may contain encrypted references.
type referenceCarrier interface{ referenceKey() **ReferenceKey }

func (c *CompleteTask) referenceKey() **ReferenceKey    { return &c.ReferenceKey }
func (c *FailTask) referenceKey() **ReferenceKey        { return &c.ReferenceKey }
func (c *UpdateTask) referenceKey() **ReferenceKey      { return &c.ReferenceKey }
func (c *AdvanceFunction) referenceKey() **ReferenceKey { return &c.ReferenceKey }

// referenceKeyField returns the address of the field ReferenceKey of a report.
func referenceKeyField(c referenceCarrier) **ReferenceKey { return c.referenceKey() }

func referenceKeyOf(b Body) *ReferenceKey {
	if c, ok := b.(referenceCarrier); ok {
		return *c.referenceKey()
	}
	return nil
}

// EncryptPayloads passes every payload of a report through encrypt, in place. MaskedFields.Encryptable must be true.
// It canonicalises each payload first, which turns any reference that the sender has written into plain text.
func EncryptPayloads(b Body, key ReferenceKey, encrypt func(canonical []byte) []byte) {
	report, isAdvance := b.(*AdvanceFunction)
	refs, needsKey := payloadsOf(b), isAdvance && len(report.Pins) > 0
	refs.each(func(p *[]byte) {
		if expr.Check(*p) != nil { // Validate rejects the report
			return
		}
		plain := expr.Keep(*p)
		if *p = encrypt(plain); bytes.Equal(*p, plain) {
			return
		}
		needsKey = true
		for i := range refs.calls {
			if c := &refs.calls[i]; p == &c.Input {
				c.PlainHash = store.HashPayload(plain)
			}
		}
	})
	if needsKey {
		*referenceKeyField(b.(referenceCarrier)) = &key
	}
}

// storeReferenceKey stores the key of a report's references. Keys are never deleted, because archived executions need them.
func (s *State) storeReferenceKey(b Body) *Rejection {
	switch k := referenceKeyOf(b); {
	case k == nil || s.referenceKeys.Has(k.Name):
	case !s.since(encryptedReferences):
		return featureEncryptedReferences.Unavailable()
	case !strings.HasPrefix(k.Name, expr.EncryptedPrefix):
		return badField("reference_key", "its name must start with ", expr.EncryptedPrefix)
	case s.referenceKeys.Len() >= MaxSettings:
		return crowded(MaxSettings, "reference keys")
	default:
		s.referenceKeys.Put(k.Name, setting{value: k.Value, created: s.now, updated: s.now})
	}
	return nil
}

// decryptReference returns the value of an encrypted reference. open receives the reference's name and its encrypted key.
func (s *State) decryptReference(name, key string, open func(name, sealed string) (string, error)) (string, error) {
	x, ok := s.referenceKeys.Get(key)
	if !ok {
		return "", errors.New(join("the reference key ", quote(cut(key)), " does not exist"))
	}
	return open(name, x.value)
}

// DecryptCalls resolves the encrypted references in a page that was read for a replay. The page must not be stored.
func (v View) DecryptCalls(page *CallPage, open func(name, sealed string) (string, error)) (err error) {
	get := func(name string) (value string, ok bool) {
		if err == nil {
			value, ok, err = v.Secret(name, open)
		}
		return value, ok
	}
	for i := range page.Calls {
		page.Calls[i].Output = expr.Fill(page.Calls[i].Output, get)
	}
	return err
}

// identityHash returns the hash of an input for an idempotency key. It ignores ciphertexts, because a restored cluster
// may encrypt with another key.
func (s *State) identityHash(input Data) uint64 {
	if s.referenceKeys.Len() > 0 {
		if b := input.given(); expr.HasEncrypted(b) {
			return store.HashPayload(expr.HideEncrypted(b))
		}
	}
	return input.sum
}

// pinSecrets keeps the first value of each secret.
func (x *functionState) pinSecrets(pins []PinnedSecret) {
	for _, p := range pins {
		if _, pinned := x.pinnedSecret(p.Name); !pinned {
			x.secrets = append(slices.Clip(x.secrets), p)
		}
	}
}

// pinReceivedSecrets pins the secrets that another function has sent in a request or a signal, so that the receiver's
// reports encrypt them too. Encryption is deterministic, so a secret needs only one pin for all messages.
func (s *State) pinReceivedSecrets(e *execution, body Data) {
	if s.referenceKeys.Len() == 0 || !s.since(Interaction) {
		return
	}
	for _, name := range expr.EncryptedNames(body.given()) {
		if len(e.function.secrets) < MaxSettings {
			e.function.pinSecrets([]PinnedSecret{{Name: name, Reference: name}})
		}
	}
}

func (x *functionState) pinnedSecret(name string) (reference string, ok bool) {
	for _, p := range x.secrets {
		if p.Name == name {
			return p.Reference, true
		}
	}
	return "", false
}
