package fsm

import "github.com/pawlhq/pawl/fsm/store"

// BeginTerm is the first command of a term of leadership.
type BeginTerm struct {
	Node NodeID
	Boot uint32
	Gap  Millis // the estimated time without a leader, at most MaxGap; 0 if it is unknown
	// Seed is a random number for the ids of the cluster, or 0 before IDsAreSeeded. It takes effect
	// before the timers of the entry fire, because they can start executions.
	Seed uint64
}

func (c *BeginTerm) fields(f *store.Codec) {
	f.Fixed(1, c.Node[:])
	store.Num(f, 2, &c.Boot)
	store.Signed(f, 3, &c.Gap)
	store.Num(f, 4, &c.Seed)
}

func (c *BeginTerm) validate() *Rejection {
	if c.Node.IsZero() || c.Gap < 0 || c.Gap > MaxGap {
		return badField("gap", "needs a node and 0 to ", itoa(int64(MaxGap)), " ms")
	}
	return nil
}

func (s *State) doBeginTerm(c *BeginTerm) (Result, *Rejection) {
	if !s.since(graceIsBounded) {
		s.beginGrace(Outage{End: s.now, Length: c.Gap})
	}
	s.out.Begun = &TermBegun{Node: c.Node, Boot: c.Boot, SinceLastEntry: s.scratch.elapsed}
	s.emit(Event{Kind: TermBegan})
	return Result{}, nil
}

// RaiseIncarnation opens a new incarnation of the cluster after people overrode
// consensus: ids and leases made from now on differ from all before.
type RaiseIncarnation struct{ To uint8 }

func (c *RaiseIncarnation) fields(f *store.Codec) { store.Num(f, 1, &c.To) }

func (c *RaiseIncarnation) validate() *Rejection {
	if c.To > MaxIncarnation {
		return badField("incarnation", "is above ", itoa(MaxIncarnation))
	}
	return nil
}

func (s *State) doRaiseIncarnation(c *RaiseIncarnation) (Result, *Rejection) {
	if c.To <= s.incarnation {
		return Result{}, reject(Conflict, "incarnation: must be above the current one")
	}
	s.incarnation = c.To
	s.changeKeyHistory(func(h *keyHistory) { h.restores = append(h.restores, s.now) })
	s.disband()
	s.resetTracing()
	s.emit(Event{Kind: IncarnationRaised})
	return Result{}, nil
}
