package replay

import (
	"cmp"
	"container/heap"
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

	call   *apiv1.NewCall // with record, if this is a call
	record *record
	branch *branch // if this is a branch

	serial  uint64  // the order of creation
	ended   uint64  // the order of ending; 0 while the future is open
	owner   *branch // cancels the future when it is canceled; nil once the result is final
	slot    int     // the index in owner.owned
	waiters []*branch
}

// Result returns the record of a call that has ended. The caller must not change it.
func (f *Future) Result() *apiv1.RecordedCall { return f.record.RecordedCall }

// Call makes a call, or finds its record. It takes ownership of call, and sets its reference name.
// was lists earlier names of a step. The future of a value or a state change has already ended.
func (m *Machine) Call(call *apiv1.NewCall, was []string) *Future {
	if m.current.doomed && !isInstant(call.Kind) {
		m.current.quit()
	}
	r := m.match(call, was)
	if r == nil {
		call.Ref = m.newRef(call.Name)
		r = m.add(call)
		m.noteAdded(call)
	}
	f := &Future{call: call, record: r}
	r.future = f
	m.adopt(f)
	if m.trace != nil {
		m.trace[r.Ref] = call.Digest
	}
	switch {
	case isInstant(call.Kind):
		m.finish(f)
	case r.Entry > 0:
		heap.Push(&m.results, r)
	case r.Outcome == apiv1.RecordedCall_DROPPED:
		m.orphans = append(m.orphans, f)
	}
	return f
}

// add creates the record of a new call, and queues the call.
func (m *Machine) add(call *apiv1.NewCall) *record {
	if m.size++; m.size > maxRecords {
		m.stall(fmt.Sprintf("the execution has %d calls, which is the limit; use ContinueWith in long loops", maxRecords))
	}
	r := &record{RecordedCall: &apiv1.RecordedCall{Ref: call.Ref, Kind: call.Kind, Name: call.Name}}
	if isInstant(call.Kind) {
		r.Outcome, r.Output = apiv1.RecordedCall_COMPLETED, call.Input
	} else {
		m.open[r.Ref] = r
	}
	m.outbox = append(m.outbox, operation{call: call})
	return r
}

// reopen handles a branch that waits for a call which an earlier run has dropped. That happens after
// a retry of the execution or a change of its code. A timer or a signal wait is made again. Any other
// call stalls the function, because its effect may have happened. reopen reports whether it found such a call.
func (m *Machine) reopen() bool {
	m.orphans = slices.DeleteFunc(m.orphans, func(f *Future) bool { return f.ended > 0 })
	i := slices.IndexFunc(m.orphans, func(f *Future) bool { return len(f.waiters) > 0 })
	if i < 0 {
		return false
	}
	f := m.orphans[i]
	m.orphans = slices.Delete(m.orphans, i, i+1)
	if isEffect(f.call.Kind) {
		m.stall(fmt.Sprintf("the function waits for %s, but an earlier run dropped that call; restore the earlier code, or rerun from that call", f.record.Ref))
		return true
	}
	f.call.Ref = f.record.Ref + againSuffix
	if m.trace != nil {
		delete(m.trace, f.record.Ref)
		m.trace[f.call.Ref] = f.call.Digest
	}
	f.record = m.add(f.call)
	f.record.future = f
	return true
}

// Cancel drops an open call or an unread signal, or stops a branch. The future of a branch ends when
// its deferred functions have run. Cancel has no effect on a future whose result is final.
func (m *Machine) Cancel(f *Future) {
	switch {
	case f.owner == nil:
	case f.branch != nil:
		m.cancelBranch(f.branch)
	default:
		m.drop(f.record)
		f.Dropped = true
		if f.ended == 0 {
			m.finish(f)
		}
		f.disown()
	}
}

// drop queues a drop if the server has something to undo: an open call, a signal that was received, or an
// interruption, after whose drop the cancellation interrupts the next call instead.
func (m *Machine) drop(r *record) {
	if r.dropped {
		return
	}
	r.dropped = true
	delete(m.open, r.Ref)
	if r.Outcome == apiv1.RecordedCall_OPEN || r.Outcome == apiv1.RecordedCall_CANCELED || r.holdsSignal() {
		m.outbox = append(m.outbox, operation{drop: r})
	}
}

func (r *record) holdsSignal() bool {
	return r.Kind == apiv1.CallKind_CALL_KIND_SIGNAL && r.Outcome == apiv1.RecordedCall_COMPLETED
}

// DropAll drops every open call and every unread signal, without waking their branches. It drops
// records that this run has not used only if unused is set.
func (m *Machine) DropAll(unused bool) {
	records := m.unreadSignals()
	for _, r := range m.open {
		if unused || r.future != nil {
			records = append(records, r)
		}
	}
	m.dropNewestFirst(records)
}

// DropSignals drops every open signal wait and every unread signal, without waking their branches.
func (m *Machine) DropSignals() { m.dropNewestFirst(m.unreadSignals()) }

func (m *Machine) unreadSignals() []*record {
	var records []*record
	for b := m.newestBranch; b != nil; b = b.older {
		for _, f := range b.owned {
			if f.call.GetKind() == apiv1.CallKind_CALL_KIND_SIGNAL {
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
	if reason := m.renamed(); reason != "" {
		m.Stall(reason)
	}
	m.end = report
	m.stopping.Store(true)
	runtime.Goexit()
}

// Stall stops all branches, and makes Fault return reason. It does not return.
func (m *Machine) Stall(reason string) {
	m.stall(reason)
	runtime.Goexit()
}
