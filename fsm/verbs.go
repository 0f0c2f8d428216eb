package fsm

import "github.com/pawlhq/pawl/fsm/store"

// idle finds an execution that a verb may change: nothing on it or above it is being
// swept.
func (s *State) idle(id ExecID) (*execution, *Rejection) {
	e, ok := s.find(id)
	if !ok {
		return nil, noExecution(id)
	}
	for x, depth := e, 0; depth <= MaxDepth; depth++ {
		if x.sweep != sweepNone && !x.revivalQueued() {
			return nil, busy(x)
		}
		if s.asked(x) {
			return nil, reject(Busy, "execution ", x.id.String(), " is waiting for a schema validation; try again shortly").
				inVersion7("execution ", x.id.String(), " waits until a payload is checked against its schema: ask again shortly")
		}
		if x.parent.IsZero() {
			break
		}
		if x, ok = s.find(x.parent.Exec); !ok {
			break
		}
	}
	return e, nil
}

// busy refuses a verb while an execution is being swept.
func busy(e *execution) *Rejection {
	if e.faulted {
		return reject(Busy, "an internal error interrupted the cleanup of execution ", e.id.String(), "; resume it to try again").
			inVersion7("execution ", e.id.String(), " cannot be swept, as the machine caught a fault in it: resume it to try again")
	}
	return reject(Busy, "execution ", e.id.String(), " is still processing a previous operation; try again shortly").
		inVersion7("execution ", e.id.String(), " is being swept: ask again shortly")
}

// PauseExecution stops an execution from making further tasks.
type PauseExecution struct{ Exec ExecID }

func (c *PauseExecution) fields(f *store.Codec) { execID(f, 1, &c.Exec) }

func (c *PauseExecution) validate() *Rejection { return checkExec("execution", c.Exec) }

func (s *State) doPauseExecution(c *PauseExecution) (Result, *Rejection) {
	e, rej := s.idle(c.Exec)
	if rej != nil {
		return Result{}, rej
	}
	switch {
	case e.status == Paused:
		return Result{Exec: e.id, Repeated: true}, nil
	case e.status.Terminal():
		return Result{}, reject(Conflict, "cannot pause execution ", e.id.String(), ": it is ", e.status.String()).
			inConductor("Workflow ", s.named(e), " has ended, status cannot be updated.")
	}
	e = s.executions.Mut(e)
	e.updated = s.now
	s.moveStatus(e, Paused)
	s.emit(Event{Kind: ExecutionPaused, Exec: e.id, Status: Paused})
	return Result{Exec: e.id}, nil
}

// ResumeExecution lets a paused execution go on.
type ResumeExecution struct{ Exec ExecID }

func (c *ResumeExecution) fields(f *store.Codec) { execID(f, 1, &c.Exec) }

func (c *ResumeExecution) validate() *Rejection { return checkExec("execution", c.Exec) }

func (s *State) doResumeExecution(c *ResumeExecution) (Result, *Rejection) {
	e, rej := s.idle(c.Exec)
	if x, ok := s.find(c.Exec); ok && x.faulted {
		e, rej = x, nil // the sweep at fault goes on with the resume
	}
	if rej != nil {
		return Result{}, rej
	}
	if e.status.Terminal() && e.faulted {
		s.redo(s.executions.Mut(e))
		return Result{Exec: e.id}, nil
	}
	if e.status != Paused {
		return Result{}, reject(Conflict, "cannot resume execution ", e.id.String(), ": it is ", e.status.String(), ", not PAUSED").
			inConductor("The workflow ", e.id.String(), " is not PAUSED so cannot resume. Current status is ", e.status.String())
	}
	e = s.executions.Mut(e)
	s.moveStatus(e, Running)
	e.lastRetried, e.reason = s.now, ""
	s.armExecution(e)
	s.emit(Event{Kind: ExecutionResumed, Exec: e.id, Status: Running})
	s.takeUp(e)
	s.redo(e)
	s.checkAgain()
	s.admitResumed(e)
	switch {
	case e.revivalPending():
	case e.unfilled:
		s.sweep(e, &revival{mode: reviveUpgrade, phase: phaseFill})
	case !e.advancing: // else its item stands in the agenda
		s.goOn(e)
	}
	return Result{Exec: e.id}, nil
}

