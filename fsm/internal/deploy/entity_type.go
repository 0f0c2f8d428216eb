package deploy

import (
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/trigger"
)

// MaxEntityMethods limits the methods of one type, because each registration reads all of them.
const MaxEntityMethods = 1000

// registerMethod adds a version of a method.
func registerMethod(s *state.State, c *command.RegisterFunction) (command.Result, *command.Rejection) {
	if p := dispatch.StartPolicy(s, c.Name); p != nil {
		return command.Result{}, command.Reject(command.Conflict, "cannot register method ", command.Quote(c.Name), ": policy ", command.Quote(p.Name), " names it as a workflow, but ", state.MethodLimitAdvice)
	}
	if x, _ := s.EntityTypes.Get(c.Entity); len(x.Methods) >= MaxEntityMethods && !dispatch.IsMethodName(s, c.Name) {
		return command.Result{}, state.RegistryFull(MaxEntityMethods, "methods of one entity type")
	}
	compiled, problems := registry.CompileDefinition(s, def.MethodDefinition(c.Entity, c.Name, c.Version), def.Compile)
	if compiled == nil {
		return command.Result{}, command.Invalid(problems)
	}
	return putFunction(s, compiled, false)
}

// refuseMethodSwitch rejects the registration of a method as a plain function, and the reverse. It also stops the
// workers of SDKs without entities, which would ignore the state.
func refuseMethodSwitch(s *state.State, c *command.RegisterFunction) *command.Rejection {
	switch entity, registered := dispatch.RegisteredEntityType(s, c.Name); {
	case !registered || entity == c.Entity:
		return nil
	case entity == "":
		return command.Reject(command.Conflict, "cannot register method ", command.Quote(c.Name), ": a definition with that name is not a method; rename the method, or delete that definition")
	default:
		return command.Reject(command.Conflict, "cannot register function ", command.Quote(c.Name), ": it is a method of the entity type ", command.Quote(entity),
			"; rename the function, or delete the method's definition")
	}
}

// refuseMethodEdit rejects a definition that adds or removes pawl.entity, or that limits the starts of a method.
func refuseMethodEdit(s *state.State, p *def.Plan) *command.Rejection {
	switch entity, _ := dispatch.RegisteredEntityType(s, p.Name); {
	case s.FunctionMocks: // a test run copies the registered definitions
	case entity == "":
		return flow.RefuseUnregisteredMethod(s, p)
	case p.Entity != entity:
		return command.Invalid([]def.Problem{{Path: state.EntityOptionPath, Message: command.Join("must be ", command.Quote(entity), ", because this definition is a method of that entity type")}})
	case p.Quota != nil:
		return command.Invalid([]def.Problem{{Path: "rateLimitConfig", Message: command.Join("is not allowed, because ", state.MethodLimitAdvice)}})
	}
	return nil
}

// refreshEntityType runs after a version of a definition was stored or deleted.
func refreshEntityType(s *state.State, definition string) {
	dot := strings.LastIndexByte(definition, '.')
	if dot < 0 {
		return
	}
	name, changed := definition[:dot], definition[dot+1:]
	old, _ := s.EntityTypes.Get(name)
	if !dispatch.IsMethodName(s, definition) && !slices.Contains(old.Methods, changed) {
		return
	}
	x := state.EntityType{Retired: old.Retired, History: old.History}
	for _, method := range trigger.SortedUnion(old.Methods, []string{changed}) {
		for p := range s.FunctionVersions(command.Join(name, ".", method), 1) { // all versions have the same settings
			x.Methods, x.Masked = append(x.Methods, method), append(x.Masked, p.Masked...)
		}
	}
	if len(x.Methods) < len(old.Methods) {
		x.Retired = old.Masked
	}
	x.Retired = slices.DeleteFunc(slices.Clone(x.Retired), func(field string) bool { return slices.Contains(x.Masked, field) })
	x.Masked = trigger.SortedUnion(x.Masked, x.Retired)
	s.EntityTypes.Put(name, x)
}
