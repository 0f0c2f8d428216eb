package deploy

import (
	"bytes"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// SetStepDefaults stores the options that a step's code declares as its task type. It never replaces an operator's
// revision.
func SetStepDefaults(s *state.State, c *command.SetStepDefaults) (command.Result, *command.Rejection) {
	if !s.Since(command.StepDefaults) {
		return command.Result{}, command.FeatureStepDefaults.Unavailable()
	}
	if changes, overridden := PlanStepDefaults(s, c); !changes {
		return command.Result{Repeated: len(overridden) == 0, Ignored: len(overridden) > 0}, nil
	}
	change := command.Change{Default: true, Reason: "declared in the step's code"}
	if len(c.Source) == 0 {
		change.Reason = "removed from the step's code"
		return dispatch.DeleteTaskType(s, &command.DeleteTaskType{Name: c.Name, Change: change})
	}
	res, rej := dispatch.PutTaskType(s, &command.PutTaskType{Source: c.Source, Change: change})
	if rej == nil {
		n, r := s.NewestRevision(state.DocumentTaskType, c.Name)
		r.InCode, r.Domain = true, c.Domain
		s.Revisions.Put(state.RevisionKey{Kind: state.DocumentTaskType, Name: c.Name, Number: uint64(n)}, r)
	}
	return res, rej
}

// PlanStepDefaults implements View.PlanStepDefaults.
func PlanStepDefaults(s *state.State, c *command.SetStepDefaults) (changes bool, overridden []string) {
	_, r := s.CurrentRevision(state.DocumentTaskType, c.Name)
	current := r.Source.Given()
	if r.InCode || len(current) == 0 {
		takesOver := c.Domain == "" && r.Domain != ""
		return takesOver || !bytes.Equal(current, c.Source) && !SkipsStepDefaults(s, c), nil
	}
	for field, declared := range expr.Members(state.RawData(c.Source).Bytes()) {
		if value, _ := expr.Get(current, field); field != "name" && !bytes.Equal(value, declared) {
			overridden = append(overridden, field)
		}
	}
	return false, overridden
}
