package deploy

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/trigger"
	"github.com/pawlhq/pawl/fsm/types"
)

// PutDefinition compiles and stores one version of a definition. It replaces different contents only if the command
// sets Overwrite.
func PutDefinition(s *state.State, c *command.PutDefinition) (command.Result, *command.Rejection) {
	compiled, problems := registry.CompileDefinition(s, c.Source, DefinitionCompiler(s))
	if compiled == nil {
		return command.Result{}, command.Invalid(problems)
	}
	if rej := refuseMethodEdit(s, compiled); rej != nil {
		return command.Result{}, rej
	}
	compiled, rej := checkRequestEdit(s, compiled)
	if rej != nil {
		return command.Result{}, rej
	}
	if SharesSettings(s, compiled) {
		return putFunction(s, compiled, c.Overwrite)
	}
	return putDefinition(s, compiled, c.Overwrite)
}

func putDefinition(s *state.State, compiled *def.Plan, overwrite bool) (command.Result, *command.Rejection) {
	key := state.DefinitionKey{Name: compiled.Name, Version: compiled.Version}
	if old, exists := s.Definitions.Get(key); exists {
		p, _ := s.Plans.Get(old.Plan)
		if s.SameDocument(def.ShapeWorkflow, p.Source.Raw, compiled.Source) {
			return command.Result{Version: key.Version, Repeated: true}, nil
		}
		if !overwrite {
			rej := command.Reject(command.AlreadyExists, "workflow ", command.Quote(key.Name), " version ", command.Itoa(int64(key.Version)), " is already registered with different contents").
				InConductor("Workflow with ", key.Name, ".", command.Itoa(int64(key.Version)), " already exists!")
			for _, path := range def.ShapeWorkflow.Differences(p.Source.Raw, compiled.Source) {
				rej.Problems = append(rej.Problems, command.Problem{Path: path, Message: "differs from the registered definition"})
			}
			return command.Result{}, rej
		}
	}
	if rej := dispatch.RefuseSecondLimit(s, compiled); rej != nil {
		return command.Result{}, rej
	}
	storeDefinition(s, compiled)
	return command.Result{Version: key.Version}, command.FirstRejection(shareMasksWithRequests(s, compiled), build.CheckTool(s, key))
}

// storeDefinition adds or replaces a version without any check.
func storeDefinition(s *state.State, compiled *def.Plan) {
	key := state.DefinitionKey{Name: compiled.Name, Version: compiled.Version}
	p := registry.InternPlan(s, compiled)
	s.Plans.Mut(p).Refs++
	if old, exists := s.Definitions.Get(key); exists {
		registry.ReleasePlan(s, old.Plan)
		d := s.Definitions.Mut(old)
		d.Plan, d.Updated = p.ID, s.Now
		if !compiled.Function && compiled.RequestTo == "" {
			d.Tool = nil
			d.Declared, d.AddedMasks = nil, nil
		}
	} else {
		s.Definitions.Insert(&state.Definition{Name: key.Name, Version: key.Version, Plan: p.ID, Created: s.Now, Updated: s.Now, Tool: build.InheritedTool(s, compiled),
			Unclaimed: (compiled.Function || compiled.RequestTo != "") && s.Since(command.DomainsOwnDeclarations)})
	}
	s.Out.Defined = append(s.Out.Defined, DefinitionHint(s, key, compiled.Reach))
	dispatch.RetuneQuota(s, key.Name)
	refreshEntityType(s, key.Name)
	s.Emit(command.Event{Kind: command.DefinitionPut, Ref: key.Name})
}

// DefinitionCompiler returns the compiler for the definitions that this State version can register.
func DefinitionCompiler(s *state.State) func([]byte) (*def.Plan, []def.Problem) {
	if s.Since(command.Tools) {
		return def.CompileWithTools
	}
	if s.Since(command.Interaction) {
		return def.Compile
	}
	return def.CompileWithoutRequests
}

// DeleteDefinition deletes one version of a definition. Its executions keep their plan.
func DeleteDefinition(s *state.State, c *command.DeleteDefinition) (command.Result, *command.Rejection) {
	key := state.DefinitionKey{Name: c.Name, Version: c.Version}
	d, ok := s.Definitions.Get(key)
	if !ok {
		return command.Result{}, state.NotFound("workflow ", command.Quote(c.Name), " version ", command.Itoa(int64(c.Version)), " not found").
			InConductor("No such workflow definition: ", c.Name, " version: ", command.Itoa(int64(c.Version)))
	}
	registry.ReleasePlan(s, d.Plan)
	s.Definitions.Remove(d)
	s.Out.Defined = append(s.Out.Defined, command.DefinitionHint{Name: types.Scope(s.Namespace, c.Name), Version: c.Version})
	if next, left := build.LookupDefinition(s, c.Name, 0); left {
		p, _ := s.Plans.Get(next.Plan)
		s.Out.Defined = append(s.Out.Defined, DefinitionHint(s, next.Key(), p.Compiled.Reach))
	} else {
		build.DropFieldHistories(s, c.Name)
	}
	dispatch.RetuneQuota(s, c.Name)
	refreshEntityType(s, c.Name)
	s.Emit(command.Event{Kind: command.DefinitionDeleted, Ref: c.Name})
	return command.Result{Version: c.Version}, trigger.DropOrphaned(s, c.Name)
}

// DefinitionHint returns the hint that lists the queues which a start of a version may use. reach is the Reach of that
// version's plan. The names in the hint are scoped.
func DefinitionHint(s *state.State, key state.DefinitionKey, reach []string) command.DefinitionHint {
	latest, ok := build.LookupDefinition(s, key.Name, 0)
	h := command.DefinitionHint{Name: key.Name, Version: key.Version, Latest: ok && latest.Version == key.Version}
	for _, t := range reach {
		h.Queues = append(h.Queues, command.Queue(t))
	}
	addBuildHints(s, &h)
	h.Name, h.Queues = types.Scope(s.Namespace, h.Name), types.ScopeAll(s.Namespace, h.Queues)
	return h
}

// addBuildHints adds the queues of the promoted builds to the hint of a function.
func addBuildHints(s *state.State, h *command.DefinitionHint) {
	a, _ := s.Applications.Get(s.OwnerOf(state.CodeName{Name: h.Name}))
	for _, plain := range slices.Clip(h.Queues) {
		for _, buildName := range [...]string{a.Current, a.Canary} {
			if !build.UsesPlainQueues(buildName) {
				h.Queues = append(h.Queues, build.QueueName(buildName, "", string(plain)))
			}
		}
	}
}

// refreshHints reports the queues that a start of a function now uses, so that the start can lease its task.
func refreshHints(s *state.State, function string) {
	for p := range s.FunctionVersions(function, state.MaxScannedVersions) {
		s.Out.Defined = append(s.Out.Defined, DefinitionHint(s, state.DefinitionKey{Name: p.Name, Version: p.Version}, p.Reach))
	}
}
