package fsm

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// RerunExecution runs an execution that has ended again, from one of its tasks or from
// one of an execution below it; without a task, from its first step. What came after
// the task goes.
type RerunExecution struct {
	Exec          ExecID
	Task          TaskID
	TaskInput     []byte // JSON object: the task's input; empty keeps what it had
	WorkflowInput []byte // JSON object: the execution's input; empty keeps what it had
	Correlation   string // empty keeps what it had
	// AsResult makes TaskInput the result of a function's call, which then does not run again.
	AsResult bool
}

func (c *RerunExecution) tasks() taskRefs { return taskRefs{id: c.Task} }

func (c *RerunExecution) describe(*State) operation {
	if c.AsResult {
		return operation{verb: "rerun-with-result", exec: c.Exec}
	}
	return operation{verb: "rerun", exec: c.Exec}
}

func (c *RerunExecution) payloads() payloadRefs {
	return payloadRefs{first: &c.TaskInput, second: &c.WorkflowInput}
}

func (c *RerunExecution) reopens() (ids, load []ExecID) {
	if ids = []ExecID{c.Exec}; c.Task.IsZero() {
		return ids, ids
	}
	return ids, []ExecID{c.Task.Exec, c.Exec}
}

func (c *RerunExecution) fields(f *store.Codec) {
	execID(f, 1, &c.Exec)
	taskID(f, 2, &c.Task)
	f.Bytes(3, &c.TaskInput)
	f.Bytes(4, &c.WorkflowInput)
	store.Str(f, 5, &c.Correlation)
	f.Flag(80, &c.AsResult)
}

func (c *RerunExecution) validate() *Rejection {
	if rej := c.validateResult(); rej != nil {
		return rej
	}
	if !c.Task.IsZero() {
		if rej := checkTask("task", c.Task); rej != nil {
			return rej
		}
	} else if len(c.TaskInput) > 0 {
		return badField("task_input", "requires a task id")
	}
	return first(checkExec("execution", c.Exec), checkObject("task_input", c.TaskInput),
		checkObject("workflow_input", c.WorkflowInput), checkName("correlation", c.Correlation, false))
}

// do runs an execution again from a record of it, or of one below it.
func (c *RerunExecution) do(s *State) (Result, *Rejection) {
	e, rej := s.again(c.Exec, "rerun")
	if rej != nil {
		return Result{}, rej
	}
	var t *task
	if !c.Task.IsZero() {
		if t, rej = s.taskBelow(c, e); rej != nil {
			return Result{}, rej
		}
		if _, rej = s.again(c.Task.Exec, "rerun"); rej != nil {
			return Result{}, rej
		}
		if rej = s.refuseResult(c, t); rej != nil {
			return Result{}, rej
		}
		if s.since(failedCompensationsAreKept) && s.isUndoTask(s.execOf(t), t) {
			return s.rerunCompensation(c, t)
		}
	}
	if rej := s.checkNewInput(c); rej != nil {
		return Result{}, rej
	}
	e = s.executions.Mut(e)
	if rej := s.prepareRerun(c, e, t); rej != nil {
		return Result{}, rej
	}
	at := e
	if t != nil {
		at = s.execOf(t)
	}
	if len(c.WorkflowInput) > 0 {
		e.input = raw(c.WorkflowInput)
	}
	if c.Correlation != "" && c.Correlation != e.corr {
		s.unindexExecution(e)
		e.corr = c.Correlation
		s.indexExecution(e)
	}
	if t == nil {
		at = s.repeatFromStart(e)
		at.lastRetried = s.now
		s.armExecution(at)
	} else {
		at = s.beginAt(at, t, c)
	}
	s.noteRepeat(s.executions.Mut(at))
	s.emit(Event{Kind: ExecutionReran, Exec: at.id, Status: Running})
	return Result{Exec: c.Exec}, s.reviveAbove(at, true)
}

// prepareRerun applies the rules for compensations and kept signals. t is nil for a rerun from the beginning.
func (s *State) prepareRerun(c *RerunExecution, e *execution, t *task) *Rejection {
	s.discardSignals(e, "", e.input.bytes(), c.WorkflowInput)
	if t == nil {
		return first(s.refuseMethodRepair(e, "rerun"), s.prepareRestart(e, c.WorkflowInput))
	}
	at := s.execOf(t)
	if at.function != nil {
		if rej := first(s.refuseMethodRepair(at, "rerun"), s.refuseFunctionRerun(t, c)); rej != nil {
			return rej
		}
		if rej := s.refuseByKeptChildren(at, t); rej != nil {
			return rej
		}
		return s.prepareFunctionRerun(at, t, c.AsResult)
	}
	if !t.child.IsZero() {
		s.discardSignals(at, s.signalPrefix(t), childInput(t.input).bytes(), c.TaskInput)
	}
	return refusedByCompensation(at, "rerun from a task")
}

// taskBelow finds a record in an execution or in one that it reports to.
func (s *State) taskBelow(c *RerunExecution, e *execution) (*task, *Rejection) {
	none := reject(Malformed, "task ", c.Task.String(), " not found in execution ", e.id.String(), " or its children").
		inConductor("Task ", c.Task.String(), " not found")
	none.Field = "task"
	t, ok := s.findTask(c.Task)
	if !ok {
		return nil, none
	}
	x := s.execOf(t)
	for depth := 0; x.id != e.id; depth++ {
		p, ok := s.findTask(x.parent)
		if !ok || p.child != x.id || depth > MaxDepth {
			return nil, none
		}
		if x = s.execOf(p); x.function != nil {
			return nil, reject(Conflict, "cannot rerun from task ", c.Task.String(), ": function ", x.id.String(),
				" has used the result of its execution; rerun the function from its call ", quote(p.ref), " instead")
		}
	}
	if s.nodeOf(s.execOf(t), t.node).Gone {
		return nil, reject(Conflict, "cannot rerun from task ", c.Task.String(), ": the execution's current workflow version does not have its step")
	}
	if t.status == TaskStatusSkipped && s.nodeOf(s.execOf(t), t.node).Kind == def.Join {
		return nil, reject(Conflict, "cannot rerun from task ", c.Task.String(), ": it is a skipped join whose fork has not run")
	}
	return t, nil
}

// beginAt hides what follows from a record and lets that be made anew in its place.
func (s *State) beginAt(e *execution, t *task, c *RerunExecution) *execution {
	if e.function != nil {
		return s.rerunFunctionAt(e, t, c)
	}
	e = s.revive(e, reviveRerun, phaseDelete)
	v := e.revival
	v.target, v.given, v.input = t.id.Serial, len(c.TaskInput) > 0, raw(c.TaskInput)
	if s.since(Version2) {
		v.undone = s.following(e, t)
		e.hideFrom, e.hideTo = 1, e.nextSerial
	} else { // took back all that was made later, also in branches beside it
		e.hideFrom, e.hideTo = t.id.Serial+1, e.nextSerial
		e.nextSeq, v.end = t.seq+1, t.id.Serial+1
	}
	t = s.tasks.Mut(t)
	t.passedOn, t.settled, t.retried = false, false, false
	s.askAgain(e, t)
	s.unsettle(e, t)
	if c, runs := s.runsBelow(t); runs {
		s.push(item{kind: itemOrphan, exec: c.id, reason: "Parent workflow has been run again without it"})
	}
	return e
}
