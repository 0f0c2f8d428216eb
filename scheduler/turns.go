package scheduler

import (
	"cmp"
	"slices"

	"github.com/pawlhq/pawl/fsm"
)

// The queues of a worker take turns for its free slots, so that the backlog of one queue does not starve the others.
// Only the tasks of started executions go first; see begunLocked.

// rotateLocked moves the task types that have waited longest for a lease to the front. Otherwise a single free slot
// would always go to the first queue that its worker lists.
func (b *books) rotateLocked() {
	first := b.matchable[:min(len(b.matchable), fsm.MaxQueuesPerWorker)]
	slices.SortStableFunc(first, func(x, y *kind) int { return cmp.Compare(x.leasedAt, y.leasedAt) })
}

// rotate is like rotateLocked, for the queues of one task type.
func (k *kind) rotate() {
	first := k.matchable[:min(len(k.matchable), fsm.MaxQueuesPerWorker)]
	slices.SortStableFunc(first, func(x, y *queue) int { return cmp.Compare(x.leasedAt, y.leasedAt) })
}

// slotIsContendedLocked reports whether a hint must leave a member's slot to the turns, because another queue needs all
// of its free slots. If the member's queue has a backlog, hints could give it every slot that the worker frees.
func (b *books) slotIsContendedLocked(next *member) bool {
	q, g := next.q, next.g
	waiting := q.demand(next) > 0
	return (waiting || len(b.backlogs) > 0) && slices.ContainsFunc(g.members, func(m member) bool {
		return m.q != q && (waiting || q.backlog || m.q.backlog) && m.q.demand(&m) >= len(g.free) && m.q.kind.room() > 0
	})
}
