package worker

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// A heartbeat proves that the connection works, but not that the worker can run tasks. The worker states whether it is
// blocked. The node itself sees which tasks the worker still holds after their leases have ended.

// overdueTime is how long a worker may hold a task whose lease has ended before the task counts as overdue. With the
// default lease, a worker learns of the end at its next renewal, within a third of 15 seconds.
const overdueTime = 5 * time.Second

// blockRecordInterval is half of the time for which one fsm.RecordBlockedWorker lasts.
const blockRecordInterval = time.Second

// condition is the state of a worker according to its last heartbeat.
type condition struct {
	blocked []fsm.Queue // read only
	since   time.Time   // the start of the block
	overdue int
}

func checkBlock(beat *apiv1.Heartbeat) error {
	if beat.GetBlockedMillis() < 0 {
		return wire.ChangeError(wire.BadField("heartbeat.blockedMillis", "must not be negative"))
	}
	if len(beat.GetBlockedQueues()) > fsm.MaxQueuesPerWorker {
		return wire.ChangeError(wire.BadField("heartbeat.blockedQueues", "may have at most 256 entries"))
	}
	return nil
}

// updateConditionLocked derives the condition from a heartbeat, whose leases must be sorted.
func (s *workerSession) updateConditionLocked(beat *apiv1.Heartbeat, now time.Time) {
	maps.DeleteFunc(s.ended, func(lease fsm.Lease, _ time.Time) bool { return !isListed(beat, lease) })
	var c condition
	for _, at := range s.ended {
		if now.Sub(at) >= overdueTime {
			c.overdue++
		}
	}
	if beat.BlockedMillis > 0 {
		c.since = now.Add(-time.Duration(min(beat.BlockedMillis, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond)
		for _, q := range s.queues {
			if len(beat.BlockedQueues) == 0 || slices.Contains(beat.BlockedQueues, q) {
				c.blocked = append(c.blocked, fsm.Queue(q))
			}
		}
	}
	s.condition = c
}

// isListed reports whether a heartbeat, whose leases must be sorted, lists a lease.
func isListed(beat *apiv1.Heartbeat, lease fsm.Lease) bool {
	_, listed := slices.BinarySearch(beat.Leases, uint64(lease))
	return listed
}

func (s *workerSession) currentCondition() condition {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.condition
}

// publishCondition passes a changed condition to the scheduler.
func (l *liveness) publishCondition() {
	c := l.ws.session.currentCondition()
	if c.overdue == l.published.overdue && slices.Equal(c.blocked, l.published.blocked) {
		return
	}
	l.published = c
	l.ws.node.Gate.SetCondition(l.ws.request, l.ws.id, c.blocked, c.since, c.overdue)
}

// recordBlock pauses the poll timeouts of the tasks that a blocked worker has returned. The pause expires unless it is
// renewed, so it ends when the worker dies or becomes silent.
func (l *liveness) recordBlock(ctx context.Context, now time.Time) {
	if len(l.published.blocked) == 0 || now.Sub(l.blockRecorded) < blockRecordInterval {
		return
	}
	ws := l.ws
	v, _ := ws.node.Gate.Stale(ws.request)
	if v.Index() == 0 {
		return
	}
	queues := v.QueuesWithReturnedTasks(ws.worker, l.published.blocked)
	if len(queues) == 0 {
		return
	}
	l.blockRecorded = now
	record := gate.Proposal{Body: &fsm.RecordBlockedWorker{Worker: ws.worker, Queues: queues}, Internal: true}
	ws.node.Async(gate.OnOwnAuthority(ctx, gate.NamespaceOf(ctx)), record, func(_ fsm.Outcome, err error) {
		if err != nil {
			ws.node.Deps.Log.Debug("failed to record a blocked worker", "worker", ws.worker, "err", err)
		}
	})
}
