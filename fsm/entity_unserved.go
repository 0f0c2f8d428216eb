package fsm

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
)

// A call takes the lock even if no worker serves its method, for example if a deployment has removed the method of a timer.
// Such a call blocks its key, so it is listed as stalled until a worker leases it.

// unservedMethodsStall is the State version from which this applies.
const unservedMethodsStall = Version18

const (
	// workerRestartTime is the wait before a stall if no method of the entity type has a worker, as during a restart.
	workerRestartTime = 4 * activeFor
	// maxWorkerCheckInterval limits the interval between checks. The interval doubles, so that a backlog needs few timers.
	maxWorkerCheckInterval Millis = 300_000
)

const unservedPrefix = "no worker serves the queue "

// nextWorkerCheck returns the time at which checkMethodWorkers must run for t, or 0.
func (s *State) nextWorkerCheck(e *execution, t *task) Millis {
	if !e.holdsEntity() || t.place != placeReady || !e.isFunctionTask(t) || t.stalls() > 0 || !s.since(unservedMethodsStall) {
		return 0
	}
	return s.now + min(max(activeFor, s.now-t.ready), maxWorkerCheckInterval)
}

// checkMethodWorkers stalls the ready task of a method if its queue has no worker. The caller may change t.
func (s *State) checkMethodWorkers(e *execution, t *task) {
	waited := s.now - t.ready
	if s.nextWorkerCheck(e, t) == 0 || waited < activeFor {
		return
	}
	q, _ := s.queues.Get(t.queue)
	if q.paused || q.leased > 0 || s.recentlyPolled(q) || waited < workerRestartTime && !s.hasEntityWorker(s.planOf(e).Entity) {
		return
	}
	t.changeRare(func(r *rareState) { r.stalls++ })
	t.reason = cut(join(unservedPrefix, quote(string(q.name)), ", and this call holds the lock of its entity; serve this version of the method, ",
		"or run `pawl execution cancel --force ", e.id.String(), "`"))
	s.stalled.Put(t.id, s.planOf(e).Name)
}

// hasEntityWorker reports whether a worker without a domain serves the highest version of any method of an entity type.
func (s *State) hasEntityWorker(entityType string) bool {
	x, _ := s.entityTypes.Get(entityType)
	s.spend(len(x.methods) / tasksReadPerUnit)
	for _, method := range x.methods {
		if p := s.planNamed(join(entityType, ".", method), 0); p != nil {
			if q, ok := s.findQueue(Queue(def.FunctionQueue(p.Name, p.Version))); ok && s.recentlyPolled(q) {
				return true
			}
		}
	}
	return false
}

// clearUnservedStall runs when a worker leases the task of a method. The caller may change t.
func (s *State) clearUnservedStall(t *task) {
	if t.stalls() > 0 && strings.HasPrefix(t.reason, unservedPrefix) && s.since(unservedMethodsStall) {
		t.reason = ""
		s.clearStall(t)
	}
}
