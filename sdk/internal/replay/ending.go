package replay

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// maxLateWaits limits the calls that one branch may wait for after its function has returned. An endless
// background loop then stalls the function instead of delaying it indefinitely.
const maxLateWaits = 1000

// ending is the state that the root branch needs to finish the work that the function's body has left open.
type ending struct {
	unread       map[*Future]struct{} // effects whose results have been delivered but not read
	unreadErrors map[*Future]struct{} // branches that have ended with an error that no code has read
	draining     bool
	withheld     []*record // results that were not delivered during Drain
	drainFailed  bool      // a cancellation has interrupted an effect during Drain
	// skippedWork holds the branches that have received an interrupted effect, and whose result no branch has read.
	skippedWork map[*branch]struct{}
}

// noteInterruption tracks the interruption, if any, that b gets by reading f.
func (m *Machine) noteInterruption(b *branch, f *Future) {
	b.lastCanceled = f.branch == nil && f.canceled()
	_, inherited := m.skippedWork[f.branch]
	delete(m.skippedWork, f.branch)
	if inherited && f.Err != nil || b.lastCanceled && isEffect(f.call.Kind) {
		if m.skippedWork == nil {
			m.skippedWork = map[*branch]struct{}{}
		}
		m.skippedWork[b] = struct{}{}
	}
}

// Join waits for the branch that runs the function's body. It returns false if the function must end as
// canceled instead. Only the root branch may call Join, Drain and Settle.
func (m *Machine) Join(body *Future) bool {
	m.block(body, &m.halt)
	return m.halt.ended == 0
}

// Drain prepares a successful end. It waits for the effects that the body has started but not awaited, except
// for the losers of a Select. Other branches continue until they wait for a timer or a signal. Drain returns
// false if the function must end as canceled, because a cancellation has prevented one of these effects.
func (m *Machine) Drain(body *Future) bool {
	m.stopOrdering()
	m.draining, m.drainFailed = true, body.branch.lastCanceled
	for m.yield(); m.halt.ended == 0; m.yield() {
		wanted, lost := m.applyChildRules(m.openEffects(m.root, false))
		if len(wanted) == 0 && !m.startItem() {
			break
		}
		for _, f := range lost {
			m.drop(f.record)
		}
		for _, f := range wanted {
			m.block(f, &m.halt)
		}
	}
	for f := range m.unread {
		m.drainFailed = m.drainFailed || f.canceled() && !f.lost
	}
	for b := range m.skippedWork {
		m.drainFailed = m.drainFailed || b.future.Err != nil && !b.future.lost
	}
	return m.halt.ended == 0 && (!m.drainFailed || m.Aware(body))
}

// Aware reports whether a branch has received the error of the latest cancellation, or there is none.
func (m *Machine) Aware(branch *Future) bool { return branch.branch.awareOf == m.cancellations }

// openEffects returns the effects of b and its descendants that will still get a result. It returns those
// that have lost a Select or a Race separately.
func (m *Machine) openEffects(b *branch, inLoser bool) (wanted, lost []*Future) {
	for _, f := range b.owned {
		switch loser := inLoser || f.lost; {
		case f.branch != nil:
			w, l := m.openEffects(f.branch, loser && !f.branch.canceled && !f.branch.doomed)
			wanted, lost = append(wanted, w...), append(lost, l...)
		case !f.isOpenEffect():
		case loser && !isDetached(f.call.Kind) && !f.call.Shielded:
			lost = append(lost, f)
		default:
			wanted = append(wanted, f)
		}
	}
	return wanted, lost
}

func (f *Future) isOpenEffect() bool {
	r := f.record
	return r != nil && f.ended == 0 && isEffect(r.Kind) && !r.dropped && r.Outcome != apiv1.RecordedCall_DROPPED
}

// countLateWait stalls the function if the current branch does not end after the function has returned.
func (m *Machine) countLateWait() {
	if m.current.lateWaits++; m.current.lateWaits > maxLateWaits {
		m.Stall(fmt.Sprintf("the function has returned, but one of its branches is still running after %d more calls; "+
			"wait for the branch with Get, or stop it with Cancel", maxLateWaits))
	}
}

// Settle prepares the end of a failed or canceled function. It interrupts the open calls, and waits for running
// effects so that their branches can register compensations. Branches stop at their next unshielded call.
func (m *Machine) Settle() {
	m.stopOrdering()
	m.draining = false
	for _, r := range m.withheld {
		m.queueResult(r)
	}
	m.stopOwned(m.root, false)
	for {
		wanted, lost := m.openEffects(m.root, false)
		open := append(wanted, lost...)
		for b := m.newestBranch; b != m.root; b = b.older {
			open = append(open, &b.future)
		}
		if len(open) == 0 {
			break
		}
		for _, f := range open {
			m.block(f)
		}
	}
	// The server lists a dropped effect as unconfirmed.
	for _, f := range slices.SortedFunc(maps.Keys(m.unread), byCreation) {
		if f.leftEffect() {
			m.drop(f.record)
		}
	}
}

func byCreation(a, b *Future) int { return cmp.Compare(a.serial, b.serial) }

// leftEffect reports whether f is a completed effect that only a registration can undo.
func (f *Future) leftEffect() bool {
	return f.record.Outcome == apiv1.RecordedCall_COMPLETED && !isDetached(f.call.Kind) && f.call.CompensatedBy == "" && f.record.CompensatedBy == ""
}

// stopBranch makes a branch end at its next call, after it has received the results of its running effects.
// With mayCleanUp, its deferred functions can still make unshielded calls.
func (m *Machine) stopBranch(b *branch, mayCleanUp bool) {
	b.mayCleanUp, b.doomed = mayCleanUp && (b.mayCleanUp || !b.doomed), true
	m.wake(b)
	m.stopOwned(b, mayCleanUp)
}

func (m *Machine) stopOwned(b *branch, mayCleanUp bool) {
	for _, f := range slices.SortedFunc(slices.Values(b.owned), byCreation) {
		switch r := f.record; {
		case f.branch != nil:
			m.stopBranch(f.branch, mayCleanUp)
		case f.call.Shielded && !m.forced, isDetached(r.Kind), r.dropped:
		case WaitsForMessage(r.Kind):
			m.dropCall(f)
		case r.unsent:
			f.call.Interrupted = true
		case r.Outcome == apiv1.RecordedCall_OPEN && !f.call.Interrupted && !m.forced:
			m.outbox = append(m.outbox, operation{interrupt: r})
		}
	}
}

// stopped reports whether b may only collect the results of its running effects.
func (m *Machine) stopped(b *branch) bool {
	return b.doomed && (m.forced || !b.shielded && !(b.exiting && b.mayCleanUp))
}

// unwind ends the current branch, which is stopped.
func (m *Machine) unwind() {
	m.current.awareOf = m.cancellations
	m.current.quit()
}

// worthWaiting returns the futures whose results could make a stopped branch register a compensation.
func worthWaiting(futures []*Future) []*Future {
	return slices.DeleteFunc(slices.Clone(futures), func(f *Future) bool {
		return f.branch == nil && !f.isOpenEffect() && (f.ended == 0 || f.Dropped || f.canceled())
	})
}
