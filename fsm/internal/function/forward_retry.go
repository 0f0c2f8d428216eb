package function

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

const (
	// ItemContinueStalled continues the stalled work of an execution from Item.Serial on, and that of its descendants.
	// Item.Done counts the joins on the path to the execution.
	ItemContinueStalled state.ItemKind = 170
	// ItemReleaseRepeats starts the parked repeats whose earlier calls are resolved, from Item.Serial on.
	ItemReleaseRepeats state.ItemKind = 171
)

// maxJoinHops limits the joins on one path. Joined executions form a graph, whose paths could grow exponentially.
const maxJoinHops = 2

// NeedsPerson returns the reason why a retry skips the open attempt t, or "".
func NeedsPerson(s *state.State, e *state.Execution, t *state.Task) string {
	if !t.IsParkedCall() || AwaitsCorrection(s, t) {
		return ""
	}
	switch _, repeated := RepeatedCall(s, e, t); {
	case s.ParkedClassOf(t) != state.ParkedFailure, IsParkedRepeat(e, t) && repeated:
		return "it may repeat an earlier call"
	case IsParkedRepeat(e, t):
	case s.TaskAt(e, t.RetriedOf).ParkingRole() == state.UnusableResult:
		return "it may have run, but its data was not accepted"
	case s.CallOf(t).Call.Options().Forward.ChildTerminated:
		return "its child was terminated"
	case HasUnreplaceableChild(s, e, t):
		return "its child may have left effects"
	case flow.WaitingSettings(s, t, s.NodeOf(e, t.Node)).RetryCount == 0 && flow.DispatchFacts(s, e, t).Started && !s.OptionsOfTask(e, t).Forward.ReadOnly:
		return "it allows no retry, and may have had its effect"
	}
	return ""
}

// ContinueStalled does one quantum of ItemContinueStalled or ItemReleaseRepeats.
func ContinueStalled(s *state.State, e *state.Execution, i state.Item) (again bool) {
	if e.Status.Terminal() || e.OpenAll == 0 || e.Faulted || e.Sweep != state.SweepNone {
		return false
	}
	r := flow.Enter(s, e)
	next, done := WalkRecords(s, r.E, i.Serial, func(t *state.Task) {
		switch {
		case !t.Open(), i.Kind == ItemReleaseRepeats && !IsParkedRepeat(r.E, t):
		case IsOverdueWait(s, r.E, t) && OfferUnreadable(s, r, t):
		case r.E.ForwardOnly() && AwaitsCorrection(s, t):
			replayCode(s, r)
		case !t.Child.IsZero():
			below := state.Item{Kind: i.Kind, Exec: t.Child, Done: i.Done}
			if _, own := flow.RunningChild(s, t); !own {
				below.Done++
			}
			if below.Done <= maxJoinHops {
				s.Scratch.Soon = append(s.Scratch.Soon, below)
			}
		case (t.InRetryDelay() || s.Stalled.Has(t.ID)) && NeedsPerson(s, r.E, t) == "" && !s.MustInterrupt(r.E, t):
			continueTask(s, r, t)
		}
		if t, _ = s.Tasks.Get(t.ID); i.Kind == ItemContinueStalled && t != nil && r.E.ForwardOnly() && s.Since(command.NamedApplications) {
			dispatch.MoveRemoteRetry(s, r.E, t)
		}
	})
	if flow.Leave(s, r); !done {
		i.Serial = next
		s.Push(i)
	}
	return !done
}

// continueTask runs a parked or delayed attempt now, with its idempotency key.
func continueTask(s *state.State, r *state.Run, t *state.Task) {
	if r.E.ForwardOnly() && r.E.IsCall(t) {
		resetFailure(s, t)
	}
	switch {
	case IsParkedRepeat(r.E, t):
		t = s.Tasks.Mut(t)
		t.Reason = ""
		startUnlessDone(s, r, t)
	case t.IsParkedCall():
		resumeParkedCall(s, r, t)
	case t.Place == state.PlaceDelayed:
		EndDelay(s, t)
	}
}

// StalledBelow yields the stalled attempts of an open execution and of those that it waits for, nearest first, each with
// its depth. It reads at most limit rows.
func StalledBelow(s *state.State, root types.ExecID, limit int) iter.Seq2[*state.Task, int] {
	return func(yield func(*state.Task, int) bool) {
		depths := map[types.ExecID]int{root: 0}
		for queue := []types.ExecID{root}; len(queue) > 0 && s.Stalled.Len() > 0; queue = queue[1:] {
			e, ok := s.Find(queue[0])
			if !ok || e.Status.Terminal() {
				continue
			}
			for id := range s.Stalled.From(types.TaskID{Exec: e.ID}) {
				if limit--; id.Exec != e.ID || limit < 0 {
					break
				}
				if t, ok := s.FindTask(id); ok && !yield(t, depths[e.ID]) {
					return
				}
			}
			for id := range s.Waits.From(types.TaskID{Exec: e.ID}) {
				if limit--; id.Exec != e.ID || limit < 0 {
					break
				}
				child := s.TaskAt(e, id.Serial).Child
				if _, seen := depths[child]; !seen && !child.IsZero() {
					depths[child], queue = depths[e.ID]+1, append(queue, child)
				}
			}
		}
	}
}
