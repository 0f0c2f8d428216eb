package apply

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/trigger"
	"github.com/pawlhq/pawl/fsm/types"
)

// MaxDue limits the number of timers that one entry fires.
const MaxDue = 1024

// fireDue fires the due timers in order, within the entry's work budget. It leaves half of the budget unspent if the
// agenda has items, or if the timers are late by at least archive.YieldsFor. A burst of timers therefore cannot starve
// the agenda or archiving.
func fireDue(s *state.State) {
	if k, _, armed := s.Due.Min(); !armed || k.At > s.Now {
		return
	}
	keep := 0
	if s.Since(command.Version3) && (HasAgenda(s) || dispatch.TimerLateness(s) >= archive.YieldsFor) {
		keep = s.Scratch.Work / 2
	}
	for n := 0; n < MaxDue && s.Scratch.Work > keep; n++ {
		k, o, ok := s.Due.Min()
		if !ok || k.At > s.Now {
			return
		}
		budget := min(state.Quantum, s.Scratch.Work)
		s.Scratch.Steps = budget
		_, fault := s.Guarded(func() *command.Rejection {
			fire(s, k, o)
			return nil
		})
		if fault {
			quarantineTimer(s, k, o)
		}
		flow.RunSoon(s)
		s.Commit()
		s.Scratch.Work -= max(1, budget-s.Scratch.Steps)
	}
}

// quarantineTimer deletes a timer that has panicked. If the timer belongs to a task or an execution, it pauses that
// execution, and the deadline is checked again when the execution is resumed.
func quarantineTimer(s *state.State, k state.DueKey, o state.Owner) {
	s.Due.Drop(k)
	if o.Kind == state.OwnerEntity {
		function.PostponeEntityTimer(s, o)
		return
	}
	if o.Kind == dispatch.OwnerSchedule {
		trigger.FaultSchedule(s, o.Limit)
		return
	}
	if o.Kind == dispatch.OwnerPolicy {
		s.Policies.Mut(dispatch.PolicyNamed(s, o.Limit)).Due = state.DueKey{} // it stays held until it is closed
		return
	}
	if l, ok := s.Limits.Get(state.LimitKey(o.Limit)); ok && l.Due == k {
		s.Limits.Mut(l).Due = state.DueKey{} // armed anew by the next lease
		return
	}
	if t, ok := s.Tasks.Get(o.Task); ok {
		s.Tasks.Mut(t).Due = state.DueKey{}
		s.Held.Put(state.HeldKey{Exec: o.Task.Exec, List: state.HeldOverdue, Serial: o.Task.Serial}, state.None{})
	} else if e, ok := s.Executions.Get(o.Task.Exec); ok {
		s.Executions.Mut(e).Due = state.DueKey{}
	}
	dispatch.Quarantine(s, o.Task.Exec)
}

// NextDue returns the time at which the next timer fires or the next execution is archived, or 0 if neither is pending.
func NextDue(s *state.State) types.Millis {
	_, timer := nextAmongAll(s, nextTimerOf)
	_, eviction := nextAmongAll(s, archive.NextEvictionTimeOf)
	if timer == 0 || eviction == 0 {
		return max(timer, eviction)
	}
	return min(timer, eviction)
}
