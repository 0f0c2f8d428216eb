package deploy

import (
	"bytes"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// maxRequestDefinitions limits the requests of all deployments of a function, because one edit may rewrite them all.
const maxRequestDefinitions = 1000

// registerRequests creates the definitions of the requests of a registered function. It keeps the edits of operators.
func registerRequests(s *state.State, c *command.RegisterFunction) *command.Rejection {
	if len(c.Requests) == 0 {
		return nil
	}
	function, _ := build.HighestPlan(s, c.Name)
	if function.Entity != "" {
		return command.BadField("requests", "must be empty for a method of an entity")
	}
	for _, d := range c.Requests {
		name := command.Join(c.Name, ".", d.Name)
		source := def.RequestDefinition(name, d.Starts)
		switch old, exists := build.HighestPlan(s, name); {
		case !exists:
		case old.RequestTo == "":
			return command.Reject(command.Conflict, "cannot register request ", command.Quote(name), ": a workflow or a function has that name; rename the request")
		case old.RequestStarts == d.Starts || c.Version < function.Version:
			continue
		default:
			source = def.CopySettings(old.Source, source, "tasks")
		}
		if rej := storeSource(s, def.WithMasksOf(source, inheritedSettings(s, c.Name))); rej != nil {
			return rej
		}
	}
	if len(s.RequestPlans(c.Name)) > maxRequestDefinitions {
		return command.Reject(command.Exhausted, "function ", command.Quote(c.Name), " has reached the limit of ", command.Itoa(maxRequestDefinitions), " requests; delete the definitions of unused ones")
	}
	return nil
}

func addMissingRequests(s *state.State, c *command.RegisterFunction) *command.Rejection {
	missing := *c
	missing.Requests = slices.DeleteFunc(slices.Clone(c.Requests), func(d command.RequestDeclaration) bool {
		p, _ := build.HighestPlan(s, command.Join(c.Name, ".", d.Name))
		return p.RequestTo != ""
	})
	return registerRequests(s, &missing)
}

func storeSource(s *state.State, source []byte) *command.Rejection {
	p, problems := def.Compile(source)
	if p == nil {
		return command.Invalid(problems)
	}
	s.Spend(1 + len(source)/state.CompileUnit)
	storeDefinition(s, p)
	return nil
}

// shareMasksWithRequests adds the masked fields of a function to its requests. It never removes one.
func shareMasksWithRequests(s *state.State, function *def.Plan) *command.Rejection {
	if !function.Function {
		return nil
	}
	for _, p := range s.RequestPlans(function.Name) {
		if source := def.WithMasksOf(p.Source, function.Source); !bytes.Equal(source, p.Source) {
			if rej := storeSource(s, source); rej != nil {
				return rej
			}
		}
	}
	return nil
}

// checkRequestEdit rejects a definition that would create a request, or replace one with something else. It returns
// the plan to register, which for a request includes the masked fields of its function.
func checkRequestEdit(s *state.State, p *def.Plan) (*def.Plan, *command.Rejection) {
	switch old, _ := build.HighestPlan(s, p.Name); {
	case old.RequestTo == "" && p.RequestTo == "", s.FunctionMocks:
		return p, nil
	case old.RequestTo == "":
		return nil, command.Reject(command.Conflict, "cannot create request ", command.Quote(p.Name), " from a definition; declare it in the code of function ", command.Quote(p.RequestTo), ", and start its worker first")
	case p.RequestTo == "" || p.Version != old.Version || p.RequestStarts != old.RequestStarts:
		return nil, command.Reject(command.Conflict, command.Quote(p.Name), " is a request of function ", command.Quote(old.RequestTo), ", so its step and its version cannot change")
	}
	p, problems := def.Compile(def.WithMasksOf(p.Source, inheritedSettings(s, p.RequestTo)))
	if p == nil {
		return nil, command.Invalid(problems)
	}
	return p, nil
}
