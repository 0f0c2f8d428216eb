package repair

import (
	"bytes"
	"encoding/binary"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
)

// successor is the plan by which an execution goes on when it goes over to a version: its
// own when it runs by that already.
func successor(s *state.State, e *state.Execution, d *state.Definition) *def.Plan {
	next, _ := s.Plans.Get(d.Plan)
	own := s.PlanOf(e)
	if bytes.Equal(own.Source, next.Compiled.Source) {
		return own
	}
	if p, ok := KnownSuccessor(s, e.Plan, next.Compiled.Source); ok {
		return p.Compiled
	}
	return def.Succeed(own, next.Compiled)
}

// KnownSuccessor finds the plan by which others have gone the same way. A View knows none.
func KnownSuccessor(s *state.State, over state.PlanID, source []byte) (*state.Plan, bool) {
	p, ok := s.Plans.Get(s.PlanIDs[SuccessorHash(over, source)])
	return p, ok && p.Over == over && bytes.Equal(p.Source.Raw, source)
}

// InternSuccessor gives the stored plan of a successor, which all share that go the same
// way from version to version.
func InternSuccessor(s *state.State, over state.PlanID, compiled *def.Plan) *state.Plan {
	base, _ := s.Plans.Get(over)
	if base.Compiled == compiled {
		return base
	}
	if p, ok := KnownSuccessor(s, over, compiled.Source); ok {
		return p
	}
	s.Plans.Mut(base).Refs++
	s.NextPlan++
	p := s.Plans.Insert(&state.Plan{ID: s.NextPlan, Source: state.RawData(compiled.Source), Over: over, Compiled: compiled})
	s.PlanIDs[SuccessorHash(over, compiled.Source)] = p.ID
	s.TuneSinks(compiled, 1)
	return p
}

// SuccessorHash returns the key in State.PlanIDs of the plan that extends the plan over with a new definition.
func SuccessorHash(over state.PlanID, source []byte) store.Digest {
	return store.HashRow(binary.BigEndian.AppendUint64(bytes.Clone(source), uint64(over)))
}

// DeriveSuccessors compiles the plans that succeed others, which have lower numbers.
func DeriveSuccessors(s *state.State) error {
	for _, p := range s.Plans.All() {
		if p.Over == 0 {
			continue
		}
		old, ok := s.Plans.Get(p.Over)
		if !ok || p.Over >= p.ID {
			return command.ErrCorrupt
		}
		p.Compiled = def.Succeed(old.Compiled, p.Compiled)
	}
	return nil
}

// CountUpgrades returns the number of upgrades that led to a plan, which is the number of its predecessors.
func CountUpgrades(s *state.State, id state.PlanID) (n int) {
	for p, _ := s.Plans.Get(id); p.Over != 0; n++ {
		p, _ = s.Plans.Get(p.Over)
	}
	return n
}
