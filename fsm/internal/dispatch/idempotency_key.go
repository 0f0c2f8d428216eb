package dispatch

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// tasksHaveKeys is the State version from which leases carry an idempotency key.
const tasksHaveKeys = command.Version10

// IdempotencyKey returns the key of a task's step.
func IdempotencyKey(s *state.State, t *state.Task) command.TaskKey {
	if !s.Since(tasksHaveKeys) {
		return command.TaskKey{}
	}
	if t.DerivesKey {
		return command.TaskKey{First: t.ID, Work: stepWork(s, t)}
	}
	for t.RetriedOf != 0 && t.RareState().Key == (state.KeyOrigin{}) { // a retry from before tasksHaveKeys
		before, ok := s.Tasks.Get(types.TaskID{Exec: t.ID.Exec, Serial: t.RetriedOf})
		if !ok {
			break
		}
		t = before
	}
	origin := t.RareState().Key
	key := command.TaskKey{First: t.ID, Suffix: origin.Suffix, Work: origin.Work}
	if origin.First != 0 {
		key.First.Serial = origin.First
	}
	return key
}

// AssignIdempotencyKey assigns a key to the first attempt of a step. Before KeysSurviveRestores, the key is the task's
// id. It has a suffix if the original cluster, or another restore of the same backup, may use that id for a different
// step.
func AssignIdempotencyKey(s *state.State, e *state.Execution, t *state.Task) {
	if t.DerivesKey = s.Since(command.KeysSurviveRestores); t.DerivesKey {
		if round := e.Lineage().Round; round != 0 && !e.IsCall(t) { // a call's signature contains the round
			t.Rare = &state.RareState{Key: state.KeyOrigin{Round: round}}
		}
		return
	}
	if seededAt, _, ok := s.Seeds.Max(); ok && state.IDCounter(t.ID.Exec) < seededAt {
		SetIdempotencyKey(s, t, uniqueKey(s, t.ID))
	}
}

// RerunKey returns the new key of the step that a rerun starts from.
func RerunKey(s *state.State, e *state.Execution, t *state.Task, input state.Data) command.TaskKey {
	if !s.Since(command.KeysSurviveRestores) {
		return uniqueKey(s, t.ID)
	}
	return command.TaskKey{First: t.ID, Work: DeriveWorkID(e.Work(), workOfRerun, IdempotencyKey(s, t).String(), uint64(e.Lineage().Round), input.Sum)}
}

// uniqueKey returns a key that differs from all earlier keys of a task id.
func uniqueKey(s *state.State, id types.TaskID) command.TaskKey {
	return command.TaskKey{First: id, Suffix: s.Index + s.CurrentOffsets().Counter}
}

// SetIdempotencyKey stores the key of a task that is not in a table yet.
func SetIdempotencyKey(s *state.State, t *state.Task, key command.TaskKey) {
	t.DerivesKey = false
	origin := state.KeyOrigin{Suffix: key.Suffix, Work: key.Work}
	if key.First != t.ID {
		origin.First = key.First.Serial
	}
	if rare := t.RareState(); s.Since(tasksHaveKeys) && rare.Key != origin {
		rare.Key = origin
		t.Rare = &rare
	}
}
