package fsm

import "github.com/pawlhq/pawl/fsm/store"

// ExtendLeases starts the response clocks of leased tasks anew. Items whose lease is
// stale are named in the rejection only if all are.
type ExtendLeases struct{ Items []Extension }

// Extension renews one lease.
type Extension struct {
	Task  TaskID
	Lease Lease
}

func (c *ExtendLeases) fields(f *store.Codec) {
	store.List(f, 1, &c.Items, (*Extension).fields)
}

func (x *Extension) fields(f *store.Codec) {
	taskID(f, 1, &x.Task)
	store.Num(f, 2, &x.Lease)
}

func (c *ExtendLeases) validate() *Rejection {
	if len(c.Items) == 0 || len(c.Items) > MaxExtensions {
		return badField("items", "needs 1 to ", itoa(MaxExtensions), " entries")
	}
	for _, x := range c.Items {
		if rej := first(checkTask("items", x.Task), checkLease(x.Lease)); rej != nil {
			return rej
		}
	}
	return nil
}

// do starts the response clocks of leased tasks anew. It moves no timer.
func (c *ExtendLeases) do(s *State) (Result, *Rejection) {
	var refused *Rejection
	renewed := false
	for _, x := range c.Items {
		t, ok := s.findTask(x.Task)
		if !ok {
			refused = noTask(x.Task)
			continue
		}
		if e := s.execOf(t); t.lease != x.Lease || e.over(t) {
			refused = stale(e, t, x.Lease)
			continue
		}
		switch {
		case t.job != jobNone: // it has its time, whoever does it
		case ownWorker(t.worker): // its answer is what the type's limit waits for
			s.tasks.Mut(t).granted = s.now
		default:
			s.tasks.Mut(t).updated = s.now
		}
		renewed = true
	}
	if renewed {
		return Result{}, nil
	}
	return Result{}, refused
}

// ReturnLease gives back a lease that never reached its worker: the task is ready
// again at its old place.
type ReturnLease struct {
	Task  TaskID
	Lease Lease
}

func (c *ReturnLease) fields(f *store.Codec) {
	taskID(f, 1, &c.Task)
	store.Num(f, 2, &c.Lease)
}

func (c *ReturnLease) validate() *Rejection {
	return first(checkTask("task", c.Task), checkLease(c.Lease))
}

// do gives back a lease that never reached its worker.
func (c *ReturnLease) do(s *State) (Result, *Rejection) {
	t, done, rej := s.fenced(c.Task, c.Lease)
	if rej != nil {
		return Result{}, rej
	}
	if done {
		return again(t), nil
	}
	t = s.tasks.Mut(t)
	if t.grants > 0 {
		t.grants--
	}
	s.takeBack(t)
	return Result{Exec: t.id.Exec, Task: t.id}, nil
}

// takeBack makes what is leased ready again, as the same attempt at its old place.
func (s *State) takeBack(t *task) {
	if t.job != jobNone {
		s.refile(t)
		return
	}
	t.status, t.updated, t.returned = TaskStatusScheduled, s.now, true
	s.refile(t)
	s.emitTask(TaskReturned, t)
}
