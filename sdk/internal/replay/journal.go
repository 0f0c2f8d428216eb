package replay

import (
	"container/heap"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// journal tracks the results that the server has reported.
type journal struct {
	known   uint32              // every result up to this entry has arrived
	ahead   map[uint32]struct{} // entries that arrived after a gap
	open    map[string]*record  // calls without a result, by reference name
	results resultHeap          // undelivered results of the calls that this run has made
	size    int                 // the number of records
	// deliveredID is the highest id of a delivered result. A cancellation that has not arrived has a higher id.
	deliveredID uint32
	received    uint32 // the highest entry that has been delivered
}

// Known returns the entry up to which all results have arrived.
func (j *journal) Known() uint32 { return j.known }

// Size returns the number of records, including calls that have not been sent.
func (j *journal) Size() int { return j.size }

// Update adds the results among calls. They may be repeated or out of order.
func (j *journal) Update(calls []*apiv1.RecordedCall) {
	for _, c := range calls {
		if _, arrived := j.ahead[c.Entry]; arrived || c.Entry <= j.known {
			continue
		}
		if r := j.open[c.Ref]; r != nil {
			r.Id, r.Outcome, r.Entry, r.Output, r.Reason, r.Arrival = c.Id, c.Outcome, c.Entry, c.Output, c.Reason, c.Arrival
			r.Request, r.Unvalidated, r.UnknownOutcome, r.Refused, r.SameAs = c.Request, c.Unvalidated, c.UnknownOutcome, c.Refused, c.SameAs
			r.Overtaken, r.ResultHistory, r.KeepsSignal = c.Overtaken, c.ResultHistory, c.KeepsSignal
			r.NotHappened, r.EarlierError = c.NotHappened, c.EarlierError
			j.close(r)
		} else if c.Kind == kindCancellation {
			j.size++
			heap.Push(&j.results, &record{RecordedCall: c})
		}
		j.arrive(c.Entry)
	}
}

// Confirm declares that no result up to entry is missing.
func (j *journal) Confirm(entry uint32) {
	j.known = max(j.known, entry)
	for e := range j.ahead {
		if e <= j.known {
			delete(j.ahead, e)
		}
	}
	j.closeGap()
}

// Complete gives the next entry to the result of a local step, before the server has recorded it.
// It returns false and does nothing if another call could end first.
func (j *journal) Complete(ref, output string) bool {
	r := j.open[ref]
	if r == nil || len(j.open) > 1 || len(j.results)+len(j.ahead) > 0 {
		return false
	}
	j.known++
	r.Outcome, r.Entry, r.Output = apiv1.RecordedCall_COMPLETED, j.known, output
	j.close(r)
	return true
}

// Recorded stores the id that the server gave to a new call.
func (j *journal) Recorded(ref string, id uint32) {
	if r := j.open[ref]; r != nil {
		r.Id = id
	}
}

// IsOpen reports whether the call has no result and has not been dropped.
func (j *journal) IsOpen(ref string) bool { return j.open[ref] != nil }

// Waits reports whether a call is open.
func (j *journal) Waits() bool { return len(j.open) > 0 }

// ReadFrom returns the lowest id that a missing result or cancellation can have.
func (j *journal) ReadFrom() uint32 {
	id := j.deliveredID
	for _, r := range j.open {
		id = min(id, r.Id)
	}
	return id
}

// WaitsOnlyFor reports whether calls are open, and match returns true for all of them.
func (j *journal) WaitsOnlyFor(match func(*apiv1.NewCall) bool) bool {
	for _, r := range j.open {
		if r.future == nil || !match(r.future.call) {
			return false
		}
	}
	return len(j.open) > 0
}

func (j *journal) close(r *record) {
	delete(j.open, r.Ref)
	j.queueResult(r)
}

// queueResult schedules the delivery of a result, if the record has one and the run has made its call.
func (j *journal) queueResult(r *record) {
	if r.future != nil && r.Entry > 0 {
		heap.Push(&j.results, r)
	}
}

func (j *journal) arrive(entry uint32) {
	if entry == j.known+1 {
		j.known++
		j.closeGap()
		return
	}
	if j.ahead == nil {
		j.ahead = make(map[uint32]struct{})
	}
	j.ahead[entry] = struct{}{}
}

func (j *journal) closeGap() {
	for {
		if _, ok := j.ahead[j.known+1]; !ok {
			return
		}
		j.known++
		delete(j.ahead, j.known)
	}
}

// deliver ends the future of the next result, and reports whether there was one.
func (m *Machine) deliver() bool {
	for r := m.nextResult(); r != nil; r = m.nextResult() {
		heap.Pop(&m.results)
		switch {
		case r.Refused:
			m.setFault(Ambiguous, m.refusedJoin(r), Cause{})
		case r.Kind == kindCancellation:
			m.deliverCancellation(r)
		case m.draining && !isEffect(r.Kind):
			m.withheld = append(m.withheld, r)
		case r.Unvalidated && !m.validate(r):
			continue
		default:
			m.deliverResult(r.future)
		}
		m.deliveredID, m.received = max(m.deliveredID, r.Id), max(m.received, r.deliveryEntry())
		m.trackDelivery(r)
		return true
	}
	return false
}

// nextResult returns the result that the run can deliver next, or nil.
func (m *Machine) nextResult() *record {
	for len(m.results) > 0 && m.results[0].dropped {
		heap.Pop(&m.results)
	}
	if len(m.results) == 0 || m.results[0].Entry > m.ran {
		return nil
	}
	return m.results[0]
}

func (m *Machine) deliverResult(f *Future) {
	if f.record.Entry <= m.loadedEntries {
		m.position = f.record.Entry
	}
	m.claim(f.record.SameAs)
	m.replaying = m.replaying && m.lastRequired.future == nil
	m.finish(f)
	if isEffect(f.call.Kind) {
		if m.config.Strict {
			m.noteAnswer(f)
		}
		m.unread[f] = struct{}{}
		m.drainFailed = m.drainFailed || m.draining && f.canceled()
	}
	if f.lacksCompensation() {
		m.registerDeclared(f)
	}
}

// resultHeap orders results for delivery.
type resultHeap []*record

func (h resultHeap) Len() int           { return len(h) }
func (h resultHeap) Less(i, j int) bool { return h[i].order() < h[j].order() }
func (h resultHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *resultHeap) Push(r any)        { *h = append(*h, r.(*record)) }

func (h *resultHeap) Pop() any {
	last := len(*h) - 1
	r := (*h)[last]
	(*h)[last], *h = nil, (*h)[:last]
	return r
}
