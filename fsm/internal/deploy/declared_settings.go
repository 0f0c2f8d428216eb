package deploy

import (
	"bytes"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/trigger"
)

// Each version of a function stores its declared settings in Definition.Declared. The time limit and the description are
// copied to its source, and a source that differs from the stored declaration has an operator's edit. The input schema
// is not copied, because a schema in the source would also fail children and triggered executions.

// registerSettings applies the settings of a registration without a build.
func registerSettings(s *state.State, c *command.RegisterFunction) *command.Rejection {
	switch d, _ := build.LookupDefinition(s, c.Name, c.Version); {
	case isFromWorker(c) && s.ManagingBuild(c.Name) == "" && !trigger.DefinitionIsOutside(d, c.Domain):
		return replaceDeclared(s, c)
	default:
		return addDeclared(s, c, d.Unclaimed && d.AddedBy == "")
	}
}

// isFromWorker is false for a client that only starts the function. Such a client may send a protocol for an entity or
// a request, but it then omits the tool.
func isFromWorker(c *command.RegisterFunction) bool {
	return c.Protocol != 0 && (c.Tool != nil || c.Entity == "" && len(c.Requests) == 0)
}

// replaceDeclared applies the settings of deployed code. Classic code cannot declare masked fields, so it keeps them,
// and only an operator can remove them afterwards.
func replaceDeclared(s *state.State, c *command.RegisterFunction) *command.Rejection {
	d, ok := build.LookupDefinition(s, c.Name, c.Version)
	switch {
	case !ok || !build.IsFunction(s, d), c.Settings == nil && (c.ForwardOnly || d.Declared == nil):
		return nil
	case c.Settings == nil:
		releaseMasks(s, c.Name, d.Declared.MaskedFields)
		return storeDeclared(s, d.Key(), nil)
	}
	next := *c.Settings
	removed := without(d.Declared.OrZero().MaskedFields, next.MaskedFields)
	next.MaskedFields = trigger.SortedUnion(next.MaskedFields, masksOfPendingBuilds(s, d.Key(), removed))
	return storeDeclared(s, d.Key(), &next)
}

// addDeclared adds the masked fields of code that is not the deployed one, because that code may start or run an
// execution. It applies the other settings only if no deployment has registered the version yet.
func addDeclared(s *state.State, c *command.RegisterFunction, undeployed bool) *command.Rejection {
	if c.Settings == nil {
		return nil
	}
	d, _ := build.LookupDefinition(s, c.Name, c.Version)
	next := d.Declared.OrZero()
	masks := trigger.SortedUnion(next.MaskedFields, c.Settings.MaskedFields)
	if undeployed {
		next = *c.Settings
	}
	next.MaskedFields = masks
	return storeDeclared(s, d.Key(), &next)
}

// promoteSettings applies the settings of all versions of a function that the current build declares.
func promoteSettings(s *state.State, current string, baseline *command.BuildFunction) *command.Rejection {
	if command.IsNoBuild(current) && baseline.Version != 0 {
		return replaceDeclared(s, &baseline.RegisterFunction)
	}
	for _, d := range functionVersions(s, baseline.Name) {
		if x := build.CodeOf(s, current).Function(d.Name, d.Version); x != nil {
			if rej := replaceDeclared(s, &x.RegisterFunction); rej != nil {
				return rej
			}
		}
	}
	return nil
}

// storeDeclared replaces the declaration of a version, and updates the sources. declared may be nil.
func storeDeclared(s *state.State, key state.DefinitionKey, declared *command.FunctionSettings) *command.Rejection {
	d, _ := s.Definitions.Get(key)
	old, next := d.Declared.OrZero(), declared.OrZero()
	sameMasks := slices.Equal(old.MaskedFields, next.MaskedFields)
	if sameMasks && old.EqualExceptMasks(declared) {
		return nil
	}
	s.Spend(1 + len(next.InputSchema)/state.CompileUnit)
	d = s.Definitions.Mut(d)
	d.Declared, d.Updated = declared, s.Now
	s.Emit(command.Event{Kind: command.DefinitionPut, Ref: key.Name})
	p := planOf(s, d)
	source := p.Source
	if old.TimeLimitSeconds != next.TimeLimitSeconds && p.HasTimeLimit(old.TimeLimitSeconds) {
		source = def.WithTimeLimit(source, next.TimeLimitSeconds)
	}
	if old.Description != next.Description && def.DescriptionOf(source) == old.Description {
		source = def.WithDescription(source, next.Description)
	}
	if !bytes.Equal(source, p.Source) {
		if rej := storeSource(s, source); rej != nil {
			return rej
		}
	}
	if sameMasks {
		return nil
	}
	return applyDeclaredMasks(s, key)
}

// keepDeclared returns the source for an edit of a function. It keeps the declared masked fields, and a declared
// description that the edit omits. The operator takes over the masked fields that the edit lists.
func keepDeclared(s *state.State, p *def.Plan) []byte {
	if !s.Since(command.ForwardOnly) {
		return p.Source
	}
	source := def.WithoutDeclaredSchema(p.Source)
	if _, given := expr.Get(source, "maskedFields"); given {
		listed := def.ListedMasks(source)
		releaseMasks(s, p.Name, listed)
		if missing := without(declaredMasks(functionVersions(s, p.Name)), listed); len(missing) > 0 {
			source = def.WithMasks(source, slices.Concat(listed, missing))
		}
	}
	if d, ok := s.Definitions.Get(state.DefinitionKey{Name: p.Name, Version: p.Version}); ok && d.Declared != nil {
		for _, name := range [...]string{"description", "updatedBy"} {
			if _, given := expr.Get(source, name); !given {
				source = def.CopySettings(source, planOf(s, d).Source, name)
			}
		}
	}
	return source
}

// declaredTimeLimit returns the time limit that the code of a registered version declares, or 0.
func declaredTimeLimit(s *state.State, p *def.Plan) int64 {
	d, _ := s.Definitions.Get(state.DefinitionKey{Name: p.Name, Version: p.Version})
	return d.Declared.OrZero().TimeLimitSeconds
}

// inheritableSource returns the source of a registered version without its declared time limit.
func inheritableSource(s *state.State, p *def.Plan) []byte {
	if limit := declaredTimeLimit(s, p); limit != 0 && p.HasTimeLimit(limit) {
		return def.WithTimeLimit(p.Source, 0)
	}
	return p.Source
}

// OverriddenSettings implements View.OverriddenSettings.
func OverriddenSettings(s *state.State, c *command.RegisterFunction) (names []string) {
	d, ok := build.LookupDefinition(s, c.Name, c.Version)
	if !ok {
		return nil
	}
	p, stored, wanted := planOf(s, d), d.Declared.OrZero(), c.Settings.OrZero()
	if wanted.TimeLimitSeconds != 0 && !p.HasTimeLimit(wanted.TimeLimitSeconds) && !p.HasTimeLimit(stored.TimeLimitSeconds) {
		names = append(names, "time limit")
	}
	if text := def.DescriptionOf(p.Source); wanted.Description != "" && text != wanted.Description && text != stored.Description {
		names = append(names, "description")
	}
	return names
}

// functionVersions returns the versions of a function, highest first.
func functionVersions(s *state.State, name string) (versions []*state.Definition) {
	for p := range s.FunctionVersions(name, maxEditedVersions) {
		d, _ := s.Definitions.Get(state.DefinitionKey{Name: name, Version: p.Version})
		versions = append(versions, d)
	}
	return versions
}

func planOf(s *state.State, d *state.Definition) *def.Plan {
	p, _ := s.Plans.Get(d.Plan)
	return p.Compiled
}
