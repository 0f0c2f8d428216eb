package dispatch

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// PutTaskType creates or replaces a task type, and returns its revision. The change also applies to open tasks.
func PutTaskType(s *state.State, c *command.PutTaskType) (command.Result, *command.Rejection) {
	parsed, problems := def.ParseTaskType(c.Source)
	if parsed != nil && !s.Since(defaultsDependOnTheTask) && len(parsed.DefaultConflicts) > 0 {
		parsed, problems = nil, parsed.DefaultConflicts
	}
	if parsed != nil && !s.Since(command.Version2) && len(parsed.Newer) > 0 {
		parsed, problems = nil, parsed.Newer
	}
	if parsed != nil && s.Since(command.Checkpoints) && parsed.ProgressTimeout < 0 {
		parsed, problems = nil, []def.Problem{{Path: "progressTimeoutSeconds", Message: "must be an integer of at least 0"}}
	}
	if parsed != nil && s.Since(state.CallsCanBeParked) && parsed.InvalidPark {
		parsed, problems = nil, []def.Problem{{Path: "park", Message: "must be true or false"}}
	}
	if parsed == nil {
		return command.Result{}, command.Invalid(problems)
	}
	ignored, rej := checkChange(s, state.DocumentTaskType, parsed.Name, &c.Change)
	if rej != nil {
		return command.Result{}, rej
	}
	old, exists := s.TaskTypes.Get(parsed.Name)
	same := exists && s.Since(command.Version2) && s.SameDocument(def.ShapeTaskType, old.Parsed.Source, parsed.Source) // version 1 registered it again
	if same && s.Since(defaultsDependOnTheTask) {
		same = len(def.ShapeTaskType.Changes(old.Parsed.Source, parsed.Source)) == 0
	}
	if same || ignored {
		return unchangedResult(s, state.DocumentTaskType, parsed.Name, same), nil
	}
	before, firstRecorded := registry.TypeVariantsOf(s, parsed.Name), exists && !registry.TaskTypeHasRevisions(s, parsed.Name)
	revision := addRevision(s, state.DocumentTaskType, parsed.Name, parsed.Source, &c.Change)
	if exists {
		t := s.TaskTypes.Mut(old)
		t.Parsed, t.Updated = parsed, s.Now
	} else {
		s.TaskTypes.Insert(&state.TaskType{Name: parsed.Name, Parsed: parsed, Created: s.Now, Updated: s.Now})
	}
	wakeLimit(s, TypeLimit(parsed.Name))
	registry.RetimeOpenTasks(s, parsed.Name, before, firstRecorded)
	s.Emit(command.Event{Kind: command.TaskTypePut, Ref: parsed.Name})
	return command.Result{Version: revision}, nil
}

// DeleteTaskType deletes a task type. Its limits and timeouts no longer apply to open tasks.
func DeleteTaskType(s *state.State, c *command.DeleteTaskType) (command.Result, *command.Rejection) {
	t, ok := s.TaskTypes.Get(c.Name)
	if !ok {
		return command.Result{}, state.NotFound("task type ", command.Quote(c.Name), " not found").
			InConductor("No such task definition: ", c.Name)
	}
	if _, rej := checkChange(s, state.DocumentTaskType, c.Name, &c.Change); rej != nil {
		return command.Result{}, rej
	}
	before, firstRecorded := registry.TypeVariantsOf(s, c.Name), !registry.TaskTypeHasRevisions(s, c.Name)
	revision := addRevision(s, state.DocumentTaskType, c.Name, nil, &c.Change)
	s.TaskTypes.Remove(t)
	wakeLimit(s, TypeLimit(c.Name))
	registry.RetimeOpenTasks(s, c.Name, before, firstRecorded)
	s.Emit(command.Event{Kind: command.TaskTypeDeleted, Ref: c.Name})
	return command.Result{Version: revision}, nil
}

// retime applies the current settings of its type to an open task. It returns the task, whose timer the caller arms.
func retime(s *state.State, t *state.Task) *state.Task {
	e := s.ExecOf(t)
	n := s.NodeOf(e, t.Node)
	switch {
	case n.Embedded != nil || e.Over(t) || t.Job != state.JobNone:
	case t.Place == state.PlaceLeased:
		registry.ExtendResponseTimeout(s, t, build.TypeOfTask(s, t, n))
	case t.InRetryDelay():
		shortenRetryDelay(s, e, t, build.TypeOfTask(s, t, n))
	}
	t, _ = s.Tasks.Get(t.ID)
	return t
}

// defaultsDependOnTheTask is the State version from which the validation and the comparison of task types do not
// assume the defaults of JSON workflows.
const defaultsDependOnTheTask = command.Version13
