package fsm

import "slices"

// An execution keeps its permit while it waits for a child, so permits can form a cycle. A change that may close one
// sets a timer on the limit. The search then builds the wait-for graph from the holders of that limit, and fails the
// execution of the cycle that was queued last.

const (
	// deadlockDelay lets one search cover all children of a fork, and spares short waits the search.
	deadlockDelay Millis = 1000
	// MaxDeadlockSearch limits the rows that one search reads. It assumes that all other executions can finish.
	MaxDeadlockSearch = 10_000
	// deadlockRetry is the delay after a search that has reached MaxDeadlockSearch.
	deadlockRetry Millis = 60_000
)

// deadlocksIncludeBarriers is the State version from which the search covers the waits of compensation_barrier.go,
// and permits that a borrower has inherited.
const deadlocksIncludeBarriers = Version17

// itemDeadlock searches for a deadlock at the limit in the item's cursor.
const itemDeadlock itemKind = 90

// suspectDeadlock schedules a search if executions wait at a limit.
func (s *State) suspectDeadlock(k limitKey) { s.searchAfter(k, deadlockDelay) }

func (s *State) searchAfter(k limitKey, delay Millis) {
	if !s.since(uniformAdmission) || !k.countsExecutions() || s.parkedCount(k) == 0 {
		return
	}
	if l := s.mutLimit(k); l.searchAt == 0 || l.searchAt > s.now+delay {
		l.searchAt = s.now + delay
		s.touchLimit(k)
	}
}

// suspectDeadlockAbove schedules a search at the limits of an execution and of all executions that wait for it.
func (s *State) suspectDeadlockAbove(id ExecID) {
	if !s.since(uniformAdmission) || s.parked.Len() == 0 {
		return
	}
	for above, i := []ExecID{id}, 0; i < min(len(above), maxWaitWalk); i++ {
		if e, ok := s.find(above[i]); ok {
			s.suspectDeadlock(e.quota)
			above = append(above, e.parent.Exec)
			for _, j := range e.joiners {
				above = append(above, j.Exec)
			}
		}
	}
}

// searchIfDue runs when the timer of a limit fires.
func (s *State) searchIfDue(l *limit) {
	if l.searchAt != 0 && l.searchAt <= s.now {
		l.searchAt = 0
		s.scratch.soon = append(s.scratch.soon, item{kind: itemDeadlock, cursor: string(l.name)})
	}
}

// breakDeadlock breaks one cycle that blocks a holder of the limit, and then schedules another search.
func (s *State) breakDeadlock(k limitKey) {
	g := waitGraph{s: s, index: map[waitID]*waitNode{}, left: MaxDeadlockSearch}
	g.build(k)
	s.spend(1 + (MaxDeadlockSearch-g.left)/16)
	cycle := g.cycle()
	if cycle == nil {
		if g.left <= 0 {
			s.searchAfter(k, deadlockRetry)
		}
		return
	}
	e, _ := s.executions.Get(cycle[0].exec)
	switch e = s.executions.Mut(e); {
	case s.sweeping(): // the counts may be incomplete
	case e.neverQueues(): // it was queued before uniformAdmission
		s.grantPermit(e)
		s.admitLater(e.quota)
		s.beginAdmitted(e.id)
	case s.lenderOf(e) != e.linked().permit.lender: // it can borrow from another ancestor
		s.requeue(e)
	default:
		if e.parkedTask == 1 { // it has had no other task
			s.noteRefusal(e.id)
		}
		r := s.enter(e)
		s.end(r, Failed, deadlockReason(cycle), ending{})
		s.leave(r)
	}
	s.suspectDeadlock(k)
}

func deadlockReason(cycle []*waitNode) string {
	parts := []string{"deadlock: this execution"}
	for i, n := range cycle[1:] {
		switch previous := cycle[i]; {
		case n.limit != "":
			parts = append(parts, " waits for ", n.limit.String())
		case previous.limit != "":
			parts = append(parts, " is held by ", n.exec.String())
		case previous.turn != 0:
			parts = append(parts, " waits for the permit of ", n.exec.String())
		default:
			parts = append(parts, " waits for ", n.exec.String())
		}
		parts = append(parts, ", which")
	}
	return join(append(parts, " waits for this execution")...)
}

// waitID identifies either an execution or a limit.
type waitID struct {
	exec  ExecID
	limit limitKey
}

// waitNode is an execution that waits to finish, or a limit that waits for a free permit.
type waitNode struct {
	waitID
	turn              uint64 // of a queued execution, and otherwise 0
	waitsFor, waiters []*waitNode
	needs             int // the number of nodes in waitsFor that must still finish
}

