package dispatch

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// An execution keeps its permit while it waits for a child, so permits can form a cycle. A change that may close one
// sets a timer on the limit. The search then builds the wait-for graph from the holders of that limit, and fails the
// execution of the cycle that was queued last.

const (
	// DeadlockDelay lets one search cover all children of a fork, and spares short waits the search.
	DeadlockDelay types.Millis = 1000
	// MaxDeadlockSearch limits the rows that one search reads. It assumes that all other executions can finish.
	MaxDeadlockSearch = 10_000
	// DeadlockRetry is the delay after a search that has reached MaxDeadlockSearch.
	DeadlockRetry types.Millis = 60_000
)

// DeadlocksIncludeBarriers is the State version from which the search also covers waits at a compensation barrier, and
// permits that a borrower has inherited.
const DeadlocksIncludeBarriers = command.Version17

// ItemDeadlock searches for a deadlock at the limit in the item's cursor.
const ItemDeadlock state.ItemKind = 90

// SuspectDeadlock schedules a search if executions wait at a limit.
func SuspectDeadlock(s *state.State, k state.LimitKey) { ScheduleDeadlockSearch(s, k, DeadlockDelay) }

// ScheduleDeadlockSearch schedules a search after a delay if executions wait at the limit. It keeps a search that is
// due earlier.
func ScheduleDeadlockSearch(s *state.State, k state.LimitKey, delay types.Millis) {
	if !s.Since(UniformAdmission) || !k.CountsExecutions() || parkedCount(s, k) == 0 {
		return
	}
	if l := MutLimit(s, k); l.SearchAt == 0 || l.SearchAt > s.Now+delay {
		l.SearchAt = s.Now + delay
		touchLimit(s, k)
	}
}

// SuspectDeadlockAbove schedules a search at the limits of an execution and of all executions that wait for it.
func SuspectDeadlockAbove(s *state.State, id types.ExecID) {
	if !s.Since(UniformAdmission) || s.Parked.Len() == 0 {
		return
	}
	for above, i := []types.ExecID{id}, 0; i < min(len(above), state.MaxWaitWalk); i++ {
		if e, ok := s.Find(above[i]); ok {
			SuspectDeadlock(s, e.Quota)
			above = append(above, e.Parent.Exec)
			for _, j := range e.Joiners {
				above = append(above, j.Exec)
			}
		}
	}
}

// searchIfDue runs when the timer of a limit fires.
func searchIfDue(s *state.State, l *state.Limit) {
	if l.SearchAt != 0 && l.SearchAt <= s.Now {
		l.SearchAt = 0
		s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: ItemDeadlock, Cursor: string(l.Name)})
	}
}

// DeadlockReason describes a cycle from WaitGraph.Cycle, as the failure reason of its first execution.
func DeadlockReason(cycle []*WaitNode) string {
	parts := []string{"deadlock: this execution"}
	for i, n := range cycle[1:] {
		switch previous := cycle[i]; {
		case n.limit != "":
			parts = append(parts, " waits for ", n.limit.String())
		case previous.limit != "":
			parts = append(parts, " is held by ", n.Exec.String())
		case previous.turn != 0:
			parts = append(parts, " waits for the permit of ", n.Exec.String())
		default:
			parts = append(parts, " waits for ", n.Exec.String())
		}
		parts = append(parts, ", which")
	}
	return command.Join(append(parts, " waits for this execution")...)
}

// WaitID identifies either an execution or a limit.
type WaitID struct {
	Exec  types.ExecID
	limit state.LimitKey
}

// WaitNode is an execution that waits to finish, or a limit that waits for a free permit.
type WaitNode struct {
	WaitID
	turn              uint64 // of a queued execution, and otherwise 0
	waitsFor, waiters []*WaitNode
	needs             int // the number of nodes in waitsFor that must still finish
}

func (n *WaitNode) blocked() bool { return n.needs > 0 }

// WaitGraph is the part of the wait-for graph that one search has read.
type WaitGraph struct {
	S     *state.State
	nodes []*WaitNode
	Index map[WaitID]*WaitNode
	Left  int
}

