package scheduler

import (
	"time"

	"github.com/pawlhq/pawl/fsm"
)

// Steps exposes the work of Run's loops as single calls, for a simulation that has one goroutine and controls the
// order itself. No method blocks. Use either Run or Steps on a Scheduler.
type Steps struct{ s *Scheduler }

// Steps returns the steps of a Scheduler that is not running.
func (s *Scheduler) Steps() Steps { return Steps{s} }

// Follow loads v, whose last entry has the given term. v is the initial State of a node or, if missed is set, a
// State that replaces entries which were not observed.
func (st Steps) Follow(v fsm.View, term uint64, missed bool) {
	st.s.rebuild(v, missed)
	st.s.host.reach(v.Index(), term)
}

// Pace reports whether the leader should propose an empty entry now. Otherwise it returns how long the scheduler
// stays idle unless it is called.
func (st Steps) Pace() (tick bool, wait time.Duration) {
	return st.s.books.pace(st.s.clock.Now(), time.Now())
}

// Slots returns the slot update to send to a remote leader, if there is one. With refresh, which is due every
// second, it returns a set even if nothing has changed.
func (st Steps) Slots(refresh bool) (set fsm.SlotSet, ok bool) { return st.s.host.nextSet(refresh) }

// Unsent records that the last set was not sent, so the next set is a full one.
func (st Steps) Unsent() { st.s.host.resend() }

// Errands takes the pending commands that return and extend leases. The caller must propose each one until the
// state machine has responded.
func (st Steps) Errands() []*fsm.Command {
	var cs []*fsm.Command
	for _, e := range st.s.host.takeReturns() {
		cs = append(cs, fsm.NewCommand(e.task.Namespace(), &fsm.ReturnLease{Task: e.task, Lease: e.lease}))
	}
	return append(cs, fsm.ExtendCommands(st.s.host.extensions(), 0)...)
}
