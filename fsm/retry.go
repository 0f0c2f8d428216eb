package fsm

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// maxRetryScan bounds the failures that a retry looks through for one to try again. An
// execution with more of them is taken to have one.
const maxRetryScan = 1 << 14

// RetryExecution gives the failed and canceled steps of an execution that has ended a
// further attempt each.
type RetryExecution struct {
	Exec ExecID
	// ResumeSubworkflows goes on inside children that failed instead of starting new ones.
	ResumeSubworkflows bool
	// Calls and Steps select failed calls of a function by reference name and by name, even if it has caught their errors.
	Calls, Steps []string
	Build        string // the build to move to; empty keeps the current one
	Confirmation
}

func (c *RetryExecution) feature() *Feature {
	return featureRepairs.when(c.usesPlan() || c.Build != "" || c.selectsCalls())
}

func (c *RetryExecution) reopens() (ids, load []ExecID) { return []ExecID{c.Exec}, []ExecID{c.Exec} }

func (c *RetryExecution) fields(f *store.Codec) {
	execID(f, 1, &c.Exec)
	f.Flag(2, &c.ResumeSubworkflows)
	c.confirmationFields(f)
	store.Each(f, 108, &c.Calls, store.Str)
	store.Each(f, 109, &c.Steps, store.Str)
	store.Str(f, 170, &c.Build)
}

func (c *RetryExecution) validate() *Rejection {
	return first(checkExec("execution", c.Exec), c.checkDigest(), checkOptionalBuild(c.Build),
		checkSelection("calls", c.Calls, maxSelectedCalls), checkSelection("steps", c.Steps, maxSelectedSteps))
}

// doRetryExecution gives what did not succeed a further attempt.
func (s *State) doRetryExecution(c *RetryExecution) (Result, *Rejection) {
	return s.applyCommand(c)
}

// noRetryableTasks is the message of Conductor's API for NothingToRetry.
const noRetryableTasks = "There are no retryable tasks! Use restart if you want to attempt entire workflow execution again."

func checkRetriable(s *State, c *change) *Rejection {
	e := c.e
	switch {
	case !e.status.Terminal():
		return reject(Conflict, "cannot retry execution ", e.id.String(), ": it is still ", e.status.String(),
			"; to end the delay of a waiting retry, use `pawl execution retry-now`").
			inConductor("Workflow is still running.  status=", e.status.String())
	case e.status == Completed && c.body.(*RetryExecution).selectsCalls():
		return reject(NothingToRetry, "cannot retry calls of execution ", e.id.String(), ": it is COMPLETED, so its result is final; start a new execution for the failed work")
	case e.status == Completed && e.lastRetried != 0 && s.since(Repairs): // The retry of its parent or child may have resumed it.
		return reject(NothingToRetry, "execution ", e.id.String(), " was already repaired and has completed; no further action is needed").inConductor(noRetryableTasks)
	case s.empty(e):
		return reject(Conflict, "cannot retry execution ", e.id.String(), ": it ended before its first task; restart it instead").
			inConductor("Workflow has not started yet")
	}
	left := maxRetryScan
	if !s.retriable(e, &left) {
		return reject(NothingToRetry, "execution ", e.id.String(), " has no failed or canceled task to retry; restart it to run it again from the beginning").
			inConductor(noRetryableTasks)
	}
	return nil
}

func selectFailedChild(s *State, c *change) (rej *Rejection) {
	if c.body.(*RetryExecution).ResumeSubworkflows {
		c.e, rej = s.deepestFailed(c.e)
	}
	return rej
}

// refuseUnsafeRetry always runs both checks, because the second one spends work budget even if the first one rejects.
func refuseUnsafeRetry(s *State, c *change) *Rejection {
	left := maxRetryScan
	return first(s.refuseUndoneFunction(c.e, false), s.refuseByChildren(c.e, &left, anyFailed))
}

