package fsm

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/store"
)

// A trigger is an ordinary schedule or event handler that a function declares in code. State also stores each
// declaration. A document that differs from its declaration, or is missing, was changed by an operator, and
// deployments leave it unchanged. Applying the declared document gives the control back to the code.

// Triggers is the State version from which functions can declare triggers.
const Triggers = Version15

const (
	// MaxTriggers limits the triggers that one function declares.
	MaxTriggers     = 20
	maxTriggerName  = 64
	maxTriggerBytes = 32 << 10
	// maxRemovedTriggers limits the declarations that a function keeps only because an operator has changed them.
	maxRemovedTriggers = 100
)

// TriggerKinds is a set of the kinds of triggers. The numbers are stored.
type TriggerKinds uint8

// The kinds of triggers.
const (
	CronTrigger TriggerKinds = 1 << iota
	EventTrigger
)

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

// SetTriggers atomically replaces the triggers of a function. It is ignored unless Version is the highest version.
type SetTriggers struct {
	Function string
	Version  int32
	Triggers []Trigger
	// MayChange has the kinds for which the sender is authorised. The command is rejected if it would change another.
	MayChange TriggerKinds
	Domain    string // of the worker
}

func (c *SetTriggers) feature() *Feature {
	if c.Domain != "" {
		return featureDomainDeclarations
	}
	return featureTriggers
}

func (c *SetTriggers) auditTarget() string { return versioned(c.Function, c.Version) }

func (c *SetTriggers) fields(f *store.Codec) {
	store.Str(f, 1, &c.Function)
	store.Signed(f, 2, &c.Version)
	store.List(f, 3, &c.Triggers, (*Trigger).fields)
	store.Num(f, 4, &c.MayChange)
	store.Str(f, 160, &c.Domain)
}

func (c *SetTriggers) validate() *Rejection {
	if len(c.Triggers) > MaxTriggers {
		return badField("triggers", "has ", itoa(int64(len(c.Triggers))), " entries; at most ", itoa(MaxTriggers), " are allowed")
	}
	for i, t := range c.Triggers {
		problem, document := "", join(c.Function, ".", t.Name)
		switch {
		case !isIdentifier(t.Name, maxTriggerName) || strings.Contains(t.Name, "."): // a dot could name another function's trigger
			problem = join("the name must have 1 to ", itoa(maxTriggerName), " letters, digits, underscores or hyphens")
		case slices.ContainsFunc(c.Triggers[:i], func(other Trigger) bool { return other.Name == t.Name }):
			problem = join("another trigger has the name ", quote(t.Name))
		case t.Kind != CronTrigger && t.Kind != EventTrigger:
			problem = "must be a cron trigger or an event trigger"
		case len(t.Source) > maxTriggerBytes:
			problem = join("has ", itoa(int64(len(t.Source))), " bytes; at most ", itoa(maxTriggerBytes), " are allowed")
		case checkObject("source", t.Source) != nil || DefinitionName(t.Source) != document || len(document) > MaxName:
			problem = join("must be a document named FUNCTION.NAME, and that name may have at most ", itoa(MaxName), " bytes")
		default:
			continue
		}
		rej := Invalid(nil)
		rej.Problems = []Problem{{Path: join("triggers[", itoa(int64(i)), "]"), Message: problem}}
		return rej
	}
	return first(checkName("name", c.Function, true), checkName("domain", c.Domain, false))
}

func (s *State) doSetTriggers(c *SetTriggers) (Result, *Rejection) {
	if !s.since(Triggers) {
		return Result{}, featureTriggers.Unavailable()
	}
	switch plan := s.planTriggers(c); {
	case plan.Outdated:
		return Result{Ignored: true}, nil
	case plan.Kinds == 0:
		return Result{Repeated: true}, nil
	case plan.Kinds&^c.MayChange != 0:
		return Result{}, reject(Conflict, "the triggers of function ", quote(c.Function), " were changed concurrently; register it again")
	default:
		return Result{}, s.changeTriggers(plan.changes)
	}
}

type triggerKey struct {
	function, name string
	kind           TriggerKinds
}

func (k triggerKey) documentName() string { return join(k.function, ".", k.name) }

// declaredTrigger is the newest declaration of a trigger.
type declaredTrigger struct {
	source Data
	// foreign means that an operator's document had the name first, and has never matched the declaration.
	foreign bool
	// removed means that the code no longer declares the trigger. The row protects an operator's change, because a
	// rollback or a restarted worker may declare the trigger again.
	removed bool
	domain  string // of the worker that has declared it
}

func compareTrigger(a, b triggerKey) int {
	return cmp.Or(cmp.Compare(a.function, b.function), cmp.Compare(a.name, b.name), cmp.Compare(a.kind, b.kind))
}

func triggerFields(f *store.Codec, k *triggerKey, t *declaredTrigger) {
	store.Str(f, 1, &k.function)
	store.Str(f, 2, &k.name)
	store.Num(f, 3, &k.kind)
	data(f, 4, &t.source)
	f.Flag(5, &t.foreign)
	f.Flag(6, &t.removed)
	store.Str(f, 160, &t.domain)
}

