package state

import (
	"cmp"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/search"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// StartKey is an idempotency key within its scope, the name of a definition.
type StartKey struct{ Definition, Key string }

// Term returns the KeyTerm of the key.
func (k StartKey) Term() uint64 { return KeyTerm(k.Definition, k.Key) }

func (k *StartKey) fields(f *store.Codec) {
	store.Str(f, 1, &k.Definition)
	store.Str(f, 2, &k.Key)
}

// KeyTerm returns the search term of the executions of a definition that were started with an idempotency key.
func KeyTerm(definition, key string) uint64 {
	return search.ValueTerm(search.StartKey, StartKeyText(definition, key))
}

// StartKeyText returns the search value of an execution that has an idempotency key.
func StartKeyText(definition, key string) string { return command.Join(definition, "\x00", key) }

// StartIndexKey is the key of the table Keys: the name of a definition, and an idempotency key in the form of
// ScopedKey.
type StartIndexKey struct{ Name, Key string }

func compareStart(a, b StartIndexKey) int {
	return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.Key, b.Key))
}

func startFields(f *store.Codec, k *StartIndexKey, e *types.ExecID) {
	store.Str(f, 1, &k.Name)
	store.Str(f, 2, &k.Key)
	command.ExecIDField(f, 3, e)
}

// SharedKey is a row of SharedKeys.
type SharedKey struct {
	StartIndexKey
	Exec types.ExecID
}

func compareSharedKey(a, b SharedKey) int {
	return cmp.Or(compareStart(a.StartIndexKey, b.StartIndexKey), a.Exec.Compare(b.Exec))
}

func sharedKeyFields(f *store.Codec, k *SharedKey, _ *None) {
	store.Str(f, 1, &k.Name)
	store.Str(f, 2, &k.Key)
	command.ExecIDField(f, 3, &k.Exec)
}

// HasScopedKeys reports whether a plan's idempotency keys have a scope: the entity of a method, or the target of a
// request.
func HasScopedKeys(p *def.Plan) bool { return p.Entity != "" || p.RequestTo != "" }

// KeyScope returns the scope for a start with an input. It returns "" if the plan has no scopes or the input names none.
func (s *State) KeyScope(p *def.Plan, input []byte) string {
	if !HasScopedKeys(p) || !s.Since(command.Interaction) {
		return ""
	}
	q, scope := command.ObjectReader{In: input}, ""
	if p.Entity != "" {
		scope, _ = EntityKeyOf(input)
	} else {
		scope = cmp.Or(q.Text("key"), q.Text("id"))
	}
	if len(scope) > command.MaxName {
		return ""
	}
	return scope
}

// ScopedKey returns the indexed form of a key. The length of the scope makes that form unambiguous.
func ScopedKey(scope, key string) string {
	if scope == "" || key == "" {
		return key
	}
	return command.Join("\x00", command.Itoa(int64(len(scope))), ":", scope, key)
}

// KeyInScope returns the scoped idempotency key of an execution, or "".
func (e *Execution) KeyInScope() string { return ScopedKey(e.Options().KeyScope, e.IdempotencyKey) }

// HoldsKey reports whether e has an idempotency key and has not released it.
func (e *Execution) HoldsKey() bool { return e.IdempotencyKey != "" && !e.HasReleasedKey() }

// IndexedKey is KeyInScope, but returns "" for a released key.
func (e *Execution) IndexedKey() string {
	if !e.HoldsKey() {
		return ""
	}
	return e.KeyInScope()
}

// StartKeyFor returns the scoped key for a start of a plan.
func (s *State) StartKeyFor(p *def.Plan, key string, input []byte) StartIndexKey {
	return StartIndexKey{Name: p.Name, Key: ScopedKey(s.KeyScope(p, input), key)}
}

// keyLinks holds the facts about an execution's use of its idempotency key.
type keyLinks struct {
	// SentInput is the ComparableInput of the start as it was sent. It is 0 until the input changes or the execution runs again.
	SentInput uint64
	// KeyReleased is the index of the entry that released the key, or 0.
	KeyReleased uint64
	// KeyPinned means that no refusal may release the key, and Refused that the execution is about to fail with one.
	KeyPinned, Refused bool
	KeyWasQuoted       bool // as in command.StartExecution; Links.fields stores it
}

func (l *keyLinks) fields(f *store.Codec) {
	store.Num(f, 150, &l.SentInput)
	store.Num(f, 151, &l.KeyReleased)
	f.Flag(152, &l.KeyPinned)
	f.Flag(153, &l.Refused)
}

// HasReleasedKey reports whether e has released its idempotency key.
func (e *Execution) HasReleasedKey() bool { return e.Links != nil && e.Links.KeyReleased != 0 }

// KeyGeneration is a row of KeyGenerations.
type KeyGeneration struct {
	Number   uint64
	FirstUse types.Millis // 0 if no execution has this generation
}

func keyGenerationFields(f *store.Codec, bucket *uint32, g *KeyGeneration) {
	store.Num(f, 1, bucket)
	store.Num(f, 2, &g.Number)
	store.Signed(f, 3, &g.FirstUse)
}

// KeyHistory holds the events that concern all buckets. It is never changed in place.
type KeyHistory struct {
	Upgraded       uint64         // the index at which a State with executions reached dispatch.KeysIdentifyWork
	Losses         uint32         // the accepted losses of history, which free unknown keys
	Restores       []types.Millis // the time of each restored backup, oldest first
	QuotesRecorded uint64         // the index at which a State that removed quotes without a record reached command.QuotedKeys
}

func (h *KeyHistory) fields(f *store.Codec) {
	store.Num(f, 1, &h.Upgraded)
	store.Num(f, 2, &h.Losses)
	store.Each(f, 3, &h.Restores, store.Signed)
	store.Num(f, 9, &h.QuotesRecorded)
}