func beginRetry(s *State, c *change) {
	c.e = s.revive(c.e, reviveRetry, phaseMark)
	c.e.revival.marks = c.retry.marks
	s.emit(Event{Kind: ExecutionRetried, Exec: c.e.id, Status: Running})
}

func anyFailed(*task) bool { return true }

// scanFailed finds the first record that did not succeed and may be tried again.
// Beyond the bound of the scan it answers that there is one, without it.
func (s *State) scanFailed(e *execution, left *int, wanted func(t *task) bool) (*task, bool) {
	if t, ok := s.tasks.Get(TaskID{Exec: e.id, Serial: e.failedTask}); ok && s.mayTry(e, t) && wanted(t) {
		return t, true
	}
	for id := range s.bad.From(TaskID{Exec: e.id}) {
		if id.Exec != e.id {
			return nil, false
		}
		if *left--; *left < 0 {
			return nil, true
		}
		if t, _ := s.tasks.Get(id); s.mayTry(e, t) && wanted(t) {
			return t, true
		}
	}
	return nil, false
}

// deepestFailed goes down from an execution through the children whose end was its
// failure, as far as there is something to try again in them.
func (s *State) deepestFailed(e *execution) (*execution, *Rejection) {
	left := maxRetryScan
	for range MaxDepth {
		t, _ := s.scanFailed(e, &left, func(t *task) bool {
			c, ok := s.find(t.child)
			return ok && e.function == nil && c.parent == t.id && s.nodeOf(e, t.node).Kind == def.SubWorkflow &&
				!s.mustBeReplaced(c) && s.retriable(c, &left)
		})
		if t == nil {
			return e, nil
		}
		c, _ := s.find(t.child)
		if c.sweep != sweepNone {
			return nil, busy(c)
		}
		e = c
	}
	return e, nil
}

// retriable says whether a retry of an execution has something to do.
func (s *State) retriable(e *execution, left *int) bool {
	if !e.status.Terminal() || e.status == Completed || e.compensated() {
		return false
	}
	_, found := s.scanFailed(e, left, anyFailed)
	return found || e.status == TimedOut
}

// mayTry says whether a retry tries a record again.
func (s *State) mayTry(e *execution, t *task) bool { return failedYet(t) || s.tolerated(e, t) }

// tolerated says whether the flow has gone on from the failure of a permissive step, which
// still fails the execution in the end. Of what a jump has left behind nothing comes.
func (s *State) tolerated(e *execution, t *task) bool {
	return s.since(Version2) && e.function == nil && // version 1 let such failures stand
		t.passedOn && !t.retried && t.status.Terminal() && !t.status.Successful() && t.id.Serial >= e.jumped
}

// reconsider lets a tolerated failure be tried again. What waited for it does so anew; loops
// around it that are over are not asked again whether they go on.
func (s *State) reconsider(e *execution, t *task) {
	var over []uint32
	for l := t; l.loop != 0; {
		if l = s.taskAt(e, l.loop); !l.open() || l.loops.verdict == verdictOver {
			over = append(over, l.id.Serial)
		}
	}
	s.tasks.Mut(t).settled = false
	s.unsettle(e, t)
	for _, serial := range over {
		if l := s.taskAt(e, serial); l.open() {
			s.tasks.Mut(l).loops.verdict = verdictOver
		}
	}
}

// reconsidered says whether a record is a tolerated failure that is to be tried again.
func reconsidered(t *task) bool {
	return t.passedOn && !t.settled && !t.retried && t.status.Terminal() && !t.status.Successful()
}

// askAgain lets the loops around a record that is taken back, or runs again, ask anew whether
// they go on.
func (s *State) askAgain(e *execution, t *task) {
	for t.loop != 0 {
		if t = s.taskAt(e, t.loop); t.loops.verdict == verdictOver {
			t = s.tasks.Mut(t)
			t.loops.verdict = verdictNone
		}
	}
}
