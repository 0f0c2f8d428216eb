package archive

import (
	"errors"
	"slices"
	"time"

	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm"
)

// sourceTimeout is how long a node with a gap stays unready while it knows no peer that has the missing
// history. It covers the first health reports after a start, and short network interruptions.
const sourceTimeout = 10 * time.Second

// Ready returns an error while this node is missing history that it can copy from a peer. Stopping that peer
// could make the history unavailable, so rolling restarts must wait. A gap that no reachable peer can fill is
// not an error, because it would make all nodes unready.
func (a *Archive) Ready() error {
	c := a.current()
	if c.manifest.Index < a.jumped.Load() {
		return errors.New("copying has not started: the node is installing a snapshot")
	}
	if len(c.gaps) == 0 {
		return nil
	}
	h := a.Holdings()
	copyable, uncertain := h.sources(c.gaps)
	if len(copyable) > 0 {
		a.resetSourceTimeout()
	}
	switch {
	case a.node.Leads() && h.allPeersCopying():
		return nil // One node must receive traffic. The unready peers still block a rolling restart.
	case len(copyable) > 0:
		return errors.New(h.describe(copyable, Copying).String())
	case uncertain && time.Now().Before(*a.sourceDeadline.Load()):
		return errors.New("copying may be incomplete: some nodes have not reported their history")
	}
	return nil
}

func (a *Archive) resetSourceTimeout() {
	deadline := time.Now().Add(sourceTimeout)
	a.sourceDeadline.Store(&deadline)
}

// sources returns the gaps that backfill can repair from a reachable peer. uncertain reports whether a peer
// without a current report may have the history of a gap.
func (h *Holdings) sources(gaps []history.Gap) (copyable []history.Range, uncertain bool) {
	for _, g := range gaps {
		if g.Surplus {
			continue
		}
		provides := func(m Member) bool { // Backfill replaces a differing range only as a whole.
			return !m.Self && m.Coverage != nil && (m.has(g.Range) || !g.Differs && m.hasSome(g.Range))
		}
		if slices.ContainsFunc(h.members, provides) {
			copyable = append(copyable, g.Range)
		}
		uncertain = uncertain || slices.ContainsFunc(h.members, func(m Member) bool { return m.mayHave(g.Range) })
	}
	return copyable, uncertain
}

// allPeersCopying reports whether there are reachable peers, and each of them has a gap that it can fill.
func (h *Holdings) allPeersCopying() (all bool) {
	for _, m := range h.members {
		if m.Self || !m.Alive {
			continue
		}
		if !h.Backfilling(m.ID) {
			return false
		}
		all = true
	}
	return all
}

// Backfilling reports whether a reachable member has reported a gap that another member can fill.
func (h *Holdings) Backfilling(id fsm.NodeID) bool {
	return slices.ContainsFunc(h.members, func(m Member) bool {
		m.Current = true // Replication lag is not a gap.
		return m.ID == id && m.Alive && len(h.where(func(r history.Range) bool {
			return !m.has(r) && h.copies(r, func(source Member) bool { return source.Coverage != nil }) > 0
		})) > 0
	})
}
