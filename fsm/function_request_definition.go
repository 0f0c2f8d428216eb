package fsm

import (
	"bytes"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

const (
	// MaxDeclaredRequests and maxRequestName limit one registration.
	MaxDeclaredRequests = 100
	maxRequestName      = 64
	// maxRequestDefinitions limits the requests of all deployments of a function, because one edit may rewrite them all.
	maxRequestDefinitions = 1000
)

// RequestDeclaration declares a request that a function receives.
type RequestDeclaration struct {
	Name   string           // without the function's name
	Starts bool             // the request may start the function
	Tool   *ToolDeclaration // nil leaves the declaration unchanged
}

func (d *RequestDeclaration) fields(f *store.Codec) {
	store.Str(f, 1, &d.Name)
	f.Flag(2, &d.Starts)
	store.Optional(f, 90, &d.Tool, (*ToolDeclaration).fields)
}

func (c *RegisterFunction) validateRequests() *Rejection {
	if len(c.Requests) > MaxDeclaredRequests {
		return badField("requests", "at most ", itoa(MaxDeclaredRequests), " requests are allowed")
	}
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"
	for i, d := range c.Requests {
		switch field := join("requests[", itoa(int64(i)), "].name"); {
		case d.Name == "" || len(d.Name) > maxRequestName || strings.Trim(d.Name, allowed) != "":
			return badField(field, "must have 1 to ", itoa(maxRequestName), " letters, digits, underscores and hyphens")
		case len(c.Name)+1+len(d.Name) > MaxName:
			return badField(field, "must have at most ", itoa(MaxName), " bytes together with the function's name")
		case slices.ContainsFunc(c.Requests[:i], func(x RequestDeclaration) bool { return x.Name == d.Name }):
			return badField(field, quote(d.Name), " is declared twice")
		}
	}
	return nil
}

// highestPlan returns the highest version of a definition, or an empty plan if the name is not registered.
func (s *State) highestPlan(name string) (*def.Plan, bool) {
	d, ok := s.lookup(name, 0)
	if !ok {
		return &def.Plan{}, false
	}
	p, _ := s.plans.Get(d.plan)
	return p.compiled, true
}

// registerRequests creates the definitions of the requests of a registered function. It keeps the edits of operators.
func (s *State) registerRequests(c *RegisterFunction) *Rejection {
	if len(c.Requests) == 0 {
		return nil
	}
	function, _ := s.highestPlan(c.Name)
	if function.Entity != "" {
		return badField("requests", "must be empty for a method of an entity")
	}
	for _, d := range c.Requests {
		name := join(c.Name, ".", d.Name)
		source := def.RequestDefinition(name, d.Starts)
		switch old, exists := s.highestPlan(name); {
		case !exists:
		case old.RequestTo == "":
			return reject(Conflict, "cannot register request ", quote(name), ": a workflow or a function has that name; rename the request")
		case old.RequestStarts == d.Starts || c.Version < function.Version:
			continue
		default:
			source = def.CopySettings(old.Source, source, "tasks")
		}
		if rej := s.storeRequestDefinition(def.WithMasksOf(source, s.inheritedSettings(c.Name))); rej != nil {
			return rej
		}
	}
	if len(s.requestPlans(c.Name)) > maxRequestDefinitions {
		return reject(Exhausted, "function ", quote(c.Name), " has reached the limit of ", itoa(maxRequestDefinitions), " requests; delete the definitions of unused ones")
	}
	return nil
}

func (s *State) storeRequestDefinition(source []byte) *Rejection {
	p, problems := def.Compile(source)
	if p == nil {
		return Invalid(problems)
	}
	s.spend(1 + len(source)/compileUnit)
	s.storeDefinition(p)
	return nil
}

// requestPlans returns the registered requests of a function.
func (s *State) requestPlans(function string) (plans []*def.Plan) {
	prefix := join(function, ".")
	for k, d := range s.definitions.From(definitionKey{name: prefix}) {
		if !strings.HasPrefix(k.name, prefix) {
			break
		}
		if p, _ := s.plans.Get(d.plan); p.compiled.RequestTo == function {
			plans = append(plans, p.compiled)
		}
	}
	return plans
}

// shareMasksWithRequests adds the masked fields of a function to its requests. It never removes one.
func (s *State) shareMasksWithRequests(function *def.Plan) *Rejection {
	if !function.Function {
		return nil
	}
	for _, p := range s.requestPlans(function.Name) {
		if source := def.WithMasksOf(p.Source, function.Source); !bytes.Equal(source, p.Source) {
			if rej := s.storeRequestDefinition(source); rej != nil {
				return rej
			}
		}
	}
	return nil
}

// definitionCompiler returns the compiler for the definitions that this State version can register.
func (s *State) definitionCompiler() func([]byte) (*def.Plan, []def.Problem) {
	if s.since(Tools) {
		return def.CompileWithTools
	}
	if s.since(Interaction) {
		return def.Compile
	}
	return def.CompileWithoutRequests
}

// checkRequestEdit rejects a definition that would create a request, or replace one with something else. It returns
// the plan to register, which for a request includes the masked fields of its function.
func (s *State) checkRequestEdit(p *def.Plan) (*def.Plan, *Rejection) {
	switch old, _ := s.highestPlan(p.Name); {
	case old.RequestTo == "" && p.RequestTo == "", s.functionMocks:
		return p, nil
	case old.RequestTo == "":
		return nil, reject(Conflict, "cannot create request ", quote(p.Name), " from a definition; declare it in the code of function ", quote(p.RequestTo), ", and start its worker first")
	case p.RequestTo == "" || p.Version != old.Version || p.RequestStarts != old.RequestStarts:
		return nil, reject(Conflict, quote(p.Name), " is a request of function ", quote(old.RequestTo), ", so its step and its version cannot change")
	}
	p, problems := def.Compile(def.WithMasksOf(p.Source, s.inheritedSettings(p.RequestTo)))
	if p == nil {
		return nil, Invalid(problems)
	}
	return p, nil
}
