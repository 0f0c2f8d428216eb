package command

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// MaxPolicyBytes limits one document. Its revisions take up to MaxRevisions times as much.
const MaxPolicyBytes = 512 << 10

// PutPolicy registers or replaces a policy. It applies to open work too. Result.Version is its revision.
type PutPolicy struct {
	Source []byte
	Change Change
}

func (c *PutPolicy) feature() *Feature {
	if p, _ := def.ParsePolicy(c.Source); p != nil && p.HasCost() {
		return featureRateCosts
	}
	return FeaturePolicies
}

func (c *PutPolicy) fields(f *store.Codec) {
	f.Bytes(1, &c.Source)
	changeField(f, 2, &c.Change)
}

func (c *PutPolicy) validate() *Rejection {
	if len(c.Source) > MaxPolicyBytes {
		return RejectTooLarge("source", len(c.Source), MaxPolicyBytes)
	}
	return FirstRejection(checkSource(c.Source), c.Change.validate())
}

// DeletePolicy removes a policy and releases all work that it holds. Result.Version is the revision of the deletion.
type DeletePolicy struct {
	Name   string
	Change Change
}

func (c *DeletePolicy) fields(f *store.Codec) {
	store.Str(f, 1, &c.Name)
	changeField(f, 2, &c.Change)
}

func (c *DeletePolicy) validate() *Rejection {
	return FirstRejection(CheckName("name", c.Name, true), c.Change.validate())
}

// Change holds the conditions and the reason of a change to a policy or a task type. The zero value changes the
// document unconditionally.
type Change struct {
	// IfRevision rejects the change unless this is the document's current revision. 0 accepts any.
	IfRevision uint32
	// IfAbsent ignores the change if the document exists.
	IfAbsent bool
	// Default marks the version that a program applies when it starts. It is ignored while the current revision is
	// an edit, that is, a revision without this mark, unless IfRevision names that revision.
	Default bool
	Reason  string
}

func (c *Change) validate() *Rejection {
	if c.IfRevision != 0 && c.IfAbsent {
		return BadField("if_revision", "cannot be combined with if_absent")
	}
	return checkText("reason", c.Reason)
}

// changeField lists the fields of a Change in a command, from a tag on.
func changeField(f *store.Codec, tag int, c *Change) {
	store.Num(f, tag, &c.IfRevision)
	f.Flag(tag+1, &c.IfAbsent)
	f.Flag(tag+2, &c.Default)
	store.Str(f, tag+3, &c.Reason)
}

// HoldKey opens the circuit of a key by hand: nothing is leased or started for it, and no probe is sent. With
// Release, it ends the hold and the Retry-After pause, and closes the circuit breaker.
type HoldKey struct {
	Policy string
	Key    string
	// AllKeys applies the command to the whole policy, including the keys that appear later.
	AllKeys bool
	Release bool
	// KeepKeys makes the release of all keys end only their common hold. The state of each key stays.
	KeepKeys bool
	Millis   types.Millis // the duration of the hold; 0 lasts until it is released
	Reason   string
}

func (c *HoldKey) auditAction() string {
	if c.Release {
		return "policy.close"
	}
	return "policy.open"
}

func (c *HoldKey) auditTarget() string {
	if c.Key == "" {
		return "" // the event names the policy
	}
	return Join(c.Policy, " key ", c.Key)
}

func (c *HoldKey) fields(f *store.Codec) {
	store.Str(f, 1, &c.Policy)
	store.Str(f, 2, &c.Key)
	f.Flag(3, &c.AllKeys)
	f.Flag(4, &c.Release)
	store.Signed(f, 5, &c.Millis)
	store.Str(f, 6, &c.Reason)
	f.Flag(7, &c.KeepKeys)
}

func (c *HoldKey) feature() *Feature {
	if c.KeepKeys {
		return FeatureKeepKeys
	}
	return FeaturePolicies
}

func (c *HoldKey) validate() *Rejection {
	switch {
	case c.AllKeys && c.Key != "":
		return BadField("key", "must be empty when all keys are selected")
	case c.KeepKeys && !(c.AllKeys && c.Release):
		return BadField("keep_keys", "cannot be combined with a key")
	case len(c.Key) > MaxName:
		return BadField("key", "has more than ", Itoa(MaxName), " bytes; use the hashed form that the list of keys shows")
	case c.Millis < 0 || c.Millis > MaxHold:
		return BadField("duration", "must be from 0, which holds until the key is closed, to 366 days")
	}
	return FirstRejection(CheckName("policy", c.Policy, true), checkText("key", c.Key), checkText("reason", c.Reason))
}

// MaxHold is longer than any real hold, and keeps its end from overflowing.
const MaxHold types.Millis = 366 * 86_400_000

// HashIdleKeys replaces each key of a policy that has no open work with its hash, in the background. The key's hold,
// circuit breaker, pause and rate stay in force.
type HashIdleKeys struct{}

func (*HashIdleKeys) fields(*store.Codec) {}

func (*HashIdleKeys) validate() *Rejection { return nil }
