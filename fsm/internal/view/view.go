package view

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// View is one namespace of State as of one index. It is a small value, and any goroutine may read it
// without a lock. A View that is kept holds on to the records changed since.
type View struct{ of any } // a *state.State, or nil; see fsm.Machine

// nothing is what the zero View shows. It is never changed.
var nothing = apply.EmptyState(0, command.Newest)

// Snapshot returns a View of s as of its last applied entry. The call is cheap, but the next change of each record then
// copies that record, so take a snapshot only for a reader.
func Snapshot(s *state.State) View { return View{s.Snapshot()} }

// Of returns a View that reads s itself. It is valid only while s does not change.
func Of(s *state.State) View { return View{s} }

// StateOf returns the State of a View. It is not a method, because that would slow down the compilation of importers;
// see fsm.Machine.
func StateOf(v View) *state.State {
	if s, ok := v.of.(*state.State); ok {
		return s
	}
	return nothing
}

// Index is the index of the last entry in the View; 0 for the zero View.
//
//go:noinline
func (v View) Index() uint64 {
	return StateOf(v).Index
}

// Time is cluster time as of the View.
//
//go:noinline
func (v View) Time() types.Millis {
	return StateOf(v).Now
}

// At returns the View with its clock advanced to now. An idle cluster appends no entries, so reads and
// dry runs that depend on the time need it. No timer fires. The digest covers the time, so the result
// must not be used for snapshots, backups or digest checks.
//
//go:noinline
func (v View) At(now types.Millis) View {
	of := StateOf(v)
	if v.of == nil || now <= of.Now {
		return v
	}
	s := of.Reader()
	s.Now = now
	return View{s}
}

// Version is what entries mean as of the View.
//
//go:noinline
func (v View) Version() command.Version { return StateOf(v).Version }

// Incarnation is the cluster's as of the View.
//
//go:noinline
func (v View) Incarnation() uint8 {
	return StateOf(v).Incarnation
}

// Digest sums up the View's rows.
func (v View) Digest() store.Digest {
	if v.of == nil {
		return store.Digest{}
	}
	return StateOf(v).Digest()
}

// Tables returns the rows of the View, ordered by table number. fsm.Load builds an equal State from them.
//
//go:noinline
func (v View) Tables() iter.Seq[state.Table] {
	if v.of == nil {
		return func(func(state.Table) bool) {}
	}
	return StateOf(v).EncodedTables(store.Stored)
}

// Verify checks all invariants of the View, as fsm.Machine.Verify does at the level verify.Full.
//
//go:noinline
func (v View) Verify() error {
	return verify.All(StateOf(v))
}

// infos converts the rows of a table to their public form, in order.
func infos[K, R, I any](rows iter.Seq2[K, R], info func(R) I) iter.Seq[I] {
	return func(yield func(I) bool) {
		for _, r := range rows {
			if !yield(info(r)) {
				return
			}
		}
	}
}
