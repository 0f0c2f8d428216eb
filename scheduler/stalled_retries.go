package scheduler

import (
	"slices"

	"github.com/pawlhq/pawl/fsm"
)

// The retries of stalled calls leave a part of each worker's slots to other work. Otherwise a provider that hangs would
// soon occupy all of them. The counts are estimates, because a new leader does not know the existing leases. They only
// decide which tasks an offer accepts.

// reservedShare is the inverse of the share of a stream's slots that stalled retries leave free, rounded down.
const reservedShare = 4

// stalledLease is a lease of a stalled retry, with the stream that holds it.
type stalledLease struct {
	serial uint32
	g      *group
}

// takesStalled reports whether the next free slot of g may go to a stalled retry. Any offer in flight may become one.
func (g *group) takesStalled() bool {
	reserve := g.capacity / reservedShare
	return g.once || len(g.free) > reserve || g.stalled+g.flying < g.capacity-reserve
}

// headForStalled returns the first member of the ring that may take a stalled retry, or nil.
func (r *ring) headForStalled() *member {
	for m := r.head(); m != nil; m = m.next {
		switch {
		case len(m.g.free) == 0:
		case m.g.takesStalled():
			return m
		default:
			m.g.passedOver = true
		}
	}
	return nil
}

// reconsiderLocked lists the queues of a stream that was passed over for a stalled retry, once it may take one.
func (b *books) reconsiderLocked(g *group) {
	if g.passedOver && g.takesStalled() {
		g.passedOver = false
		for i := range g.members {
			b.checkLocked(g.members[i].q)
		}
	}
}

// countStalledLocked records the lease of a stalled retry.
func (b *books) countStalledLocked(t fsm.TaskID, g *group) {
	b.uncountStalledLocked(t.Exec, func(l stalledLease) bool { return l.serial == t.Serial })
	b.stalled[t.Exec] = append(b.stalled[t.Exec], stalledLease{t.Serial, g})
	g.stalled++
}

// endStalledLocked deletes the leases that the events of an entry have ended.
func (b *books) endStalledLocked(events []fsm.Event) {
	for i := 0; i < len(events) && len(b.stalled) > 0; i++ {
		if e := &events[i]; endsLease(e.Kind) || endsExecution(e.Kind) {
			b.uncountStalledLocked(e.Exec, func(l stalledLease) bool { return l.serial == e.Serial || endsExecution(e.Kind) })
		}
	}
}

func (b *books) uncountStalledLocked(id fsm.ExecID, ended func(stalledLease) bool) {
	rest := slices.DeleteFunc(b.stalled[id], func(l stalledLease) bool {
		if !ended(l) {
			return false
		}
		l.g.stalled--
		b.reconsiderLocked(l.g)
		return true
	})
	if b.stalled[id] = rest; len(rest) == 0 {
		delete(b.stalled, id)
	}
}

// resetStalledLocked deletes all counts, because the leader has missed entries that may have ended the leases.
func (b *books) resetStalledLocked() {
	for _, leases := range b.stalled {
		for _, l := range leases {
			l.g.stalled = 0
		}
	}
	clear(b.stalled)
}
