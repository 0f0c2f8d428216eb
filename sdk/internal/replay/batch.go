package replay

import (
	"cmp"
	"math"
	"slices"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// A retry removes a failure from the journal, so the failed item occupies its slot for longer than it did in the first
// run. Such a batch therefore starts its items at their recorded positions, which reproduces the order of their calls.

// batch is one call of Each. Its workers are branches, each of which runs one item after another.
type batch struct {
	opener       *branch
	scope        *scope // the template for the scopes of its items
	body         func(index int) error
	items, limit int
	schedule     *schedule // nil unless the batch contains a retried call

	next    int // the index of the next item
	running int // the workers that have not ended
	workers []*Future
	failed  *Future // the first worker that ended without finishing its item
}

type batchKey struct {
	path  string // the pathKey up to the batch's id
	items uint32
}

// schedule holds the recorded starts of the items in a batch that contains a retried call.
type schedule struct {
	starts  []itemStart // by item, without the items that have started
	retried []*record   // without those that have been delivered
}

type itemStart struct {
	item, after uint32
	place       int     // of the item's first record
	follows     *record // a record that the run must use before a free worker starts the item, or nil
}

// loadSchedules creates the schedule of each batch that contains a retried call.
func (x *index) loadSchedules() {
	keyOf := func(r *record, level int) batchKey {
		return batchKey{pathKey(r.Branch)[:level*levelBytes+idBytes], r.Branch[level].Items}
	}
	for _, r := range x.loaded {
		for i, level := range r.Branch {
			if r.Retried && level.Item != 0 {
				s := ensure(&x.schedules, keyOf(r, i))
				s.retried = append(s.retried, r)
			}
		}
	}
	if x.schedules == nil {
		return
	}
	var previous *record // the nearest earlier record that every replay uses
	for _, r := range x.loaded {
		for i, level := range r.Branch {
			if s := x.schedules[keyOf(r, i)]; s != nil {
				start := itemStart{item: level.Item, after: level.StartedAfter, place: r.place}
				if previous != nil && wouldOvertake(level, len(r.Branch)-i-1, previous) {
					start.follows = previous
				}
				s.starts = append(s.starts, start)
			}
		}
		if !r.group.removed {
			previous = r
		}
	}
	for _, s := range x.schedules {
		slices.SortFunc(s.starts, func(a, b itemStart) int { return cmp.Or(cmp.Compare(a.item, b.item), cmp.Compare(a.place, b.place)) })
		s.starts = slices.CompactFunc(s.starts, func(a, b itemStart) bool { return a.item == b.item })
	}
}

// wouldOvertake reports whether an immediate start would put an item's first call before the record that precedes it.
// nesting is the number of branches between the item and that call. Each new branch takes one turn to start.
func wouldOvertake(item *apiv1.BranchLevel, nesting int, previous *record) bool {
	if nesting == 0 {
		return true
	}
	if item.StartedAfter == item.OpenedAfter { // The item has started together with its batch.
		return false
	}
	opened := 0
	for _, level := range previous.Branch {
		if level.OpenedAfter >= item.StartedAfter {
			opened++
		} else if level.StartedAfter >= item.StartedAfter { // An item of an older batch may itself wait for startItem.
			return true
		}
	}
	return opened > nesting
}

// Each calls body for the indexes below items, in at most limit parallel branches. It starts no item after a failure,
// and waits for the running ones. It returns the branch that failed first, or nil, and all branches.
func (m *Machine) Each(items, limit int, body func(index int) error) (failed *Future, workers []*Future) {
	x := &batch{opener: m.current, scope: m.openScope(), body: body, items: items, limit: limit}
	if m.schedules != nil && x.scope.depth <= maxLevels {
		key := pathKey(x.scope.path)
		if x.schedule = m.schedules[batchKey{key[:len(key)-idBytes], uint32(items)}]; x.schedule != nil {
			m.scheduled = append(m.scheduled, x)
		}
	}
	x.opener.batch = x
	defer func() { x.opener.batch = nil }() // A canceled branch does not return.
	for range limit {
		m.addWorker(x, false)
	}
	for i := 0; i < len(x.workers) || x.hasItems(); {
		if i == len(x.workers) {
			m.park(x.opener) // until startItem adds a worker
			continue
		}
		m.Wait(x.workers[i])
		i++
	}
	return x.failed, x.workers
}

func (x *batch) hasItems() bool { return x.failed == nil && x.next < x.items && x.opener.batch == x }

// addWorker creates a worker. If due is set, the worker takes its first item without consulting the schedule.
func (m *Machine) addWorker(x *batch, due bool) {
	x.running++
	x.workers = append(x.workers, m.spawn(x.opener, new(*x.scope), func() (_ any, err error) {
		b, finished := m.current, false
		defer func() { // Exit does not return.
			if x.running--; !finished && x.failed == nil {
				x.failed = &b.future
			}
		}()
		for ; err == nil && x.hasItems() && (due || m.mayTakeItem(x)); due = false {
			x.next++
			b.scope = x.scope.item(x.next, x.items, m.received)
			b.future.scope = b.scope
			err = x.body(x.next - 1)
			x.opener.scope.dependOn(b.scope)
		}
		finished = err == nil
		return nil, err
	}))
}

// mayTakeItem reports whether a free worker may start the next item immediately. Otherwise startItem starts it later.
func (m *Machine) mayTakeItem(x *batch) bool {
	if x.schedule == nil {
		return true
	}
	if start := x.nextStart(); start != nil {
		return start.after <= m.received && (start.follows == nil || start.follows.future != nil)
	}
	return x.running <= x.limit && x.schedule.retriesEnded()
}

// nextStart returns the recorded start of the next item that has one, or nil.
func (x *batch) nextStart() *itemStart {
	for s := x.schedule; len(s.starts) > 0; s.starts = s.starts[1:] {
		if int(s.starts[0].item) > x.next {
			return &s.starts[0]
		}
	}
	return nil
}

// retriesEnded reports whether all retried calls have ended in this run. Their results follow those of the earlier
// runs, so a new item can no longer take a record of another item.
func (s *schedule) retriesEnded() bool {
	for len(s.retried) > 0 && s.retried[0].future != nil && s.retried[0].future.ended > 0 {
		s.retried = s.retried[1:]
	}
	return len(s.retried) == 0
}

// startItem starts an item that is due before the next result, and reports whether there was one. All branches must be waiting.
func (m *Machine) startItem() bool {
	if m.scheduled = slices.DeleteFunc(m.scheduled, func(x *batch) bool { return !x.hasItems() }); len(m.scheduled) == 0 {
		return false
	}
	var due *batch
	result, earliest := m.nextResult(), itemStart{place: math.MaxInt}
	for _, x := range m.scheduled {
		switch start := x.nextStart(); {
		case start == nil:
			if due == nil && x.running < x.limit && (result == nil || x.schedule.retriesEnded()) {
				due = x
			}
		case start.place < earliest.place && (result == nil || start.after < result.deliveryEntry()):
			due, earliest = x, *start
		}
	}
	if due == nil {
		return false
	}
	m.received = max(m.received, earliest.after)
	m.addWorker(due, true)
	m.wake(due.opener)
	return true
}
