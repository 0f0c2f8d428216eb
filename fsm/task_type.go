package fsm

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// defaultsDependOnTheTask is the State version from which the validation and the comparison of task types do not
// assume the defaults of JSON workflows.
const defaultsDependOnTheTask = Version13

// PutTaskType registers or replaces a task type. From DocumentsHaveRevisions on, Result.Version is its revision.
type PutTaskType struct {
	Source []byte
	Change Change
}

func (c *PutTaskType) feature() *Feature {
	switch t, _ := def.ParseTaskType(c.Source); {
	case t == nil:
	case t.Park:
		return featureRepairs
	case t.ProgressTimeout != 0:
		return featureCheckpoints
	}
	return featurePolicies.when(c.Change != Change{})
}

func (c *PutTaskType) document() []byte { return c.Source }

func (c *PutTaskType) fields(f *store.Codec) {
	f.Bytes(1, &c.Source)
	changeField(f, 2, &c.Change)
}

func (c *PutTaskType) validate() *Rejection { return first(checkSource(c.Source), c.Change.validate()) }

func (s *State) doPutTaskType(c *PutTaskType) (Result, *Rejection) {
	parsed, problems := def.ParseTaskType(c.Source)
	if parsed != nil && !s.since(defaultsDependOnTheTask) && len(parsed.DefaultConflicts) > 0 {
		parsed, problems = nil, parsed.DefaultConflicts
	}
	if parsed != nil && !s.since(Version2) && len(parsed.Newer) > 0 {
		parsed, problems = nil, parsed.Newer
	}
	if parsed != nil && s.since(Checkpoints) && parsed.ProgressTimeout < 0 {
		parsed, problems = nil, []def.Problem{{Path: "progressTimeoutSeconds", Message: "must be an integer of at least 0"}}
	}
	if parsed != nil && s.since(callsCanBeParked) && parsed.InvalidPark {
		parsed, problems = nil, []def.Problem{{Path: "park", Message: "must be true or false"}}
	}
	if parsed == nil {
		return Result{}, Invalid(problems)
	}
	ignored, rej := s.checkChange(DocumentTaskType, parsed.Name, &c.Change)
	if rej != nil {
		return Result{}, rej
	}
	old, exists := s.taskTypes.Get(parsed.Name)
	same := exists && s.since(Version2) && s.same(def.ShapeTaskType, old.parsed.Source, parsed.Source) // version 1 registered it again
	if same && s.since(defaultsDependOnTheTask) {
		same = len(def.ShapeTaskType.Changes(old.parsed.Source, parsed.Source)) == 0
	}
	if same || ignored {
		return s.unchangedResult(DocumentTaskType, parsed.Name, same), nil
	}
	before, firstRecorded := s.typeVariants(parsed.Name), exists && !s.hasRevisions(parsed.Name)
	revision := s.addRevision(DocumentTaskType, parsed.Name, parsed.Source, &c.Change)
	if exists {
		t := s.taskTypes.Mut(old)
		t.parsed, t.updated = parsed, s.now
	} else {
		s.taskTypes.Insert(&taskType{name: parsed.Name, parsed: parsed, created: s.now, updated: s.now})
	}
	s.wakeLimit(typeLimit(parsed.Name))
	s.retimeOpenTasks(parsed.Name, before, firstRecorded)
	s.emit(Event{Kind: TaskTypePut, Ref: parsed.Name})
	return Result{Version: revision}, nil
}

// DeleteTaskType removes a task type; its tasks continue with the defaults.
type DeleteTaskType struct {
	Name   string
	Change Change
}

func (c *DeleteTaskType) feature() *Feature { return featurePolicies.when(c.Change != Change{}) }

func (c *DeleteTaskType) fields(f *store.Codec) {
	store.Str(f, 1, &c.Name)
	changeField(f, 2, &c.Change)
}

func (c *DeleteTaskType) validate() *Rejection {
	return first(checkName("name", c.Name, true), c.Change.validate())
}

func (s *State) doDeleteTaskType(c *DeleteTaskType) (Result, *Rejection) {
	t, ok := s.taskTypes.Get(c.Name)
	if !ok {
		return Result{}, notFound("task type ", quote(c.Name), " not found").
			inConductor("No such task definition: ", c.Name)
	}
	if _, rej := s.checkChange(DocumentTaskType, c.Name, &c.Change); rej != nil {
		return Result{}, rej
	}
	before, firstRecorded := s.typeVariants(c.Name), !s.hasRevisions(c.Name)
	revision := s.addRevision(DocumentTaskType, c.Name, nil, &c.Change)
	s.taskTypes.Remove(t)
	s.wakeLimit(typeLimit(c.Name))
	s.retimeOpenTasks(c.Name, before, firstRecorded)
	s.emit(Event{Kind: TaskTypeDeleted, Ref: c.Name})
	return Result{Version: revision}, nil
}
