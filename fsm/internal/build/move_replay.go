package build

import (
	"math"

	"github.com/pawlhq/pawl/fsm/advice"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// Only a drain checks that the new code makes the recorded calls. After any other move, a function that is not strict
// ignores the record of a renamed step, and runs the step again under its new name.

// RecordedEffects reports whether a function has called a step or a child. It also returns the completed ones that the
// target build no longer declares, among the newest state.MaxRetryScan calls. target may be empty.
func RecordedEffects(s *state.State, e *state.Execution, target string) (found bool, undeclared []string) {
	x := codeCheck{s: s, e: e, target: target, sources: buildsIn(s, e, ApplicationOf(target))}
	checked, rows := map[state.CodeName]bool{}, 0
	for id, f := range s.Fragments.Before(types.TaskID{Exec: e.ID, Serial: math.MaxUint32}) {
		if id.Exec != e.ID {
			break
		}
		if rows++; rows > state.MaxRetryScan {
			found = true
			break
		}
		c := &f.Call
		if !c.Kind.HasEffect() || c.Unstarted {
			continue
		}
		found = true
		t, name := s.NewestAttempt(e, f), state.CodeName{Name: c.Name, Step: c.Kind == def.CallStep}
		if target == "" || command.IsApplicationName(target) || checked[name] || t.Status != types.TaskStatusCompleted || s.IsInlineStep(e, t) {
			continue
		}
		checked[name] = true
		if name.Step && x.step("", c.Name, c.Options().Domain, t.Local || callerServes(s, e, t)) != nil ||
			c.Kind == def.CallChild && x.compensation(&state.RecordedCompensation{Call: state.CompensationCall{Name: c.Name, Child: true}}) != nil {
			undeclared = append(undeclared, c.Name)
		}
	}
	s.Scratch.PlanRows += rows
	return found, undeclared
}

// UncheckedMoveCaveat returns the text to append to any advice to move e with --build. It may be empty.
func UncheckedMoveCaveat(s *state.State, e *state.Execution) advice.Text {
	if e.Function == nil || e.Function.Strict || e.Function.Entries == 0 || e.Compensating() || !s.Since(command.RepairAdviceIsChecked) {
		return advice.Text{}
	}
	check := advice.Join("first replay the execution with the new code")
	if own := OfExecution(s, e); own != "" && !e.Status.Terminal() && !s.IsMethod(e) {
		check = advice.Join(state.AdviseOnBuild("drain", own), " is safer, because it replays the execution on the current build first")
	}
	return advice.Join(" (--build does not check the replay, so a renamed or replaced step can repeat an effect; ", check, ")")
}
