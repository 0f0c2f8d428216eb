package cluster

import (
	"cmp"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

// queueBytes bounds the bytes that wait in one queue: some entries' worth, so that
// memory does not fill while nothing is committed.
const queueBytes = 32 << 20

const (
	// maxQueued is how long new work may have to wait in the queue, by what the last second took out
	// of it: less than callers are patient, so that what is taken is also answered in time.
	maxQueued = time.Second
	// spared is how many commands may wait however long it takes, as while a disk hangs: one entry
	// has room for them.
	spared = fsm.MaxCommands
	// queueFull is the reason of a refusal for want of room in a queue.
	queueFull = "the queue is full"
)

// item is a command that waits to be proposed, and where its outcome goes.
type item struct {
	origin origin
	cmd    *fsm.Command
	enc    []byte
	since  time.Time
	until  time.Time
	call   *call // nil for a command of another node
}

// queue is a bounded first-in first-out queue. It has no lock of its own.
type queue struct {
	items []item
	head  int
	bytes int
	max   int
	// maxBytes, if not 0, replaces queueBytes for all but small commands, so results cannot crowd out lease renewals.
	maxBytes int
	// patience is how long an item may have to wait; 0 for any time.
	patience time.Duration
	popped   int       // since counted
	dry      bool      // it was empty since then
	counted  time.Time // when limit was made
	limit    int       // items that may wait
}

func (q *queue) len() int { return len(q.items) - q.head }

// push appends an item, or refuses it when the queue is full.
func (q *queue) push(it item) bool {
	limit := queueBytes
	if len(it.enc) > smallCommand {
		limit = cmp.Or(q.maxBytes, limit)
	}
	if q.len() >= q.room(it.since) || q.bytes+len(it.enc) > limit {
		return false
	}
	if q.head > 64 && q.head*2 > len(q.items) {
		n := copy(q.items, q.items[q.head:])
		clear(q.items[n:])
		q.items, q.head = q.items[:n], 0
	}
	q.items = append(q.items, it)
	q.bytes += len(it.enc)
	return true
}

// room is how many items may wait now. One that was empty of late takes a burst; what leaves one that
// was not is all that can be done.
func (q *queue) room(now time.Time) int {
	if q.patience == 0 {
		return q.max
	}
	if d := now.Sub(q.counted); d >= time.Second || q.limit == 0 {
		q.limit = q.max
		if !q.dry && q.len() > 0 {
			q.limit = min(q.max, max(spared, int(float64(q.popped)*q.patience.Seconds()/d.Seconds())))
		}
		q.popped, q.dry, q.counted = 0, q.len() == 0, now
	}
	return q.limit
}

// pop removes the oldest item. The queue is not empty.
func (q *queue) pop() item {
	it := q.items[q.head]
	q.items[q.head] = item{}
	q.head++
	q.popped++
	q.dry = q.dry || q.len() == 0
	q.bytes -= len(it.enc)
	return it
}

func (q *queue) peek() *item { return &q.items[q.head] }

// age is how long the oldest item has waited.
func (q *queue) age(now time.Time) time.Duration {
	if q.len() == 0 {
		return 0
	}
	return now.Sub(q.peek().since)
}

// drain empties the queue.
func (q *queue) drain() []item {
	all := append([]item(nil), q.items[q.head:]...)
	clear(q.items)
	q.items, q.head, q.bytes = q.items[:0], 0, 0
	return all
}

// refusal is the answer to a command that found its queue full: to come back when
// about as long has passed as what is there has waited.
func (q *queue) refusal(now time.Time) *fsm.OverloadedError {
	const least, most = 50, 5_000
	after := min(most, max(least, q.age(now).Milliseconds()))
	return &fsm.OverloadedError{Reason: queueFull, RetryAfter: fsm.Millis(after)}
}

// batch is what one entry will carry, while it is filled.
type batch struct {
	items             []item
	bytes             int
	maxItems, maxSize int
	maxNormal         int // 0: as many as fit
}

// fits reports whether it may be added; an item of any size fits into an empty batch.
func (b *batch) fits(it *item, maxItems, maxSize int) bool {
	return len(b.items) < maxItems && (len(b.items) == 0 || b.bytes+len(it.enc) <= maxSize)
}

// fill moves items from a queue up to a limit. Items that are not wanted any more are
// dropped by keep.
func (b *batch) fill(q *queue, maxItems, maxSize int, keep func(*item) bool) {
	for q.len() > 0 && b.fits(q.peek(), maxItems, maxSize) {
		it := q.pop()
		if !keep(&it) {
			q.popped-- // this was no work
			continue
		}
		b.items = append(b.items, it)
		b.bytes += len(it.enc)
	}
}

// fillFrom takes urgent items up to seven eighths of the batch, then normal ones, then
// urgent ones again: neither starves the other.
func (b *batch) fillFrom(urgent, normal *queue, keep func(*item) bool) {
	b.fill(urgent, b.maxItems*7/8, b.maxSize*7/8, keep)
	b.fill(normal, min(b.maxItems, len(b.items)+cmp.Or(b.maxNormal, b.maxItems)), b.maxSize, keep)
	b.fill(urgent, b.maxItems, b.maxSize, keep)
}

// affordable is how many commands like those of an entry take half of the steps that one may have, 0 for
// any number. The machine takes more, but leaves their steps to its agenda: a flood of starts would be
// accepted and pile up there, instead of filling the queue and being refused.
func affordable(a *fsm.Applied) int {
	if a.Spent <= 0 {
		return 0
	}
	return max(1, len(a.Results)*(fsm.MaxEntrySteps/2)/a.Spent)
}
