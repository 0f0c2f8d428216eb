package command

import (
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Limits of secrets and environment variables.
const (
	// MaxSetting limits the value of a secret or an environment variable, in bytes.
	MaxSetting = 64 << 10
	// maxSealed bounds the value of a secret as it is stored, which takes more.
	maxSealed = 2 * MaxSetting
)

// PutSecret sets a secret, which templates name as ${workflow.secrets.NAME}. It is
// filled in where a task is handed to its worker, and no read shows it. Value is sealed
// by whoever proposes it: the machine never has a secret in clear.
type PutSecret struct{ Name, Value string }

func (c *PutSecret) fields(f *store.Codec) { settingFields(f, &c.Name, &c.Value) }

func (c *PutSecret) validate() *Rejection { return checkSetting(c.Name, c.Value, maxSealed) }

// DeleteSecret forgets a secret. Templates that name it find nothing.
type DeleteSecret struct{ Name string }

func (c *DeleteSecret) fields(f *store.Codec) { store.Str(f, 1, &c.Name) }

func (c *DeleteSecret) validate() *Rejection { return CheckSettingName(c.Name) }

// ReencryptSecret replaces the stored form of a secret or of a provider's client secret after a key rotation.
// It does nothing unless the stored form is still Old, so it cannot undo a concurrent change.
type ReencryptSecret struct{ Name, Old, New string }

func (c *ReencryptSecret) fields(f *store.Codec) {
	store.Str(f, 1, &c.Name)
	store.Str(f, 2, &c.Old)
	store.Str(f, 3, &c.New)
}

func (c *ReencryptSecret) validate() *Rejection {
	if c.New == "" || len(c.New) > maxSealed {
		return BadField("new", "must have 1 to ", Itoa(maxSealed), " bytes")
	}
	return FirstRejection(CheckName("name", c.Name, true), checkText("new", c.New))
}

// PutVariable sets a variable of the environment, which templates read as
// ${workflow.env.NAME}.
type PutVariable struct{ Name, Value string }

func (c *PutVariable) fields(f *store.Codec) { settingFields(f, &c.Name, &c.Value) }

func (c *PutVariable) validate() *Rejection { return checkSetting(c.Name, c.Value, MaxSetting) }

// DeleteVariable forgets a variable of the environment.
type DeleteVariable struct{ Name string }

func (c *DeleteVariable) fields(f *store.Codec) { store.Str(f, 1, &c.Name) }

func (c *DeleteVariable) validate() *Rejection { return CheckSettingName(c.Name) }

// SettingInfo is a secret or a variable of the environment as readers see it.
type SettingInfo struct {
	Name    string
	Value   string // empty for a secret
	Created types.Millis
	Updated types.Millis
}

func settingFields(f *store.Codec, name, value *string) {
	store.Str(f, 1, name)
	store.Str(f, 2, value)
}

func checkSetting(name, value string, most int) *Rejection {
	if len(value) > most {
		return BadField("value", "takes ", Itoa(int64(len(value))), " bytes; at most ", Itoa(int64(most)), " are allowed")
	}
	return FirstRejection(CheckSettingName(name), checkText("value", value))
}

// CheckSettingName lets names be written in a path without quotes.
func CheckSettingName(name string) *Rejection {
	for i := 0; i < len(name); i++ {
		switch c := name[i]; {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9', c == '_', c == '-':
		default:
			return BadField("name", "may contain only letters, digits, _ and -")
		}
	}
	return CheckName("name", name, true)
}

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

// Fields encodes or decodes the pinned secret.
func (p *PinnedSecret) Fields(f *store.Codec) { settingFields(f, &p.Name, &p.Reference) }

// ReferenceCarrier is a report whose payloads may contain encrypted references.
type ReferenceCarrier interface{ referenceKey() **ReferenceKey }

// ReferenceKeyOf returns the ReferenceKey of a report, or nil if the command has none.
func ReferenceKeyOf(b Body) *ReferenceKey {
	if c, ok := b.(ReferenceCarrier); ok {
		return *c.referenceKey()
	}
	return nil
}

// ReferenceKeyField returns the address of the field ReferenceKey of a report.
func ReferenceKeyField(c ReferenceCarrier) **ReferenceKey { return c.referenceKey() }
