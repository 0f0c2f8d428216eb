package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/store"
)

// interruptedCompensationsStayClosed is the State version from which a child that runs again does not reopen a
// compensation that a termination has interrupted. A repair may be running another one; see resolveByChild.
const interruptedCompensationsStayClosed = Version17

// CompensateExecution runs the compensations of a finished execution that have failed or did not run. A failed one
// keeps its idempotency key. The execution then ends with its earlier status, and starts no failure workflow.
// Result.Version is the number of these compensations.
type CompensateExecution struct {
	Exec ExecID
	// Build, if set, moves the execution to that build first.
	Build string
	// DiscardEarlierRounds deletes the compensations of a function's earlier rounds instead of running them.
	DiscardEarlierRounds bool
	// Undo lists exceptions to DiscardEarlierRounds, by RemainingCompensation.Number.
	Undo []uint32
}

func (c *CompensateExecution) feature() *Feature {
	if c.Build != "" || c.DiscardEarlierRounds {
		return featureRepairs
	}
	return featureCompensate
}

func (c *CompensateExecution) reopens() (ids, load []ExecID) {
	return []ExecID{c.Exec}, []ExecID{c.Exec}
}

func (c *CompensateExecution) fields(f *store.Codec) {
	execID(f, 1, &c.Exec)
	store.Str(f, 170, &c.Build)
	f.Flag(171, &c.DiscardEarlierRounds)
	store.Each(f, 172, &c.Undo, store.Num)
}

func (c *CompensateExecution) validate() *Rejection {
	switch {
	case len(c.Undo) > 0 && !c.DiscardEarlierRounds:
		return badField("undo", "needs discardEarlierRounds, because all compensations run without it")
	case len(c.Undo) > MaxListedCompensations || slices.Contains(c.Undo, 0):
		return badField("undo", join("must have at most ", itoa(MaxListedCompensations), " numbers, each above 0"))
	}
	return first(checkExec("execution", c.Exec), checkOptionalBuild(c.Build))
}

func (s *State) doCompensateExecution(c *CompensateExecution) (Result, *Rejection) {
	if f := selectedFeature(c); !s.since(f.Since) {
		return Result{}, f.Unavailable()
	}
	return s.applyCommand(c)
}

func checkCompensationsLeft(s *State, c *change) *Rejection {
	e, n := c.e, c.e.failedCompensations()
	if x := e.function; n == 0 && x != nil && !x.protocol2 && x.entries > 0 && e.status == Terminated && s.since(RerunResults) {
		return reject(Conflict, "cannot compensate execution ", e.id.String(), ": it has no failed or remaining compensation on record. ",
			"Its SDK kept compensations in the worker, so a termination may have skipped some; see docs/upgrades.md")
	}
	if n == 0 {
		return reject(Conflict, "cannot compensate execution ", e.id.String(), ": it is ", e.status.String(),
			" and has no failed or remaining compensation")
	}
	c.result.Version = int32(n)
	return nil
}

// beginRepair returns a finished execution to its sequence of compensations.
func (s *State) beginRepair(e *execution) {
	x, before := e.saga, *e
	before.detach()
	x.status, x.reason, x.output, x.fixed, x.asked = e.status, e.reason, withoutFailureList(e.output), true, true
	x.repairing, x.repeats = true, uint32(s.countRows(e, failedRange()))
	e = s.revive(e, reviveRetry, phaseOpen)
	e.failedTask, e.function = before.failedTask, before.function // the outcome does not change
	s.link(e, func(l *links) { l.failureError = before.linked().failureError })
	s.emit(Event{Kind: ExecutionCompensating, Exec: e.id, Status: Running, Reason: x.reason})
}

// rerunCompensation turns a rerun from a failed compensation into a CompensateExecution, so that the compensations
// that have succeeded do not run twice. With other input, the compensation is new work and gets a new key.
func (s *State) rerunCompensation(c *RerunExecution, t *task) *Rejection {
	if len(c.WorkflowInput) > 0 || c.Correlation != "" {
		return badField("task", "is a compensation, so the rerun can change only task_input")
	}
	e := s.executions.Mut(s.execOf(t))
	s.adoptFailures(e)
	t, _ = s.latestOf(e, t.ref)
	number, failed := s.failedRowOf(e, t)
	if !failed {
		return reject(Conflict, "cannot rerun from task ", c.Task.String(), ": this compensation has succeeded, or a later task has repeated it")
	}
	if len(c.TaskInput) > 0 {
		row, _ := s.takeRow(e, oneRow(number))
		changed := *row.attempt
		if string(row.input.bytes()) != string(c.TaskInput) {
			changed.key = s.rerunKey(e, t, raw(c.TaskInput))
		}
		row.input, row.failure, row.attempt = raw(c.TaskInput), "", &changed
		e.bulky = e.bulky || row.size() > largePayload
		s.putRow(e, number, row.recordedCompensation)
	}
	s.beginRepair(e)
	return nil
}

// failedRowOf returns the number of the failed compensation whose last attempt is t, if it has not run again.
func (s *State) failedRowOf(e *execution, t *task) (number uint32, ok bool) {
	number = t.rareState().compensation
	return number, number > runningRow && s.compensations.Has(e.rowKey(number))
}

// resolveByChild deletes a failed compensation whose sub-workflow an operator has retried successfully.
func (s *State) resolveByChild(e *execution, t *task, child *execution) {
	number, failed := s.failedRowOf(e, t)
	if !failed || child.status != Completed {
		return
	}
	e = s.executions.Mut(s.changing(e))
	if s.countRows(e, rowRange{number, highestRow}) < int(e.saga.repeats) {
		e.saga.repeats--
	}
	s.takeRow(e, oneRow(number))
	if s.countUnresolved(e); e.status.Terminal() {
		e.output = withoutFailureList(e.output)
		s.reportFailures(e)
	}
}