// Build reads the graph from a limit, and leaves only those nodes blocked that can never finish.
func (g *WaitGraph) Build(k state.LimitKey) {
	var finished []*WaitNode
	g.node(WaitID{limit: k})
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

func (g *WaitGraph) node(id WaitID) *WaitNode {
	if g.Index[id] == nil {
		g.Index[id] = &WaitNode{WaitID: id}
		g.nodes = append(g.nodes, g.Index[id])
	}
	return g.Index[id]
}

func (g *WaitGraph) addEdge(from *WaitNode, id WaitID) {
	to := g.node(id)
	from.waitsFor, to.waiters = append(from.waitsFor, to), append(to.waiters, from)
}

// addHolders adds the edges of a limit. A concurrency of 0 is an operator's decision, and is not a deadlock.
func (g *WaitGraph) addHolders(n *WaitNode) {
	for row, id := range g.S.Parked.From(state.ParkedKey{Limit: n.limit, Holds: true}) {
		if row.Limit != n.limit || g.Left <= 0 {
			return
		}
		g.Left--
		e, _ := g.S.Executions.Get(id)
		concurrency := StartRule(g.S, n.limit, e).Concurrency
		if concurrency <= 0 {
			return
		}
		if !e.Borrows() {
			g.addEdge(n, WaitID{Exec: id})
			n.needs = len(n.waitsFor) - concurrency + 1
		}
	}
}

// addWaits adds the edges of an execution. A queued one needs any one permit, and a running one needs all its children.
func (g *WaitGraph) addWaits(n *WaitNode) {
	switch e, ok := g.S.Find(n.Exec); {
	case !ok:
	case e.Status.Terminal():
		g.addLiveChildren(n, e)
	case e.WaitsForEntity():
		if holder, ok := g.S.LockHolder(e.Method.Entity); ok {
			g.addEdge(n, WaitID{Exec: holder.ID})
			n.needs = 1
		}
	case e.QuotaState != state.QuotaWaits:
		if e.Compensating() && e.OpenAll == 0 && AtBarrier(g.S, e) {
			g.addLiveChildren(n, e)
		}
		for id := range g.S.Waits.From(types.TaskID{Exec: e.ID}) {
			if id.Exec != e.ID || g.Left <= 0 {
				return
			}
			g.Left--
			if t, _ := g.S.Tasks.Get(id); !t.Child.IsZero() {
				g.addEdge(n, WaitID{Exec: t.Child})
				n.needs++
			}
		}
	case e.Status != types.Paused && !e.Borrows():
		if b := BorrowerOf(g.S, e.Linked().Permit.Lender); b != nil {
			g.addEdge(n, WaitID{Exec: b.ID})
		}
		g.addEdge(n, WaitID{limit: e.Quota})
		n.needs, n.turn = 1, e.QuotaTurn
	}
}

// addLiveChildren adds the children that a barrier waits for, although their tasks have ended or were deleted.
func (g *WaitGraph) addLiveChildren(n *WaitNode, e *state.Execution) {
	if e.LiveChildren == 0 || !g.S.Since(DeadlocksIncludeBarriers) {
		return
	}
	for _, id := range AppendLiveChildren(g.S, nil, e, &g.Left) {
		g.addEdge(n, WaitID{Exec: id})
		n.needs++
	}
}

// Cycle returns a cycle of blocked nodes that starts at the execution that was queued last, or nil.
func (g *WaitGraph) Cycle() []*WaitNode {
	at := slices.IndexFunc(g.nodes, (*WaitNode).blocked)
	if at < 0 {
		return nil
	}
	var path []*WaitNode
	n, seen := g.nodes[at], map[*WaitNode]bool{}
	for ; !seen[n]; n = n.waitsFor[slices.IndexFunc(n.waitsFor, (*WaitNode).blocked)] {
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

// AppendLiveChildren appends the live children of e. It counts the rows that it reads against left, and stops at 0.
func AppendLiveChildren(s *state.State, ids []types.ExecID, e *state.Execution, left *int) []types.ExecID {
	for k := range s.ByParent.From(state.ParentKey{Parent: e.ID}) {
		if *left--; k.Parent != e.ID || *left <= 0 {
			break
		}
		if c, ok := s.Find(k.Exec); ok && c.Live {
			ids = append(ids, c.ID)
		}
	}
	return ids
}
