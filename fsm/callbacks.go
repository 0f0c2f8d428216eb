package fsm

import "github.com/pawlhq/pawl/fsm/store"

// ResetCallbacks makes the tasks of an execution that wait for their callback time
// ready at once.
type ResetCallbacks struct{ Exec ExecID }

func (c *ResetCallbacks) fields(f *store.Codec) { execID(f, 1, &c.Exec) }

func (c *ResetCallbacks) validate() *Rejection { return checkExec("execution", c.Exec) }

// do makes the tasks ready that wait for their callback time.
func (c *ResetCallbacks) do(s *State) (Result, *Rejection) {
	e, rej := s.idle(c.Exec)
	if rej != nil {
		return Result{}, rej
	}
	if e.status.Terminal() {
		return Result{}, reject(Conflict, "execution ", e.id.String(), " is ", e.status.String(), " and has no delayed tasks").
			inConductor("Workflow is in terminal state. Status = ", e.status.String())
	}
	s.scratch.soon = append(s.scratch.soon, item{kind: itemCallbacks, exec: e.id, serial: 1})
	return Result{Exec: e.id}, nil
}

// moreCallbacks looks at a quantum of records.
func (s *State) moreCallbacks(e *execution, i item) (again bool) {
	next, done := s.walkRecords(e, i.serial, func(t *task) {
		if t.place != placeDelayed || t.queue == 0 || t.callback == 0 || e.over(t) {
			return
		}
		t = s.tasks.Mut(t)
		s.leavePlace(t)
		t.place, t.ready, t.callback = placeReady, s.now, 0
		s.enterPlace(t)
		s.emitTask(TaskReady, t)
	})
	if !done {
		i.serial = next
		s.push(i)
	}
	return !done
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

// do lets the flow go on. It always has already.
func (c *Decide) do(s *State) (Result, *Rejection) {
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