// TriggerPlan describes the effect of a SetTriggers.
type TriggerPlan struct {
	// Outdated means that the command would be ignored, because its version is not the highest or a build sets the triggers.
	Outdated bool
	// Kinds and Names identify the triggers that differ from the stored declarations.
	Kinds TriggerKinds
	Names []string
	// Skipped lists the triggers that also differ, but were declared from outside the command's domain.
	Skipped []string

	changes []triggerChange
}

// KindsOf returns the kinds of the changed triggers with a name.
func (p TriggerPlan) KindsOf(name string) (kinds TriggerKinds) {
	for _, change := range p.changes {
		if change.key.name == name {
			kinds |= change.key.kind
		}
	}
	return kinds
}

type triggerChange struct {
	key      triggerKey
	row      *declaredTrigger // nil deletes the declaration
	document Body             // nil leaves the document unchanged
}

// PlanTriggers returns the effect of a valid command, regardless of its MayChange.
//
//go:noinline
func (v View) PlanTriggers(c *SetTriggers) (plan TriggerPlan) {
	return stateOf(v).planTriggers(c)
}

// planTriggers implements View.PlanTriggers.
func (s *State) planTriggers(c *SetTriggers) (plan TriggerPlan) {
	highest, ok := s.lookupInDomains(c.Function, 0, []Domain{{"*", c.Domain}})
	plan.Outdated = !ok || highest.version != c.Version || s.managingBuild(c.Function) != ""
	plan.changes = s.triggerRemovals(c.Function, c.Triggers, maxRemovedTriggers)
	for _, t := range c.Triggers {
		if change, needed := s.triggerUpdate(triggerKey{c.Function, t.Name, t.Kind}, t.Source); needed {
			plan.changes = append(plan.changes, change)
		}
	}
	s.restrictTriggers(&plan, c.Domain)
	for _, change := range plan.changes {
		plan.Kinds, plan.Names = plan.Kinds|change.key.kind, append(plan.Names, change.key.name)
	}
	return plan
}

// triggerUpdate returns the change for a trigger that the code declares.
func (s *State) triggerUpdate(k triggerKey, source []byte) (change triggerChange, needed bool) {
	old, known := s.triggers.Get(k)
	if known && !old.removed && bytes.Equal(old.source.raw, source) {
		return change, false
	}
	change = triggerChange{key: k, row: &declaredTrigger{source: raw(source)}}
	if !known {
		old = declaredTrigger{source: raw(source), foreign: true}
	}
	switch state := s.triggerState(k, old); {
	case state == TriggerEdited, state == TriggerDeleted && known:
		change.row.foreign = old.foreign
	case k.kind == CronTrigger:
		change.document = &PutSchedule{Source: source}
	default:
		change.document = &PutHandler{Source: source}
	}
	return change, true
}

// triggerRemovals returns the changes for the triggers that the code no longer declares. It keeps up to keep
// declarations whose documents an operator has changed.
func (s *State) triggerRemovals(function string, declared []Trigger, keep int) (changes []triggerChange) {
	for k, row := range s.triggers.From(triggerKey{function: function}) {
		if k.function != function {
			break
		}
		if slices.ContainsFunc(declared, func(t Trigger) bool { return t.Name == k.name && t.Kind == k.kind }) {
			continue
		}
		change := triggerChange{key: k}
		switch active := s.triggerState(k, row) == TriggerActive; {
		case active && k.kind == CronTrigger:
			change.document = &DeleteSchedule{Name: k.documentName()}
		case active:
			change.document = &DeleteHandler{Name: k.documentName()}
		case keep > 0:
			if keep--; row.removed {
				continue
			}
			change.row = &declaredTrigger{source: row.source, foreign: row.foreign, removed: true}
		}
		changes = append(changes, change)
	}
	return changes
}

func (s *State) changeTriggers(changes []triggerChange) *Rejection {
	for _, c := range changes {
		if s.spend(1); c.document != nil {
			if _, rej := s.changeDocument(c.document); rej != nil {
				return rej
			}
		}
		if c.row == nil {
			s.triggers.Drop(c.key)
		} else {
			s.triggers.Put(c.key, *c.row)
		}
	}
	return nil
}

// changeDocument applies the command in triggerChange.document.
func (s *State) changeDocument(b Body) (Result, *Rejection) {
	switch c := b.(type) {
	case *PutSchedule:
		return s.doPutSchedule(c)
	case *PutHandler:
		return s.doPutHandler(c)
	case *DeleteSchedule:
		return s.doDeleteSchedule(c)
	case *DeleteHandler:
		return s.doDeleteHandler(c)
	}
	panic("fsm: a trigger changes an unknown kind of document")
}

// dropOrphanedTriggers deletes the triggers of a function that has no version left. Edited and paused documents remain.
func (s *State) dropOrphanedTriggers(function string) *Rejection {
	if _, left := s.lookup(function, 0); left {
		return nil
	}
	return s.changeTriggers(s.triggerRemovals(function, nil, 0))
}

func (s *State) verifyTriggers() error {
	for k, t := range s.triggers.All() {
		if _, ok := s.lookup(k.function, 0); !ok || DefinitionName(t.source.raw) != k.documentName() {
			return broken("trigger ", k.documentName(), ": has no function, or declares a document with another name")
		}
	}
	return nil
}
