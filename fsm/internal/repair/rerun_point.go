package repair

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// RerunPoint returns the call from which a rerun of the finished execution e repeats all undone and unfinished work, and
// keeps the earlier calls. It returns nil if there is no such call. Other rules may still reject that rerun.
func RerunPoint(s *state.State, e *state.Execution) *state.Task {
	if e.Function == nil || s.IsMethod(e) || e.EarlierRoundsUndone() {
		return nil
	}
	undone, rej := flow.FindUndoTasks(s, e)
	if rej != nil {
		return nil
	}
	calls := rerunnableCalls(s, e)
	if len(calls) == 0 {
		return nil
	}
	first := firstCallToRepeat(s, e, calls, undone)
	repeatsUndoneWork := func(t *state.Task) bool {
		if isAnsweredChild(s, e, t) { // A rerun from its call would resume it in addition to its fallback.
			return false
		}
		return len(undone) == 0 || undoneWorkKept(s, e, newCallRerun(s, e, t, false), undone) == ""
	}
	if t := s.NewestAttemptOf(e, calls[first].ID); repeatsUndoneWork(t) {
		return t
	}
	for i := first - 1; i >= 0; i-- { // A rerun keeps concurrent calls, so it must start before all of them.
		if t := s.NewestAttemptOf(e, calls[i].ID); t.Entry != 0 && t.Entry <= calls[first].After {
			if repeatsUndoneWork(t) {
				return t
			}
			break
		}
	}
	return nil
}

// rerunnableCalls returns the steps, children and waits among the oldest state.MaxPlanRows calls of a function.
func rerunnableCalls(s *state.State, e *state.Execution) (calls []effects.Call) {
	rows := 0
	for c := range flow.HistoryOf(s, e).Ascend(0) {
		if rows++; c.ID == 0 || rows > state.MaxPlanRows {
			break
		}
		if !c.Compensation && !c.Kind.Immediate() && c.Kind != def.CallCompensation && c.Kind != def.CallCancellation {
			calls = append(calls, c)
		}
	}
	s.Scratch.PlanRows += rows
	return calls
}

// firstCallToRepeat returns the index of the oldest call that was undone, has failed the function, or was interrupted.
// Without such a call, it returns 0.
func firstCallToRepeat(s *state.State, e *state.Execution, calls []effects.Call, compensations []*state.Task) int {
	declared, registered := map[uint32]bool{}, false
	for _, t := range compensations {
		if source := compensationSource(s, e, s.CallOf(t).Call.Undoes); source.ID != 0 && source.Kind.HasEffect() {
			declared[source.ID] = true
		} else {
			registered = true // It may have undone any effect.
		}
	}
	for i, c := range calls {
		t := s.NewestAttemptOf(e, c.ID)
		if declared[c.ID] || registered && c.Kind.HasEffect() || e.Function.FailedBy(t) || c.Kind.HasEffect() && isUnfinishedCall(s, t, 0) {
			return i
		}
	}
	for i, c := range calls {
		if isUnfinishedCall(s, s.NewestAttemptOf(e, c.ID), 0) {
			return i
		}
	}
	return 0
}

// RerunCommandLine returns the CLI command that reruns a function from the call of t.
func RerunCommandLine(t *state.Task) string {
	return command.Join("pawl execution rerun ", t.ID.Exec.String(), " --from ", state.ShellWord(t.Ref))
}

// UndoneWork describes the completed compensations of a function, or returns "".
func UndoneWork(s *state.State, e *state.Execution) string {
	if e.Function == nil {
		return ""
	}
	compensations, _ := flow.FindUndoTasks(s, e) // The description is optional.
	var declared, registered effects.Names
	for _, t := range compensations {
		c := &s.CallOf(t).Call
		switch source := compensationSource(s, e, c.Undoes); {
		case !t.Status.Successful():
		case source.ID != 0 && source.Kind.HasEffect():
			declared.Add(source.Name, 1)
		default:
			registered.Add(cmp.Or(c.Name, t.Ref), 1)
		}
	}
	switch undone, ran := declared.String(), registered.String(); {
	case undone != "" && ran != "":
		return command.Join("the undone calls are ", undone, ", and the function has also compensated with ", ran)
	case undone != "":
		return command.Join("the undone calls are ", undone)
	case ran != "":
		return command.Join("the function has compensated with ", ran)
	}
	return ""
}
