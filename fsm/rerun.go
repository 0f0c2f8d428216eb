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
	// DiscardMessages discards the signals and requests of the deleted calls, instead of delivering them again.
	DiscardMessages bool
	Build           string // the build to move to; empty keeps the current one
	Confirmation
}

func (c *RerunExecution) tasks() taskRefs { return taskRefs{id: c.Task} }

func (s *State) describeRerunExecution(c *RerunExecution) operation {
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
	c.confirmationFields(f)
	f.Flag(108, &c.DiscardMessages)
	store.Str(f, 170, &c.Build)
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
		checkObject("workflow_input", c.WorkflowInput), checkName("correlation", c.Correlation, false), c.checkDigest(), checkOptionalBuild(c.Build))
}

// doRerunExecution runs an execution again from a record of it, or of one below it.
func (s *State) doRerunExecution(c *RerunExecution) (Result, *Rejection) {
	return s.applyCommand(c)
}

// rerun returns the command, with the hidden values of its task input once keepHiddenValues has run.
func (c *change) rerun() *RerunExecution {
	command := *c.body.(*RerunExecution)
	command.TaskInput = c.taskInput
	return &command
}

// findRerunTask sets c.from, which may belong to a descendant of c.e. It stays nil for a rerun from the beginning.
func findRerunTask(s *State, c *change) (rej *Rejection) {
	if c.rerun().Task.IsZero() {
		return nil
	}
	if c.from, rej = s.taskBelow(c.rerun(), c.e); rej != nil {
		return rej
	}
	_, rej = s.again(c.from.id.Exec, c.phrase())
	return rej
}

func checkRerunResult(s *State, c *change) *Rejection { return s.refuseResult(c.rerun(), c.from) }

func rerunFailedCompensation(s *State, c *change) *Rejection {
	if c.from == nil || !s.since(failedCompensationsAreKept) || !s.isUndoTask(s.execOf(c.from), c.from) {
		return nil
	}
	c.done = true
	return s.rerunCompensation(c.rerun(), c.from)
}

// prepareRerunFromStart always makes both calls, because the second one spends work budget even if the first one rejects.
func prepareRerunFromStart(s *State, c *change) *Rejection {
	if c.from != nil {
		return nil
	}
	return first(s.refuseMethodRepair(c.e, c.phrase()), s.prepareRestart(c.e, c.input))
}

// fromFunction reports whether a rerun starts from a task of a function.
func (c *change) fromFunction(s *State) bool {
	return c.from != nil && s.execOf(c.from).function != nil
}

func checkRerunCall(s *State, c *change) *Rejection {
	if !c.fromFunction(s) {
		return nil
	}
	return first(s.refuseMethodRepair(s.execOf(c.from), c.phrase()), s.refuseFunctionRerun(c.from, c.rerun()))
}

func checkKeptChildren(s *State, c *change) *Rejection {
	if !c.fromFunction(s) {
		return nil
	}
	return s.refuseByKeptChildren(s.execOf(c.from), c.from)
}

// discardChildSignals deletes the signals that were kept for a sub-workflow if the rerun changes its input.
func discardChildSignals(s *State, c *change) {
	if t := c.from; t != nil && !t.child.IsZero() && !c.fromFunction(s) {
		s.discardSignals(s.execOf(t), s.signalPrefix(t), childInput(t.input).bytes(), c.taskInput)
	}
}

func prepareRerunFromTask(s *State, c *change) *Rejection {
	switch {
	case c.from == nil:
		return nil
	case c.fromFunction(s):
		var newInput []byte
		if c.from.id.Exec == c.id { // Otherwise the input belongs to an ancestor.
			newInput = c.input
		}
		return s.prepareFunctionRerun(s.execOf(c.from), c.from, c.rerun().AsResult, newInput)
	}
	return s.refusedByCompensation(s.execOf(c.from), "rerun from a task")
}

func replaceCorrelation(s *State, c *change) {
	if corr := c.rerun().Correlation; corr != "" && corr != c.e.corr {
		s.unindexExecution(c.e)
		c.e.corr = corr
		s.indexExecution(c.e)
	}
}

// beginRerun reopens the execution that has the task. The remaining rules act on that execution.
func beginRerun(s *State, c *change) {
	if c.from == nil {
		c.e = s.repeatFromStart(c.e)
		c.e.lastRetried = s.now
		s.armExecution(c.e)
	} else {
		c.e = s.beginAt(s.execOf(c.from), c.from, c.rerun())
	}
	s.noteRepeat(s.executions.Mut(c.e))
	s.emit(Event{Kind: ExecutionReran, Exec: c.e.id, Status: Running})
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
