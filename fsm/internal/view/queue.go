package view

import (
	"iter"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/deploy"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// QueueInfo is the state of a queue.
type QueueInfo struct {
	Queue   command.Queue
	Build   string `json:",omitempty"` // the build whose workers poll it, or ""
	Type    string
	Ready   int
	Delayed int
	Leased  int
	Paused  bool
	Oldest  types.Millis // time since the longest waiting ready task was made; 0 when none
	// Concurrency and Rate, in RateSeconds, are the limits of the type, 0 when it has
	// none. Permits is how many more of its tasks may be leased now, negative when any
	// number may.
	Concurrency, Rate, RateSeconds, Permits int
}

// Queue returns the state of a queue. The collected queue of a domain counts as empty.
func (v View) Queue(name command.Queue) (QueueInfo, bool) {
	q, ok := StateOf(v).FindQueue(name)
	if !ok && dispatch.MayBeDeletedQueue(StateOf(v), name) {
		return QueueInfo{Queue: name, Paused: StateOf(v).DispatchPaused, Permits: dispatch.Unlimited.Free}, true
	}
	if !ok {
		return QueueInfo{}, false
	}
	return v.queue(q), true
}

// Queues gives all queues in the order in which they came to be.
//
//go:noinline
func (v View) Queues() iter.Seq[QueueInfo] {
	return infos(StateOf(v).Queues.All(), v.queue)
}

func (v View) queue(q *state.Queue) QueueInfo {
	i := QueueInfo{Queue: q.Name, Type: q.Limit, Ready: int(q.Ready), Delayed: int(q.Delayed), Leased: int(q.Leased), Paused: q.Paused,
		Permits: dispatch.TypePermits(StateOf(v), q.Limit).Free, Build: q.Build}
	if q.Ready > 0 && dispatch.Leasable(StateOf(v), q) == 0 {
		i.Permits = 0
	}
	if t, ok := StateOf(v).TaskTypes.Get(q.Limit); ok {
		i.Concurrency = int(t.Parsed.ConcurrentLimit)
		if i.Rate = int(t.Parsed.RateLimit); i.Rate > 0 {
			i.RateSeconds = int(t.Parsed.RateWindow)
		}
	}
	_, oldest := dispatch.CountBegun(StateOf(v), q, false)
	i.Oldest = StateOf(v).Now - oldest
	return i
}

// QueueLoad is a queue with the facts that decide whether it gets its own metrics.
type QueueLoad struct {
	QueueInfo
	Runnable int // see Demand
	LastUsed types.Millis
	// Permanent is true for a plain queue, and for the queue of a promoted build that has no domain.
	Permanent bool
	// Abandoned means that the queue belongs to a build of an abandoned application; see deploy.BuildUsage.
	Abandoned bool
}

// QueueLoads returns all queues in the order of their creation.
func (v View) QueueLoads() (list []QueueLoad) {
	s, abandoned := StateOf(v), map[string]bool{}
	for _, u := range deploy.Usage(s) {
		abandoned[u.Application] = u.Abandoned
	}
	for _, q := range s.Queues.All() {
		list = append(list, QueueLoad{QueueInfo: v.queue(q), Runnable: v.demand(q).Runnable, LastUsed: q.LastUsed(),
			Permanent: deploy.IsPermanentQueue(s, q), Abandoned: abandoned[build.ApplicationOf(q.Build)] && !q.HasTasks()})
	}
	return list
}

// Behind gives the queue of a task and the number of tasks that are ready in it, 0 without one.
func (v View) Behind(id types.TaskID) (command.Queue, int) {
	if t, ok := StateOf(v).FindTask(id); ok && t.Job == state.JobNone {
		if q, ok := StateOf(v).Queues.Get(t.Queue); ok {
			return q.Name, int(q.Ready)
		}
	}
	return "", 0
}

// DispatchPaused reports whether a PauseDispatch is in effect.
//
//go:noinline
func (v View) DispatchPaused() bool { return StateOf(v).DispatchPaused }

// CheckOrdinaryQueue rejects the queue of a registered function, which an ordinary worker must not poll.
func (v View) CheckOrdinaryQueue(q command.Queue) *command.Rejection {
	whole, version, ok := def.ParseFunctionQueue(string(q))
	if !ok {
		return nil
	}
	_, withoutDomain, _ := strings.Cut(whole, ":")
	for _, name := range [...]string{whole, withoutDomain} {
		if d, ok := StateOf(v).Definitions.Get(state.DefinitionKey{Name: name, Version: version}); ok {
			if p, _ := StateOf(v).Plans.Get(d.Plan); p.Compiled.Function {
				return dispatch.NeedsFunctionWorker(name)
			}
		}
	}
	return nil
}

// Demand counts the tasks of a queue for autoscaling. A paused queue has only running tasks.
type Demand struct {
	Queue command.Queue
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
func (v View) Demand(name command.Queue) Demand {
	if q, ok := StateOf(v).FindQueue(name); ok {
		return v.demand(q)
	}
	return Demand{Queue: name}
}

// Demands returns the demand of all queues. Queues that share a limit each count its free permits.
//
//go:noinline
func (v View) Demands() iter.Seq[Demand] { return infos(StateOf(v).Queues.All(), v.demand) }

func (v View) demand(q *state.Queue) Demand {
	s, d := StateOf(v), Demand{Queue: q.Name, Build: q.Build, Running: int(q.Leased)}
	if q.Paused {
		return d
	}
	if q.Ready > 0 {
		d.Runnable = dispatch.Leasable(s, q)
		if free := dispatch.LanePermits(s, q.Limit); free >= 0 && !q.Shared {
			d.Runnable = min(d.Runnable, free)
		}
	}
	d.Held, d.Delayed = int(q.Ready)-d.Runnable, int(q.Delayed)
	return d
}
