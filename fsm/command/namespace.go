package command

import (
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

const (
	// MaxNamespaceName limits the name of a namespace, in bytes.
	MaxNamespaceName = 63
	// maxAddressRanges limits the address ranges of a namespace.
	maxAddressRanges = 64
)

// CreateNamespace creates an empty namespace. The state machine assigns its number and sets its time.
type CreateNamespace struct{ Settings access.NamespaceSettings }

func (c *CreateNamespace) auditTarget() string { return c.Settings.Name }

func (c *CreateNamespace) fields(f *store.Codec) { NamespaceSettingsFields(f, &c.Settings) }

func (c *CreateNamespace) validate() *Rejection { return checkNamespaceSettings(&c.Settings) }

// UpdateNamespace replaces those settings of a namespace whose flag is set.
type UpdateNamespace struct {
	Settings                                         access.NamespaceSettings
	SetsDescription, SetsMaxOpen, SetsAllowAddresses bool
}

func (c *UpdateNamespace) auditTarget() string { return c.Settings.Name }

func (c *UpdateNamespace) fields(f *store.Codec) {
	NamespaceSettingsFields(f, &c.Settings)
	f.Flag(20, &c.SetsDescription)
	f.Flag(21, &c.SetsMaxOpen)
	f.Flag(22, &c.SetsAllowAddresses)
}

func (c *UpdateNamespace) validate() *Rejection { return checkNamespaceSettings(&c.Settings) }

// DeleteNamespace deletes an empty namespace with its accounts and bindings. State cannot read the archive, so the
// sender must have checked that the namespace has no archived execution.
type DeleteNamespace struct {
	Name string
	// CheckedAt is the index of the View with which the sender has checked the archive.
	CheckedAt uint64
}

func (c *DeleteNamespace) auditTarget() string { return c.Name }

func (c *DeleteNamespace) fields(f *store.Codec) {
	store.Str(f, 1, &c.Name)
	store.Num(f, 2, &c.CheckedAt)
}

func (c *DeleteNamespace) validate() *Rejection { return CheckNamespaceName("name", c.Name) }

// NamespaceSettingsFields encodes or decodes the settings of a namespace.
func NamespaceSettingsFields(f *store.Codec, x *access.NamespaceSettings) {
	store.Str(f, 1, &x.Name)
	store.Str(f, 2, &x.Description)
	store.Num(f, 3, &x.MaxOpen)
	store.Each(f, 4, &x.AllowAddresses, store.Str)
}

func checkNamespaceSettings(x *access.NamespaceSettings) *Rejection {
	if len(x.AllowAddresses) > maxAddressRanges {
		return tooMany("allow_addresses", len(x.AllowAddresses), maxAddressRanges)
	}
	if len(x.AllowAddresses) > 0 && x.Name == types.DefaultNamespaceName {
		return BadField("allow_addresses", "cannot be set for default, which uses the node setting allow_addresses")
	}
	for _, text := range x.AllowAddresses {
		if rej := CheckName("allow_addresses", text, true); rej != nil { // The API checks their syntax.
			return rej
		}
	}
	return FirstRejection(CheckNamespaceName("name", x.Name), checkDescription(x.Description))
}

// CheckNamespaceName accepts a DNS label, which needs no escaping in a path, a header, a subject or a metric.
func CheckNamespaceName(field, name string) *Rejection {
	valid := name != "" && len(name) <= MaxNamespaceName && name[0] != '-' && name[len(name)-1] != '-'
	for i := 0; valid && i < len(name); i++ {
		c := name[i]
		valid = c >= 'a' && c <= 'z' || c >= '0' && c <= '9' || c == '-'
	}
	if !valid {
		return BadField(field, "must have 1 to ", Itoa(MaxNamespaceName), " lower-case letters, digits or hyphens, and must not start or end with a hyphen")
	}
	return nil
}

func checkNamespace(n types.Namespace) *Rejection {
	if n != types.DefaultNamespace && (n < types.FirstNamespace || n > types.LastNamespace) {
		return BadField("namespace", "is not the number of a namespace")
	}
	return nil
}

// QuotaField is the Rejection.Field of a start that the quota of its namespace has refused.
const QuotaField = "max_open"

// Reach declares whether a command concerns one namespace or the cluster.
type Reach uint8

// The values of Reach.
const (
	InNamespace Reach = 1 + iota // reads and changes only the namespace of its stamp
	InCluster                    // is refused unless its stamp has the default namespace
)

// NewCommand returns a command of the cluster itself for a namespace.
func NewCommand(n types.Namespace, b Body) *Command {
	return &Command{Stamp: AccessStamp{Namespace: n}, Body: b}
}

// ExtendCommands returns one ExtendLeases for each namespace that has items.
func ExtendCommands(items []Extension, skipUntil types.Millis) (list []*Command) {
	for len(items) > 0 {
		var own, others []Extension
		n := items[0].Task.Namespace()
		for _, x := range items {
			if x.Task.Namespace() == n {
				own = append(own, x)
			} else {
				others = append(others, x)
			}
		}
		list, items = append(list, NewCommand(n, &ExtendLeases{Items: own, SkipUntil: skipUntil})), others
	}
	return list
}
