package fsm

import "github.com/pawlhq/pawl/fsm/store"

// RetryNow is the State version from which ResetCallbacks can select retries.
const RetryNow = Version11

// itemRetryNow ends the retry delays of an execution from serial on. Its cursor is ResetCallbacks.TaskType.
const itemRetryNow itemKind = 85

// ResetCallbacks ends the start delays, retry delays and callback delays of an execution's queued tasks. For a delayed
// execution, it ends the execution's own delay instead.
type ResetCallbacks struct {
	Exec ExecID
	// RetriesOnly ends only retry delays, but also those of steps that use no queue, such as sub-workflows.
	RetriesOnly bool
	// TaskType restricts RetriesOnly to the steps with this name.
	TaskType string
}

func (c *ResetCallbacks) feature() *Feature { return featureRetryNow.when(c.RetriesOnly) }

func (s *State) describeResetCallbacks(c *ResetCallbacks) operation {
	if c.RetriesOnly {
		return operation{verb: "retry_now", exec: c.Exec}
	}
	return operation{verb: "reset_callbacks", exec: c.Exec}
}

func (c *ResetCallbacks) fields(f *store.Codec) {
	execID(f, 1, &c.Exec)
	f.Flag(2, &c.RetriesOnly)
	store.Str(f, 3, &c.TaskType)
}

func (c *ResetCallbacks) validate() *Rejection {
	if c.TaskType != "" && !c.RetriesOnly {
		return badField("task_type", "requires retries_only")
	}
	return first(checkExec("execution", c.Exec), checkName("task_type", c.TaskType, false))
}

func (s *State) doResetCallbacks(c *ResetCallbacks) (Result, *Rejection) {
	if c.RetriesOnly && !s.since(RetryNow) {
		return Result{}, featureRetryNow.Unavailable()
	}
	e, rej := s.idle(c.Exec)
	if rej != nil {
		return Result{}, rej
	}
	if e.status.Terminal() {
		return Result{}, reject(Conflict, "execution ", e.id.String(), " is ", e.status.String(), " and has no delayed tasks").
			inConductor("Workflow is in terminal state. Status = ", e.status.String())
	}
	if e.delayed() && !c.RetriesOnly {
		s.endStartDelay(s.executions.Mut(e))
		return Result{Exec: e.id}, nil
	}
	i := item{kind: itemCallbacks, exec: e.id, serial: 1}
	if c.RetriesOnly {
		i.kind, i.cursor = itemRetryNow, c.TaskType
	}
	s.scratch.soon = append(s.scratch.soon, i)
	return Result{Exec: e.id}, nil
}

// moreCallbacks looks at a quantum of records.
func (s *State) moreCallbacks(e *execution, i item) (again bool) {
	next, done := s.walkRecords(e, i.serial, func(t *task) {
		switch {
		case t.place != placeDelayed || e.over(t):
		case i.kind == itemCallbacks:
			if t.queue != 0 && t.callback != 0 {
				s.endDelay(t)
			}
		case (t.inRetryDelay() || s.stalled.Has(t.id)) && (i.cursor == "" || i.cursor == s.nodeOf(e, t.node).Name):
			s.endDelay(t)
		}
	})
	if !done {
		i.serial = next
		s.push(i)
	}
	return !done
}

// inRetryDelay reports whether t is a further attempt that has not become ready yet.
func (t *task) inRetryDelay() bool {
	return t.place == placeDelayed && t.retry > 0 && t.polls == 0 && t.updated == 0
}

// endDelay makes a delayed task ready. A task without a queue continues through its timer.
func (s *State) endDelay(t *task) {
	t = s.tasks.Mut(t)
	t.ready, t.callback = s.now, 0
	if t.queue == 0 {
		s.arm(t)
		return
	}
	s.leavePlace(t)
	t.place = placeReady
	s.enterPlace(t)
	s.emitTask(TaskReady, t)
}

// walkRecords gives f the records of an execution from a serial on that are not
// hidden, up to a quantum of them. It tells where to go on, or that all have been seen.
func (s *State) walkRecords(e *execution, from uint32, f func(t *task)) (next uint32, done bool) {
	var list []*task
	done = true
	for id, t := range s.tasks.From(TaskID{Exec: e.id, Serial: from}) {
		if id.Exec != e.id {
			break
		}
		if len(list) == quantum || len(list) > 0 && len(list) >= s.scratch.steps {
			next, done = id.Serial, false
			break
		}
		if !s.hides(e, id.Serial) {
			list = append(list, t)
		}
	}
	for i, t := range list {
		if i > 0 && s.scratch.steps <= 0 {
			return t.id.Serial, false
		}
		s.spend(1)
		if t, ok := s.tasks.Get(t.id); ok { // f may have changed or removed it
			f(t)
		}
	}
	return next, done
}

// Decide lets an execution go on as far as it can. The machine does so by itself after
// every change, so it never has to be asked.
type Decide struct{ Exec ExecID }

func (c *Decide) fields(f *store.Codec) { execID(f, 1, &c.Exec) }

func (c *Decide) validate() *Rejection { return checkExec("execution", c.Exec) }

// doDecide lets the flow go on. It always has already.
func (s *State) doDecide(c *Decide) (Result, *Rejection) {
	e, ok := s.find(c.Exec)
	if !ok {
		return Result{}, noExecution(c.Exec)
	}
	if s.mayRun(e) {
		s.goOn(e)
	}
	return Result{Exec: e.id}, nil
}

// named is an execution as Conductor's messages name it.
func (s *State) named(e *execution) string {
	p := s.planOf(e)
	return join(p.Name, ".", itoa(int64(p.Version)), "/", e.id.String())
}
