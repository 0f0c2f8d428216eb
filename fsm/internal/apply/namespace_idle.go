package apply

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/trigger"
	"github.com/pawlhq/pawl/fsm/types"
)

// An entry visits only the active namespaces. The first entry of each review interval visits all of them, and marks those
// as idle in which nothing is due before the next interval. A namespace becomes active earlier if an entry names it, or if
// a command changes the whole cluster.
//
// Work that runs in every entry must therefore be covered by hasWorkBefore, or begin at a multiple of the interval.

// activateNamespaces activates the namespaces in which an entry may have an effect without a command.
func activateNamespaces(s *state.State, e *command.Entry) {
	if s.Now >= s.Idle.Until {
		s.ActivateAll()
	}
	if len(s.AllNamespaces()) == 1 {
		return
	}
	activate := func(q command.Queue) {
		n, _ := types.Unscope(q)
		s.Activate(n)
	}
	for _, q := range e.Seen {
		activate(q)
	}
	for i := range e.Polls {
		activate(e.Polls[i].Queue)
	}
	for i := range e.Offers {
		activate(e.Offers[i].Queue)
	}
}

// reviewIdleNamespaces updates State.Idle at the end of an entry.
func reviewIdleNamespaces(s *state.State) {
	if s.Idle.Until == 0 {
		until := (s.Now/state.IdleReviewInterval + 1) * state.IdleReviewInterval
		s.MarkIdle(until, func(x *state.NamespaceData) bool { return !hasWorkBefore(s, x, until) })
	}
	if !s.Idle.Changed {
		return
	}
	s.Idle.Earliest, s.Idle.Changed = nil, false
	for _, due := range []func(*state.State, *state.NamespaceData) types.Millis{nextTimerOf, archive.NextEvictionTimeOf} {
		if x, _ := earliest(s, s.IdleNamespaces, due); x != nil {
			s.Idle.Earliest = append(s.Idle.Earliest, x)
		}
	}
}

// hasWorkBefore reports whether an entry that does not name a namespace may change it before a time.
func hasWorkBefore(s *state.State, x *state.NamespaceData, until types.Millis) bool {
	isDue := func(at types.Millis) bool { return at != 0 && at < until }
	return x.Agenda.Len() > 0 || isDue(nextTimerOf(s, x)) ||
		x.Dormant.Len() > archive.ManyRest || isDue(archive.NextEvictionTimeOf(s, x)) ||
		admin.OldSecretExpiresBy(x, until) || trigger.MessageExpiresBy(x, until)
}

// nextTimerOf returns the time of the earliest timer of a namespace, or 0.
func nextTimerOf(_ *state.State, x *state.NamespaceData) types.Millis {
	k, _, _ := x.Due.Min()
	return k.At
}

// nextAmongAll returns the namespace with the earliest due time that is not 0, and that time. It reads only the active
// namespaces and the earliest idle ones.
func nextAmongAll(s *state.State, due func(*state.State, *state.NamespaceData) types.Millis) (*state.NamespaceData, types.Millis) {
	first, at := earliest(s, s.ActiveNamespaces, due)
	for _, x := range s.Idle.Earliest {
		if own := due(s, x); own != 0 && (first == nil || own < at || own == at && x.Namespace < first.Namespace) {
			first, at = x, own
		}
	}
	return first, at
}

// earliest returns the first of the namespaces with the earliest due time that is not 0, and that time.
func earliest(s *state.State, namespaces func(func(*state.NamespaceData) bool), due func(*state.State, *state.NamespaceData) types.Millis) (first *state.NamespaceData, at types.Millis) {
	for x := range namespaces {
		if own := due(s, x); own != 0 && (first == nil || own < at) {
			first, at = x, own
		}
	}
	return first, at
}
