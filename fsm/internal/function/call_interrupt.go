package function

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A cancellation, a stop, a drop and the function itself can interrupt a call. An attempt that no worker runs is
// canceled at once. A running attempt continues without retries, and a child is asked to stop.

// The names of cancellation records.
const (
	cancelRecord = "cancel"
	stopRecord   = "stop"
)

// announceCancellation adds the record of a pending cancellation or stop to the journal of a protocol 2 function, and
// reports whether it did. The record precedes the results of the calls that are interrupted because of it.
func announceCancellation(s *state.State, r *state.Run) bool {
	x := r.E.Function
	if x == nil || !x.Protocol2 || x.StopAnnounced || x.Stop == nil && (x.CancelBelow == 0 || x.Interrupted) {
		return false
	}
	if fn, begun := s.FunctionTask(r.E); !begun || r.E.Sweep != state.SweepNone || r.E.ParkedTask != 0 || !fn.Open() && !fn.Status.Retriable() {
		return false
	}
	name := stopRecord
	if x.StopAnnounced = x.Stop != nil; x.Stop == nil {
		name, x.CancelBelow, x.Interrupted = cancelRecord, r.E.NextSerial, true
	}
	t, _ := flow.NewCall(s, r, state.CallInfo{Kind: def.CallCancellation, Name: name, After: x.Entries}, flow.UnusedRef(s, r.E, def.CancellationRef), dispatch.CallOrigin{})
	t.Reason = r.E.CancelReason()
	journal(s, r, flow.CompleteImmediate(s, r, t, def.CallCancellation))
	x.CancelEntry, x.Pinned = x.Entries, true
	return true
}

// interruptCallsSoon schedules the interruption of the calls that a cancellation or a stop applies to.
func interruptCallsSoon(s *state.State, e *state.Execution) {
	s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemCancel, Exec: e.ID, Done: cancelCalls})
}

// interruptsNewCall reports whether a new call is recorded as canceled instead of being started.
func interruptsNewCall(s *state.State, e *state.Execution, c *command.Call, report *command.AdvanceFunction) bool {
	switch x := e.Function; {
	case c.Compensation:
		return false
	case c.Interrupted, x.Stop != nil, resumesWorkerSaga(s, e), isFinallyCanceled(e) && !c.Shielded:
		return true
	case x.Protocol2:
		return report.Known < x.CancelEntry && !c.Shielded
	default:
		return x.CancelBelow != 0 && !x.Interrupted && !slices.Contains(report.Drops, c.Ref)
	}
}

// interruptNewCall records the first attempt of a call as canceled.
func interruptNewCall(s *state.State, r *state.Run, t *state.Task) *state.Task {
	if x := r.E.Function; x.Protocol2 || x.Stop != nil {
		s.Fragments.Mut(s.CallOf(t)).Call.Unstarted = true
	} else {
		x.Interrupted = true
	}
	t = flow.InsertTask(s, r, t)
	flow.CountOpenTask(s, r, t, 1)
	return flow.InterruptTask(s, r, t)
}

// interruptCall interrupts an attempt if necessary. With again, a child that is already canceled is canceled again.
func interruptCall(s *state.State, r *state.Run, t *state.Task, again bool) {
	if !s.MustInterrupt(r.E, t) {
		return
	}
	x := r.E.Function
	child, runs := flow.RunningChild(s, t)
	switch {
	case runs && x.Stop != nil && x.Stop.Forced && (x.Stop.Status != types.Failed || !flow.MustFinish(s, child)):
		s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: ItemForce, Exec: child.ID, Reason: r.E.CancelReason()})
	case runs && again:
		s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemCancel, Exec: child.ID, Reason: r.E.CancelReason(), Done: cancelAgain})
	case runs:
		flow.CancelChild(s, t, r.E.CancelReason())
	case (x.Protocol2 || x.Stop != nil) && child != nil && child.Parent == t.ID && (!t.IsHeld() || child.Status == types.Completed): // its result is still on the agenda
		s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemReport, Exec: child.ID})
	case x.Stop != nil: // a paused execution would hold the result, and could not end
		t = flow.InterruptTask(s, r, t)
		r.Fin = state.WithoutSerial(r.Fin, t.ID.Serial)
		FinishCall(s, r, t)
	default:
		flow.InterruptTask(s, r, t)
	}
}

// requestInterrupt applies one of the Interrupts of a report.
func requestInterrupt(s *state.State, r *state.Run, ref string) *command.Rejection {
	t, rej := CallNamed(s, r.E, "interrupts", ref)
	if rej != nil {
		return rej
	}
	if t.IsLinked() {
		t = OriginalOf(s, r.E, t)
	}
	interruptOnRequest(s, r, t)
	return nil
}

func interruptOnRequest(s *state.State, r *state.Run, t *state.Task) {
	if f := s.CallOf(t); !t.PassedOn && !f.Call.Shielded && !f.Call.Interrupted {
		s.Fragments.Mut(f).Call.Interrupted = true
		interruptCall(s, r, t, false)
	}
}

// IsPositionalValue reports whether a replay finds this value by its position, unlike a guard or a decoded default.
func IsPositionalValue(c *state.CallInfo) bool {
	return c.Kind == def.CallValue && slices.Contains([]string{"now", "uuid", "random", "callback.id"}, c.Name)
}
