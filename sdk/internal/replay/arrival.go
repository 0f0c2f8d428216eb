package replay

import (
	"cmp"
	"container/heap"
	"slices"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// maxContenders limits the results that new waits are compared with. It equals the server's limit of open waits.
const maxContenders = 1000

// arrivals makes a wait on several names receive the oldest message. A run that has used its newest record decides which
// results to reorder, and a replay only follows RecordedCall.DeliverAt. See "Message order" in docs/internals/protocol.md.
type arrivals struct {
	orderDifference
	concurrentWaits
	inboxWaits map[*Future]uint64 // undelivered signal and request waits, with the number of deliveries before each
	contenders []*Future          // messages and reordered results that no wait has returned
	deferred   []*Future          // futures that have ended, but whose waiters resume only in delivery order
	peaks      []peak             // in descending order; see highestSince
	deliveries uint64
	takenUpTo  uint32 // waits have returned all messages up to this arrival number
	// settledUpTo is takenUpTo when all branches last waited, so that only one alternative of a race takes a message.
	settledUpTo uint32

	unreported bool   // a queued wait or rejection may receive a message immediately
	reported   uint32 // the highest entry after the last report
	holding    bool
	caughtUp   bool // the run has been idle, so it has used all records that it can reach
	closing    bool // the function's body has ended
}

// peak is a delivery whose order is higher than that of all later deliveries.
type peak struct{ delivery, order uint64 }

func orderOf(entry, arrival uint32) uint64 { return uint64(entry)<<32 | uint64(arrival) }

func (r *record) deliveryEntry() uint32 { return cmp.Or(r.DeliverAt, r.Entry) }

// order returns the key by which results are delivered.
func (r *record) order() uint64 { return orderOf(r.deliveryEntry(), r.Arrival) }

// orderRecord returns the record that determines the order of an ended future, or nil.
func (f *Future) orderRecord() *record {
	if r := cmp.Or(f.record, f.lastRead); r != nil && r.Entry > 0 && !r.dropped && !f.Dropped && f.ended > 0 {
		return r
	}
	return nil
}

func (f *Future) isDeferred() bool {
	r := f.orderRecord()
	return r != nil && r.DeliverAt > 0 && !f.taken
}

// Holding reports whether the last run has held back a result until the server has matched the new waits with the inbox.
// The driver must call Run again before it suspends or repeats the function.
func (a *arrivals) Holding() bool { return a.holding }

// Reported stores the highest entry from the response to a report.
func (a *arrivals) Reported(entries uint32) { a.reported = entries }

// decidesOrder reports whether the run may reorder results, because no recorded call depends on their order.
func (m *Machine) decidesOrder() bool {
	return m.config.Offline == nil && !m.closing && (m.caughtUp || m.lastKept == nil || m.lastKept.future != nil)
}

// mayOvertake reports whether r has a message, and an older message may be unread.
func (a *arrivals) mayOvertake(r *record) bool { return r.Arrival > a.settledUpTo+1 }

func (a *arrivals) trackWait(f *Future) {
	if !readsInbox(f.call.Kind) || f.record.Outcome == apiv1.RecordedCall_DROPPED {
		return
	}
	if a.inboxWaits == nil {
		a.inboxWaits = make(map[*Future]uint64)
	}
	a.inboxWaits[f], a.unreported = a.deliveries, a.unreported || f.record.unsent
}

// trackEnd must be called before the waiters of an ended future are woken.
func (a *arrivals) trackEnd(f *Future) {
	delete(a.inboxWaits, f)
	if len(f.waiters) > 0 {
		a.take(f)
	} else if r := f.orderRecord(); r != nil && r.Arrival > 0 {
		a.addContender(f)
	}
}

func (a *arrivals) addContender(f *Future) {
	if len(a.contenders) == maxContenders {
		a.pruneContenders()
	}
	a.contenders = append(a.contenders[max(0, len(a.contenders)+1-maxContenders):], f)
}

func (a *arrivals) pruneContenders() {
	a.contenders = slices.DeleteFunc(a.contenders, func(f *Future) bool { return f.taken || f.orderRecord() == nil })
}

// take notes that a wait returns f. Later waits for f return immediately.
func (a *arrivals) take(f *Future) {
	f.taken = true
	r := f.orderRecord()
	if a.noteTaken(f, r); r != nil && r.Arrival == a.takenUpTo+1 {
		a.takenUpTo++
	}
}

// firstReady returns the future that a wait can return without yielding, or nil.
func (m *Machine) firstReady(futures []*Future) *Future {
	for {
		var winner *Future
		for _, f := range futures {
			if f.isDeferred() && !m.closing {
				if !slices.Contains(m.deferred, f) {
					m.deferred = append(m.deferred, f)
				}
			} else if f.ended > 0 && (winner == nil || f.ended < winner.ended) {
				winner = f
			}
		}
		if winner == nil || winner.taken || winner.orderRecord() == nil {
			return winner
		}
		r := winner.orderRecord()
		if !m.isContested(r) || len(futures) == 1 && !m.othersMayReceive() {
			r.orderFixed = true
			m.take(winner)
			return winner
		}
		if m.reorder(r, r.Entry); r.Arrival == 0 {
			m.addContender(winner)
		}
	}
}

// isContested reports whether an older result may have to reach the code before r.
func (m *Machine) isContested(r *record) bool {
	if !m.decidesOrder() || r.orderFixed || r.AfterFailure {
		return false
	}
	m.pruneContenders()
	return m.mayOvertake(r) || slices.ContainsFunc(m.contenders, func(f *Future) bool {
		other := f.orderRecord()
		return other.order() < r.order() && (r.Arrival > 0 || other.DeliverAt > 0)
	})
}

// othersMayReceive reports whether another branch waits for a message, or may begin to wait before the next delivery.
func (m *Machine) othersMayReceive() bool {
	for f := range m.inboxWaits {
		if len(f.waiters) > 0 {
			return true
		}
	}
	return len(m.runnable)+len(m.deferred) > 0
}

func (m *Machine) reorder(r *record, entry uint32) {
	r.DeliverAt = entry
	m.notes = append(m.notes, &apiv1.CallNote{Ref: r.Ref, Kind: apiv1.CallNote_REORDERED, DeliverAt: entry})
}

// orderMessages moves undelivered messages ahead of the newer ones that have overtaken them. It returns false if the
// run must first obtain the immediate results of its new waits. All branches must be waiting.
func (m *Machine) orderMessages() bool {
	m.reopenResumedWaits()
	m.holding, m.settledUpTo = false, m.takenUpTo
	m.deferred = slices.DeleteFunc(m.deferred, func(f *Future) bool { return len(f.waiters) == 0 || f.orderRecord() == nil })
	if len(m.inboxWaits) == 0 || !m.decidesOrder() || m.nextResult() == nil && len(m.deferred) == 0 {
		return true
	}
	rivals, newest := m.overtakingMessages()
	if len(rivals) == 0 {
		return true
	}
	// A report must not precede the delivery of a known cancellation, which interrupts the queued calls.
	if m.holding = (m.unreported || m.ran < m.reported) && !slices.ContainsFunc(m.results, isCancellation); m.holding {
		return false
	}
	for f, since := range m.inboxWaits {
		r := f.record
		if r.Arrival == 0 || r.Arrival >= newest || r.Entry > m.ran || r.dropped || r.AfterFailure {
			continue
		}
		floor := m.highestSince(since)
		if strings.HasSuffix(r.Ref, againSuffix) { // A replay has this record from the original call on.
			floor = max(floor, f.minOrder)
		}
		i := slices.IndexFunc(rivals, func(x *record) bool {
			return x.Arrival > r.Arrival && orderOf(x.deliveryEntry(), r.Arrival) >= floor
		})
		if i >= 0 && rivals[i].order() < r.order() {
			m.reorder(r, rivals[i].deliveryEntry())
			heap.Init(&m.results)
		}
	}
	return true
}

func isCancellation(r *record) bool { return r.Kind == kindCancellation }

// overtakingMessages returns, in delivery order, the messages that the code could read next although an older one may
// be unread. It also returns their highest arrival number.
func (m *Machine) overtakingMessages() (list []*record, newest uint32) {
	add := func(r *record) {
		if r != nil && m.mayOvertake(r) {
			list, newest = append(list, r), max(newest, r.Arrival)
		}
	}
	m.pruneContenders()
	for _, f := range m.contenders {
		add(f.orderRecord())
	}
	add(m.nextResult())
	slices.SortFunc(list, func(a, b *record) int { return cmp.Compare(a.order(), b.order()) })
	return list, newest
}

func (a *arrivals) trackDelivery(r *record) {
	for len(a.peaks) > 0 && a.peaks[len(a.peaks)-1].order <= r.order() {
		a.peaks = a.peaks[:len(a.peaks)-1]
	}
	if a.deliveries++; r != a.lastTaken {
		a.lastTaken = nil
	}
	a.peaks = append(a.peaks, peak{a.deliveries, r.order()})
}

// highestSince returns the highest order among the later deliveries. A wait that was open during those deliveries
// must not get a lower order, because a replay would then deliver its result earlier than this run.
func (a *arrivals) highestSince(delivery uint64) uint64 {
	if i := slices.IndexFunc(a.peaks, func(p peak) bool { return p.delivery > delivery }); i >= 0 {
		return a.peaks[i].order
	}
	return 0
}

// resumeDeferred wakes the waiters of the first deferred future unless a result precedes it, and reports whether it did.
func (m *Machine) resumeDeferred() bool {
	if len(m.deferred) == 0 {
		return false
	}
	f := slices.MinFunc(m.deferred, byOrder)
	if next := m.nextResult(); next != nil && next.order() < f.orderRecord().order() {
		return false
	}
	m.trackDelivery(f.orderRecord())
	m.wakeWaiters(f)
	return true
}

func byOrder(a, b *Future) int {
	return cmp.Or(cmp.Compare(a.orderRecord().order(), b.orderRecord().order()), cmp.Compare(a.ended, b.ended))
}

// resumeAllDeferred wakes the waiters of all deferred futures, and reports whether there were any.
func (m *Machine) resumeAllDeferred() bool {
	list := slices.DeleteFunc(m.deferred, func(f *Future) bool { return len(f.waiters) == 0 || f.orderRecord() == nil })
	m.deferred = nil
	slices.SortFunc(list, byOrder)
	for _, f := range list {
		m.wakeWaiters(f)
	}
	return len(list) > 0
}

// stopOrdering lets the remaining branches of an ending function read the results that have been delivered.
func (m *Machine) stopOrdering() {
	m.closing = true
	m.resumeAllDeferred()
}

// EndAlternative must be called when an alternative of a race returns. An alternative that has read no result is the
// default case of a poll, so the deferred alternatives end before it.
func (m *Machine) EndAlternative() {
	if b := m.current; b.future.lastRead == nil && m.resumeAllDeferred() {
		m.wake(b)
		m.park(b)
	}
}
