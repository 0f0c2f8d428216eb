package fsm

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// A checkpoint is stored on the newest attempt of a step. It moves to each attempt that keeps the step's idempotency
// key, so a retry resumes the work and a rerun repeats it.

// Checkpoints is the State version from which tasks have checkpoints and progress timeouts.
const Checkpoints = Version15

// MaxCheckpoint limits the bytes of a checkpoint.
const MaxCheckpoint = 64 << 10

// CheckpointTask stores the progress of a leased task, and restarts its progress timeout. It does not renew the lease.
type CheckpointTask struct {
	Task  TaskID
	Lease Lease
	// Number orders the commands of one lease, from 1. A command is ignored unless its number is the highest so far.
	Number uint64
	// Value is a JSON object. If it is empty, the task keeps its checkpoint.
	Value []byte
}

func (c *CheckpointTask) tasks() taskRefs       { return taskRefs{id: c.Task} }
func (c *CheckpointTask) masks() MaskedFields   { return MaskedFields{Lease: c.Lease, Output: &c.Value} }
func (c *CheckpointTask) payloads() payloadRefs { return payloadRefs{first: &c.Value, large: "value"} }

func (c *CheckpointTask) fields(f *store.Codec) {
	taskID(f, 1, &c.Task)
	store.Num(f, 2, &c.Lease)
	store.Num(f, 3, &c.Number)
	f.Bytes(4, &c.Value)
}

func (c *CheckpointTask) validate() *Rejection {
	switch {
	case c.Number == 0:
		return badField("number", "must be at least 1")
	case len(c.Value) > MaxCheckpoint:
		return tooLarge("value", len(c.Value), MaxCheckpoint)
	}
	return first(checkTask("task", c.Task), checkLease(c.Lease), checkObject("value", c.Value))
}

func (s *State) doCheckpointTask(c *CheckpointTask) (Result, *Rejection) {
	if !s.since(Checkpoints) {
		return Result{}, featureCheckpoints.Unavailable()
	}
	t, done, rej := s.workerFenced(c.Task, c.Lease)
	switch {
	case rej != nil:
		return Result{}, rej
	case done:
		return Result{}, stale(s.execOf(t), t, c.Lease)
	case s.execOf(t).isFunctionTask(t):
		return Result{}, reject(Conflict, "task ", t.id.String(), " is a function; only its steps can have checkpoints")
	}
	p := t.progress()
	if c.Number <= p.number {
		return Result{Exec: t.id.Exec, Task: t.id, Repeated: true}, nil
	}
	if p.number, p.reported = c.Number, s.now; len(c.Value) > 0 {
		p.checkpoint = raw(c.Value)
	}
	s.spend(len(c.Value) / payloadUnit)
	s.noteRunning(t)
	s.tasks.Mut(t).setProgress(p)
	return Result{Exec: t.id.Exec, Task: t.id}, nil
}

// progress holds the data that workers have reported about an unfinished task. It is never changed in place.
type progress struct {
	checkpoint Data
	reported   Millis // the time of the newest CheckpointTask
	number     uint64 // the highest CheckpointTask.Number of the newest lease
	// leased is the start of the newest lease. It is 0 if the task type had no progress timeout at that time.
	leased Millis
	// stallError describes the stall that last requeued this attempt.
	stallError Data
}

func (p *progress) fields(f *store.Codec) {
	data(f, 1, &p.checkpoint)
	store.Signed(f, 2, &p.reported)
	store.Num(f, 3, &p.number)
	store.Signed(f, 4, &p.leased)
	data(f, 5, &p.stallError)
}

func (t *task) progressFields(f *store.Codec) {
	if t.rare == nil && f.Has(140) {
		t.rare = &rareState{}
	}
	if t.rare != nil {
		store.Optional(f, 140, &t.rare.progress, (*progress).fields)
	}
}

func (t *task) hasProgress() bool { return t.rare != nil && t.rare.progress != nil }

func (t *task) progress() progress {
	if !t.hasProgress() {
		return progress{}
	}
	return *t.rare.progress
}

// setProgress replaces the progress of a task that the caller may change. It does not allocate for a task without any.
func (t *task) setProgress(p progress) {
	switch {
	case p.reported != 0 || p.leased != 0 || p.stallError.kind != dataNone:
		stored := p
		t.changeRare(func(r *rareState) { r.progress = &stored })
	case t.hasProgress():
		t.changeRare(func(r *rareState) { r.progress = nil })
	}
}

// inherited returns the part of the progress that the next attempt receives.
func (p progress) inherited() progress {
	return progress{checkpoint: p.checkpoint, reported: p.reported}
}

// takeCheckpoint moves a checkpoint to the next attempt. The caller must be allowed to change both tasks.
func (t *task) takeCheckpoint(old *task) {
	t.setProgress(old.progress().inherited())
	old.setProgress(progress{})
}

// restartProgress resets the checkpoint numbers and the progress timeout for a new lease. Functions and built-in
// workers cannot report progress, so they have no such timeout.
func (s *State) restartProgress(e *execution, t *task, tt *def.TaskType) {
	p := t.progress()
	p.number, p.leased = 0, 0
	if tt.ProgressTimeout > 0 && s.since(Checkpoints) && !ownWorker(t.worker) && !e.isFunctionTask(t) {
		p.leased = s.now
	}
	t.setProgress(p)
}

// progressDeadline returns the time by which a leased task must report progress, or 0 if it has no limit.
func (t *task) progressDeadline(tt *def.TaskType) Millis {
	if tt.ProgressTimeout <= 0 || t.progress().leased == 0 {
		return 0
	}
	p := t.progress()
	return addSeconds(max(p.leased, p.reported), tt.ProgressTimeout)
}
