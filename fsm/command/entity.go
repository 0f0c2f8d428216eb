package command

import "github.com/pawlhq/pawl/fsm/store"

// MaxEntityState limits the size of a state in bytes, because each call stores a copy.
const MaxEntityState = 256 << 10

// SetEntity replaces the state of an entity. It is rejected while a call holds the lock.
type SetEntity struct {
	EntityTarget
	State []byte // JSON object
}

func (c *SetEntity) payloads() payloadRefs { return payloadRefs{first: &c.State} }

func (c *SetEntity) fields(f *store.Codec) {
	c.EntityTarget.fields(f)
	f.Bytes(5, &c.State)
}

func (c *SetEntity) validate() *Rejection {
	switch {
	case len(c.State) == 0:
		return BadField("state", "must be a JSON object")
	case len(c.State) > MaxEntityState:
		return RejectTooLarge("state", len(c.State), MaxEntityState)
	}
	return FirstRejection(c.EntityTarget.validate(), checkObject("state", c.State))
}

// DeleteEntity deletes the state of an entity. It is rejected while a call holds the lock. Result.Repeated means that
// there was no state.
type DeleteEntity struct{ EntityTarget }

// EntityTarget selects the entity that an operator changes.
type EntityTarget struct {
	Type, Key string
	// If Conditional is set, the entity must have Revision. An entity without a state has revision 0.
	Conditional bool
	Revision    uint64
}

func (c *EntityTarget) auditTarget() string { return Join(c.Type, " ", c.Key) }

func (c *EntityTarget) fields(f *store.Codec) {
	store.Str(f, 1, &c.Type)
	store.Str(f, 2, &c.Key)
	f.Flag(3, &c.Conditional)
	store.Num(f, 4, &c.Revision)
}

func (c *EntityTarget) validate() *Rejection {
	return FirstRejection(CheckName("type", c.Type, true), CheckName("key", c.Key, true))
}

// StateHistory describes the code and the stored states of an entity type. Its lists are never changed in place.
type StateHistory struct {
	Fields       []string       // the recent values of RegisterFunction.StateFields, starting with the deployed one
	PlainVersion uint32         // the state version of the workers without a build, or 0 if it is unknown
	Counts       []VersionCount // of the states above version 1, ordered by version
	Application  string         // of the build that has most recently committed such a state
}

// FieldsFrom encodes or decodes the history with four consecutive tags.
func (h *StateHistory) FieldsFrom(f *store.Codec, tag int) {
	store.Each(f, tag, &h.Fields, store.Str)
	store.Num(f, tag+1, &h.PlainVersion)
	store.List(f, tag+2, &h.Counts, (*VersionCount).fields)
	store.Str(f, tag+3, &h.Application)
}

// VersionCount is the number of stored states that have a state version.
type VersionCount struct {
	Version uint32
	Count   int64
}

func (c *VersionCount) fields(f *store.Codec) {
	store.Num(f, 1, &c.Version)
	store.Signed(f, 2, &c.Count)
}

// TypeVersion is the state version that a build has for an entity type.
type TypeVersion struct {
	Type    string
	Version uint32
}

// Fields encodes or decodes the pair.
func (v *TypeVersion) Fields(f *store.Codec) {
	store.Str(f, 1, &v.Type)
	store.Num(f, 2, &v.Version)
}
