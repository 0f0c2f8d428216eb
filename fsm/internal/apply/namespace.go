package apply

import (
	"crypto/sha256"
	"encoding/binary"
	"iter"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// The scheduler serves all namespaces, so the queues and task types that it sends and receives are scoped. Only this
// package converts them; the lower packages see plain names. A lease has plain names, and the namespace of its task.

// enterNamespaceOf enters the namespace of a command.
func enterNamespaceOf(s *state.State, c *command.Command) *command.Rejection {
	if n := c.Stamp.Namespace; n != types.DefaultNamespace && c.Malformed == nil {
		if command.DeclarationOf(c.Body).Reach != command.InNamespace {
			return command.BadField("namespace", "must be default for a command that concerns the cluster")
		}
		if _, exists := s.NamespaceRow(n); !exists || !s.Enter(n) {
			return state.NotFound("the namespace has been deleted")
		}
		return nil
	}
	if c.Malformed == nil && len(s.AllNamespaces()) > 1 && command.DeclarationOf(c.Body).Reach != command.InNamespace {
		s.ActivateAll()
	}
	s.Enter(types.DefaultNamespace)
	return nil
}

// RequestIDOf returns the id under which State stores the result of a command. All namespaces share that table.
func RequestIDOf(c *command.Command) command.RequestID {
	if c.Stamp.Namespace == types.DefaultNamespace || c.RequestID.IsZero() {
		return c.RequestID
	}
	sum := sha256.Sum256(binary.BigEndian.AppendUint16(c.RequestID[:], uint16(c.Stamp.Namespace)))
	return command.RequestID(sum[:])
}

// quotaOf returns the quota of open executions that applies to a command, or 0. Only a caller's start can be refused,
// because the caller can try again. Children, schedules and events have no such caller.
func quotaOf(s *state.State, b command.Body) (quota uint64, open int) {
	if s.Namespaces.Len() == 0 {
		return 0, 0
	}
	switch b.(type) {
	case *command.StartExecution, *command.RunSchedule:
		r, _ := s.NamespaceRow(s.Namespace)
		return r.MaxOpen, s.OpenExecutions()
	}
	return 0, 0
}

// checkQuota runs after a command, so that a repeated idempotency key and a request to an open execution pass.
func checkQuota(s *state.State, quota uint64, openBefore int, started types.ExecID) *command.Rejection {
	if quota == 0 || uint64(openBefore) < quota || s.OpenExecutions() <= openBefore {
		return nil
	}
	if e, ok := s.Executions.Get(started); ok && s.PlanOf(e).RequestTo != "" && s.OpenExecutions() == openBefore+1 {
		return nil
	}
	r, _ := s.NamespaceRow(s.Namespace)
	rej := command.Reject(command.Exhausted, "namespace ", command.Quote(r.Name), " has reached its quota of ", command.Itoa(int64(quota)),
		" open executions; start again when some have ended, or raise it with `pawl namespace update ", r.Name, " --max-open N`")
	rej.Field = command.QuotaField
	return rej
}

// hideForeignItems keeps the proposer from looking up the ids of other namespaces in the archive.
func hideForeignItems(s *state.State, items []command.BulkItem) {
	for _, item := range items {
		if rej := item.Rejection; rej != nil && len(s.AllNamespaces()) > 1 && rej.Exec.Namespace() != s.Namespace {
			rej.Exec = types.ExecID{}
		}
	}
}

// unscope splits a queue of an entry. Before the first namespace is created, any name is a plain one.
func unscope(s *state.State, q command.Queue) (types.Namespace, command.Queue) {
	if n, plain := types.Unscope(q); n != types.DefaultNamespace && s.Namespaces.Len() > 0 {
		return n, plain
	}
	return types.DefaultNamespace, q
}

// leaseTasks leases the ready tasks of the current namespace to the offers for its queues.
func leaseTasks(s *state.State, offers []command.Offer) {
	if len(offers) == 0 || len(s.AllNamespaces()) == 1 {
		dispatch.LeaseTasks(s, offers)
		return
	}
	var own []command.Offer
	for _, o := range offers {
		var n types.Namespace
		if n, o.Queue = types.Unscope(o.Queue); n == s.Namespace {
			own = append(own, o)
		}
	}
	others := s.Out.Unused
	s.Out.Unused = nil
	dispatch.LeaseTasks(s, own)
	for _, o := range s.Out.Unused {
		o.Queue = types.Scope(s.Namespace, o.Queue)
		others = append(others, o)
	}
	s.Out.Unused = others
}

// returnOrphanedOffers lists the offers for deleted namespaces as unused.
func returnOrphanedOffers(s *state.State, offers []command.Offer) {
	if len(s.AllNamespaces()) == 1 { // LeaseTasks has seen all offers
		return
	}
	for _, o := range offers {
		n, _ := types.Unscope(o.Queue)
		if !s.HasNamespace(n) {
			s.Out.Unused = append(s.Out.Unused, o)
		}
	}
}

// ScopedReady returns the scheduler's report on a queue of the current namespace.
func ScopedReady(s *state.State, q *state.Queue) command.QueueReady {
	r := dispatch.ReadyReport(s, q)
	r.Queue, r.Type = types.Scope(s.Namespace, r.Queue), types.Scope(s.Namespace, r.Type)
	return r
}

// ScopedPermits returns the scheduler's report on a task type of the current namespace.
func ScopedPermits(s *state.State, name string) command.LimitFree {
	p := dispatch.TypePermits(s, name)
	p.Type = types.Scope(s.Namespace, p.Type)
	return p
}

// DueHints returns the scoped queues of the delayed tasks that come due next.
func DueHints(s *state.State) []command.Queue {
	first, _ := nextAmongAll(s, nextTimerOf)
	if first == nil {
		return nil
	}
	return types.ScopeAll(first.Namespace, dispatch.DueHints(s.In(first.Namespace)))
}

// HasAgenda reports whether any namespace has background work.
func HasAgenda(s *state.State) bool {
	for x := range s.ActiveNamespaces {
		if x.Agenda.Len() > 0 {
			return true
		}
	}
	return false
}

// loadNamespaces loads the rows of state.TableOfNamespaces. Each run of rows with the same wrapper and table number is one table.
func loadNamespaces(s *state.State, rows iter.Seq[[]byte], with store.Loading) error {
	defer s.Enter(types.DefaultNamespace)
	next, stop := iter.Pull(rows)
	defer stop()
	const headSize = state.WrapperSize + 1
	var previous string
	for row, more := next(); more; {
		if len(row) < headSize || store.TableID(row[0]) != state.TableOfNamespaces || string(row[:headSize]) <= previous {
			return command.ErrCorrupt
		}
		head, n := string(row[:headSize]), types.Namespace(binary.BigEndian.Uint16(row[1:]))
		if n == types.DefaultNamespace || !s.Enter(n) {
			return command.ErrCorrupt
		}
		table := func(yield func([]byte) bool) {
			for more && len(row) >= headSize && string(row[:headSize]) == head && yield(row[state.WrapperSize:]) {
				row, more = next()
			}
		}
		if err := loadOwnTable(s, store.TableID(head[state.WrapperSize]), table, with); err != nil {
			return err
		}
		previous = head
	}
	return nil
}