// takeUp arms the timers whose limits passed while the execution was paused: they fire
// with the next entry that has work to spend. Forks that were cut short go on.
func (s *State) takeUp(e *execution) {
	for {
		rows := s.heldRows(e, heldOverdue, heldExpand, maxHeld)
		if len(rows) == 0 {
			return
		}
		s.spend(len(rows))
		for _, k := range rows {
			s.held.Drop(k)
			if k.list == heldExpand {
				s.push(item{kind: s.unfinished(e, k.serial), exec: e.id, serial: k.serial})
			} else if t, ok := s.tasks.Get(TaskID{Exec: e.id, Serial: k.serial}); ok && t.open() {
				s.arm(s.tasks.Mut(t))
			}
		}
	}
}

// TerminateExecution ends an execution and the children below it.
type TerminateExecution struct {
	Exec   ExecID
	Reason string
	// TriggerFailureWorkflow starts the definition's failure workflow, as a failure would.
	TriggerFailureWorkflow bool
}

func (c *TerminateExecution) fields(f *store.Codec) {
	execID(f, 1, &c.Exec)
	store.Str(f, 2, &c.Reason)
	f.Flag(3, &c.TriggerFailureWorkflow)
}

func (c *TerminateExecution) validate() *Rejection {
	return first(checkExec("execution", c.Exec), checkText("reason", c.Reason))
}

func (s *State) doTerminateExecution(c *TerminateExecution) (Result, *Rejection) {
	e, ok := s.find(c.Exec)
	switch {
	case !ok:
		return Result{}, noExecution(c.Exec)
	case e.status == Completed:
		return Result{}, reject(Conflict, "cannot terminate execution ", e.id.String(), ": it is COMPLETED").
			inConductor("Cannot terminate a COMPLETED workflow.")
	case e.status == Terminated:
		return Result{Exec: e.id, Repeated: true}, nil
	case e.status.Terminal():
		e = s.executions.Mut(s.settleFailure(e))
		s.moveStatus(e, Terminated)
		e.reason, e.updated = cut(c.Reason), s.now
		s.emitEnd(e)
		return Result{Exec: e.id}, nil
	}
	r := s.enter(e)
	s.end(r, Terminated, c.Reason, ending{asked: !c.TriggerFailureWorkflow, immediate: true})
	s.leave(r)
	return Result{Exec: c.Exec}, nil
}

// maxSignalWalk bounds the records that a signal looks at below an execution.
const maxSignalWalk = 1000

// Signal ends the first open WAIT of an execution, or of its running children. A function receives it by
// its name in Ref, and keeps it if no call waits for that name. A WAIT with keepSignals also keeps a signal that
// names it. Result.Task is zero if the signal was kept.
type Signal struct {
	Exec   ExecID
	Ref    string     // only a WAIT of this reference name; empty: any
	Status TaskStatus // 0 or Completed, Failed, FailedTerminal
	Output []byte
	Reason string
	// Key deduplicates the signals with one Ref. A duplicate is not delivered, and sets Result.Ignored.
	Key string
}

func (c *Signal) isRoutine() bool       { return c.Reason == "" }
func (c *Signal) payloads() payloadRefs { return payloadRefs{first: &c.Output} }
func (*Signal) acceptsTrace()           {}

func (s *State) describeSignal(c *Signal) operation {
	if c.isRoutine() {
		return operation{}
	}
	t, _ := s.signaled(c)
	return operation{verb: "signal", exec: c.Exec, task: t, reason: &c.Reason}
}

func (c *Signal) fields(f *store.Codec) {
	execID(f, 1, &c.Exec)
	store.Str(f, 2, &c.Ref)
	store.Num(f, 3, &c.Status)
	f.Bytes(4, &c.Output)
	store.Str(f, 5, &c.Reason)
	store.Str(f, 70, &c.Key)
}

