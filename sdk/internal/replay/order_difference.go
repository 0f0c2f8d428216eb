package replay

import "slices"

// orderDifference detects a wait that would have another winner under the code order of messages.
// See "Message order" in docs/internals/protocol.md.
type orderDifference struct {
	lastTaken *record   // the message that a wait has returned since the last delivery, or nil
	passed    []*Future // the futures that were deferred before that message
}

// noteTaken must be called when a wait returns f.
func (a *arrivals) noteTaken(f *Future, r *record) {
	if r == nil || r.Arrival == 0 || r == a.lastTaken {
		return
	}
	a.lastTaken, a.passed = r, a.passed[:0]
	for _, other := range a.deferred {
		if other == f {
			break
		}
		a.passed = append(a.passed, other)
	}
}

// compareOrders calls Config.DependsOnOrder if loser would have beaten the last message under the code order.
// selected means that one Wait had both futures.
func (m *Machine) compareOrders(loser *Future, selected bool) {
	report, winner := m.config.DependsOnOrder, m.lastTaken
	if report == nil || winner == nil || loser.taken || !readsInbox(loser.call.GetKind()) || loser.key() == winner.future.key() {
		return
	}
	r := loser.record
	differs := r.Overtaken && loser.serial < winner.future.serial || r.Arrival > 0 && r.Entry < winner.Entry
	if loser.ended > 0 && !selected { // Among branches, the first one that waits for an ended future would win.
		differs = slices.Contains(m.passed, loser)
	}
	if differs {
		m.config.DependsOnOrder = nil
		report(winner.Name, r.Name)
	}
}
