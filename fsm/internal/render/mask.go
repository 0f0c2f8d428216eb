package render

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// Masked returns a payload of an execution as readers see it.
func Masked(s *state.State, e *state.Execution, payload []byte) state.MaskedJSON {
	return state.MaskedBy(payload, s.MaskedFields(e))
}

// exportedOutput returns the output of a task for another execution, such as a failure workflow.
func exportedOutput(s *state.State, e *state.Execution, t *state.Task) state.Data {
	if e.Method == nil || t.Ref != def.EntityRef {
		return s.FullOutput(t)
	}
	return state.RawData(state.MaskedBy(t.Output.Bytes(), s.MaskedFields(e)))
}

// masksSurviveVersions is the State version from which KeepMaskedFields applies.
const masksSurviveVersions = command.Version18

// maxEarlierMasks limits the names that repeated upgrades and restarts can add to an execution.
const maxEarlierMasks = 10_000

// KeepMaskedFields keeps stored values hidden when an execution moves to a version that does not mask them.
func KeepMaskedFields(s *state.State, c *state.Change) *command.Rejection {
	if !s.Since(masksSurviveVersions) || slices.Equal(s.MaskedFieldsOfPlan(c.NewPlan(s)), s.MaskedFieldsOfPlan(s.PlanOf(c.E))) {
		return nil
	}
	names := slices.Compact(slices.Sorted(slices.Values(s.MaskedFields(c.E))))
	if len(names) > maxEarlierMasks {
		return command.Reject(command.Exhausted, "cannot ", c.Phrase(), " execution ", c.E.ID.String(), ": its versions have more than ", command.Itoa(maxEarlierMasks), " masked fields")
	}
	if len(names) > 0 {
		s.Link(c.E, func(l *state.Links) { l.Masks = &state.EarlierMasks{Names: names} })
	}
	return nil
}

// KeepMasksOfStart is KeepMaskedFields for a change that cannot be rejected. Above the limit, only the masks of the new
// version and those that were already kept apply.
func KeepMasksOfStart(s *state.State, c *state.Change) { _ = KeepMaskedFields(s, c) }
