package fsm

import "github.com/pawlhq/pawl/fsm/store"

// ExtendLeases renews the leases of tasks. It is rejected only if all leases are stale. From ShortLeases on, a
// command with several items is not rejected for stale leases, and Result.Items has the result of each item.
type ExtendLeases struct {
	Items []Extension
	// SkipUntil is for test clusters that are about to skip to this time. If it is set, short leases count as
	// renewed at that time, and response timeouts are not renewed.
	SkipUntil Millis
}

// Extension renews one lease.
type Extension struct {
	Task  TaskID
	Lease Lease
}

func (c *ExtendLeases) tasks() taskRefs { return taskRefs{leases: c.Items} }

func (c *ExtendLeases) fields(f *store.Codec) {
	store.List(f, 1, &c.Items, (*Extension).fields)
	store.Signed(f, 2, &c.SkipUntil)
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

func (s *State) doExtendLeases(c *ExtendLeases) (Result, *Rejection) {
	var res Result
	var refused *Rejection
	itemized, renewed := len(c.Items) > 1 && s.since(ShortLeases), false
	for i, x := range c.Items {
		notice, rej := s.extend(x, c.SkipUntil)
		if notice != (LeaseNotice{}) {
			res.Notices = append(res.Notices, make([]LeaseNotice, i+1-len(res.Notices))...)
			res.Notices[i] = notice
		}
		if itemized {
			res.Items = append(res.Items, BulkItem{Exec: x.Task.Exec, Rejection: rej})
		}
		refused, renewed = rej, renewed || rej == nil
	}
	if renewed || itemized {
		return res, nil
	}
	return Result{}, refused
}

// extend renews one lease. A renewal moves no timer.
func (s *State) extend(x Extension, skipUntil Millis) (LeaseNotice, *Rejection) {
	t, ok := s.findTask(x.Task)
	if !ok {
		return LeaseNotice{}, noTask(x.Task)
	}
	e := s.execOf(t)
	if t.lease != x.Lease || e.over(t) {
		return LeaseNotice{}, stale(e, t, x.Lease)
	}
	switch {
	case skipUntil != 0:
		s.postponeShortLease(t, skipUntil)
	case t.job != jobNone: // it has its time, whoever does it
	case ownWorker(t.worker): // its answer is what the type's limit waits for
		s.tasks.Mut(t).granted = s.now
	default:
		s.noteRunning(t)
		s.tasks.Mut(t).updated = s.now
	}
	return s.leaseNotice(e, t), nil
}

// ReturnLease gives back a lease that never reached its worker: the task is ready
// again at its old place.
type ReturnLease struct {
	Task  TaskID
	Lease Lease
}

func (c *ReturnLease) tasks() taskRefs { return taskRefs{id: c.Task} }

func (c *ReturnLease) fields(f *store.Codec) {
	taskID(f, 1, &c.Task)
	store.Num(f, 2, &c.Lease)
}

func (c *ReturnLease) validate() *Rejection {
	return first(checkTask("task", c.Task), checkLease(c.Lease))
}

// doReturnLease gives back a lease that never reached its worker.
func (s *State) doReturnLease(c *ReturnLease) (Result, *Rejection) {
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
	s.interruptReleased(t)
}