func (c *Signal) validate() *Rejection {
	switch c.Status {
	case 0, TaskStatusCompleted, TaskStatusFailed, TaskStatusFailedTerminal:
	default:
		return badField("status", "must be COMPLETED, FAILED or FAILED_WITH_TERMINAL_ERROR")
	}
	return first(checkExec("execution", c.Exec), checkName("ref", c.Ref, false), checkName("key", c.Key, false),
		checkObject("output", c.Output), checkText("reason", c.Reason))
}

func (s *State) doSignal(c *Signal) (Result, *Rejection) {
	if c.Key != "" && !s.since(Interaction) {
		return Result{}, featureInteraction.Unavailable()
	}
	if res, duplicate := s.repeatSignal(c); duplicate {
		return res, nil
	}
	return s.acceptSignal(c, true)
}

// routeSignal delivers or keeps a signal. proven means that the command carries the result of the schema check.
func (s *State) routeSignal(c *Signal, proven bool) (Result, *Rejection) {
	if e, rej := s.signalReceiver(c.Exec); rej == nil && e.function != nil && !e.status.Terminal() {
		return s.signalFunction(e, c)
	}
	t, rej := s.signaled(c)
	if rej != nil && rej.Code == NothingWaits {
		return s.keepEarlySignal(c, rej)
	} else if rej != nil {
		return Result{}, rej
	}
	p := report{status: c.ends(), output: c.Output, unfenced: true, reason: c.Reason}
	if proven {
		if rej := s.judge(t, &p); rej != nil {
			return Result{}, rej
		}
	} else if s.questions.Has(t.id) { // an earlier signal is being validated
		return Result{}, busy(s.execOf(t))
	} else if s.askOutput(t, &p, false) {
		return Result{Exec: t.id.Exec, Task: t.id}, nil
	}
	s.emit(Event{Kind: SignalReceived, Exec: t.id.Exec, Serial: t.id.Serial, Ref: visibleRef(s, t)})
	return s.report(t, p)
}

// ends is the status that a signal gives.
func (c *Signal) ends() TaskStatus {
	if c.Status == 0 {
		return TaskStatusCompleted
	}
	return c.Status
}

// signaled finds the record that a signal is for.
func (s *State) signaled(c *Signal) (*task, *Rejection) {
	e, rej := s.signalReceiver(c.Exec)
	if rej != nil {
		return nil, rej
	}
	if e.status.Terminal() {
		return nil, reject(Conflict, "execution ", e.id.String(), " has ended and does not accept signals").
			inConductor("Workflow ", e.id.String(), " has ended and takes no signal.")
	}
	left := maxSignalWalk
	t, ok := s.findWait(e, func(x *execution, t *task) bool {
		return x.function == nil && !x.stopped(t) && (c.Ref == "" || t.ref == c.Ref || visibleRef(s, t) == c.Ref)
	}, &left, new([]ExecID))
	if !ok {
		t, ok = s.keepingWait(e, c.Ref)
	}
	if !ok {
		return nil, reject(NothingWaits, "execution ", c.Exec.String(), " has no WAIT task that is waiting for this signal; ",
			"if the signal can arrive early, set pawl.keepSignals in the WAIT step and name that step in the signal").
			inConductor("Found no blocked task in workflow ", c.Exec.String(), " to signal")
	}
	return t, nil
}

// findWait finds the first open record that waits for a signal and fits, in an execution or
// else in its running children, depth first. It looks at so many records as are left, and lists
// in below which children it has looked into.
func (s *State) findWait(e *execution, fits func(e *execution, t *task) bool, left *int, below *[]ExecID) (*task, bool) {
	var children []ExecID
	for id := range s.waits.From(TaskID{Exec: e.id}) {
		if id.Exec != e.id || *left <= 0 {
			break
		}
		*left--
		t, _ := s.tasks.Get(id)
		if !t.child.IsZero() {
			children = append(children, t.child)
		} else if fits(e, t) {
			return t, true
		}
	}
	for _, id := range children {
		c, ok := s.find(id)
		if !ok || c.status.Terminal() || c.depth > MaxDepth {
			continue
		}
		*below = append(*below, id)
		if t, found := s.findWait(c, fits, left, below); found {
			return t, true
		}
	}
	return nil, false
}
