package view

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/repair"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// Shelf overlays archived executions on a View, so that they can be read like all other executions. It is not safe
// for concurrent use.
type Shelf struct{ view View }

// Shelf returns an empty overlay on the View. The call is cheap, and the View does not change.
//
//go:noinline
func (v View) Shelf() *Shelf { return ShelfOf(StateOf(v).ForkState()) }

// ShelfOf returns an overlay that adds its executions to s.
func ShelfOf(s *state.State) *Shelf { return &Shelf{Of(s)} }

// View returns a View of the overlay, which also shows executions that are added later.
func (x *Shelf) View() View { return x.view }

// Lay adds an archived execution, unless it is present. It returns an error if the record cannot be decoded. The
// payloads of a chunked execution are read on demand; see archive.CatchLost.
func (x *Shelf) Lay(k *types.Kept) (err error) {
	defer archive.CatchLost(&err)
	s := StateOf(x.view)
	if e, ok := s.Find(k.Exec); ok { // State still has the execution, or has loaded it again
		if e.Loaded() {
			e = s.Executions.Mut(e)
			e.CopyIndex = 0
			dispatch.IndexExecution(s, e)
		}
		return nil
	}
	r, err := archive.DecodeKept(k)
	if err == nil && r.Execution == nil {
		err = command.ErrCorrupt
	}
	if err != nil {
		return err
	}
	plan, err := archive.PlanOfKept(s, k.Shared)
	if err != nil {
		return err
	}
	e := archive.PutExecution(s, r.Execution, plan)
	dispatch.IndexExecution(s, e)
	archive.PutRecords(s, e, r)
	for _, f := range r.Fragments {
		if err := flow.DeriveFragment(s, archive.FragmentOf(s, f)); err != nil {
			return err
		}
	}
	return nil
}

// With returns a View that also shows an archived execution, if past has it.
func (v View) With(id types.ExecID, past Past) (View, error) {
	if _, ok := StateOf(v).Find(id); ok || past == nil {
		return v, nil
	}
	k, err := past.Kept(id)
	if err != nil || k == nil {
		return v, err
	}
	shelf := v.Shelf()
	return shelf.View(), shelf.Lay(k)
}

// Relatives returns the executions that may continue together with an execution in the overlay: its parent and its
// unsuccessful children.
func (x *Shelf) Relatives(id types.ExecID) []types.ExecID {
	e, ok := StateOf(x.view).Find(id)
	if !ok {
		return nil
	}
	var all []types.ExecID
	if !e.Parent.IsZero() {
		all = append(all, e.Parent.Exec)
	}
	for t := range StateOf(x.View()).RecordsOf(e, 0) {
		if !t.Child.IsZero() && !t.Status.Successful() && (!t.Retried || repair.HasUnstartedRetry(StateOf(x.view), e, t)) {
			all = append(all, t.Child)
		}
	}
	return all
}

// layFamilies adds the archived executions that an operation would restore to the overlay.
func (x *Shelf) layFamilies(past Past, ids []types.ExecID) error {
	ids = ids[:len(ids):len(ids)]
	seen := map[types.ExecID]bool{{}: true}
	for n := 0; past != nil && n < min(len(ids), command.MaxBulk+maxDryRelatives); n++ {
		e, here := StateOf(x.view).Find(ids[n])
		if seen[ids[n]] || here && !e.Status.Terminal() {
			continue
		}
		seen[ids[n]] = true
		if !here {
			k, err := past.Kept(ids[n])
			if k != nil && err == nil {
				err = x.Lay(k)
			}
			if err != nil {
				return err
			}
		}
		ids = append(ids, x.Relatives(ids[n])...)
	}
	return nil
}
