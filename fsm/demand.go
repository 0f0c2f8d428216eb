package fsm

import "iter"

// Demand counts the tasks of a queue for autoscaling. A paused queue has only running tasks.
type Demand struct {
	Queue Queue
	Build string
	// Runnable is an upper bound of the tasks that a new worker could lease now.
	Runnable int
	// Held counts the other ready tasks, which wait for a limit or a policy.
	Held             int
	Running, Delayed int
}

// Demand returns the demand of one queue, which is zero if the queue does not exist.
//
//go:noinline
func (v View) Demand(name Queue) Demand {
	if q, ok := stateOf(v).findQueue(name); ok {
		return v.demand(q)
	}
	return Demand{Queue: name}
}

// Demands returns the demand of all queues. Queues that share a limit each count its free permits.
//
//go:noinline
func (v View) Demands() iter.Seq[Demand] { return infos(stateOf(v).queues.All(), v.demand) }

func (v View) demand(q *queue) Demand {
	s, d := stateOf(v), Demand{Queue: q.name, Build: q.build, Running: int(q.leased)}
	if q.paused {
		return d
	}
	if q.ready > 0 {
		d.Runnable = s.leasable(q)
		if free := s.lanePermits(q.limit); free >= 0 && !q.shared {
			d.Runnable = min(d.Runnable, free)
		}
	}
	d.Held, d.Delayed = int(q.ready)-d.Runnable, int(q.delayed)
	return d
}
