package function

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

const droppedReason = "the function no longer waits for this call"

// dropCall cancels a call whose result the function will not use.
func dropCall(s *state.State, r *state.Run, ref string) *command.Rejection {
	t, rej := CallNamed(s, r.E, "drops", ref)
	if rej != nil {
		return rej
	}
	dropLink(s, r, t)
	t = s.TaskAt(r.E, t.ID.Serial)
	if flow.NoteOutcome(s, r.E, t, false); dropEffect(s, r, t) {
		return nil
	}
	if t = dropCallback(s, r, t); t.Open() {
		flow.CancelChild(s, t, droppedReason)
		CloseCall(s, r, t, types.TaskStatusCanceled, droppedReason)
		return nil
	}
	if !t.PassedOn { // it has ended, and the flow has not reached it yet
		r.Fin = state.WithoutSerial(r.Fin, t.ID.Serial)
		s.Held.Drop(state.HeldKey{Exec: r.E.ID, List: state.HeldFin, Serial: t.ID.Serial})
		t = s.Tasks.Mut(t)
		t.PassedOn, t.Settled = true, true
	}
	if c := &s.CallOf(t).Call; !c.Received().Replied && ReturnSignal(s, r.E, t) {
		t = s.Tasks.Mut(t)
		t.Status, t.Reason, t.Output, t.Entry = types.TaskStatusCanceled, droppedReason, state.Data{}, 0
		s.Bad.Put(t.ID, state.None{})
		flow.EmitTask(s, command.TaskCanceled, t)
		deliverSignal(s, r, c.InboxFilter())
	}
	return nil
}

// dropEffect marks a call of a protocol 2 function as dropped, and reports whether its attempt stays open. A running
// attempt or child stays open, so that no compensation can overtake it.
func dropEffect(s *state.State, r *state.Run, t *state.Task) (staysOpen bool) {
	f := s.CallOf(t)
	switch {
	case f.Call.Dropped:
		return true
	case !r.E.Function.Protocol2 || !f.Call.Kind.HasEffect():
		return false
	case f.Call.Compensation:
		return true
	}
	noteUnconfirmed(s, r.E, t)
	r.E.Function.DroppedEffects = r.E.Function.DroppedEffects || f.Call.Branch.Known
	if t.Status == types.TaskStatusCompleted {
		s.Fragments.Mut(f).Call.Discarded = true
		if f.Call.Reused && r.E.ForwardOnly() && s.Since(flow.UnreadResultsKeepTheirKeys) {
			changeRound(r.E, func(x *state.ForwardRound) { x.DiscardedReuse = true })
		}
	}
	staysOpen = t.Open() && (t.LeasedToWorker() || f.Call.Detached() && !t.IsInactive() || flow.CancelChild(s, t, droppedReason))
	if staysOpen {
		s.Fragments.Mut(f).Call.Dropped = true
		r.E.Function.Dropped++
	}
	return staysOpen
}

// finishDropped handles the end of an attempt that stayed open after its drop.
func finishDropped(s *state.State, r *state.Run, t *state.Task) {
	t = s.Tasks.Mut(t)
	t.PassedOn, t.Settled = true, true
	r.E.Function.Dropped = state.AddCount(r.E.Function.Dropped, -1)
	flow.NoteOutcome(s, r.E, t, false)
	if fn, _ := s.FunctionTask(r.E); r.E.Open == 1 { // it may be waiting to continue with new input
		wakeUnlessPaused(s, r, fn)
	}
}
