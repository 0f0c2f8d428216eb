package flow

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// An execution with compensations does not end when it fails, times out or is canceled. It stores that outcome and
// stops its flow. Once the work in its tree has ended (compensation_barrier.go), it runs the recorded compensations one
// at a time, newest first, and then ends with the stored outcome. compensation_table.go records them.

// DeferEnd reports whether the execution must compensate before it ends, and starts that.
func DeferEnd(s *state.State, r *state.Run, status types.Status, reason string, how state.Ending) bool {
	e := r.E
	if !s.HasCompensations(e) && !e.Compensating() && (status == types.Completed || !Drains(s, e) && !dispatch.KeepsPermit(s, e)) {
		return false
	}
	RecordCompensations(s, r)
	switch {
	case how.Immediate, how.Compensated:
		return false
	case e.Compensating(): // the first outcome counts
		return true
	case e.ParkedTask != 0, e.OpenAll == 0 && e.Sweep == state.SweepNone && s.PendingCompensations(e) == 0 && !dispatch.AtBarrier(s, e):
		return false
	}
	if status == types.Completed {
		if _, reason = OutputOf(s, e, how); reason == "" {
			return false
		}
		status, how = types.Failed, state.Ending{Output: &state.Data{}, Fixed: true}
	}
	if s.HasCompensations(e) {
		e.MutSaga()
	}
	x := e.MutBarrier()
	x.Status, x.Reason, x.Fixed, x.Asked, x.Canceled = status, command.Truncate(reason), how.Fixed, how.Asked, how.Canceled
	if how.Output != nil {
		x.Output = *how.Output
	} else if r.P.Output == nil { // the last task will be a compensation
		x.Output, _ = OutputOf(s, e, how)
	}
	dispatch.DisarmExecution(s, e)
	s.Questions.Drop(types.TaskID{Exec: e.ID})
	r.Stop = true
	s.Emit(command.Event{Kind: command.ExecutionCompensating, Exec: e.ID, Status: e.Status, Reason: x.Reason})
	s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemCancel, Exec: e.ID, Done: 1})
	return true
}

// StopStep cancels an open step of a compensating execution, or asks its child to stop.
func StopStep(s *state.State, r *state.Run, t *state.Task) {
	if !t.Open() || r.E.IsCompensation(t) || t.Place == state.PlaceLeased && t.Job == state.JobNone || CancelChild(s, t, r.E.CancelReason()) {
		return
	}
	if c, ok := s.Find(t.Child); ok && c.Parent == t.ID && c.Status == types.Completed { // its result is still on the agenda
		s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemReport, Exec: c.ID})
		return
	}
	if !awaitsJoined(s, r.E, t) {
		InterruptTask(s, r, t)
	}
}

// compensate replaces the flow in a run of a compensating execution.
func compensate(s *state.State, r *state.Run) {
	r.Joins, r.Loops = r.Joins[:0], r.Loops[:0]
	r.Batch, r.Fin = r.E.OnlyCompensations(r.Batch), r.E.OnlyCompensations(r.Fin)
	r.As, r.Given, r.Stop = nil, 0, false
	if e := r.E; e.Status == types.Paused && e.Sweep == state.SweepNone && !e.Faulted && e.OpenAll == 0 && !e.Compensated() && s.PendingCompensations(e) == 0 && !dispatch.AtBarrier(s, e) {
		endCompensated(s, r) // it has nothing to schedule, so it need not wait for a resume
	}
	for MayRun(s, r.E) {
		switch {
		case r.Idle() && (r.E.OpenAll > 0 || HasHeldRun(s, r.E)):
			return
		case s.Scratch.Steps <= 0:
			r.E.Advancing = true
			s.Push(state.Item{Kind: state.ItemAdvance, Exec: r.E.ID})
		case len(r.Batch) > 0:
			executeBatch(s, r)
		case len(r.Fin) > 0:
			each(s, r, &r.Fin, func(r *state.Run, t *state.Task) { finishCompensation(s, r, t) })
		case waitAtBarrier(s, r.E):
			return
		case !startCompensation(s, r):
			endCompensated(s, r)
		}
	}
}

func endCompensated(s *state.State, r *state.Run) {
	x := *r.E.Saga
	End(s, r, x.Status, x.Reason, state.Ending{Output: &x.Output, Fixed: x.Fixed, Asked: x.Asked, Compensated: true})
}

// startCompensation schedules the newest recorded compensation, and reports whether there was one.
func startCompensation(s *state.State, r *state.Run) bool {
	c, ok := takeCompensation(s, r.E)
	if !ok {
		return false
	}
	if skipDuplicate(s, r.E, c) {
		return true
	}
	if !r.E.Compensated() {
		r.E.Saga.First = r.E.NextSerial
	}
	if c.Attempt != nil {
		r.As = &state.Attempt{Key: c.Attempt.Key}
		if failed, ok := s.Tasks.Get(types.TaskID{Exec: r.E.ID, Serial: c.Attempt.Serial}); ok && failed.HasProgress() && dispatch.IdempotencyKey(s, failed) == c.Attempt.Key {
			r.As.Progress = failed.Progress()
		}
	}
	if c.CacheName != "" { // a later step must not use the result of undone work
		forgetOutput(s, state.CacheKey{Name: c.CacheName, Key: c.CacheKey})
	}
	if c.Call.Name != "" {
		startFunctionCompensation(s, r, c)
		return true
	}
	f := compensationFragment(s, r.E, c.Step)
	n := &f.Compiled.Nodes[0]
	t := NewTask(s, r, state.NodeRef{Fragment: f.ID.Serial}, n, 0, 0)
	t.Ref = compensationRef(s, r, c.Ref)
	failure := c.Failure
	if failure == "" {
		failure = setCompensationInput(s, r, t, n, c.Input)
	}
	if failure != "" {
		t = InsertTask(s, r, t)
		CountOpenTask(s, r, t, 1)
		failNew(s, r, t, failure)
		return true
	}
	r.Given = t.ID.Serial
	addTask(s, r, t, n)
	return true
}

