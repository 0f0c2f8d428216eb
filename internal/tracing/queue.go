package tracing

import (
	"sync"

	"github.com/pawlhq/pawl/fsm"
)

// MaxQueued bounds the spans that a node keeps for export. They take about 15 MB.
const MaxQueued = 65_536

// queue holds the newest spans that no leader has marked as sent. Their numbers are consecutive and end at last.
type queue struct {
	mu     sync.Mutex
	chunks [][]fsm.Span // one for each log entry; the spans are read only
	length uint64
	last   uint64
	marked uint64 // TracingStatus.Sent
	// unseen is the number up to which this node got State from a snapshot, which contains no spans.
	unseen uint64

	leading bool
	// taken is the number up to which the leader has taken or dropped spans in its term.
	taken uint64
	// overflowed and skipped count the spans that this node did not have when it was to send them.
	overflowed, skipped uint64
}

// add appends the spans of an entry and deletes those that are marked or do not fit. It returns the number of
// spans that the leader has not taken, which is 0 on a follower.
func (q *queue) add(spans []fsm.Span, status fsm.TracingStatus) uint64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	if before := status.Made - uint64(len(spans)); before != q.last {
		q.chunks, q.length, q.unseen = nil, 0, before
	}
	if len(spans) > 0 {
		q.chunks = append(q.chunks, spans)
	}
	q.length, q.last, q.marked = q.length+uint64(len(spans)), status.Made, status.Sent
	for keep := min(q.last-q.marked, MaxQueued); q.length > keep; {
		n := min(q.length-keep, uint64(len(q.chunks[0])))
		q.length -= n
		if q.chunks[0] = q.chunks[0][n:]; len(q.chunks[0]) == 0 {
			q.chunks[0], q.chunks = nil, q.chunks[1:]
		}
	}
	if !q.leading {
		return 0
	}
	q.skipMissingLocked()
	return q.last - q.taken
}

// lead starts or ends a term as the leader, which continues after the mark.
func (q *queue) lead(leading bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.leading, q.taken = leading, q.marked; leading {
		q.skipMissingLocked()
	}
}

// skipMissingLocked counts the spans between the leader's position and the oldest queued span as dropped.
func (q *queue) skipMissingLocked() {
	q.taken = max(q.taken, q.marked)
	if q.taken < q.unseen {
		q.skipped += q.unseen - q.taken
		q.taken = q.unseen
	}
	if before := q.last - q.length; q.taken < before {
		q.overflowed += before - q.taken
		q.taken = before
	}
}

// take appends the next spans to a buffer, up to its capacity. It also returns the number to mark once they are
// sent, or 0 if the mark is current. Only the leader calls it.
func (q *queue) take(buffer []fsm.Span) (spans []fsm.Span, mark uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	skip := q.taken - (q.last - q.length)
	for _, chunk := range q.chunks {
		n := min(skip, uint64(len(chunk)))
		chunk, skip = chunk[n:], skip-n
		if buffer = append(buffer, chunk[:min(len(chunk), cap(buffer)-len(buffer))]...); len(buffer) == cap(buffer) {
			break
		}
	}
	if q.taken += uint64(len(buffer)); q.taken == q.marked {
		return buffer, 0
	}
	return buffer, q.taken
}

// queueStatus is a consistent reading of a queue.
type queueStatus struct {
	leading             bool
	waiting, untaken    uint64
	last, marked        uint64
	overflowed, skipped uint64
}

func (q *queue) status() queueStatus {
	q.mu.Lock()
	defer q.mu.Unlock()
	return queueStatus{
		leading: q.leading, waiting: q.length, untaken: q.last - q.taken, last: q.last, marked: q.marked,
		overflowed: q.overflowed, skipped: q.skipped,
	}
}
