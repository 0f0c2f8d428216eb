package archive

import (
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/types"
)

// maxReportedGaps bounds a Coverage. The last gap then stands for all further ones.
const maxReportedGaps = 256

// Coverage is the history that a node reports to the others: all up to Through, except Gaps. The order
// of the fields is the wire format.
type Coverage struct {
	Through uint64
	Gaps    []history.Range
}

// Coverage returns this node's, given an index that it has applied. It does not wait.
func (a *Archive) Coverage(applied uint64) *Coverage {
	c := a.checked.Load()
	if c == nil {
		return &Coverage{} // nothing is checked yet
	}
	gaps := append(a.store.Holes(applied), c.ranges(true)...)
	if len(gaps) > maxReportedGaps {
		rest := history.Range{From: math.MaxUint64, To: applied}
		for _, g := range gaps[maxReportedGaps-1:] {
			rest.From = min(rest.From, g.From)
		}
		gaps = append(gaps[:maxReportedGaps-1], rest)
	}
	return &Coverage{Through: applied, Gaps: gaps}
}

// Member is a member of the cluster, as this node last heard of it.
type Member struct {
	ID          fsm.NodeID
	Self, Alive bool
	// Coverage is nil if the member was never heard of, or runs a release that reports none.
	Coverage *Coverage
	// Current means that the member kept up with the log when it reported, so that it also gets the
	// history after Coverage.Through.
	Current bool
}

// lacks returns the parts of a range that a member is known not to have.
func (m Member) lacks(r history.Range) (parts []history.Range) {
	if m.Coverage == nil {
		return nil
	}
	if !m.Current {
		parts = append(parts, history.Range{From: m.Coverage.Through, To: math.MaxUint64})
	}
	return r.Without(r.Without(append(parts, m.Coverage.Gaps...)))
}

// has reports whether a member is reachable and holds all of a range.
func (m Member) has(r history.Range) bool { return m.Alive && len(m.lacks(r)) == 0 }

func (m Member) hasSome(r history.Range) bool { return m.Alive && len(r.Without(m.lacks(r))) > 0 }

// mayHave reports whether a member that cannot provide a range now could do so later.
func (m Member) mayHave(r history.Range) bool {
	return !m.Alive || m.Coverage == nil || !m.Current && m.Coverage.Through < r.To
}

// Holdings is who holds which history, at one moment.
type Holdings struct {
	members  []Member
	manifest func() types.Manifest
}

// Holdings returns them as far as this node knows.
func (a *Archive) Holdings() *Holdings {
	return &Holdings{members: a.node.Members(), manifest: sync.OnceValue(func() types.Manifest { return a.present().Manifest() })}
}

// where returns the required ranges for which a condition holds. The condition is asked for ranges that each
// member either has or lacks as a whole.
func (h *Holdings) where(holds func(history.Range) bool) (found []history.Range) {
	all := history.Range{To: math.MaxUint64}
	cuts := []uint64{all.From, all.To}
	for _, m := range h.members {
		for _, r := range m.lacks(all) {
			cuts = append(cuts, r.From, r.To)
		}
	}
	slices.Sort(cuts)
	cuts = slices.Compact(cuts)
	for i := range cuts[1:] {
		if r := (history.Range{From: cuts[i], To: cuts[i+1]}); holds(r) {
			found = append(found, required(h.manifest(), r)...)
		}
	}
	return found
}

// copies counts the reachable members that hold a range and satisfy a condition.
func (h *Holdings) copies(r history.Range, counts func(Member) bool) (n int) {
	for _, m := range h.members {
		if m.has(r) && counts(m) {
			n++
		}
	}
	return n
}

func (h *Holdings) nobodyHas(r history.Range) bool {
	return h.copies(r, func(Member) bool { return true }) == 0
}

// Missing returns the history that no reachable member has. It is Unavailable if an unreachable or lagging
// member may have it, and otherwise Lost.
func (h *Holdings) Missing() Status {
	s := h.describe(h.where(h.nobodyHas), Lost)
	for _, r := range s.Ranges {
		if slices.ContainsFunc(h.members, func(m Member) bool { return m.mayHave(r) }) {
			s.State = Unavailable
		}
	}
	return s
}

// Of returns the history that a member lacks.
func (h *Holdings) Of(id fsm.NodeID) Status {
	i := slices.IndexFunc(h.members, func(m Member) bool { return m.ID == id })
	if i < 0 || !h.members[i].Alive || h.members[i].Coverage == nil {
		return Status{State: Unknown}
	}
	s := h.describe(h.where(func(r history.Range) bool { return !h.members[i].has(r) }), Copying)
	if s.State == Copying && !slices.ContainsFunc(s.Ranges, func(r history.Range) bool { return !h.nobodyHas(r) }) {
		s.State = h.Missing().State
	}
	return s
}

// Own is Of for this node.
func (h *Holdings) Own() Status {
	for _, m := range h.members {
		if m.Self {
			return h.Of(m.ID)
		}
	}
	return Status{State: Unknown}
}

// Keeps says why a member must stay in the cluster for its history, as the rest of a sentence. It is empty
// if the member may leave. staying are the members that remain, and quorum is the majority of their voters.
func (h *Holdings) Keeps(id fsm.NodeID, staying []fsm.NodeID, quorum int) string {
	i := slices.IndexFunc(h.members, func(m Member) bool { return m.ID == id })
	if i < 0 {
		return ""
	}
	leaving, stays := h.members[i], func(m Member) bool { return slices.Contains(staying, m.ID) }
	if leaving.Alive {
		s := h.describe(h.where(func(r history.Range) bool { return leaving.has(r) && h.copies(r, stays) < quorum }), Copying)
		if s.State == Complete {
			return ""
		}
		return fmt.Sprintf("has to stay until %d of the remaining nodes have copied its history: %s", quorum, s.Extent())
	}
	gone := func(r history.Range) bool { // by its last report it had the range, or it has not reported on it
		return h.nobodyHas(r) && (leaving.Coverage == nil || len(r.Without(leaving.Coverage.Gaps)) > 0)
	}
	if s := h.describe(h.where(gone), Unavailable); s.State != Complete {
		return "is down and may have the only copy of " + s.Extent() + ", which would be lost: start it, or run `pawl backup refill` or `pawl cluster accept-loss --force`"
	}
	return ""
}
