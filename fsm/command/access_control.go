package command

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// AccessStamp records the decision that admitted a command. The API boundary decides, and the state machine
// only checks that the decision is still current. The meaning of roles is therefore no part of the log.
//
// A RulesAt of 0 marks a command of the cluster itself, or any command in a cluster without a key. Like
// Command.Proof, a Stamp may differ when a request is repeated.
type AccessStamp struct {
	// Namespace is the namespace in which the command runs. It is also set in a cluster without a key.
	Namespace types.Namespace
	// RulesAt is the revision of the access rules that admitted the command.
	RulesAt uint64
	// Credential is the caller's token, or 0 for another kind of credential.
	Credential access.TokenID
	// Queues restricts a command about tasks to the queues that match a pattern. Empty means no restriction.
	Queues []string
	// Operation and Source are the API call and the caller's address, for the audit log.
	Operation, Source string
}

// fields continues the fields of a Command.
func (x *AccessStamp) fields(f *store.Codec) {
	store.Num(f, 15, &x.Namespace)
	store.Num(f, 16, &x.RulesAt)
	store.Num(f, 17, &x.Credential)
	store.Each(f, 18, &x.Queues, store.Str)
	store.Str(f, 19, &x.Operation)
	store.Str(f, 20, &x.Source)
}

func (x *AccessStamp) validate() *Rejection {
	if slices.Contains(x.Queues, "") {
		return BadField("queues", "must not contain an empty pattern")
	}
	return FirstRejection(checkNamespace(x.Namespace), CheckName("operation", x.Operation, false), CheckName("source", x.Source, false))
}

// RequireKey records that every member has proven the cluster key. From then on, nodes refuse peers without
// it, access can be managed, and the audit log is written. It cannot be undone.
type RequireKey struct {
	// Enforce also sets the enforced mode, for a cluster that was bootstrapped with a key.
	Enforce bool
}

func (c *RequireKey) auditTarget() string { return modeName(c.Enforce) }

func (c *RequireKey) fields(f *store.Codec) { f.Flag(1, &c.Enforce) }
func (c *RequireKey) validate() *Rejection  { return nil }

// SetAccessMode switches between the open and the enforced mode.
type SetAccessMode struct{ Enforced bool }

func (c *SetAccessMode) auditTarget() string { return modeName(c.Enforced) }

func (c *SetAccessMode) fields(f *store.Codec) { f.Flag(1, &c.Enforced) }
func (c *SetAccessMode) validate() *Rejection  { return nil }

func modeName(enforced bool) string {
	if enforced {
		return "enforced"
	}
	return "open"
}

// Limits of the names and descriptions in access control.
const (
	// MaxDescription limits the description of an account, token or role, in bytes.
	MaxDescription = 500
	// maxAccessName limits the name of an account, role or provider, so that a subject fits MaxName.
	maxAccessName = 100
)

// checkAccessName excludes the separators of subjects, and characters that a shell or a URL would change.
func checkAccessName(field, name string) *Rejection {
	if len(name) > maxAccessName {
		return BadField(field, "has ", Itoa(int64(len(name))), " bytes; at most ", Itoa(maxAccessName), " are allowed")
	}
	for i := range len(name) {
		switch c := name[i]; {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9':
		case i > 0 && (c == '.' || c == '_' || c == '@' || c == '-'):
		default:
			return BadField(field, "must start with a letter or digit, and may contain only letters, digits and . _ @ -")
		}
	}
	return CheckName(field, name, true)
}

func checkDescription(text string) *Rejection {
	if len(text) > MaxDescription {
		return BadField("description", "has ", Itoa(int64(len(text))), " bytes; at most ", Itoa(MaxDescription), " are allowed")
	}
	return checkText("description", text)
}
