package state

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// AccessSettings holds the scalars of access control. State has none until command.RequireKey is applied. A value
// is never changed in place, so a savepoint copies only the pointer.
type AccessSettings struct {
	Enforced bool
	// Changes counts the changes of accounts, roles, bindings, providers and the mode.
	Changes   uint64
	AuditSink string
	Chains    [AuditChains]chainCursor // by access.Chain - 1
}

func (a *AccessSettings) fields(f *store.Codec) {
	f.Flag(1, &a.Enforced)
	store.Num(f, 2, &a.Changes)
	store.Str(f, 3, &a.AuditSink)
	for i := range a.Chains {
		store.Num(f, 4+2*i, &a.Chains[i].Last)
		store.Num(f, 5+2*i, &a.Chains[i].Delivered)
	}
}

// Revision is never 0, which a command.Stamp reserves for the cluster's own commands.
func (a AccessSettings) Revision() uint64 { return a.Changes + 1 }

func accountRowFields(f *store.Codec, name *string, a *access.Account) {
	if command.AccountFields(f, a); f.Reading() {
		*name = a.Name
	}
}

func apiTokenRowFields(f *store.Codec, id *access.TokenID, t *access.Token) {
	if command.APITokenFields(f, t); f.Reading() {
		*id = t.ID
	}
}

func providerRowFields(f *store.Codec, name *string, p *access.Provider) {
	if command.ProviderFields(f, p); f.Reading() {
		*name = p.Name
	}
}

func roleRowFields(f *store.Codec, name *string, r *access.Role) {
	if command.RoleFields(f, r); f.Reading() {
		*name = r.Name
	}
}

type bindingKey struct {
	namespace types.Namespace
	Subject   access.Subject
	Role      string
}

// KeyOfBinding returns the key of a role binding in the table Bindings.
func KeyOfBinding(b *access.Binding) bindingKey { return bindingKey{b.Namespace, b.Subject, b.Role} }

func compareBinding(a, b bindingKey) int {
	return cmp.Or(cmp.Compare(a.namespace, b.namespace), cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Role, b.Role))
}

func bindingRowFields(f *store.Codec, k *bindingKey, b *access.Binding) {
	if command.BindingFields(f, b); f.Reading() {
		*k = KeyOfBinding(b)
	}
}

// AuditChains is the number of chains in the audit log.
const AuditChains = 3

// chainCursor holds the numbers of a chain's newest record, and of the newest that the sink has acknowledged.
type chainCursor struct{ Last, Delivered uint64 }

// AuditKey orders the records of an audit chain by number.
type AuditKey struct {
	Chain  access.Chain
	Number uint64
}

func compareAudit(a, b AuditKey) int {
	return cmp.Or(cmp.Compare(a.Chain, b.Chain), cmp.Compare(a.Number, b.Number))
}

func auditRowFields(f *store.Codec, k *AuditKey, r *access.Record) {
	store.Num(f, 1, &r.Chain)
	store.Num(f, 2, &r.Number)
	store.Num(f, 3, &r.Index)
	store.Signed(f, 4, &r.Time)
	store.Num(f, 5, &r.Namespace)
	store.Str(f, 6, &r.Subject)
	store.Num(f, 7, &r.Token)
	store.Str(f, 8, &r.Source)
	store.Str(f, 9, &r.Operation)
	store.Str(f, 10, &r.Action)
	store.Str(f, 11, &r.Target)
	store.Str(f, 12, &r.Outcome)
	store.Num(f, 13, &r.Count)
	f.Fixed(14, r.Previous[:])
	if f.Reading() {
		*k = AuditKey{r.Chain, r.Number}
	}
}
