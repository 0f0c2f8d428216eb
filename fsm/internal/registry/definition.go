package registry

import (
	"bytes"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
)

// CompileDefinition compiles a definition. It also checks that the State version supports its features, and that the
// registered task types supply the settings that its steps omit. The plan is nil if there is a problem.
func CompileDefinition(s *state.State, source []byte, compile func([]byte) (*def.Plan, []def.Problem)) (*def.Plan, []def.Problem) {
	compiled, problems := compile(source)
	if compiled == nil {
		return nil, problems
	}
	if !s.Since(command.Version2) {
		problems = append(problems, compiled.Newer...)
	}
	if !s.Since(command.DurableFunctions) {
		problems = append(problems, compiled.InCode...)
	}
	asks := compiled.Asks
	if s.Since(command.StepOptions) {
		problems, asks = append(problems, compiled.Options.Problems...), slices.Concat(asks, compiled.Options.Asks)
	}
	if s.Since(command.StepOptions) && !s.Since(command.Interaction) {
		problems = append(problems, compiled.EntityProblems...)
	}
	for _, a := range asks {
		if t, ok := s.TaskTypes.Get(a.Name); !ok || !a.Given(t.Parsed) {
			problems = append(problems, a.Problem)
		}
	}
	if len(problems) > 0 {
		return nil, problems
	}
	return compiled, nil
}

// InternPlan returns the stored plan with the same source, or inserts a new one. The caller must increment Refs.
func InternPlan(s *state.State, compiled *def.Plan) *state.Plan {
	h := store.HashRow(compiled.Source)
	if p, ok := s.Plans.Get(s.PlanIDs[h]); ok && p.Over == 0 && bytes.Equal(p.Source.Raw, compiled.Source) {
		return p
	}
	s.NextPlan++
	p := s.Plans.Insert(&state.Plan{ID: s.NextPlan, Source: state.RawData(compiled.Source), Compiled: compiled})
	s.PlanIDs[h] = p.ID
	s.TuneSinks(compiled, 1)
	return p
}

// ReleasePlan drops one reference to a plan, and deletes the plan when none remain.
func ReleasePlan(s *state.State, id state.PlanID) {
	p, ok := s.Plans.Get(id)
	if !ok {
		panic("fsm: released a plan that is gone")
	}
	p = s.Plans.Mut(p)
	p.Refs--
	if p.Refs == 0 {
		s.Plans.Remove(p)
		s.TuneSinks(p.Compiled, -1)
		if p.Over != 0 {
			ReleasePlan(s, p.Over)
		}
	}
}
