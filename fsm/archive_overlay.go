package fsm

import (
	"bytes"
	"errors"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// Shelf overlays archived executions on a View, so that they can be read like all other executions. It is not safe
// for concurrent use.
type Shelf struct{ view View }

// Shelf returns an empty overlay on the View. The call is cheap, and the View does not change.
//
//go:noinline
func (v View) Shelf() *Shelf { return shelfOf(stateOf(v).forkState()) }

// shelfOf returns an overlay that adds its executions to s.
func shelfOf(s *State) *Shelf { return &Shelf{viewOf(s)} }

// View returns a View of the overlay, which also shows executions that are added later.
func (x *Shelf) View() View { return x.view }

// Lay adds an archived execution, unless it is present. It returns an error if the record cannot be decoded.
// The payloads of a chunked execution are read on demand; see CatchLost.
func (x *Shelf) Lay(k *Kept) (err error) {
	defer CatchLost(&err)
	s := stateOf(x.view)
	if e, ok := s.find(k.Exec); ok { // State still has the execution, or has loaded it again
		if e.loaded() {
			e = s.executions.Mut(e)
			e.copyIndex = 0
			s.indexExecution(e)
		}
		return nil
	}
	r, err := decodeKept(k)
	if err == nil && r.exec == nil {
		err = ErrCorrupt
	}
	if err != nil {
		return err
	}
	plan, err := s.planOfKept(k.Shared)
	if err != nil {
		return err
	}
	e := s.putExecution(r.exec, plan)
	s.indexExecution(e)
	s.putRecords(e, r)
	for _, f := range r.fragments {
		if err := s.deriveFragment(s.fragmentOf(f)); err != nil {
			return err
		}
	}
	return nil
}

// forkState returns an independent State that starts with the contents of s, which must be that of a View.
func (s *State) forkState() *State {
	fork := &State{
		scalars: s.scalars, log: s.log.View(), callbacks: s.callbacks, out: &Applied{},
		planIDs: map[Digest]planID{}, publishedIDs: map[Digest]uint64{}, callPlans: map[callPlanKey]*def.Plan{},
	}
	fork.tables = s.tables.fork(fork.log)
	return fork
}

// adopt interns a chain of plans, each the successor of the previous one, and returns the id of the last.
func (s *State) adopt(plans []*def.Plan) planID {
	p := s.intern(plans[0])
	for _, next := range plans[1:] {
		p = s.internSuccessor(p.id, next)
	}
	return p.id
}

// errNoPlan reports that a previously accepted definition does not compile.
var errNoPlan = errors.New("the definition that it ran by does not compile")

// planOfKept returns the plan of the last of a chain of definitions, each the successor of the previous one.
func (s *State) planOfKept(sources [][]byte) (planID, error) {
	var over planID
	for _, source := range sources {
		if p, ok := s.planOver(over, source); ok {
			over = p.id
			continue
		}
		compiled, _ := def.Recompile(source)
		switch {
		case compiled == nil:
			return 0, errNoPlan
		case over == 0:
			over = s.intern(compiled).id
		default:
			p, _ := s.plans.Get(over)
			over = s.internSuccessor(over, def.Succeed(p.compiled, compiled)).id
		}
	}
	if over == 0 {
		return 0, ErrCorrupt
	}
	return over, nil
}

// planOver finds the plan of a source. Unless over is 0, the plan must be a successor of over.
func (s *State) planOver(over planID, source []byte) (*plan, bool) {
	if over != 0 {
		return s.knownSuccessor(over, source)
	}
	p, ok := s.plans.Get(s.planIDs[store.HashRow(source)])
	return p, ok && p.over == 0 && bytes.Equal(p.source.raw, source)
}

// putExecution inserts an archived execution record into State.
func (s *State) putExecution(kept *execution, plan planID) *execution {
	e := *kept
	e.plan = plan
	p, _ := s.plans.Get(plan)
	s.plans.Mut(p).refs++
	return s.executions.Insert(&e)
}

// putRecords inserts the tasks of an execution and their dependent rows into State. The caller must derive the
// steps of fragments and index the execution.
func (s *State) putRecords(e *execution, r *remains) {
	for _, table := range archivedTables {
		table.put(s, e, r)
	}
}

func (s *State) fragmentOf(x *fragment) *fragment {
	f, _ := s.fragments.Get(x.id)
	return f
}
