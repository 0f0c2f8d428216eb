package fsm

import (
	"iter"
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// A task stalls when its code cannot continue: a function fails without deciding its outcome, or a worker reports
// that its code does not fit a function or one of its calls. The open attempt then has a row in the stalled table
// until it makes progress. Only the first failures create new attempts. Later ones requeue the open attempt, so a
// stall can last indefinitely without growing State.

// Stalls is the State version from which stalls are recorded, and FailTask may have CodeMismatch.
const Stalls = Version13

// codeErrorsAreDetailed is the State version from which every stall keeps its error, and the expired lease of a
// function or a step names its worker.
const codeErrorsAreDetailed = Version15

// maxStallError limits the error of a stall, which every read of the execution returns.
const maxStallError = 64 << 10

// After a code mismatch, the first retries are quick, because another worker may have the right code. A call gets
// fewer of them, because its body may have run.
const (
	quickFunctionRetries        = 10
	quickCallRetries            = 3
	quickRetryDelay      Millis = 50
)

// minStallBackoff keeps a task type without a retry delay from retrying a stall in a busy loop.
const minStallBackoff Millis = 1000

func stalledFields(f *store.Codec, id *TaskID, definition *string) {
	taskID(f, 1, id)
	store.Str(f, 2, definition)
}

// stalls returns the number of times that a task has stalled since its last progress.
func (t *task) stalls() uint32 {
	if t.rare == nil {
		return 0
	}
	return t.rare.stalls
}

// failAttempt applies a worker's failure report.
func (s *State) failAttempt(t *task, p report, mismatch bool) (Result, *Rejection) {
	e := s.execOf(t)
	switch {
	case !s.since(Stalls):
	case mismatch && e.function == nil: // only a function waits for a deployment
		p.status = TaskStatusFailedTerminal
	case mismatch:
		return s.stall(e, t, p, true)
	case !e.isFunctionTask(t):
		s.clearStall(t)
	case p.status == TaskStatusFailed:
		return s.stall(e, t, p, false)
	case !s.mayRejectInput(e, t):
		return Result{}, needsFunctionWorker(s.planOf(e).Name)
	}
	return s.report(s.taskAt(e, t.id.Serial), p)
}

// stall ends or requeues a leased attempt whose code cannot continue.
func (s *State) stall(e *execution, t *task, p report, mismatch bool) (Result, *Rejection) {
	if e.stopping() && e.isFunctionTask(t) && t.stalls() >= quickFunctionRetries {
		mismatch = false // no worker fits, so the stop continues without the code
	}
	requeue := s.outlastsRetries(e, t)
	if mismatch {
		requeue = t.stalls() > 0 || t.rareState().spared.earlier >= maxSpared || s.lacksClosure(e, t, p)
	}
	if requeue {
		s.requeueStalled(e, t, p, mismatch)
		return Result{Exec: e.id, Task: t.id}, nil
	}
	t = s.tasks.Mut(t)
	t.changeRare(func(r *rareState) {
		if r.stalls++; mismatch {
			r.spared.role = isSpared
		}
	})
	p.status, p.neutral = TaskStatusFailed, p.neutral || mismatch
	return s.report(t, p)
}

// outlastsRetries reports whether t is the last attempt of a function that has no explicit retryCount. Such an
// attempt is requeued instead of failing.
func (s *State) outlastsRetries(e *execution, t *task) bool {
	if !s.since(Stalls) || !e.isFunctionTask(t) || e.stopping() {
		return false
	}
	n := s.nodeOf(e, t.node)
	tt := s.typeOf(n)
	return n.Retries < 0 && !tt.SetsRetryCount && !s.hasAttemptLeft(e, t, n, tt)
}

// requeueStalled delays an open attempt, and restarts its attempt timeout and its poll timeout.
func (s *State) requeueStalled(e *execution, t *task, p report, mismatch bool) {
	t = s.tasks.Mut(t)
	s.leavePlace(t)
	delay := s.stallDelay(e, t, mismatch)
	if s.lacksClosure(e, t, p) {
		delay = closureRetryDelay(t)
		t.postponeReservations()
		s.endReservations(t) // the step has not run, so it has no cost
	}
	t.changeRare(func(r *rareState) { r.stalls++ })
	t.status, t.reason = TaskStatusScheduled, cut(p.reason)
	if s.since(codeErrorsAreDetailed) {
		t.setStallError(raw(slices.Clone(errorOf(raw(p.output)))))
	}
	t.scheduled, t.updated, t.start = s.now, s.now, 0
	t.place, t.ready, t.callback = placeDelayed, s.now+delay, int64(delay/1000)
	s.enterPlace(t)
	s.stalled.Put(t.id, s.planOf(e).Name)
	s.emitTask(TaskProgressed, t)
	s.interruptReleased(t)
}

func (s *State) stallDelay(e *execution, t *task, mismatch bool) Millis {
	tt, quick := def.DefaultFunction, uint32(quickCallRetries)
	if e.isFunctionTask(t) {
		tt, quick = s.typeOf(s.nodeOf(e, t.node)), quickFunctionRetries
	}
	jitter := stallJitter(t)
	failures := t.retry - e.retryBase(t)
	if mismatch {
		if t.stalls() < quick {
			return quickRetryDelay + jitter
		}
		failures = t.stalls() - quick
	}
	return max(minStallBackoff, addSeconds(0, def.RetryDelay(tt, failures))) + jitter
}

// stallJitter keeps tasks that stall together from always returning to the same workers, which take turns.
func stallJitter(t *task) Millis {
	return drawJitter(TaskID{Exec: t.id.Exec, Serial: t.id.Serial + t.polls}, int32(quickRetryDelay))
}

// inheritStall passes a stall to the next attempt. A call that timed out, or that an operator failed, is no longer stalled.
func (s *State) inheritStall(e *execution, t, old *task) {
	if old.stalls() == 0 || e.isCall(old) && (old.status != TaskStatusFailed || old.unfenced) {
		return
	}
	t.changeRare(func(r *rareState) { r.stalls = old.stalls() })
	s.stalled.Put(t.id, s.planOf(e).Name)
}

// noteProgress ends the stall of a function that makes a call, suspends or ends. It returns the function's task.
// The caller may change e.
func (s *State) noteProgress(e *execution, fn *task, c *AdvanceFunction) *task {
	if fn.stalls() == 0 || c.Partial || len(c.Calls) == 0 && c.Then == ThenRun {
		return fn
	}
	// A new call raises retryBase above the spared attempts, which must not be subtracted a second time.
	e.function.retryBase = e.retryBase(fn)
	fn = s.tasks.Mut(fn)
	fn.changeRare(func(r *rareState) { r.spared = sparing{} })
	s.clearStall(fn)
	return fn
}

// noteRunning stops listing a stalled call once a worker has accepted it. The call keeps its backoff, because it
// may still stall on its result.
func (s *State) noteRunning(t *task) {
	if t.stalls() > 0 && s.execOf(t).isCall(t) {
		s.unlistStall(t)
	}
}

func (s *State) clearStall(t *task) {
	if t.stalls() > 0 {
		s.unlistStall(t)
		t = s.tasks.Mut(t)
		t.changeRare(func(r *rareState) { r.stalls = 0 })
		t.setStallError(Data{})
	}
}

func (s *State) unlistStall(t *task) {
	if t.stalls() > 0 {
		s.unlistParkedCall(t)
		s.stalled.Drop(t.id)
	}
}

// stalledTask returns the oldest stalled attempt of an execution.
func (s *State) stalledTask(e *execution) (*task, bool) {
	if e.function == nil || e.status.Terminal() {
		return nil, false
	}
	for id := range s.stalled.From(TaskID{Exec: e.id}) {
		if id.Exec != e.id {
			break
		}
		if !s.hides(e, id.Serial) {
			return s.tasks.Get(id)
		}
	}
	return nil, false
}

// errorOf returns the error object in the output of a failure. It returns {} if the object is missing or too large.
func errorOf(output Data) []byte {
	if v, ok := expr.Get(output.bytes(), "error"); ok && expr.KindOf(v) == expr.Map && len(v) <= maxStallError {
		return v
	}
	return []byte(emptyObject)
}

func (t *task) setStallError(d Data) {
	p := t.progress()
	p.stallError = d
	t.setProgress(p)
}

// stallError returns the error object that belongs to the stall reason of an execution, or nil.
func (s *State) stallError(e *execution) []byte {
	t, ok := s.stalledTask(e)
	if !ok {
		return nil
	}
	object := t.progress().stallError.given()
	if failed, ok := s.tasks.Get(TaskID{Exec: e.id, Serial: t.retriedOf}); ok && object == nil && failed.reason == t.reason {
		object = errorOf(failed.output)
	}
	if string(object) == emptyObject {
		return nil
	}
	return object
}

// Stalled yields each stalled execution with the name of its definition. It includes an execution that has just
// ended until the server has canceled its tasks.
//
//go:noinline
func (v View) Stalled() iter.Seq2[ExecID, string] {
	return func(yield func(ExecID, string) bool) {
		var last ExecID
		for id, definition := range stateOf(v).stalled.All() {
			if id.Exec != last && !yield(id.Exec, definition) {
				return
			}
			last = id.Exec
		}
	}
}

func (s *State) verifyStalls() error {
	for id := range s.stalled.All() {
		if t, ok := s.tasks.Get(id); !ok || !t.open() || t.stalls() == 0 {
			return broken(id.String(), ": is listed as stalled, but is not an open attempt that has stalled")
		}
	}
	return s.verifyParkedCalls()
}
