package replay

import (
	"cmp"
	"fmt"
	"runtime"
	"slices"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// maxRecords is the number of records that the server allows in one execution.
const maxRecords = 1_000_000

// Future is the result of a call or of a branch.
type Future struct {
	// Value and Err are the results of a branch that has ended.
	Value any
	Err   error
	// Dropped reports that the future was canceled, and has no result.
	Dropped bool
	// Closure is the body of an inline step. It is released when the call ends.
	Closure any

	call    *apiv1.NewCall // with record, if this is a call
	record  *record
	options *Options
	branch  *branch // if this is a branch
	scope   *scope  // of the branch, or of the code that made the call

	serial  uint64  // the order of creation
	ended   uint64  // the order of ending; 0 while the future is open
	owner   *branch // cancels the future when it is canceled; nil once the result is final
	slot    int     // the index in owner.owned
	waiters []*branch

	awareOf    int // the cancellations that its creator was aware of
	endedAfter int // the cancellations that were delivered before it ended

	byPlace  bool // the record has other arguments
	lost     bool // the code has continued without this result, for example after a Select
	seen     bool // the code has read the result
	unwanted bool // Cancel was called, possibly after the future had ended

	outOfReach *record // an equal optional record that the call has skipped, because it may belong to a later item

	source   *Future // for a registration: the effect whose result preceded it
	implicit bool    // registerDeclared has made this registration
	paired   bool    // a registration has replaced the declared compensation of this step

	lastRead *record // for a branch: the result that it has read last
	taken    bool    // a wait has returned this future; see arrivals

	replied bool // for a request wait: the request has been answered in this run

	// These fields are for signal waits.
	listed        bool    // it is in lostWaits
	gaveUp        bool    // a waiter has given up on it at least once
	polledAt      uint64  // the machine's serial at the last call of Ready, or 0
	minOrder      uint64  // the highest delivered order when the code last continued without this result
	listedAsBad   bool    // the server gets a note that the signal does not fit its type
	actedOn       bool    // the signal does not fit its type, and the code has made an effect since
	reader        *branch // the first branch that saw the result
	readerEffects int     // reader.effects at that time
}

// Result returns the record of a call. Only its names are valid before the call has ended. The caller must not change it.
func (f *Future) Result() *apiv1.RecordedCall { return f.record.RecordedCall }

// SeenFailure returns the entry of the newest failure that the code had received when it made the call, or 0.
func (f *Future) SeenFailure() uint32 { return f.call.SeenFailure }

// Call makes a call, or finds its record. It takes ownership of call, and sets its reference name.
// options may be nil. The future of an instant call has already ended.
func (m *Machine) Call(call *apiv1.NewCall, options *Options) *Future {
	b := m.current
	if !isInstant(call.Kind) {
		if m.stopped(b) {
			m.unwind()
		}
		if call.Shielded = b.shielded; !b.shielded {
			m.CheckCancelNotice(&b.future)
		}
	}
	if isEffect(call.Kind) {
		b.noteEffect()
	}
	f := &Future{call: call, options: cmp.Or(options, &noOptions)}
	call.Strict = m.isStrict(f)
	b.annotate(f)
	m.makeCall(f)
	if hasStepKey(call) {
		m.linkKey(f)
	}
	m.checkIntent(f)
	m.checkSkippedMessage(f)
	m.noteUndeclared(f)
	m.trackWait(f)
	if readsInbox(call.Kind) && m.newestWait[f.key()] != nil {
		m.newestWait[f.key()] = f
	}
	return f
}

var noOptions Options

// makeCall gives f a loaded or a new record.
func (m *Machine) makeCall(f *Future) {
	m.adopt(m.current, f)
	if !m.match(f) {
		m.locate(f.call)
		m.add(f)
		m.noteAdded(f.call, nil)
	} else if m.trace != nil {
		m.trace[f.record.Ref] = f.call.Digest
	}
	if m.config.Offline != nil {
		m.config.Offline.Called(f.call, f)
	}
	if isInstant(f.call.Kind) {
		m.finish(f)
	}
}

// add creates the record of a new call, and queues the call.
func (m *Machine) add(f *Future) {
	name := refName(f.call.Kind, f.call.Name)
	f.record = &record{future: f}
	m.queueCall(f, m.NextRef(name))
	m.counts[name]++
}

func (m *Machine) queueCall(f *Future, ref string) {
	if m.size++; m.size > maxRecords {
		m.stall(fmt.Sprintf("the execution has %d calls, which is the limit; use ContinueWith in long loops", maxRecords))
	}
	call, r := f.call, f.record
	call.Ref, call.Interrupted = ref, m.interrupts(f)
	call.AfterNewField = m.hasNewField && (isEffect(call.Kind) || call.Kind == kindRegistration)
	r.RecordedCall, r.unsent = &apiv1.RecordedCall{Ref: ref, Kind: call.Kind, Name: call.Name, CompensatedBy: call.CompensatedBy}, true
	if isInstant(call.Kind) {
		r.Outcome, r.Output = apiv1.RecordedCall_COMPLETED, call.Input
	} else {
		m.open[ref] = r
	}
	if m.trace != nil {
		m.trace[ref] = call.Digest
	}
	m.outbox = append(m.outbox, operation{future: f})
}

func (m *Machine) noteOrphan(f *Future) {
	if f.record.Outcome == apiv1.RecordedCall_DROPPED {
		m.orphans = append(m.orphans, f)
	}
}

// reopen handles a branch that waits for a call which an earlier run has dropped. That happens after
// a retry of the execution or a change of its code. A timer, a signal wait or a request wait is made again. Any other
// call stalls the function: an effect may have happened, and the URLs of a callback are no longer valid.
// reopen reports whether it found such a call.
func (m *Machine) reopen() bool {
	m.orphans = slices.DeleteFunc(m.orphans, func(f *Future) bool {
		return f.ended > 0 || f.record.dropped || f.record.Outcome != apiv1.RecordedCall_DROPPED
	})
	i := slices.IndexFunc(m.orphans, func(f *Future) bool {
		return (len(f.waiters) > 0 || m.isPolled(f) && WaitsForMessage(f.call.Kind)) && (f.canBeRepeated() || !m.mayLoseAgain(f))
	})
	if i < 0 || m.draining {
		return false
	}
	f := m.orphans[i]
	m.orphans = slices.Delete(m.orphans, i, i+1)
	if !f.canBeRepeated() {
		m.mismatch(fmt.Sprintf("the function waits for %s, but an earlier run dropped that call; restore the earlier code, or %s",
			f.record.Ref, m.advice("rerun from that call", "use `pawl execution cancel --force`")))
		return true
	}
	m.callAgain(f)
	return true
}

// callAgain replaces the dropped record of f with a new call.
func (m *Machine) callAgain(f *Future) {
	delete(m.trace, f.record.Ref)
	m.queueCall(f, f.record.Ref+againSuffix)
	m.trackWait(f)
}

func (f *Future) canBeRepeated() bool { return !isEffect(f.call.Kind) && f.call.Kind != kindCallback }

// Cancel drops an open call or an unread signal, or stops a branch. The future of a branch ends when
// its deferred functions have run. Cancel has no effect on a future whose result is final.
//
// During a cancellation or a failure, a branch first receives the results of its running effects, so that it
// can register their compensations.
func (m *Machine) Cancel(f *Future) {
	if f.unwanted = true; f.owner == nil {
		return
	}
	f.scope.dependOn(m.current.scope)
	switch b := m.current; {
	case f.branch == nil:
		m.dropCall(f)
	case f.branch.canceled, f.branch.abandoned:
	case f.branch != b && (m.stopped(b) || f.awareOf < m.cancellations && !b.shielded):
		f.branch.abandoned = true
		m.stopBranch(f.branch, true)
	default:
		m.cancelBranch(f.branch)
	}
}

func (m *Machine) dropCall(f *Future) {
	m.drop(f.record)
	f.Dropped = true
	m.markUnknown(f)
	if f.ended == 0 || len(f.waiters) > 0 {
		m.finish(f)
	}
	f.disown()
}

// drop queues a drop if the server must act on it. The server cancels an open call, returns a signal to the inbox,
// lists a completed effect as unconfirmed, and delivers a protocol 1 cancellation again.
func (m *Machine) drop(r *record) {
	if r.dropped {
		return
	}
	r.dropped = true
	delete(m.open, r.Ref)
	if r.Outcome == apiv1.RecordedCall_OPEN || r.Outcome == apiv1.RecordedCall_CANCELED || r.Outcome == apiv1.RecordedCall_COMPLETED && r.Kind != kindSleep {
		m.outbox = append(m.outbox, operation{drop: r})
	}
}

func (r *record) holdsSignal() bool {
	return WaitsForMessage(r.Kind) && r.Outcome == apiv1.RecordedCall_COMPLETED
}

// DropAll drops every open call and every unread signal, without waking their branches.
func (m *Machine) DropAll() {
	records := m.unreadSignals()
	for _, r := range m.open {
		records = append(records, r)
	}
	m.dropNewestFirst(records)
}

// DropSignals drops every open or unread wait for a signal, request or callback, without waking their branches.
func (m *Machine) DropSignals() { m.dropNewestFirst(m.unreadSignals()) }

func (m *Machine) unreadSignals() []*record {
	var records []*record
	for b := m.newestBranch; b != nil; b = b.older {
		for _, f := range b.owned {
			if WaitsForMessage(f.call.GetKind()) {
				records = append(records, f.record)
			}
		}
	}
	return records
}

func (m *Machine) dropNewestFirst(records []*record) {
	slices.SortFunc(records, newestFirst)
	for _, r := range records {
		m.drop(r)
	}
}

// newestFirst is the order of drops. Each dropped signal returns to the front of the inbox, so this
// order restores the inbox.
func newestFirst(a, b *record) int {
	serial := func(r *record) uint64 {
		if r.future == nil {
			return 0
		}
		return r.future.serial
	}
	return cmp.Or(cmp.Compare(serial(b), serial(a)), cmp.Compare(b.Id, a.Id))
}

// End ends the function with the Then of report, and stops all branches. It does not return.
func (m *Machine) End(report *apiv1.AdvanceReport) {
	if reason := m.verify(report.GetReturn() != nil || report.GetContinue() != nil); reason != "" {
		m.Mismatch(reason)
	}
	m.end = report
	m.stopping.Store(true)
	runtime.Goexit()
}
