package archive

import (
	"bytes"
	"errors"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/repair"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
)

// PlansOf returns the plans that an execution has used, with the current plan last.
func PlansOf(s *state.State, e *state.Execution) []*def.Plan {
	list := make([]*def.Plan, repair.CountUpgrades(s, e.Plan)+1)
	for i, id := len(list)-1, e.Plan; i >= 0; i-- {
		p, _ := s.Plans.Get(id)
		list[i], id = p.Compiled, p.Over
	}
	return list
}

// InternPlans interns a chain of plans, each the successor of the previous one, and returns the id of the last.
func InternPlans(s *state.State, plans []*def.Plan) state.PlanID {
	p := registry.InternPlan(s, plans[0])
	for _, next := range plans[1:] {
		p = repair.InternSuccessor(s, p.ID, next)
	}
	return p.ID
}

// errNoPlan reports that a previously accepted definition does not compile.
var errNoPlan = errors.New("the definition that it ran by does not compile")

// PlanOfKept returns the plan of the last of a chain of definitions, each the successor of the previous one.
func PlanOfKept(s *state.State, sources [][]byte) (state.PlanID, error) {
	var over state.PlanID
	for _, source := range sources {
		if p, ok := planOver(s, over, source); ok {
			over = p.ID
			continue
		}
		compiled, _ := def.Recompile(source)
		switch {
		case compiled == nil:
			return 0, errNoPlan
		case over == 0:
			over = registry.InternPlan(s, compiled).ID
		default:
			p, _ := s.Plans.Get(over)
			over = repair.InternSuccessor(s, over, def.Succeed(p.Compiled, compiled)).ID
		}
	}
	if over == 0 {
		return 0, command.ErrCorrupt
	}
	return over, nil
}

// planOver finds the plan of a source. Unless over is 0, the plan must be a successor of over.
func planOver(s *state.State, over state.PlanID, source []byte) (*state.Plan, bool) {
	if over != 0 {
		return repair.KnownSuccessor(s, over, source)
	}
	p, ok := s.Plans.Get(s.PlanIDs[store.HashRow(source)])
	return p, ok && p.Over == 0 && bytes.Equal(p.Source.Raw, source)
}
