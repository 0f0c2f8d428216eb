package registry

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// MaxSchemas bounds the versions of all schemas together.
const MaxSchemas = 10_000

// PutSchema registers or replaces a version of a schema. It rejects references that are missing, or that form a cycle
// through another schema.
func PutSchema(s *state.State, c *command.PutSchema) (command.Result, *command.Rejection) {
	parsed, problems := def.ParseSchema(c.Source)
	if parsed == nil {
		return command.Result{}, command.Invalid(problems)
	}
	if c.NewVersion {
		version := int32(1)
		if k, _, known := NewestSchema(s, parsed.Name); known {
			if k.Version == 1<<31-1 {
				return command.Result{}, command.Reject(command.Exhausted, "schema ", command.Quote(parsed.Name), " has reached the highest possible version")
			}
			version = k.Version + 1
		}
		parsed, _ = def.ParseSchema(expr.SetKey(parsed.Source, "version", command.AppendInt(nil, int64(version))))
	}
	k := state.DefinitionKey{Name: parsed.Name, Version: parsed.Version}
	old, known := s.Schemas.Get(k)
	switch {
	case !known && s.Schemas.Len() >= MaxSchemas:
		return command.Result{}, state.RegistryFull(MaxSchemas, "schemas")
	case !known:
		old.Created = s.Now
	case s.SameDocument(def.ShapeSchema, old.Parsed.Source, parsed.Source):
		return command.Result{Version: k.Version, Repeated: true}, nil
	}
	s.Schemas.Put(k, state.Schema{Parsed: parsed, Created: old.Created, Updated: s.Now})
	if rej := checkRefs(s, k, parsed); rej != nil {
		return command.Result{}, rej
	}
	RepeatSchemaChecks(s)
	s.Emit(command.Event{Kind: command.SchemaPut, Ref: k.Name})
	return command.Result{Version: k.Version}, nil
}

// DeleteSchema deletes one version of a schema, or all versions if c.Version is 0.
func DeleteSchema(s *state.State, c *command.DeleteSchema) (command.Result, *command.Rejection) {
	gone := 0
	for {
		k, known := state.DefinitionKey{Name: c.Name, Version: c.Version}, true
		if c.Version == 0 {
			k, _, known = NewestSchema(s, c.Name)
		}
		if !known || !s.Schemas.Drop(k) {
			break
		}
		gone++
	}
	if gone == 0 {
		return command.Result{}, state.NotFound("schema ", command.Quote(c.Name), versionText(c.Version), " not found").
			InConductor("No such schema: ", c.Name, versionText(c.Version))
	}
	RepeatSchemaChecks(s)
	s.Emit(command.Event{Kind: command.SchemaDeleted, Ref: c.Name})
	return command.Result{Version: c.Version}, nil
}

// NewestSchema returns the highest registered version of a schema.
func NewestSchema(s *state.State, name string) (state.DefinitionKey, state.Schema, bool) {
	for k, x := range s.Schemas.Before(state.DefinitionKey{Name: name, Version: 1<<31 - 1}) {
		return k, x, k.Name == name
	}
	return state.DefinitionKey{}, state.Schema{}, false
}

func versionText(version int32) string {
	if version == 0 {
		return ""
	}
	return command.Join(" version ", command.Itoa(int64(version)))
}
