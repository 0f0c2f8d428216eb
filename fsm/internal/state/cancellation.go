package state

import "github.com/pawlhq/pawl/fsm/store"

// Cancellation records how an execution has reacted to its cancellations. It is never changed in place.
type Cancellation struct {
	// Final means that a function may make only shielded calls, and cannot succeed. It applies once the execution is canceling.
	Final bool
	// PreventedCalls and PreventedWaits count the calls that Final has canceled although the code had received the cancellation.
	PreventedCalls, PreventedWaits uint32
	// PreventedNames has the first few distinct names of PreventedCalls.
	PreventedNames []string
	// Caught counts the cancellations after which a forward-only function has started unshielded work, or has succeeded.
	// NewestIsCaught means that Caught includes the newest cancellation.
	Caught         uint32
	NewestIsCaught bool
}

func (x *Cancellation) fields(f *store.Codec) {
	f.Flag(1, &x.Final)
	store.Num(f, 2, &x.PreventedCalls)
	store.Num(f, 3, &x.PreventedWaits)
	store.Each(f, 4, &x.PreventedNames, store.Str)
	store.Num(f, 5, &x.Caught)
	f.Flag(6, &x.NewestIsCaught)
}

// Cancellation returns the record of e's cancellations, or the zero value.
func (e *Execution) Cancellation() Cancellation {
	if e.Links == nil || e.Links.Cancel == nil {
		return Cancellation{}
	}
	return *e.Links.Cancel
}

// ChangeCancellation changes that record. The caller must be allowed to change e.
func (s *State) ChangeCancellation(e *Execution, change func(*Cancellation)) {
	x := e.Cancellation()
	change(&x)
	s.Link(e, func(l *Links) { l.Cancel = &x })
}
