package deploy

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// maxStepRecords bounds the memory of the records. Further steps get no advice.
const maxStepRecords = 50_000

// DeclareSteps stores the facts of a worker's steps.
func DeclareSteps(s *state.State, c *command.DeclareSteps) (command.Result, *command.Rejection) {
	s.Spend(len(c.Steps) / state.TasksReadPerUnit)
	res := command.Result{Repeated: !ChangesSteps(s, c)}
	for _, x := range c.Steps {
		switch k := (state.StepKey{Step: x.Name, Declarer: c.Declarer}); {
		case !changesStep(s, c.Declarer, x):
		case x.Compensation == "" && !x.AlsoRemote:
			s.StepRecords.Drop(k)
		default:
			s.StepRecords.Put(k, state.StepRecord{Compensation: x.Compensation, AlsoRemote: x.AlsoRemote})
		}
	}
	return res, nil
}

// ChangesSteps reports whether DeclareSteps would change State.
func ChangesSteps(s *state.State, c *command.DeclareSteps) bool {
	return slices.ContainsFunc(c.Steps, func(x command.StepFacts) bool { return changesStep(s, c.Declarer, x) })
}

func changesStep(s *state.State, declarer string, x command.StepFacts) bool {
	if declarer != "" && !s.BuildCode.Has(declarer) && !s.IsNamedApplication(declarer) {
		return false
	}
	r, known := s.StepRecords.Get(state.StepKey{Step: x.Name, Declarer: declarer})
	return (r.Compensation != x.Compensation || r.AlsoRemote != x.AlsoRemote) && (known || s.StepRecords.Len() < maxStepRecords)
}

// dropStepRecords runs when a named application is deleted.
func dropStepRecords(s *state.State, declarer string) {
	s.Spend(s.StepRecords.Len() / state.TasksReadPerUnit)
	var keys []state.StepKey
	for k := range s.StepRecords.All() {
		if k.Declarer == declarer {
			keys = append(keys, k)
		}
	}
	for _, k := range keys {
		s.StepRecords.Drop(k)
	}
}
