package command

import (
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

const (
	// MaxTriggers limits the triggers that one function declares.
	MaxTriggers     = 20
	maxTriggerName  = 64
	maxTriggerBytes = 32 << 10
)

// SetTriggers atomically replaces the triggers of a function. It is ignored unless Version is the highest version.
type SetTriggers struct {
	Function string
	Version  int32
	Triggers []Trigger
	// MayChange has the kinds for which the sender is authorised. The command is rejected if it would change another.
	MayChange TriggerKinds
	Domain    string // of the worker
	// Application is the name of the worker's application, if it is not pinned. Such a worker removes no trigger.
	Application string
}

func (c *SetTriggers) feature() *Feature {
	if c.Application != "" {
		return featureApplications
	}
	if c.Domain != "" {
		return featureDomainDeclarations
	}
	return FeatureTriggers
}

func (c *SetTriggers) auditTarget() string { return VersionedName(c.Function, c.Version) }

func (c *SetTriggers) fields(f *store.Codec) {
	store.Str(f, 1, &c.Function)
	store.Signed(f, 2, &c.Version)
	store.List(f, 3, &c.Triggers, (*Trigger).fields)
	store.Num(f, 4, &c.MayChange)
	store.Str(f, 160, &c.Domain)
	store.Str(f, 161, &c.Application)
}

func (c *SetTriggers) validate() *Rejection {
	if len(c.Triggers) > MaxTriggers {
		return BadField("triggers", "has ", Itoa(int64(len(c.Triggers))), " entries; at most ", Itoa(MaxTriggers), " are allowed")
	}
	for i, t := range c.Triggers {
		problem, document := "", Join(c.Function, ".", t.Name)
		switch {
		case !isIdentifier(t.Name, maxTriggerName) || strings.Contains(t.Name, "."): // a dot could name another function's trigger
			problem = Join("the name must have 1 to ", Itoa(maxTriggerName), " letters, digits, underscores or hyphens")
		case slices.ContainsFunc(c.Triggers[:i], func(other Trigger) bool { return other.Name == t.Name }):
			problem = Join("another trigger has the name ", Quote(t.Name))
		case t.Kind != CronTrigger && t.Kind != EventTrigger:
			problem = "must be a cron trigger or an event trigger"
		case len(t.Source) > maxTriggerBytes:
			problem = Join("has ", Itoa(int64(len(t.Source))), " bytes; at most ", Itoa(maxTriggerBytes), " are allowed")
		case checkObject("source", t.Source) != nil || DefinitionName(t.Source) != document || len(document) > MaxName:
			problem = Join("must be a document named FUNCTION.NAME, and that name may have at most ", Itoa(MaxName), " bytes")
		default:
			continue
		}
		rej := Invalid(nil)
		rej.Problems = []Problem{{Path: Join("triggers[", Itoa(int64(i)), "]"), Message: problem}}
		return rej
	}
	return FirstRejection(CheckName("name", c.Function, true), CheckName("domain", c.Domain, false))
}

// Trigger is the declaration of a schedule or an event handler named FUNCTION.NAME.
type Trigger struct {
	Name   string
	Kind   TriggerKinds // exactly one
	Source []byte
}

func (t *Trigger) fields(f *store.Codec) {
	store.Str(f, 1, &t.Name)
	store.Num(f, 2, &t.Kind)
	f.Bytes(3, &t.Source)
}

// TriggerKinds is a set of the kinds of triggers. The numbers are stored.
type TriggerKinds uint8

// The kinds of triggers.
const (
	CronTrigger TriggerKinds = 1 << iota
	EventTrigger
)

// Shape returns the type of document that a single kind of trigger declares.
func (k TriggerKinds) Shape() def.Shape {
	if k == CronTrigger {
		return def.ShapeSchedule
	}
	return def.ShapeEventHandler
}