func (n *waitNode) blocked() bool { return n.needs > 0 }

// waitGraph is the part of the wait-for graph that one search has read.
type waitGraph struct {
	s     *State
	nodes []*waitNode
	index map[waitID]*waitNode
	left  int
}

// build reads the graph from a limit, and leaves only those nodes blocked that can never finish.
func (g *waitGraph) build(k limitKey) {
	var finished []*waitNode
	g.node(waitID{limit: k})
	for i := 0; i < len(g.nodes); i++ {
		n := g.nodes[i]
		if n.limit != "" {
			g.addHolders(n)
		} else {
			g.addWaits(n)
		}
		if !n.blocked() {
			finished = append(finished, n)
		}
	}
	for i := 0; i < len(finished); i++ {
		for _, n := range finished[i].waiters {
			if n.needs--; n.needs == 0 {
				finished = append(finished, n)
			}
		}
	}
}

func (g *waitGraph) node(id waitID) *waitNode {
	if g.index[id] == nil {
		g.index[id] = &waitNode{waitID: id}
		g.nodes = append(g.nodes, g.index[id])
	}
	return g.index[id]
}

func (g *waitGraph) addEdge(from *waitNode, id waitID) {
	to := g.node(id)
	from.waitsFor, to.waiters = append(from.waitsFor, to), append(to.waiters, from)
}

// addHolders adds the edges of a limit. A concurrency of 0 is an operator's decision, and is not a deadlock.
func (g *waitGraph) addHolders(n *waitNode) {
	for row, id := range g.s.parked.From(parkedKey{limit: n.limit, holds: true}) {
		if row.limit != n.limit || g.left <= 0 {
			return
		}
		g.left--
		e, _ := g.s.executions.Get(id)
		concurrency := g.s.startRule(n.limit, e).concurrency
		if concurrency <= 0 {
			return
		}
		if !e.borrows() {
			g.addEdge(n, waitID{exec: id})
			n.needs = len(n.waitsFor) - concurrency + 1
		}
	}
}

// addWaits adds the edges of an execution. A queued one needs any one permit, and a running one needs all its children.
func (g *waitGraph) addWaits(n *waitNode) {
	switch e, ok := g.s.find(n.exec); {
	case !ok:
	case e.status.Terminal():
		g.addLiveChildren(n, e)
	case e.waitsForEntity():
		if holder, ok := g.s.lockHolder(e.method.entity); ok {
			g.addEdge(n, waitID{exec: holder.id})
			n.needs = 1
		}
	case e.quotaState != quotaWaits:
		if e.compensating() && e.openAll == 0 && g.s.atBarrier(e) {
			g.addLiveChildren(n, e)
		}
		for id := range g.s.waits.From(TaskID{Exec: e.id}) {
			if id.Exec != e.id || g.left <= 0 {
				return
			}
			g.left--
			if t, _ := g.s.tasks.Get(id); !t.child.IsZero() {
				g.addEdge(n, waitID{exec: t.child})
				n.needs++
			}
		}
	case e.status != Paused && !e.borrows():
		if b := g.s.borrowerOf(e.linked().permit.lender); b != nil {
			g.addEdge(n, waitID{exec: b.id})
		}
		g.addEdge(n, waitID{limit: e.quota})
		n.needs, n.turn = 1, e.quotaTurn
	}
}

// addLiveChildren adds the children that a barrier waits for, although their tasks have ended or were deleted.
func (g *waitGraph) addLiveChildren(n *waitNode, e *execution) {
	if e.liveChildren == 0 || !g.s.since(deadlocksIncludeBarriers) {
		return
	}
	for _, id := range g.s.appendLiveChildren(nil, e, &g.left) {
		g.addEdge(n, waitID{exec: id})
		n.needs++
	}
}

// cycle returns a cycle of blocked nodes that starts at the execution that was queued last, or nil.
func (g *waitGraph) cycle() []*waitNode {
	at := slices.IndexFunc(g.nodes, (*waitNode).blocked)
	if at < 0 {
		return nil
	}
	var path []*waitNode
	n, seen := g.nodes[at], map[*waitNode]bool{}
	for ; !seen[n]; n = n.waitsFor[slices.IndexFunc(n.waitsFor, (*waitNode).blocked)] {
		seen[n], path = true, append(path, n)
	}
	path, last := path[slices.Index(path, n):], 0
	for i, n := range path {
		if n.turn > path[last].turn {
			last = i
		}
	}
	if path[last].turn == 0 {
		return nil
	}
	return slices.Concat(path[last:], path[:last])
}
