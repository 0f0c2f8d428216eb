package state

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Progress holds the data that workers have reported about an unfinished task. It is never changed in place.
type Progress struct {
	Checkpoint Data
	Reported   types.Millis // the time of the newest command.CheckpointTask
	Number     uint64       // the highest command.CheckpointTask.Number of the newest lease
	// Leased is the start of the newest lease. It is 0 if the task type had no progress timeout at that time.
	Leased types.Millis
	// StallError describes the stall that last requeued this attempt.
	StallError Data
	// Stack is a shared payload with the stack trace that was removed from StallError, or from the output of a retried
	// attempt. State.FullStallError and State.FullOutput insert it again.
	Stack Data
}

func (p *Progress) fields(f *store.Codec) {
	DataField(f, 1, &p.Checkpoint)
	store.Signed(f, 2, &p.Reported)
	store.Num(f, 3, &p.Number)
	store.Signed(f, 4, &p.Leased)
	DataField(f, 5, &p.StallError)
	DataField(f, 6, &p.Stack)
}

func (t *Task) progressFields(f *store.Codec) {
	if t.Rare == nil && f.Has(140) {
		t.Rare = &RareState{}
	}
	if t.Rare != nil {
		store.Optional(f, 140, &t.Rare.progress, (*Progress).fields)
	}
}

// HasProgress reports whether the task stores a Progress.
func (t *Task) HasProgress() bool { return t.Rare != nil && t.Rare.progress != nil }

// Progress returns the task's progress, or the zero value.
func (t *Task) Progress() Progress {
	if !t.HasProgress() {
		return Progress{}
	}
	return *t.Rare.progress
}

// SetProgress replaces the progress of a task that the caller may change. It does not allocate for a task without any.
func (t *Task) SetProgress(p Progress) {
	switch {
	case p.Reported != 0 || p.Leased != 0 || p.StallError.Kind != DataNone || p.Stack.Kind != DataNone:
		stored := p
		t.ChangeRare(func(r *RareState) { r.progress = &stored })
	case t.HasProgress():
		t.ChangeRare(func(r *RareState) { r.progress = nil })
	}
}

// Inherited returns the part of the progress that the next attempt receives.
func (p Progress) Inherited() Progress {
	return Progress{Checkpoint: p.Checkpoint, Reported: p.Reported}
}

// TakeCheckpoint moves a checkpoint to the next attempt. The caller must be allowed to change both tasks.
func (t *Task) TakeCheckpoint(old *Task) {
	t.SetProgress(old.Progress().Inherited())
	old.SetProgress(Progress{})
}

// CodeErrorsAreDetailed is the State version from which every stall keeps its error, and the expired lease of a
// function or a step names its worker.
const CodeErrorsAreDetailed = command.Version15

// MinStallBackoff keeps a task type without a retry delay from retrying a stall in a busy loop.
const MinStallBackoff types.Millis = 1000

func stalledFields(f *store.Codec, id *types.TaskID, definition *string) {
	command.TaskIDField(f, 1, id)
	store.Str(f, 2, definition)
}

// Stalls returns the number of times that a task has stalled since its last progress.
func (t *Task) Stalls() uint32 {
	if t.Rare == nil {
		return 0
	}
	return t.Rare.Stalls
}

// ClearStall unlists a stalled task, and resets its stall count and stall error.
func (s *State) ClearStall(t *Task) {
	if t.Stalls() > 0 {
		s.UnlistStall(t)
		t = s.Tasks.Mut(t)
		t.ChangeRare(func(r *RareState) { r.Stalls = 0 })
		t.SetStallError(Data{}, Data{})
	}
}

// UnlistStall deletes the rows of a stalled task from Stalled and ParkedCalls. The task keeps its stall count.
func (s *State) UnlistStall(t *Task) {
	if t.Stalls() > 0 {
		s.unlistParkedCall(t)
		s.Stalled.Drop(t.ID)
	}
}

// StalledTask returns the oldest stalled attempt of an execution.
func (s *State) StalledTask(e *Execution) (*Task, bool) {
	if e.Function == nil || e.Status.Terminal() {
		return nil, false
	}
	for id := range s.Stalled.From(types.TaskID{Exec: e.ID}) {
		if id.Exec != e.ID {
			break
		}
		if !s.Hides(e, id.Serial) {
			return s.Tasks.Get(id)
		}
	}
	return nil, false
}

// SetStallError replaces the stall error and the shared stack trace of a task that the caller may change.
func (t *Task) SetStallError(object, stack Data) {
	p := t.Progress()
	p.StallError, p.Stack = object, stack
	t.SetProgress(p)
}

// UnservedPrefix starts the reason of a method call that is stalled because no worker serves its queue.
const UnservedPrefix = "no worker serves the queue "
