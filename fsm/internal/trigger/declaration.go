package trigger

import (
	"bytes"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// A trigger is an ordinary schedule or event handler that a function declares in code. State also stores each
// declaration. A document that differs from its declaration, or is missing, was changed by an operator, and
// deployments leave it unchanged. Applying the declared document gives the control back to the code.

// maxRemovedTriggers limits the declarations that a function keeps only because an operator has changed them.
const maxRemovedTriggers = 100

// TriggerPlan describes the effect of a command.SetTriggers.
type TriggerPlan struct {
	// Outdated means that the command would be ignored, because its version is not the highest, or because a
	// build or another owner sets the triggers.
	Outdated bool
	// Kinds and Names identify the triggers that differ from the stored declarations.
	Kinds command.TriggerKinds
	Names []string
	// Skipped lists the triggers that also differ, but that the command's domain may not change or add.
	Skipped []string
	// Withheld lists the new triggers that a named worker does not add, because it cannot remove one of the same kind.
	Withheld []string

	Changes []triggerChange
}

// KindsOf returns the kinds of the changed triggers with a name.
func (p TriggerPlan) KindsOf(name string) (kinds command.TriggerKinds) {
	for _, change := range p.Changes {
		if change.key.Name == name {
			kinds |= change.key.Kind
		}
	}
	return kinds
}

type triggerChange struct {
	key      state.TriggerKey
	row      *state.DeclaredTrigger // nil deletes the declaration
	document command.Body           // nil leaves the document unchanged
}

// PlanChanges compares the triggers of a command with the stored declarations, and returns the differences. It does not
// change State.
func PlanChanges(s *state.State, c *command.SetTriggers) TriggerPlan { return planChanges(s, c, false) }

// PlanPruning is PlanChanges for a registration of a whole named application, which may remove triggers.
func PlanPruning(s *state.State, c *command.SetTriggers) TriggerPlan { return planChanges(s, c, true) }

func planChanges(s *state.State, c *command.SetTriggers, prunes bool) (plan TriggerPlan) {
	highest, ok := flow.LookupInDomains(s, c.Function, 0, []command.Domain{{Type: "*", Domain: c.Domain}})
	plan.Outdated = !ok || highest.Version != c.Version || s.ManagingBuild(c.Function) != "" || c.Domain == "" && s.IsGuest(c.Function, c.Application)
	plan.Changes = triggerRemovals(s, c.Function, c.Triggers, maxRemovedTriggers)
	for _, t := range c.Triggers {
		if change, needed := triggerUpdate(s, state.TriggerKey{Function: c.Function, Name: t.Name, Kind: t.Kind}, t.Source); needed {
			plan.Changes = append(plan.Changes, change)
		}
	}
	restrictTriggers(s, &plan, c.Function, c.Domain)
	if c.Application != "" && !prunes {
		keepUndeclared(s, &plan, c)
	}
	for _, change := range plan.Changes {
		plan.Kinds, plan.Names = plan.Kinds|change.key.Kind, append(plan.Names, change.key.Name)
	}
	return plan
}

// triggerUpdate returns the change for a trigger that the code declares.
func triggerUpdate(s *state.State, k state.TriggerKey, source []byte) (change triggerChange, needed bool) {
	old, known := s.Triggers.Get(k)
	if known && !old.Removed && bytes.Equal(old.Source.Raw, source) {
		declared := old
		declared.Undeclared = false
		return triggerChange{key: k, row: &declared}, old.Undeclared
	}
	change = triggerChange{key: k, row: &state.DeclaredTrigger{Source: state.RawData(source)}}
	if !known {
		old = state.DeclaredTrigger{Source: state.RawData(source), Foreign: true}
	}
	switch current := s.TriggerState(k, old); {
	case current == state.TriggerEdited, current == state.TriggerDeleted && known:
		change.row.Foreign = old.Foreign
	case k.Kind == command.CronTrigger:
		change.document = &command.PutSchedule{Source: source}
	default:
		change.document = &command.PutHandler{Source: source}
	}
	return change, true
}

// triggerRemovals returns the changes for the triggers that the code no longer declares. It keeps up to keep
// declarations whose documents an operator has changed.
func triggerRemovals(s *state.State, function string, declared []command.Trigger, keep int) (changes []triggerChange) {
	for k, row := range s.Triggers.From(state.TriggerKey{Function: function}) {
		if k.Function != function {
			break
		}
		if slices.ContainsFunc(declared, func(t command.Trigger) bool { return t.Name == k.Name && t.Kind == k.Kind }) {
			continue
		}
		change := triggerChange{key: k}
		switch active := s.TriggerState(k, row) == state.TriggerActive; {
		case active && k.Kind == command.CronTrigger:
			change.document = &command.DeleteSchedule{Name: k.DocumentName()}
		case active:
			change.document = &command.DeleteHandler{Name: k.DocumentName()}
		case keep > 0:
			if keep--; row.Removed {
				continue
			}
			change.row = &state.DeclaredTrigger{Source: row.Source, Foreign: row.Foreign, Removed: true}
		}
		changes = append(changes, change)
	}
	return changes
}

// ApplyChanges stores the declarations, schedules and event handlers of a TriggerPlan. After a rejection, the caller
// must roll back.
func ApplyChanges(s *state.State, changes []triggerChange) *command.Rejection {
	for _, c := range changes {
		if s.Spend(1); c.document != nil {
			if _, rej := changeDocument(s, c.document); rej != nil {
				return rej
			}
		}
		if c.row == nil {
			s.Triggers.Drop(c.key)
		} else {
			s.Triggers.Put(c.key, *c.row)
		}
	}
	return nil
}

// changeDocument applies the command in triggerChange.document.
func changeDocument(s *state.State, b command.Body) (command.Result, *command.Rejection) {
	switch c := b.(type) {
	case *command.PutSchedule:
		return PutSchedule(s, c)
	case *command.PutHandler:
		return PutHandler(s, c)
	case *command.DeleteSchedule:
		return DeleteSchedule(s, c)
	case *command.DeleteHandler:
		return DeleteHandler(s, c)
	}
	panic("fsm: a trigger changes an unknown kind of document")
}

// DropOrphaned deletes the triggers of a function that has no version left. Edited and paused documents remain.
func DropOrphaned(s *state.State, function string) *command.Rejection {
	if _, left := build.LookupDefinition(s, function, 0); left {
		return nil
	}
	return ApplyChanges(s, triggerRemovals(s, function, nil, 0))
}

// restrictTriggers moves the changes that a domain may not make to plan.Skipped, and records the domain in the others.
// A trigger starts executions without a domain, so a domain may only remove its triggers from the function of others.
func restrictTriggers(s *state.State, plan *TriggerPlan, function, domain string) {
	onlyRemoves := s.Since(command.RecordedOwners) && VersionOutsideDomain(s, function, domain) != 0
	for _, c := range plan.Changes {
		if old, known := s.Triggers.Get(c.key); known && IsOutsideDomain(domain, old.Domain) || onlyRemoves && c.row != nil && !c.row.Removed {
			plan.Skipped = SortedUnion(plan.Skipped, []string{c.key.Name})
		} else if c.row != nil {
			c.row.Domain = domain
		}
	}
	plan.Changes = slices.DeleteFunc(plan.Changes, func(c triggerChange) bool { return slices.Contains(plan.Skipped, c.key.Name) })
}

// keepUndeclared restricts the plan of a named worker. It marks the triggers that the plan would delete, and then adds no
// trigger of the same kind, which may be the same one under a new name. A worker with a domain changes no trigger.
func keepUndeclared(s *state.State, plan *TriggerPlan, c *command.SetTriggers) {
	var kinds command.TriggerKinds
	var changes []triggerChange
	for _, change := range plan.Changes { // The removals come first.
		old, known := s.Triggers.Get(change.key)
		switch deletes := change.row == nil && change.document != nil; {
		case c.Domain != "":
			plan.Skipped = SortedUnion(plan.Skipped, []string{change.key.Name})
		case deletes && old.Undeclared:
			kinds |= change.key.Kind
		case deletes:
			kinds, old.Undeclared = kinds|change.key.Kind, true
			changes = append(changes, triggerChange{key: change.key, row: &old})
		case change.document != nil && (!known || old.Removed) && kinds&change.key.Kind != 0:
			plan.Withheld = append(plan.Withheld, change.key.Name)
		default:
			changes = append(changes, change)
		}
	}
	plan.Changes = changes
}

// TriggerInfo is the newest declaration of a trigger, with its state. Its source is read only.
type TriggerInfo struct {
	command.Trigger
	State   state.TriggerState
	Removed bool // the code no longer declares it
	Foreign bool // a document with its name existed before the code declared it
	// Undeclared is as in state.DeclaredTrigger.
	Undeclared bool
}

// Declarations returns the stored trigger declarations of a function.
func Declarations(s *state.State, function string) (list []TriggerInfo) {
	for k, t := range s.Triggers.From(state.TriggerKey{Function: function}) {
		if k.Function != function {
			break
		}
		list = append(list, TriggerInfo{command.Trigger{Name: k.Name, Kind: k.Kind, Source: t.Source.Raw}, s.TriggerState(k, t), t.Removed, t.Foreign, t.Undeclared})
	}
	return list
}

// triggerContext returns the request context for a start by a schedule or an event handler, or "" unless that
// document is a trigger of the started function. A trigger passes its metadata in the context, because additional
// keys in the input would not fit the function's parameters.
func triggerContext(s *state.State, kind command.TriggerKinds, document string, c *command.StartExecution) command.RequestContext {
	name, ok := strings.CutPrefix(document, command.Join(c.Name, "."))
	k := state.TriggerKey{Function: c.Name, Name: name, Kind: kind}
	if t, declared := s.Triggers.Get(k); !ok || !declared || t.Foreign && s.TriggerState(k, t) == state.TriggerEdited {
		return ""
	}
	return command.RequestContext("").With("pawl.trigger", document)
}

// functionInput encodes a JSON value as the SDKs do; see docs/internals/protocol.md.
func functionInput(value []byte) []byte {
	if expr.KindOf(value) == expr.Map {
		if _, ambiguous := expr.Get(value, "result"); !ambiguous || expr.Count(value) > 1 {
			return value
		}
	}
	return expr.SetKey([]byte(state.EmptyObject), "result", value)
}

// SortedUnion returns the distinct elements of a and b in a new, sorted slice.
func SortedUnion(a, b []string) []string {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}

// IsOutsideDomain reports whether a worker of a domain must not change a declaration of the domain owner.
func IsOutsideDomain(worker, owner string) bool { return worker != "" && worker != owner }

// VersionOutsideDomain implements View.VersionOutsideDomain.
func VersionOutsideDomain(s *state.State, function, domain string) int32 {
	for p := range s.FunctionVersions(function, state.MaxScannedVersions) {
		if d, _ := build.LookupDefinition(s, function, p.Version); DefinitionIsOutside(d, domain) {
			return p.Version
		}
	}
	return 0
}

// DefinitionIsOutside reports whether a worker of a domain must not change a definition.
func DefinitionIsOutside(d *state.Definition, domain string) bool {
	return domain != "" && d.AddedBy != "" || !d.Unclaimed && IsOutsideDomain(domain, d.Domain)
}