// maxSharedFragments bounds the fragments that are compared with the step of a new compensation.
const maxSharedFragments = 16

// compensationFragment returns the fragment of a compensation's step. The compensations of a loop or a dynamic fork
// share one, which belongs to the first of their tasks.
func compensationFragment(s *state.State, e *state.Execution, step state.Data) *state.Fragment {
	next, left := types.TaskID{Exec: e.ID, Serial: e.NextSerial}, maxSharedFragments
	for id, f := range s.Fragments.Before(next) {
		if left--; id.Exec != e.ID || id.Serial < e.Saga.First || left < 0 {
			break
		}
		if f.Compensation.Sum == step.Sum && string(f.Compensation.Raw) == string(step.Raw) {
			return f
		}
	}
	s.Spend(1 + step.Size()/state.CompileUnit)
	f := &state.Fragment{ID: next, Compensation: step, Compiled: def.CompensationPlan(step.Raw)}
	if f.Compiled == nil {
		panic("fsm: a recorded compensation does not compile")
	}
	return s.Fragments.Insert(f)
}

// compensationRef returns an unused reference name for the compensation of a step.
func compensationRef(s *state.State, r *state.Run, step string) string {
	for ref := command.Join(step, state.CompensationSuffix); ; ref = command.Join(ref, "_", command.Itoa(int64(r.E.NextSeq-1))) {
		if _, defined := r.P.ByRef[ref]; !defined && !s.Latest.Has(state.LatestKey{Exec: r.E.ID, Ref: ref}) {
			return ref
		}
	}
}

// setCompensationInput gives a new task its recorded input, with the defaults of its task type. It returns the
// reason if the task cannot run.
func setCompensationInput(s *state.State, r *state.Run, t *state.Task, n *def.Node, input state.Data) (failure string) {
	if n.Kind == def.Worker && unregistered(s, n) {
		return command.Join("task type ", command.Quote(n.Name), " is not registered")
	}
	recorded := *n
	var err error
	if recorded.Input, err = expr.ParseTemplateAt("", expr.Verbatim(input.Bytes())); err != nil {
		return ExpressionFailure(err)
	}
	return evaluateInput(s, r, t, &recorded, s.TypeOf(n))
}

// finishCompensation handles an attempt of a compensation that has ended. A permanent failure stops no other
// compensation.
func finishCompensation(s *state.State, r *state.Run, t *state.Task) {
	s.Spend(1)
	if RetryIfAllowed(s, r, t) {
		return
	}
	t = s.Tasks.Mut(t)
	t.PassedOn, t.Settled = true, true
	if !t.Status.Successful() {
		r.E.Saga.Failed++
		s.Emit(taskEvent(s, command.CompensationFailed, t))
	}
	if s.Since(command.FailedCompensationsAreKept) && !s.Compensations.Has(r.E.CompensationKey(state.RunningCompensation)) { // it started before the upgrade
		AdoptFailedCompensations(s, r.E)
	}
	finishRunningRow(s, r.E, t)
	CountFailedCompensations(s, r.E)
}

// CloseSaga finishes the saga state of an execution that ends, and adds the failed compensations to its output.
func CloseSaga(s *state.State, e *state.Execution) {
	if x := e.Saga; e.Compensating() {
		x.Status, x.Reason, x.Output, x.Repeats = 0, "", state.Data{}, 0
		x.Fixed, x.Asked, x.Canceled, x.Repairing = false, false, false, false
		x.Selective, x.Selected = false, nil
		if x.Failed > 0 && !s.Since(command.FailedCompensationsAreKept) {
			listFailedTasks(s, e)
		}
		if t, ok := LastTask(s, e); ok {
			finishRunningRow(s, e, t)
		}
	}
	ReportFailedCompensations(s, e)
}

// skipDuplicate moves the running row to the failed ones without starting it, if it is a state.PossibleDuplicate.
func skipDuplicate(s *state.State, e *state.Execution, c state.RecordedCompensation) bool {
	if c.Orphan != state.PossibleDuplicate || e.Saga.Repairing {
		return false
	}
	s.Spend(1)
	TakeCompensationRow(s, e, SingleCompensationRange(state.RunningCompensation))
	addFailedRow(s, e, c)
	CountFailedCompensations(s, e)
	s.Emit(command.Event{Kind: command.CompensationsLeft, Exec: e.ID, Status: e.Status, Retry: 1})
	return true
}
